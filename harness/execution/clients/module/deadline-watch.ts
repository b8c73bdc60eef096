/** Polls a lock's deadline, which moves in run time when the clock that it is based on is stepped. */
import { deadlineOn, type RunClock } from "../../infra/run-clock.ts";
import type { LockUnderTest } from "../lock-under-test.ts";

const POLL_MS = 20;
/** The wall clock shows whole milliseconds, and is slewed all the time. */
const STEP_MIN_MS = 5;

export class DeadlineWatch {
  readonly #clock: DeadlineClock;
  readonly #onMoved: (deadlineMs: number) => void;
  #timer: NodeJS.Timeout | undefined;

  /** @param onMoved gets the deadline on the axis of the run. */
  constructor(clock: DeadlineClock, onMoved: (deadlineMs: number) => void) {
    this.#clock = clock;
    this.#onMoved = onMoved;
  }

  /**
   * Watches this deadline from now on, and no other.
   *
   * @returns it on the axis of the run.
   */
  watch(validUntilMs: number): number {
    this.stop();
    const firstMs = this.#clock.toRunMs(validUntilMs);
    let knownMs = firstMs;
    this.#timer = setInterval(() => {
      const deadlineMs = this.#clock.toRunMs(validUntilMs);
      if (Math.abs(deadlineMs - knownMs) < STEP_MIN_MS) return;
      knownMs = deadlineMs;
      this.#onMoved(deadlineMs);
    }, POLL_MS).unref();
    return firstMs;
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}

type ClockName = NonNullable<LockUnderTest["clock"]>;

export class DeadlineClock {
  readonly #run: Pick<RunClock, "nowMs">;
  readonly #name: ClockName;

  constructor(run: Pick<RunClock, "nowMs">, name: ClockName = "wall") {
    this.#run = run;
    this.#name = name;
  }

  /** The remaining time on the lock's clock; negative after the deadline. */
  leftMs(validUntilMs: number): number {
    return validUntilMs - (this.#name === "wall" ? Date.now() : performance.now());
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
