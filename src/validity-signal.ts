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
  #controller: AbortController | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(lease: Lease, world: SignalWorld) {
    this.#lease = lease;
    this.#world = world;
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      this.#follow = this.#world.inThisContext?.(this.#follow) ?? this.#follow;
      refreshOnRead(this.#controller.signal, () => {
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

/** Every successful `using` ends with a release, and a stack trace would cost more than its signal does. */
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

const REFRESH = Symbol("refresh");
const PLACEHOLDER = Symbol("placeholder");

type RefreshedSignal = AbortSignal & { [REFRESH]?: (() => void) | undefined };

function readRefreshed(signal: RefreshedSignal, name: "aborted" | "reason"): unknown {
  const refresh = signal[REFRESH];
  if (refresh !== undefined && !Reflect.get(AbortSignal.prototype, "aborted", signal)) {
    // Deno's `abort()` reads `aborted` before it sets it, and that read must not refresh again.
    signal[REFRESH] = undefined;
    try {
      refresh();
    } finally {
      signal[REFRESH] = refresh;
    }
  }
  return Reflect.get(AbortSignal.prototype, name, signal);
}

/** All signals share these getters, so that a lock allocates none. */
const REFRESHING_MEMBERS: PropertyDescriptorMap = {
  aborted: {
    get(this: RefreshedSignal) {
      return readRefreshed(this, "aborted");
    },
    configurable: true,
  },
  reason: {
    get(this: RefreshedSignal) {
      return readRefreshed(this, "reason");
    },
    configurable: true,
  },
};

/**
 * Calls `refresh` before each read of a signal that has not aborted, so that it can abort the signal first. Synchronous
 * work delays timers, and the check that follows such work must still see that the deadline has passed.
 */
export function refreshOnRead(signal: RefreshedSignal, refresh: () => void): void {
  const throwIfAborted = (): void => {
    if (signal.aborted) throw signal.reason;
  };
  // Node.js 20 gives each signal a hidden class of its own, so each new property would build another. Deleting a property
  // that is not the last one turns the signal into a dictionary, which is cheaper there.
  Reflect.set(signal, PLACEHOLDER, true);
  signal[REFRESH] = refresh;
  Reflect.deleteProperty(signal, PLACEHOLDER);
  // Own properties, not a subclass: some libraries recognise a signal by its prototype.
  Object.defineProperties(signal, REFRESHING_MEMBERS);
  Object.defineProperty(signal, "throwIfAborted", {
    value: throwIfAborted,
    configurable: true,
    writable: true,
  });
}
