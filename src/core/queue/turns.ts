/**
 * Turn-taking between processes. A process that takes a lock again right after releasing it leaves it free for about
 * one round trip, which a waiter in another process almost never hits. The nodes keep no record of waiters, so the
 * process pauses at intervals whether or not one is waiting.
 */

/** Long enough for a nearby `KeyWatcher` to see the free key, and for its waiter's attempt to arrive. */
const PAUSE_MS = 30;
/** The time held between two pauses. */
const STREAK_MAX_MS = 750;
/** This process cannot know a waiter's round trip, so some pauses allow for one of up to 90 ms. */
const LONG_PAUSE_MS = 120;
/** The time held between two long pauses. With both kinds, a loop loses at most 7%. */
const LONG_STREAK_MS = 3000;
/** Shorter holds leave the key free much of the time, and are not worth tracking. */
const STREAK_MIN_MS = 1;

/** The time for which a process has held a resource since its last pause, and since its last long pause. */
export interface Streak {
  readonly heldMs: number;
  readonly longHeldMs: number;
}

export const NO_STREAK: Streak = { heldMs: 0, longHeldMs: 0 };

/** One hold, in milliseconds. The pause counts from the release, so it must cover the holder's own round trip too. */
interface Turn {
  readonly before: Streak;
  readonly heldMs: number;
  readonly roundTripMs: number;
}

/** The streaks of one coordinator. */
export class Turns {
  readonly #released = new Map<string, Streak & { readonly pauseEndsAtMs: number }>();
  readonly #isSuspended: () => boolean;
  #nextSweepAtMs = -Infinity;

  /** @param isSuspended true while a pause would not end by itself, as under a test's fake timers. */
  constructor(isSuspended: () => boolean = () => false) {
    this.#isSuspended = isSuspended;
  }

  /** Records a release. Returns whether the resources must now stay free for a pause. */
  end(resources: readonly string[], hold: Turn, nowMs: number): boolean {
    const heldMs = hold.before.heldMs + hold.heldMs;
    const longHeldMs = hold.before.longHeldMs + hold.heldMs;
    if (longHeldMs < STREAK_MIN_MS || this.#isSuspended()) return false;
    if (nowMs >= this.#nextSweepAtMs) this.#sweep(nowMs);
    const isDue = heldMs >= STREAK_MAX_MS;
    const isLong = isDue && longHeldMs >= LONG_STREAK_MS;
    const pauseMs = isLong ? LONG_PAUSE_MS : Math.min(PAUSE_MS + hold.roundTripMs, LONG_PAUSE_MS);
    const entry = { heldMs, longHeldMs, pauseEndsAtMs: nowMs + pauseMs };
    for (const resource of resources) this.#released.set(resource, entry);
    return isDue;
  }

  /** Whether `begin` can return anything but a new streak. */
  has(resources: readonly string[]): boolean {
    return this.#released.size > 0 && resources.some((resource) => this.#released.has(resource));
  }

  /** The streak that an acquire continues, and the time before which it must not ask the nodes. A skipped pause stays due. */
  begin(
    resources: readonly string[],
    nowMs: number,
    skipsPause = false,
  ): Streak & { readonly notBeforeMs: number } {
    const turn = { heldMs: 0, longHeldMs: 0, notBeforeMs: nowMs };
    for (const resource of resources) {
      const { heldMs = 0, longHeldMs = 0, pauseEndsAtMs = nowMs } = this.#released.get(resource) ?? {};
      if (nowMs >= pauseEndsAtMs) this.#released.delete(resource);
      else if (heldMs >= STREAK_MAX_MS && !skipsPause) {
        turn.notBeforeMs = Math.max(turn.notBeforeMs, pauseEndsAtMs);
        if (longHeldMs < LONG_STREAK_MS) turn.longHeldMs = Math.max(turn.longHeldMs, longHeldMs);
      } else {
        turn.heldMs = Math.max(turn.heldMs, heldMs);
        turn.longHeldMs = Math.max(turn.longHeldMs, longHeldMs);
        this.#released.delete(resource);
      }
    }
    return turn;
  }

  /** An entry matters for one pause only, and many resources are never locked again. */
  #sweep(nowMs: number): void {
    this.#nextSweepAtMs = nowMs + PAUSE_MS;
    for (const [resource, { pauseEndsAtMs }] of this.#released) {
      if (nowMs >= pauseEndsAtMs) this.#released.delete(resource);
    }
  }
}
