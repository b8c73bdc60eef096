/**
 * The format of a node's guard key:
 *
 *     <run_id> 1 ["A","B",…] <maximum TTL> <durability>
 *
 * It lists node names, because a hash would hide what differs, and addresses vary behind proxies.
 */
import type { GuardTerms } from "../../ports/command.ts";

/** Reserved keys, which cannot be resource names. */
export const GUARD_KEY = "redlock:guard";
export const QUARANTINE_KEY = "redlock:quarantine";
/** The replication ID for which a promoted node has been quarantined. */
export const REPLICATION_KEY = "redlock:replication";
/** A server's count of evicted keys, and since when it has had that count. */
export const EVICTIONS_KEY = "redlock:evictions";
/** A gain of the server's clock that some client has watched. */
export const CLOCK_KEY = "redlock:clock";
/** The counter of fencing tokens, as a decimal number. */
export const TOKENS_KEY = "redlock:tokens";
/** The maximum TTLs to which the guard may be raised, separated by spaces. */
export const RAISE_KEY = "redlock:raise";
/** Expires with the last lock of a node list that `redlock.reconfigure()` has replaced on a minority. */
export const WAIT_KEY = "redlock:reconfiguring";
/** All of the above. */
export const GUARD_KEYS: readonly string[] = [
  GUARD_KEY,
  QUARANTINE_KEY,
  REPLICATION_KEY,
  EVICTIONS_KEY,
  CLOCK_KEY,
  TOKENS_KEY,
  RAISE_KEY,
  WAIT_KEY,
];

/** Stored in place of an unknown `run_id`. A client that knows the real one starts a quarantine. */
export const UNREPORTED = "untold";

/** The version of the record format. */
const VERSION = "1";

/** `durable` if every acknowledged write survives a restart. */
export type Durability = "durable" | "volatile";

/** The parsed content of a guard key. */
export interface GuardRecord {
  readonly runId: string;
  readonly terms: GuardTerms;
  readonly durability: Durability;
}

const RECORD = /^(\S+) 1 (.*) (\d+) (durable|volatile)$/;

/** Identifies a node list by its sorted names. Addresses would differ behind proxies. */
export function membershipOf(nodeNames: readonly string[]): string {
  return JSON.stringify([...nodeNames].sort());
}

/** The number of names in a node list. It does not throw, because the text comes from a server. */
export function nodeCountOf(membership: string): number {
  return membership.match(/"(?:[^"\\]|\\.)*"/g)?.length ?? 0;
}

/** The part of a record that has to be the same for all clients. */
export function termsText({ membership, longestLifetimeMs }: GuardTerms): string {
  return `${VERSION} ${membership} ${String(longestLifetimeMs)}`;
}

/** Identifies a configuration, including its part in a raise. */
export function keyOf(terms: GuardTerms): string {
  return `${termsText(terms)} ${String(terms.otherLifetimeMs)}`;
}

/** Whether the guard treats two commands alike. `/drop-in` builds new terms for each call. */
export function haveSameTerms(one: GuardTerms | undefined, other: GuardTerms | undefined): boolean {
  if (one === other || one === undefined || other === undefined) return one === other;
  return COMPARED.every((name) => one[name] === other[name]);
}

const COMPARED = [
  "membership",
  "longestLifetimeMs",
  "otherLifetimeMs",
  "driftFactor",
  "quorum",
  "keepsHeldLocks",
] as const;

/** Length of a quarantine: the largest TTL that any client may be using. */
export function quarantineMsOf({ longestLifetimeMs, otherLifetimeMs = 0 }: GuardTerms): number {
  return Math.max(longestLifetimeMs, otherLifetimeMs);
}

/** Whether a client with `terms` takes votes under the guard that was found. Deployment 1 also accepts its target. */
export function accepts(terms: GuardTerms, found: GuardTerms): boolean {
  return (
    found.membership === terms.membership &&
    [terms.longestLifetimeMs, quarantineMsOf(terms)].includes(found.longestLifetimeMs)
  );
}

/** Whether the guard is known to come from another server process, through a snapshot or replication. */
export function isOfEarlierProcess(record: GuardRecord, runId: string | undefined): boolean {
  return runId !== undefined && record.runId !== UNREPORTED && record.runId !== runId;
}

/** Serializes a record. */
export function recordText({ runId, terms, durability }: GuardRecord): string {
  return `${runId} ${termsText(terms)} ${durability}`;
}

/** Parses a record; `undefined` if the format is unknown. */
export function recordFromText(text: string): GuardRecord | undefined {
  const [, runId, membership, longestLifetimeMs, durability] = RECORD.exec(text) ?? [];
  if (runId === undefined || membership === undefined || longestLifetimeMs === undefined) return undefined;
  return {
    runId,
    terms: { membership, longestLifetimeMs: Number(longestLifetimeMs) },
    durability: durability === "durable" ? "durable" : "volatile",
  };
}
