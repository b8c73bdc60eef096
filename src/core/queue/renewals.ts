/**
 * Keeps the renewals of one coordinator from overloading it.
 *
 * Suppose that 80,000 renewals are due, and that the process needs 4 s for them. If all started at once, their rounds
 * would time out and be repeated, and the locks would expire. So only 2,000 run at a time, and the others wait
 * in a queue. They can afford to, because a renewal is due when two thirds of the TTL are left.
 *
 * While a renewal waits in that queue, the renewals are *behind*, and no acquire makes an attempt. The process
 * therefore stops taking locks at about the number that it can renew.
 *
 * A lock of 1 s would expire before that queue has formed. So the renewals are also behind for a moment after many of
 * them have started late. That measures this process alone: slow nodes delay the end of a renewal, not its start.
 */
import type { Procedure } from "../../ports/effect.ts";
import { now } from "../effects.ts";
import type { Lease } from "../lease.ts";
import { Slots } from "./slots.ts";

/** After this share of its lock's remaining time, a renewal starts anyway. Those ahead may have much longer TTLs. */
const WAIT_SHARE = 3 / 4;

/**
 * A renewal is late if its start is delayed by more than this share of its TTL. Its write and its reply may each be delayed
 * as much, and the three delays together then use up the two thirds of the TTL that it has.
 */
const LATE_SHARE = 2 / 9;
/** Up to this many late renewals do not count as an overload. */
const LATE_COUNT_MAX = 100;
/** A late renewal counts until the next one is due, but for at most 1 s. So one blocked event loop delays acquires only briefly. */
const REMEMBERED = { share: 1 / 3, maxMs: 1000 };

/** An acquire waits this long for the renewals even without `waitMs`, so that one blocked event loop refuses nobody. */
export const YIELD_LEAST_MS = 2000;
export const BEHIND_CAUSE =
  "this process is behind with renewing the locks that it holds, so it takes no new one. Hold fewer locks in each " +
  "process, or use a longer TTL. If the nodes are slow or down, repair them first";

/** One renewal that is due. */
export interface DueRenewal {
  readonly lease: Lease;
  readonly ttlMs: number;
  /** How long after its planned time it starts. */
  readonly lateMs: number;
}

/** The renewals that are due. */
export class Renewals {
  readonly #slots = new Slots();
  #lateCount = 0;
  #lateUntilMs = -Infinity;

  /** A cheap first check. It can be out of date, so confirm `true` with `areBehindAt`. */
  get wereBehind(): boolean {
    return this.#slots.hasWaiters || this.#lateCount > LATE_COUNT_MAX;
  }

  areBehindAt(nowMs: number): boolean {
    this.#forgetLate(nowMs);
    return this.wereBehind;
  }

  /** Runs one renewal, once there is room for it. */
  *inTurn<Outcome>({ lease, ttlMs, lateMs }: DueRenewal, renewal: Procedure<Outcome>): Procedure<Outcome> {
    if (lateMs > LATE_SHARE * ttlMs) this.#noteLate(yield* now(), ttlMs);
    if (!this.#slots.tryTake()) {
      const nowMs = yield* now();
      yield* this.#slots.take(nowMs + WAIT_SHARE * lease.remainingMs(nowMs));
    }
    try {
      return yield* renewal;
    } finally {
      yield* this.#slots.giveBack();
    }
  }

  #forgetLate(nowMs: number): void {
    if (nowMs >= this.#lateUntilMs) this.#lateCount = 0;
  }

  #noteLate(nowMs: number, ttlMs: number): void {
    this.#forgetLate(nowMs);
    this.#lateCount += 1;
    this.#lateUntilMs = Math.max(
      this.#lateUntilMs,
      nowMs + Math.min(REMEMBERED.share * ttlMs, REMEMBERED.maxMs),
    );
  }
}
