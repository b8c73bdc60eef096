/** Labels a run's keys and proxies on external servers, so that any later run can identify and remove them. */
import { LAB_KEY_PREFIX } from "../../clients/worker-lock.ts";

/** `mf3k2a1b-9c0d1e2f`: when it began, and something of its own. */
export type RunLabel = string;

const ID_DIGITS = 8;
const PROXY_PREFIX = "redlock-lab-";
/** Matches anywhere in the key, because the lock under test may add its own prefix. */
const KEY_LABEL = /redlock-lab:([0-9a-z]{8,9}-[0-9a-f]{8}):/;
const PROXY_LABEL = /^redlock-lab-([0-9a-z]{8,9}-[0-9a-f]{8})-/;
/** No run lasts this long. An older label belongs to a run that was killed together with its supervisor. */
const ABANDONED_AFTER_MS = 3_600_000;

/** @param id of the run alone, beginning with eight hexadecimal digits: a UUID. */
export function runLabel(startedAtMs: number, id: string): RunLabel {
  return `${Math.floor(startedAtMs).toString(36)}-${id.slice(0, ID_DIGITS)}`;
}

/** The prefix of the run's keys. */
export function keyPrefixOf(label: RunLabel): string {
  return `${LAB_KEY_PREFIX}${label}:`;
}

/** The prefix of the run's proxy names. */
export function proxyPrefixOf(label: RunLabel): string {
  return `${PROXY_PREFIX}${label}-`;
}

/** A SCAN pattern. It can match too much; `isLabKey` decides. */
export const LAB_KEY_PATTERN = `*${LAB_KEY_PREFIX}*`;

export function isLabKey(key: string): boolean {
  return key.startsWith(LAB_KEY_PREFIX) || KEY_LABEL.test(key);
}

export function runKeysAmong(keys: readonly string[]): readonly string[] {
  return keys.filter((key) => KEY_LABEL.test(key));
}

/** The labels of runs that cannot be going on any more. */
export function abandonedLabels(
  { keys, proxies }: { readonly keys: readonly string[]; readonly proxies: readonly string[] },
  nowMs: number,
): readonly RunLabel[] {
  const labels = [
    ...keys.map((key) => KEY_LABEL.exec(key)),
    ...proxies.map((name) => PROXY_LABEL.exec(name)),
  ];
  const found = new Set(labels.flatMap((match) => match?.[1] ?? []));
  return [...found].filter((label) => nowMs - startOf(label) > ABANDONED_AFTER_MS);
}

function startOf(label: RunLabel): number {
  return Number.parseInt(label.split("-", 1)[0] ?? "", 36);
}
