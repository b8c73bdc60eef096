/**
 * The server's side of the restart guard: what the coordinator's Lua scripts do to the guard's keys. They decide nothing
 * that the scripts do not. tests/execution/contract compares the two.
 */
import {
  type AdmitArguments,
  GUARD_KEY,
  type GuardTerms,
  QUARANTINE_KEY,
  REPLICATION_KEY,
  SCRIPT_MISMATCHED,
  SCRIPT_QUARANTINED,
  TOKENS_KEY,
} from "../../../../src/internal.ts";
import { NO_EXPIRY, NO_KEY } from "./node-command.ts";

/** Key access at one reading of the node's clock. */
export interface ScriptKeys {
  readonly read: (name: string) => string | null;
  /** As PTTL: -1 without expiry, -2 without the key. */
  readonly lifetime: (name: string) => number;
  readonly write: (name: string, value: string, ttlMs?: number) => void;
}

export type GuardRefusal = readonly [typeof SCRIPT_QUARANTINED | typeof SCRIPT_MISMATCHED, string];

/** The start of each guarded script, for a volatile guard. @returns `undefined` if the node may vote. */
export function checkGuard(keys: ScriptKeys, expected: string, terms: GuardTerms): GuardRefusal | undefined {
  const found = keys.read(GUARD_KEY) ?? "";
  if (found !== expected) return [SCRIPT_MISMATCHED, found];
  const leftMs = keys.lifetime(QUARANTINE_KEY);
  if (leftMs === NO_KEY) return undefined;
  return [SCRIPT_QUARANTINED, String(leftMs === NO_EXPIRY ? terms.longestLifetimeMs : leftMs)];
}

/** `ADMIT_SCRIPT`. @returns the rest of the quarantine, or `undefined` if the node has neither guard. */
export function admit(
  keys: ScriptKeys,
  [guard, lengthMs, replaced, when]: AdmitArguments,
): number | undefined {
  const found = keys.read(GUARD_KEY) ?? "";
  if (when === "always" || (when === "if-found" && found === replaced))
    quarantine(keys, guard.slice(0, guard.indexOf(" ")), lengthMs);
  if (found !== guard && found !== replaced) return undefined;
  if (found !== guard) keys.write(GUARD_KEY, guard);
  const leftMs = keys.lifetime(QUARANTINE_KEY);
  return leftMs === NO_EXPIRY ? lengthMs : Math.max(0, leftMs);
}

/** `COUNT_SCRIPT`, after the check of the guard. */
export function count(keys: ScriptKeys, floor: number, by: number): number {
  const next = Math.max(Number(keys.read(TOKENS_KEY)), floor) + by;
  keys.write(TOKENS_KEY, String(next));
  return next;
}

/** `RECORD_PROMOTION_SCRIPT`. @returns the rest of the quarantine. */
export function recordPromotion(keys: ScriptKeys, replicationId: string, lengthMs: number): number {
  if (keys.read(REPLICATION_KEY) !== replicationId) {
    quarantine(keys, "promoted", lengthMs);
    keys.write(REPLICATION_KEY, replicationId);
  }
  const leftMs = keys.lifetime(QUARANTINE_KEY);
  return leftMs === NO_EXPIRY ? lengthMs : leftMs + 1;
}

/** Never shortens a running quarantine. */
function quarantine(keys: ScriptKeys, reason: string, lengthMs: number): void {
  const leftMs = keys.lifetime(QUARANTINE_KEY);
  if (leftMs !== NO_EXPIRY && leftMs < lengthMs) keys.write(QUARANTINE_KEY, reason, lengthMs);
}
