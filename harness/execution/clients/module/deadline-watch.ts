/**
 * Follows the deadline of a lock while it is held. It moves for two reasons: the lock renews itself and reports a new
 * one, or the clock that it is based on is stepped.
 *
 * A wrapper may also return `Date.now() + held.validity`. Such a deadline *slides*: the time that is left never falls.
 * That is no renewal, so the first deadline stands. The lock's commands cannot show the difference: a client without a
 * connection sends none, and a lock that moves its deadline all the same has a bug.
 */
import type { EventOf } from "../../../model/history/event.ts";
import { deadlineOn, type RunClock } from "../../infra/run-clock.ts";
import type { LockUnderTest } from "../lock-under-test.ts";

const POLL_MS = 20;
/** The wall clock shows whole milliseconds, and is slewed all the time. */
const STEP_MIN_MS = 5;
/** A lock may renew itself just before each of two looks. Several quick looks then find its deadline standing still. */
const RECHECK_MS = 1;
const RECHECKS = 7;
const CLOCK_GRAIN_MS = 1;

/** The deadline is on the axis of the run. */
export type DeadlineMove = Pick<EventOf<"deadline-moved">, "deadlineMs" | "isRenewal">;

export class DeadlineWatch {
  readonly #clock: DeadlineClock;
  readonly #onMoved: (move: DeadlineMove) => void;
  readonly #onSliding: () => void;
  #timer: NodeJS.Timeout | undefined;
  #recheck: NodeJS.Timeout | undefined;
  /** The latest deadline that counts, on the lock's clock. It is finite once the deadline has been seen to slide. */
  #limitMs = Infinity;

  constructor(clock: DeadlineClock, onMoved: (move: DeadlineMove) => void, onSliding: () => void) {
    this.#onSliding = onSliding;
    this.#clock = clock;
    this.#onMoved = onMoved;
  }

  /**
   * Watches this lease from now on, and no other.
   *
   * @param read asks the lock for its current deadline. With `undefined`, the last one stands.
   * @returns the first deadline on the axis of the run.
   */
  watch(validUntilMs: number, read: () => number | undefined): number {
    this.stop();
    const clock = this.#clock;
    let known = { validUntilMs, runMs: clock.toRunMs(validUntilMs) };
    let lookedMs = clock.nowMs();
    let isWithdrawn = false;
    const slide = new SlideTest(clock.reading(read));
    const look = (): void => {
      const previousMs = lookedMs;
      lookedMs = clock.nowMs();
      const reading = clock.reading(read);
      const motion = slide.add(reading);
      if (motion === "suspect") {
        clearTimeout(this.#recheck);
        this.#recheck = setTimeout(look, RECHECK_MS).unref();
        return;
      }
      if (motion === "sliding") this.#limitTo(known.validUntilMs);
      const toldMs = this.limited(reading?.validUntilMs ?? known.validUntilMs);
      const runMs = clock.toRunMs(toldMs);
      const isNew = Math.abs(toldMs - known.validUntilMs) >= STEP_MIN_MS;
      if (!isNew && Math.abs(runMs - known.runMs) < STEP_MIN_MS) return;
      const isRenewal = isNew && toldMs > known.validUntilMs && clock.leftMs(toldMs) >= STEP_MIN_MS;
      if (isWithdrawn && !isRenewal) return;
      isWithdrawn = isNew && clock.leftMs(toldMs) < STEP_MIN_MS;
      // A lock may report a loss with a deadline of 0. Its holder still trusted the lease at the previous look.
      const deadlineMs = isWithdrawn ? Math.min(known.runMs, previousMs) : runMs;
      known = { validUntilMs: toldMs, runMs };
      this.#onMoved({ deadlineMs, ...(isRenewal && { isRenewal }) });
    };
    this.#timer = setInterval(look, POLL_MS).unref();
    return known.runMs;
  }

  /** The deadline that counts if the lock reports this one. */
  limited(validUntilMs: number): number {
    return Math.min(validUntilMs, this.#limitMs);
  }

  stop(): void {
    clearInterval(this.#timer);
    clearTimeout(this.#recheck);
    this.#limitMs = Infinity;
  }

  #limitTo(validUntilMs: number): void {
    if (this.#limitMs === Infinity) this.#onSliding();
    this.#limitMs = validUntilMs;
  }
}

/** One answer of the lock. The process may stall during the call, so the time left is a range. */
interface Reading {
  readonly validUntilMs: number;
  readonly leftMinMs: number;
  readonly leftMaxMs: number;
}

/** The last two are final. A `stored` deadline has stood still while the clock went on. */
type Motion = "unknown" | "suspect" | "stored" | "sliding";

/** A deadline slides if it never stands still, and the same time is left at several looks in a row. */
class SlideTest {
  #last: Reading | undefined;
  /** The first of the looks that found the same time left. Small differences must not add up. */
  #first: Reading | undefined;
  #sameCount = 0;
  #motion: Motion = "unknown";

  constructor(first: Reading | undefined) {
    this.#last = first;
  }

  add(next: Reading | undefined): Motion {
    if (this.#motion === "stored" || this.#motion === "sliding") return this.#motion;
    const last = this.#last;
    this.#last = next;
    if (last === undefined || next === undefined) return "unknown";
    this.#sameCount = hasSameTimeLeft(this.#first ?? last, next) ? this.#sameCount + 1 : 0;
    this.#first = this.#sameCount === 0 ? undefined : (this.#first ?? last);
    if (standsStill(last, next)) this.#motion = "stored";
    else if (this.#sameCount > RECHECKS) this.#motion = "sliding";
    else this.#motion = this.#sameCount > 0 ? "suspect" : "unknown";
    return this.#motion;
  }
}

/** A wrapper may round its sum, so a shorter standstill proves nothing. */
const standsStill = (last: Reading, next: Reading): boolean =>
  next.validUntilMs === last.validUntilMs && last.leftMinMs - next.leftMaxMs >= CLOCK_GRAIN_MS;

/** A correct `Date.now() + remainingMs()` also has the same time left once its lease is over, namely none. */
const hasSameTimeLeft = (last: Reading, next: Reading): boolean =>
  next.leftMinMs >= STEP_MIN_MS &&
  next.leftMinMs <= last.leftMaxMs + CLOCK_GRAIN_MS &&
  last.leftMinMs <= next.leftMaxMs + CLOCK_GRAIN_MS;

type ClockName = NonNullable<LockUnderTest["clock"]>;

export class DeadlineClock {
  readonly #run: Pick<RunClock, "nowMs">;
  readonly #name: ClockName;

  constructor(run: Pick<RunClock, "nowMs">, name: ClockName = "wall") {
    this.#run = run;
    this.#name = name;
  }

  /** The time of the run. */
  nowMs(): number {
    return this.#run.nowMs();
  }

  /** The remaining time on the lock's clock; negative after the deadline. */
  leftMs(validUntilMs: number): number {
    return validUntilMs - this.#lockNowMs();
  }

  /** Asks the lock for its deadline. */
  reading(read: () => number | undefined): Reading | undefined {
    const beforeMs = this.#lockNowMs();
    const validUntilMs = read();
    if (validUntilMs === undefined) return undefined;
    return { validUntilMs, leftMinMs: this.leftMs(validUntilMs), leftMaxMs: validUntilMs - beforeMs };
  }

  #lockNowMs(): number {
    return this.#name === "wall" ? Date.now() : performance.now();
  }

  /** Uses the current offset of the lock's clock. */
  toRunMs(validUntilMs: number): number {
    return deadlineOn(this.#run, () => this.leftMs(validUntilMs));
  }
}

/** Gives a lower bound for when a foreign call was decided: the last heartbeat while the call was still open. */
const BEAT_MS = 5;
/** A wait for a lease of 30 s would take thousands of beats. A tenth of the usual drift allowance is exact enough. */
const BEATS_PER_TTL_MAX = 1_000;

/**
 * Resolves with the call's result and the time of the last heartbeat, if there was one.
 * With `isRemote`, the result may be waiting in a pipe, so a heartbeat counts only after the next poll for input.
 */
export async function withHeartbeat<Value>(
  call: Promise<Value>,
  nowMs: () => number,
  { ttlMs, isRemote }: { readonly ttlMs: number; readonly isRemote: boolean },
): Promise<{ readonly value: Value; readonly lastBeatMs: number | undefined }> {
  let lastBeatMs: number | undefined;
  const timer = setInterval(
    () => {
      const beatMs = nowMs();
      if (isRemote) setImmediate(() => (lastBeatMs = beatMs));
      else lastBeatMs = beatMs;
    },
    Math.max(BEAT_MS, ttlMs / BEATS_PER_TTL_MAX),
  );
  try {
    const value = await call;
    return { value, lastBeatMs };
  } finally {
    clearInterval(timer);
  }
}
