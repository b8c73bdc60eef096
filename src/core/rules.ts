/** A coordinator's settings, and the arithmetic of quorum and validity. */
import type { GuardTerms } from "../ports/command.ts";
import type { MembershipConflicts } from "./configuration/membership-conflicts.ts";

/** The validated settings of one coordinator. */
export interface Rules {
  /** The configured membership, in the order of the driver's nodes. */
  readonly nodeNames: readonly string[];
  /** Votes that win a round; a majority of the membership at least. */
  readonly quorum: number;
  /** How long a round waits for a silent node. */
  readonly nodeTimeoutMs: number;
  /** True unless the user has set `nodeTimeoutMs`: acquires and extensions then wait longer for a quorum's replies. */
  readonly scalesTimeout?: boolean;
  /** True unless the user has set `nodeTimeoutMs`: they also wait for a node that is reconnecting. */
  readonly awaitsReconnect?: boolean;
  /** The measured round trip to the most distant node, in milliseconds. */
  readonly roundTripMs?: () => number;
  /** Share of the TTL given up for clock drift, 0 to 0.5. */
  readonly driftFactor: number;
  readonly backoff: Backoff;
  /** The longest network delay. An undo is repeated for this long beyond the TTL. */
  readonly longestDelayMs: number;
  /** The guard that a node must have to vote; `undefined` if the restart guard is off. */
  readonly guard: GuardTerms | undefined;
  /** State of one client, never shared between two; absent if the restart guard is off. */
  readonly conflicts?: MembershipConflicts;
  /** State of one client: for each delete in the background, a test of whether its keys still block other clients. */
  readonly blockingDeletes?: Set<(nowMs: number) => boolean>;
  /** `trust` skips the quarantine if no node has a guard yet. */
  readonly firstUse: "wait" | "trust";
}

/** The bounds of the random wait between attempts. */
export interface Backoff {
  /** Upper bound of the first wait, in milliseconds; above 0. */
  readonly baseMs: number;
  /** Upper bound of every wait, in milliseconds; at least `baseMs`. */
  readonly capMs: number;
}

/** The smallest majority of `nodeCount` nodes: `floor(n / 2) + 1`. */
export function majorityOf(nodeCount: number): number {
  return Math.floor(nodeCount / 2) + 1;
}

export type Tally = "won" | "lost" | "undecided";

/**
 * A round is lost as soon as the silent nodes cannot complete a quorum. Waiting for a quorum of refusals would never
 * decide an even split.
 */
export function tally(count: {
  readonly yes: number;
  readonly silent: number;
  readonly quorum: number;
}): Tally {
  if (count.yes >= count.quorum) return "won";
  if (count.yes + count.silent < count.quorum) return "lost";
  return "undecided";
}

/** Redis expiry has a resolution of 1 ms. Allow that once for the node and once for the holder. */
const EXPIRY_GRAINS_MS = 2;

/**
 * The validity given up for clock drift, in whole milliseconds.
 * @param driftFactor a share of the TTL, 0 to 0.5.
 */
export function driftAllowanceMs(ttlMs: number, driftFactor: number): number {
  return Math.ceil(ttlMs * driftFactor) + EXPIRY_GRAINS_MS;
}

/**
 * The end of validity on the holder's monotonic clock. It counts from before the first command, or it could outlast the
 * first node's key.
 */
export function deadlineOf(lock: {
  readonly startedAtMs: number;
  readonly ttlMs: number;
  readonly driftFactor: number;
}): number {
  return lock.startedAtMs + lock.ttlMs - driftAllowanceMs(lock.ttlMs, lock.driftFactor);
}
