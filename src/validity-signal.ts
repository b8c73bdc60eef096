import { targetText } from "./arguments.ts";
import type { Lease } from "./core/lease.ts";
import { overError } from "./failures.ts";
import type { MonotonicClock, Timers } from "./ports/effect.ts";

interface SignalWorld {
  readonly clock: MonotonicClock;
  readonly timers: Timers;
  /** Gives abort listeners the asynchronous context in which the signal was first read. */
  readonly inThisContext?: (callback: () => void) => () => void;
}

/** A lock's abort signal, created lazily because it costs more than all other bookkeeping. */
export class ValiditySignal {
  readonly #lease: Lease;
  readonly #world: SignalWorld;
  #controller: RefreshingController | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(lease: Lease, world: SignalWorld) {
    this.#lease = lease;
    this.#world = world;
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#follow = this.#world.inThisContext?.(this.#follow) ?? this.#follow;
      this.#controller = new RefreshingController(() => {
        if (this.#lease.isOver(this.#world.clock.nowMs())) this.#follow();
      });
      this.#lease.onChange = this.#follow;
      this.#follow();
    }
    return this.#controller.signal;
  }

  /** Aborts if the lease has ended; otherwise checks again at its deadline. */
  #follow = (): void => {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    const leftMs = this.#lease.remainingMs(this.#world.clock.nowMs());
    if (leftMs > 0) {
      this.#cancelTimer = this.#world.timers.after(leftMs, this.#follow, { keepAlive: false });
      return;
    }
    this.#lease.onChange = undefined;
    const { ending = "expired", round } = this.#lease;
    const createReason = (): Error => overError(ending, targetText(this.#lease), round?.votes);
    this.#controller?.abort(ending === "released" ? withoutStackTrace(createReason) : createReason());
  };
}

/** Every successful `using` ends with a release, and leaving out its stack trace saves about a fifth of the call's CPU time. */
function withoutStackTrace(create: () => Error): Error {
  const { stackTraceLimit } = Error;
  // An assignment would throw under `--frozen-intrinsics`.
  Reflect.set(Error, "stackTraceLimit", 0);
  try {
    return create();
  } finally {
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  }
}

/**
 * An `AbortController` whose signal calls `refresh` before each read, so that `refresh` can abort it first. Synchronous
 * work delays timers, and the check that follows such work must still see that the deadline has passed.
 */
export class RefreshingController {
  readonly #controller = new AbortController();
  readonly signal: AbortSignal = this.#controller.signal;
  #reason: unknown;
  /** The job has frozen the signal, so the runtime could not abort it. */
  #isAbortedByHand = false;

  constructor(refresh: () => void) {
    const { signal } = this;
    const readReason = (): unknown => {
      if (this.#reason === undefined) refresh();
      return this.#reason;
    };
    // Deno's `abort()` does nothing if it reads `aborted` as true, so the runtime's own flag decides.
    const isAborted = (): boolean =>
      readReason() !== undefined &&
      (this.#isAbortedByHand || Reflect.get(AbortSignal.prototype, "aborted", signal));
    const throwIfAborted = (): void => {
      if (signal.aborted) throw signal.reason;
    };
    // Own properties, not a subclass: some libraries recognise a signal by its prototype.
    Object.defineProperties(signal, {
      aborted: { get: isAborted, configurable: true },
      reason: { get: readReason, configurable: true },
      throwIfAborted: { value: throwIfAborted, configurable: true, writable: true },
    });
  }

  /** Never throws. Only the first call has an effect. */
  abort(reason: unknown): void {
    if (this.#reason !== undefined) return;
    this.#reason = reason;
    try {
      this.#controller.abort(reason);
    } catch {
      // A frozen signal still tells its readers and listeners. Only signals from `AbortSignal.any` miss the abort.
      this.#isAbortedByHand = true;
      this.signal.dispatchEvent(new Event("abort"));
    }
  }
}
