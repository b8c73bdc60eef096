/** Writes captures for tests, with the commands that common lock libraries send. */
import { createHash } from "node:crypto";
import { Capture } from "./replay/capture.ts";
import { VoteLog } from "./replay/vote-log.ts";
import type { Severity } from "../../model/severity.ts";
import { type Audit, auditCaptures } from "./audit/audit.ts";

export const [A, B, C] = ["10.0.0.1:4001", "10.0.0.2:4002", "10.0.0.3:4003"];
/** Other connections from the host of A. */
export const [A2, A3] = ["10.0.0.1:4012", "10.0.0.1:4013"];
export const sha1 = (text: string): string => createHash("sha1").update(text).digest("hex");
export const START_MS = 1_800_000_000_000;

/** Each command is its words, separated by blanks. Those after the first are the calls of its script. */
export function sent(atMs: number, client: string, ...commands: readonly string[]): string {
  const time = ((START_MS + atMs) / 1000).toFixed(6);
  return commands
    .map((command, at) => `${time} [0 ${at === 0 ? client : "lua"}] "${command.split(" ").join('" "')}"\n`)
    .join("");
}

/** A capture that has run for long enough to know that no key is left from before it. */
export const QUIET_START = `OK\n${sent(-600_000, C, "ping")}`;

export const take = (atMs: number, client: string, id: string, key = "lock"): string =>
  sent(atMs, client, `SET ${key} secret-${id} NX PX 1000`);
export const release = (atMs: number, client: string, id: string, key = "lock"): string =>
  sent(atMs, client, `EVALSHA de1 1 ${key} secret-${id}`, `get ${key}`, `del ${key}`);
export const refusedRelease = (atMs: number, client: string, id: string, key = "lock"): string =>
  sent(atMs, client, `EVALSHA de1 1 ${key} secret-${id}`, `get ${key}`);
export const del = (atMs: number, client: string): string => sent(atMs, client, "DEL lock");
export const hold = (atMs: number, client: string, id: string, key = "lock"): string =>
  take(atMs, client, id, key) + release(atMs + 50, client, id, key);

/** A hold at 0 ms, a rival from 1100 to 1150 ms, and the first holder's release at 1500 ms. */
export const LATE = take(0, A, "a1") + hold(1100, B, "b1") + refusedRelease(1500, A, "a1");

export function audit(
  parts: readonly string[],
  { lockKeys = [], failOn }: { lockKeys?: readonly string[]; failOn?: Severity } = {},
): Audit {
  const capture = new Capture("capture.txt", { lockKeys, sha1 });
  for (const part of parts) capture.write(part);
  capture.end();
  return auditCaptures([capture], undefined, { lockKeys, failOn })[0]!;
}

/** Audits one file for each text: `a.txt`, `b.txt` and so on. */
export function auditAll(texts: readonly string[], lockKeys: readonly string[] = []): readonly Audit[] {
  const votes = new VoteLog(texts.length);
  const captures = texts.map((text, index) => {
    const capture = new Capture(`${"abcdefghi"[index]}.txt`, { lockKeys, sha1, votes });
    capture.write(text);
    capture.end();
    return capture;
  });
  return auditCaptures(captures, votes, { lockKeys, failOn: undefined });
}

/** The outcome, and then the level and code of each finding. */
export const summary = ({ outcome, findings }: Audit): readonly string[] => [
  outcome,
  ...findings.map(({ level, code }) => `${level} ${code}`),
];

/** The summary of an audit of these commands, after a quiet start. */
export const judged = (...parts: readonly string[]): readonly string[] =>
  summary(audit([QUIET_START, ...parts]));
