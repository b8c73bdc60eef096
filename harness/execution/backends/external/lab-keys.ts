/** Finds and removes the lab's keys on an external server. */
import { setTimeout as delay } from "node:timers/promises";
import { LAB_KEY_PREFIX } from "../../clients/worker-lock.ts";
import { isLabKey, keyPrefixOf, LAB_KEY_PATTERN, runKeysAmong, type RunLabel } from "./lab-label.ts";
import type { Ask } from "./redis-session.ts";

const SCAN_COUNT = 1_000;
/** Bounds a scan at about a billion keys. */
const SCANS_MAX = 1_000_000;
/** A dead worker's commands may still arrive, so several scans in a row must find nothing. */
const QUIET_POLLS = 2;
const POLLS_MAX = 50;
const POLL_MS = 20;

/** Says that a run is there, before anything else of it is. */
export async function enterServer(ask: Ask, label: RunLabel): Promise<void> {
  await ask("SET", `${keyPrefixOf(label)}run`, "is going on");
  await switchNoticesOn(ask);
}

/** Deletes every key of the run, and leaves the server as it was found. */
export async function leaveServer(ask: Ask, label: RunLabel): Promise<void> {
  let quietPolls = 0;
  for (let poll = 0; poll < POLLS_MAX && quietPolls < QUIET_POLLS; poll++) {
    if (poll > 0) await delay(POLL_MS);
    const own = (await findLabKeys(ask)).filter((key) => key.includes(keyPrefixOf(label)));
    if (own.length > 0) await ask("DEL", ...own);
    quietPolls = own.length === 0 ? quietPolls + 1 : 0;
  }
  await switchNoticesBack(ask, async () => runKeysAmong(await findLabKeys(ask)).length > 0);
}

export async function findLabKeys(ask: Ask): Promise<readonly string[]> {
  const found = new Set<string>();
  for await (const keys of scan(ask, LAB_KEY_PATTERN))
    for (const key of keys.filter(isLabKey)) found.add(key);
  return [...found];
}

/** Pages of keys; one may come twice. */
export async function* scan(ask: Ask, pattern: string): AsyncGenerator<readonly string[]> {
  let cursor = "0";
  for (let scans = 0; scans < SCANS_MAX; scans++) {
    const answer = await ask("SCAN", cursor, "MATCH", pattern, "COUNT", SCAN_COUNT);
    const [next, keys] = Array.isArray(answer) ? (answer as readonly unknown[]) : [];
    if (Array.isArray(keys)) yield keys.map(String);
    cursor = String(next);
    if (cursor === "0") return;
  }
}

// The observer needs keyspace notifications. A run that enables them saves the old setting on the server, and the
// last run to finish restores it, because other lab processes may still be observing.

const SETTING = "notify-keyspace-events";
/** Holds the setting as it was before the first run. */
export const SETTING_KEY = `${LAB_KEY_PREFIX}${SETTING}`;
/** Events by their keys (E): generic, strings, expired, evicted. */
const NEEDED = ["E", "g", "$", "x", "e"];
/** The flag for all event classes. Without it, an unknown write to a hash, list or set goes unnoticed. */
const ALL_KINDS = "A";

/** The flags that the setting lacks. */
export function missingFlags(setting: string): string {
  const isThere = (flag: string): boolean =>
    setting.includes(flag) || (flag !== "E" && setting.includes(ALL_KINDS));
  return NEEDED.filter((flag) => !isThere(flag)).join("");
}

/** @throws Error if the setting cannot be read or changed. */
async function switchNoticesOn(ask: Ask): Promise<void> {
  const setting = await readSetting(ask);
  const missing = missingFlags(setting);
  if (missing === "") return;
  await ask("SET", SETTING_KEY, setting, "NX");
  await ask("CONFIG", "SET", SETTING, `${setting}${missing}${ALL_KINDS}`);
}

/** Restores the setting unless another run is active. If one starts meanwhile, notifications are enabled again. */
async function switchNoticesBack(ask: Ask, hasOtherRun: () => Promise<boolean>): Promise<void> {
  if (await hasOtherRun()) return;
  const setting = await ask("GET", SETTING_KEY);
  if (typeof setting !== "string") return;
  await ask("DEL", SETTING_KEY);
  // The user may lack CONFIG SET if the setting never needed a change.
  if ((await readSetting(ask)) !== setting) await ask("CONFIG", "SET", SETTING, setting);
  if (await hasOtherRun()) await switchNoticesOn(ask);
}

async function readSetting(ask: Ask): Promise<string> {
  const answer = await ask("CONFIG", "GET", SETTING);
  const setting: unknown = Array.isArray(answer) ? answer[1] : undefined;
  if (typeof setting === "string") return setting;
  throw new Error(`it does not report ${SETTING}`);
}
