/** Automatic renewal. It only chooses when to extend. */
import type { Effect, Resumption } from "../ports/effect.ts";
import { now, sleepUntil } from "./effects.ts";
import type { ExtendOutcome } from "./extend.ts";
import type { Lease } from "./lease.ts";

/** Settings of automatic renewal. */
export interface Renewal {
  /** The TTL of each extension, in milliseconds. */
  readonly ttlMs: number;
  /** Renewal stops after this many milliseconds, so that a hung holder cannot block others for ever (S32). */
  readonly maxHoldMs?: number | undefined;
  /** Whether so many locks are being renewed that they should be `aligned`. */
  readonly isCrowded?: () => boolean;
}

/** From this many renewing locks, a socket write for each would take most of the process's time. */
export const CROWD_COUNT = 64;
const ALIGNED_SHARE = 1 / 60;
const ALIGNED_MAX_MS = 100;

/** Moves a renewal to the nearest of the times that all locks with this TTL share, so that one write carries many. */
export function aligned(atMs: number, ttlMs: number): number {
  const stepMs = Math.min(ttlMs * ALIGNED_SHARE, ALIGNED_MAX_MS);
  return Math.round(atMs / stepMs) * stepMs;
}

/** `limit`: `maxHoldMs` was reached. `impossible`: the nodes cannot set this TTL. */
export type RenewalEnd = "over" | "limit" | "impossible";

/** Leaves two thirds of the TTL for a delayed extension. */
const RENEW_BEFORE_SHARE = 2 / 3;
/** Prevents a busy loop if the drift allowance takes most of the TTL. */
const RENEW_AFTER_SHARE = 1 / 6;
const RENEWALS_MAX = 1_000_000;

/**
 * Extends the lease after each third of its TTL.
 * @param extendOnce runs `extend`, or a wrapper that may yield further effects. It learns by how much it is overdue.
 */
export function* renew<MoreEffects = Effect>(
  lease: Lease,
  { ttlMs, maxHoldMs = Infinity, isCrowded }: Renewal,
  extendOnce: (lateMs: number) => Generator<Effect | MoreEffects, ExtendOutcome, Resumption>,
): Generator<Effect | MoreEffects, RenewalEnd, Resumption> {
  let nowMs = yield* now();
  const limitMs = nowMs + maxHoldMs;
  for (let count = 1; count <= RENEWALS_MAX; count++) {
    const renewAtMs = Math.max(
      lease.deadlineMs - ttlMs * RENEW_BEFORE_SHARE,
      nowMs + lease.remainingMs(nowMs) * RENEW_AFTER_SHARE,
    );
    yield sleepUntil(isCrowded?.() === true ? aligned(renewAtMs, ttlMs) : renewAtMs);
    const wokenAtMs = yield* now();
    if (lease.isOver(wokenAtMs)) return "over";
    // A delayed extension succeeds only before the old deadline, and so before the limit.
    if (lease.deadlineMs >= limitMs) return "limit";
    const outcome = yield* extendOnce(wokenAtMs - renewAtMs);
    if (outcome.kind !== "extended") return outcome.kind;
    nowMs = yield* now();
  }
  return "limit";
}
