/** The production driver: performs the effects of procedures, and returns their results as promises. */
import type { DetachedResult, Procedure } from "../ports/effect.ts";
import { IntrusiveSet, type SetMember } from "./intrusive-set.ts";
import { clearRealTimeout, setRealImmediate, setRealTimeout, TIMER_MAX_MS } from "./real-timers.ts";
import { ArrivalClock, Run, type RunContext, WakeQueue, type World } from "./run.ts";

/** Under fake timers the limit of `close` never passes, so a real timer ends the wait this much later. */
const CLOSE_MARGIN_MS = 500;
/** `close` waits this much longer for a delete that blocks other clients, and checks at this interval. */
const LINGER_MS = 2000;
const LINGER_STEP_MS = 25;
/**
 * Meanwhile it repeats failed deletes, because their backoff may be longer than its wait. Between two repeats it pauses
 * for 1 ms per delete, within these limits, so that thousands of deletes do not flood a server that is in trouble.
 */
const LINGER_RETRY = { minMs: 100, maxMs: 600 };

/** Beyond this limit, a background procedure sends its first commands and is abandoned. */
const DETACHED_MAX = 20_000;
/** No caller sees this error, so all abandoned procedures share it. */
const ABANDONED = new Error("the background procedure was abandoned");

/** A signal that interrupts a procedure, and the error to use. */
export interface Abort {
  readonly signal: AbortSignal;
  readonly reasonOf: (cause: unknown) => Error;
}

/** Options of one run. */
export interface RunKind {
  /** Whether `close` may interrupt its waits; default false. */
  readonly isInterruptible?: boolean;
  readonly abort?: Abort | undefined;
}

interface Interruptible extends SetMember {
  interrupt(reason: Error): void;
}

/** Drives all procedures of one coordinator. */
export class Driver {
  readonly #context: RunContext;
  readonly #detached = new IntrusiveSet<Run<DetachedResult>>();
  readonly #interruptible = new IntrusiveSet<Interruptible>();
  readonly #uninterruptible = new IntrusiveSet<Interruptible>();
  readonly #onOrphans: (count: number) => void;
  #closed: { readonly reason: Error } | undefined;
  /** False once `close` has abandoned the background procedures. */
  #isFollowing = true;
  #onIdle: (() => void) | undefined;
  #orphanCount = 0;

  /** @param onOrphans called when deletes are abandoned; must not throw. */
  constructor(world: World, onOrphans: (count: number) => void = () => undefined) {
    this.#context = {
      world,
      arrivals: new ArrivalClock(world.clock),
      detach: (procedure) => {
        this.#detach(procedure);
      },
      wakes: new WakeQueue(),
    };
    this.#onOrphans = onOrphans;
  }

  /** Node deletes that were given up before an answer confirmed them. */
  get orphanCount(): number {
    return this.#orphanCount;
  }

  /** The number of running background procedures. */
  get detachedCount(): number {
    return this.#detached.size;
  }

  /** The number of renewals, acquires and extensions in progress. */
  get interruptibleCount(): number {
    return this.#interruptible.size;
  }

  /** Whether any procedure or wait is in progress. */
  get isBusy(): boolean {
    return !this.#isIdle || this.#interruptible.size > 0;
  }

  /** Runs a procedure. Rejects on an interruption or a bug. */
  run<Result>(procedure: Procedure<Result>, kind: RunKind = {}): Promise<Result> {
    const { isInterruptible = false, abort } = kind;
    if (isInterruptible && this.#closed !== undefined) return Promise.reject(this.#closed.reason);
    if (abort?.signal.aborted === true) return Promise.reject(abort.reasonOf(abort.signal.reason));
    const group = isInterruptible ? this.#interruptible : this.#uninterruptible;
    return new Promise((resolve, reject) => {
      const end = (): void => {
        group.delete(run);
        forgetAbort?.();
        this.#notifyIfIdle();
      };
      const run: Run<Result> = new Run(procedure, this.#context, {
        keepAlive: true,
        onResult: (result) => {
          end();
          resolve(result);
        },
        onFault: (fault) => {
          end();
          reject(fault instanceof Error ? fault : new Error(String(fault)));
        },
      });
      group.add(run);
      const forgetAbort = abort && interruptAtAbort(run, abort);
      run.start();
    });
  }

  /**
   * Starts an interruptible procedure whose result nobody awaits, and which does not keep the process alive.
   * @param needsCleanup if it returns false, the procedure is dropped instead of thrown into, which saves about a fifth of
   *   the CPU time of a short `using`.
   * @returns a function that stops it.
   */
  start(procedure: Procedure<unknown>, needsCleanup: () => boolean): () => void {
    const end = (): void => this.#interruptible.delete(run);
    const run: Run<unknown> = new Run(procedure, this.#context, {
      keepAlive: false,
      onResult: end,
      onFault: end,
    });
    if (this.#closed === undefined) {
      this.#interruptible.add(run);
      run.start();
    }
    return () => {
      if (needsCleanup()) run.interrupt(new Error("the procedure was stopped"));
      else {
        run.abandon();
        end();
      }
    };
  }

  /** Awaits a promise, unless `close` or an abort interrupts the wait. */
  async wait(awaited: Promise<void>, abort?: Abort): Promise<void> {
    const waiting: Interruptible = { place: undefined, interrupt: () => undefined };
    const interrupted = new Promise<never>((_resolve, reject) => {
      waiting.interrupt = reject;
    });
    this.#interruptible.add(waiting);
    if (this.#closed !== undefined) waiting.interrupt(this.#closed.reason);
    else if (abort?.signal.aborted === true) waiting.interrupt(abort.reasonOf(abort.signal.reason));
    const forgetAbort = abort && interruptAtAbort(waiting, abort);
    try {
      await Promise.race([awaited, interrupted]);
    } finally {
      this.#interruptible.delete(waiting);
      forgetAbort?.();
    }
  }

  /**
   * Interrupts the interruptible runs, and waits up to `limitMs` for the rest. Remaining background procedures are
   * abandoned, with their timers.
   * @param isBlocking whether a pending delete is worth a longer wait. A release that has no quorum yet is worth it too.
   */
  async close(reason: Error, limitMs: number, isBlocking?: () => boolean): Promise<void> {
    this.#closed = { reason };
    for (const run of this.#interruptible.members) run.interrupt(reason);
    this.#endBackoffs();
    await this.#untilIdle(limitMs);
    if (isBlocking !== undefined) await this.#linger(isBlocking);
    this.#isFollowing = false;
    for (const run of this.#detached.members) this.#giveUp(run);
  }

  /** A real timer ends this wait: a test may have stopped the clock, and a step takes longer in a busy process. */
  async #linger(isBlocking: () => boolean): Promise<void> {
    const limit = { hasPassed: false };
    const timer = setRealTimeout(() => (limit.hasPassed = true), LINGER_MS);
    let retryInMs = 0;
    while (!limit.hasPassed && (this.#uninterruptible.size > 0 || isBlocking())) {
      if (retryInMs <= 0) {
        retryInMs = Math.min(Math.max(this.#detached.size, LINGER_RETRY.minMs), LINGER_RETRY.maxMs);
        this.#endBackoffs();
      }
      await new Promise((resolve) => setRealTimeout(resolve, LINGER_STEP_MS));
      retryInMs -= LINGER_STEP_MS;
    }
    clearRealTimeout(timer);
  }

  /** A background procedure sleeps only between two tries of a delete. */
  #endBackoffs(): void {
    for (const run of this.#detached.members) run.endSleep();
  }

  get #isIdle(): boolean {
    return this.#uninterruptible.size === 0 && this.#detached.size === 0;
  }

  #notifyIfIdle(): void {
    if (this.#isIdle) this.#onIdle?.();
  }

  #untilIdle(limitMs: number): Promise<void> {
    const { timers, afterArrivals } = this.#context.world;
    return new Promise((resolve) => {
      const end = (): void => {
        cancelTimer();
        clearRealTimeout(backstop);
        resolve();
      };
      // Replies that have already arrived still count.
      const cancelTimer = timers.after(limitMs, () => afterArrivals(end), { keepAlive: true });
      const backstop = setRealTimeout(
        () => setRealImmediate(end),
        Math.min(limitMs + CLOSE_MARGIN_MS, TIMER_MAX_MS),
      );
      // Interrupted callers may be about to release other locks.
      setRealImmediate(() => {
        this.#onIdle = end;
        this.#notifyIfIdle();
      });
    });
  }

  #detach(procedure: Procedure<DetachedResult>): void {
    const end = ({ orphanCount }: DetachedResult): void => {
      this.#detached.delete(run);
      this.#orphanCount += orphanCount;
      if (orphanCount > 0) this.#onOrphans(orphanCount);
      this.#notifyIfIdle();
    };
    const run: Run<DetachedResult> = new Run(procedure, this.#context, {
      keepAlive: false,
      onResult: end,
      // A background failure must not become an unhandled rejection.
      onFault: () => {
        end({ orphanCount: 1 });
      },
    });
    run.start();
    if (!run.isWaiting) return;
    this.#detached.add(run);
    if (!this.#isFollowing || this.#detached.size > DETACHED_MAX) this.#giveUp(run);
  }

  /** The interruption lets the procedure report its orphans. */
  #giveUp(run: Run<DetachedResult>): void {
    run.interrupt(ABANDONED);
    run.abandon();
    this.#detached.delete(run);
  }
}

/** @returns a function that unsubscribes. */
function interruptAtAbort(member: Interruptible, { signal, reasonOf }: Abort): () => void {
  return whenAborted(signal, () => {
    member.interrupt(reasonOf(signal.reason));
  });
}

/** The callbacks of one signal. */
interface Waiting {
  readonly callbacks: Set<() => void>;
  readonly notifyAll: () => void;
}

const waitingUnder = new WeakMap<AbortSignal, Waiting>();

/**
 * Calls back on abort. Callbacks share one listener per signal, because Node warns above ten.
 * @returns a function that unsubscribes.
 */
export function whenAborted(signal: AbortSignal, callback: () => void): () => void {
  const { callbacks, notifyAll } = waitingUnder.get(signal) ?? listenTo(signal);
  callbacks.add(callback);
  return () => {
    if (!callbacks.delete(callback) || callbacks.size > 0) return;
    signal.removeEventListener("abort", notifyAll);
    waitingUnder.delete(signal);
  };
}

function listenTo(signal: AbortSignal): Waiting {
  const callbacks = new Set<() => void>();
  const notifyAll = (): void => {
    for (const callback of callbacks) callback();
  };
  const waiting = { callbacks, notifyAll };
  signal.addEventListener("abort", notifyAll);
  waitingUnder.set(signal, waiting);
  return waiting;
}
