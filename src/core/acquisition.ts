/** The request of an acquire, and its outcomes. */
import type { Target } from "../ports/command.ts";
import type { Mailbox, TokenSource } from "../ports/effect.ts";
import type { Lease } from "./lease.ts";
import type { Round } from "./round.ts";

/** The arguments of an acquire. */
export interface AcquireRequest extends Target {
  readonly ttlMs: number;
  /** Time during which retries may start; 0 means one attempt. */
  readonly waitMs: number;
  /** Skips the pause of turn-taking, for a caller that expects an answer at once. */
  readonly skipsPause?: boolean | undefined;
  /** `true` for the lock's own nodes. */
  readonly tokenSource?: TokenSource | true | undefined;
  /** Stored with the random value. */
  readonly label?: string | undefined;
  /** Notified when the resource is released. Polling continues, unless it sees the holder. */
  readonly releases?: WakeUps | undefined;
  /** Called at the start of each attempt, so that an abort can report the votes so far. */
  readonly onAttempt?: ((attempt: Attempt) => void) | undefined;
}

/** A source of wake-ups for a waiter. */
export interface WakeUps extends Mailbox {
  /** Waiters that it wakes together spread their attempts over this many milliseconds; default 10. */
  readonly spreadMs?: number;
  /** True if it has just seen the resource held, and will wake the waiter as soon as it no longer does. */
  readonly seesHolder?: boolean;
}

/** One round of an acquire. */
export interface Attempt {
  readonly round: Round;
  /** Attempts so far, including this one. */
  readonly attemptCount: number;
}

/** A quorum reached with validity time left. */
export interface Grant {
  readonly kind: "granted";
  readonly lease: Lease;
  readonly round: Round;
  /** One per resource, in order; empty without a token source. */
  readonly fencingTokens: readonly bigint[];
  /** Attempts made, including this one. */
  readonly attemptCount: number;
}

/** A failed attempt, whose undo has started. */
export interface Failure {
  readonly kind: "failed";
  /** `misuse`: a node is guarded for another node list, or too many can never vote for this request. Not retried. */
  readonly code: "contended" | "unavailable" | "expired" | "misuse";
  readonly round: Round;
  /** Attempts so far; 0 if the caller never reached the head of the queue. */
  readonly attemptCount: number;
  /** The token source's error, or the reason why this process did not ask the nodes. */
  readonly cause?: unknown;
  /** Caused by this request's tokens, TTL or resources, so other requests may still succeed. */
  readonly isOwn?: boolean;
  /** The process had no capacity for a last attempt, so it should not read the key to explain the failure either. */
  readonly isShed?: boolean;
}

export type AcquireOutcome = Grant | Failure;
