/**
 * Real timers for a test that enables `mock.timers` of node:test before it loads the coordinator. Those mocks keep the
 * original functions private. They leave the prototype of `scheduler` alone, so these timers are built on that.
 */
import type { TimerOptions } from "node:timers";

interface Scheduler {
  wait(delayMs: number, options: TimerOptions): Promise<void>;
}

/** The mocks of node:test have no mark, except that each is a bound private method. */
export function isNodeMock(timerFunction: { readonly name: string } | undefined): boolean {
  return timerFunction?.name.startsWith("bound #") === true;
}

/** Replacements for the functions of `node:timers`. Their timers have only `ref` and `unref`. */
export const schedulerTimers = {
  setTimeout: (callback: (value: unknown) => void, delayMs: number, value?: unknown): SchedulerTimer =>
    new SchedulerTimer(() => callback(value), delayMs, { repeats: false }),
  setInterval: (callback: () => void, delayMs: number): SchedulerTimer =>
    new SchedulerTimer(callback, delayMs, { repeats: true }),
  clearTimeout: (timer: SchedulerTimer | undefined): void => timer?.clear(),
  clearInterval: (timer: SchedulerTimer | undefined): void => timer?.clear(),
  setImmediate: (callback: () => void): void =>
    void process.getBuiltinModule("node:timers/promises").scheduler.yield().then(callback),
};

class SchedulerTimer {
  readonly #callback: () => void;
  readonly #intervalMs: number | undefined;
  #dueAtMs: number;
  #keepsAlive = true;
  /** Cancels the pending wait. Absent once the timer has ended. */
  #pending: AbortController | undefined;

  constructor(callback: () => void, delayMs: number, { repeats }: { readonly repeats: boolean }) {
    this.#callback = callback;
    this.#intervalMs = repeats ? delayMs : undefined;
    this.#dueAtMs = performance.now() + delayMs;
    this.#wait();
  }

  ref(): this {
    return this.#setKeepAlive(true);
  }

  unref(): this {
    return this.#setKeepAlive(false);
  }

  clear(): void {
    this.#pending?.abort();
    this.#pending = undefined;
  }

  #setKeepAlive(keepsAlive: boolean): this {
    this.#keepsAlive = keepsAlive;
    if (this.#pending !== undefined) this.#wait();
    return this;
  }

  #wait(): void {
    this.clear();
    this.#pending = new AbortController();
    const { signal } = this.#pending;
    const { scheduler } = process.getBuiltinModule("node:timers/promises");
    // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- The prototype has the scheduler's methods.
    const original = Object.getPrototypeOf(scheduler) as Scheduler;
    const delayMs = Math.max(this.#dueAtMs - performance.now(), 0);
    const onEnd = (): void => {
      if (!signal.aborted) this.#fire();
    };
    original.wait.call(scheduler, delayMs, { signal, ref: this.#keepsAlive }).then(onEnd, onEnd);
  }

  #fire(): void {
    this.#pending = undefined;
    if (this.#intervalMs !== undefined) {
      this.#dueAtMs = performance.now() + this.#intervalMs;
      this.#wait();
    }
    this.#callback();
  }
}
