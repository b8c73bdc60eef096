/**
 * The guard check at the start of the coordinator's scripts. The guard and the quarantine are ordinary keys.
 * A missing or outdated guard is replaced at once, as by a client whose other nodes do not object.
 */
import {
  GUARD_KEY,
  type GuardTerms,
  QUARANTINE_KEY,
  SCRIPT_MISMATCHED,
  SCRIPT_QUARANTINED,
  termsText,
} from "../../../../src/internal.ts";
import { NO_EXPIRY, NO_KEY } from "./node-command.ts";

/** Key access from within a script. */
interface ScriptKeys {
  readonly read: (name: string) => string | null;
  /** As PTTL: -1 without expiry, -2 without the key. */
  readonly lifetime: (name: string) => number;
  readonly write: (name: string, value: string, ttlMs?: number) => void;
}

export type GuardRefusal = readonly [typeof SCRIPT_QUARANTINED | typeof SCRIPT_MISMATCHED, string];
const RECORD = /^(\S+) (.*) (\S+)$/s;

/** The server as a connection sees it. */
interface ServerProcess {
  readonly runId: string;
  /** The guard as the connection would write it. */
  readonly record: string;
  /** Quarantine after a possible data loss. */
  readonly quarantineMs: number;
  /** The node was promoted to master since the last guarded command. */
  readonly wasPromoted: boolean;
}

/** @returns the refusal, or `undefined` if the node may vote. */
export function guardRefusal(
  terms: GuardTerms,
  { runId, record, quarantineMs, wasPromoted }: ServerProcess,
  keys: ScriptKeys,
): GuardRefusal | undefined {
  const found = keys.read(GUARD_KEY) ?? "";
  if (found !== record) {
    const [, foundRunId, foundTerms] = RECORD.exec(found) ?? [];
    if (found !== "" && foundTerms !== termsText(terms)) return [SCRIPT_MISMATCHED, found];
    // Quarantine first, so that the node never appears eligible.
    if (foundRunId !== runId) quarantine(quarantineMs, runId, keys);
    keys.write(GUARD_KEY, record);
  }
  if (wasPromoted) quarantine(quarantineMs, runId, keys);
  const lifetime = keys.lifetime(QUARANTINE_KEY);
  if (lifetime === NO_KEY) return undefined;
  return [SCRIPT_QUARANTINED, String(lifetime === NO_EXPIRY ? terms.longestLifetimeMs : lifetime)];
}

/** Never shortens a running quarantine. */
function quarantine(durationMs: number, runId: string, keys: ScriptKeys): void {
  const lifetime = keys.lifetime(QUARANTINE_KEY);
  if (lifetime !== NO_EXPIRY && lifetime < durationMs && durationMs > 0) {
    keys.write(QUARANTINE_KEY, runId, durationMs);
  }
}
