/** How long a client waits for replies, and between its attempts. No wait decides whether a lock is valid. */
import type { Backoff, Rules } from "./rules.ts";

const TIMEOUT_SHARE = 0.1;
const TIMEOUT_MAX_MS = 1000;

/** The time for which an acquire or extension with this TTL waits for a quorum's replies. */
export function quorumTimeoutMs({ nodeTimeoutMs, scalesTimeout }: Rules, ttlMs: number): number {
  if (scalesTimeout !== true) return nodeTimeoutMs;
  return Math.max(nodeTimeoutMs, Math.min(ttlMs * TIMEOUT_SHARE, TIMEOUT_MAX_MS));
}

/** The longest duration of that round: the other nodes get one more node timeout. */
export function roundLimitMs(rules: Rules, ttlMs: number): number {
  return quorumTimeoutMs(rules, ttlMs) + (rules.scalesTimeout === true ? rules.nodeTimeoutMs : 0);
}

/**
 * The time for which a command that needs no quorum of votes, such as a delete or a read, waits for a reply. Under the
 * default timeout, a server 80 ms away gets 50 + 2 × 80 ms, but never longer than a round for this TTL.
 */
export function replyTimeoutMs(rules: Rules, ttlMs: number): number {
  const wantedMs = rules.nodeTimeoutMs + 2 * (rules.roundTripMs?.() ?? 0);
  return rules.scalesTimeout === true
    ? Math.min(wantedMs, roundLimitMs(rules, ttlMs), TIMEOUT_MAX_MS)
    : rules.nodeTimeoutMs;
}

/** Timer resolution. A wait of 0 could retry for ever without time advancing. */
const LEAST_MS = 1;
/** Enough doublings to reach any cap that fits a timer. */
const DOUBLINGS_MAX = 31;

/**
 * Capped exponential backoff with full jitter, so that contenders do not keep colliding (S21, S23).
 * @param attempt counts from 1.
 * @param fraction uniform in [0, 1).
 */
export function backoffMs(backoff: Backoff, attempt: number, fraction: number): number {
  const doublings = Math.min(attempt - 1, DOUBLINGS_MAX);
  return Math.max(LEAST_MS, fraction * Math.min(backoff.capMs, backoff.baseMs * 2 ** doublings));
}
