/** The production driver: performs the effects of procedures, and returns their results as promises. */
import type { NodeReply } from "../ports/command.ts";
import type {
  DetachedResult,
  Effect,
  Entropy,
  Mailbox,
  MonotonicClock,
  Procedure,
  Resumption,
  Timers,
  TokenSource,
  Waiter,
} from "../ports/effect.ts";
import type { LockNode } from "../ports/node.ts";
import { nextCheckMs, noteCheck } from "./grace.ts";
import { IntrusiveSet, type SetMember } from "./intrusive-set.ts";
import { clearRealTimeout, setRealImmediate, setRealTimeout, TIMER_MAX_MS } from "./real-timers.ts";

/** Under fake timers the limit of `close` never passes, so a real timer ends the wait this much later. */
const CLOSE_MARGIN_MS = 500;
/** `close` waits this much longer for a delete that blocks other clients, and checks at this interval. */
const LINGER_MS = 2000;
const LINGER_STEP_MS = 25;

/** Beyond this limit, a background procedure sends its first commands and is abandoned. */
const DETACHED_MAX = 20_000;

/** A signal that interrupts a procedure, and the error to use. */
export interface Abort {
  readonly signal: AbortSignal;
  readonly reasonOf: (cause: unknown) => Error;
}

/** Options of one run. */
export interface RunKind {
  /** Whether `close` may interrupt its waits; default false. */
  readonly isInterruptible?: boolean;
  /** Whether its waits keep the process alive; default true. */
  readonly keepAlive?: boolean;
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
    const { isInterruptible = false, keepAlive = true, abort } = kind;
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
        keepAlive,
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
    await this.#untilIdle(limitMs);
    for (let leftMs = isBlocking ? LINGER_MS : 0; leftMs > 0; leftMs -= LINGER_STEP_MS) {
      if (this.#uninterruptible.size === 0 && isBlocking?.() !== true) break;
      await new Promise((resolve) => setRealTimeout(resolve, LINGER_STEP_MS));
    }
    this.#isFollowing = false;
    for (const run of this.#detached.members) this.#giveUp(run);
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
    run.interrupt(new Error("the background procedure was abandoned"));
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

/** The dependencies of a driver. */
export interface World {
  readonly nodes: readonly LockNode[];
  readonly clock: MonotonicClock;
  readonly timers: Timers;
  readonly entropy: Entropy;
  /** Calls back after pending replies have been read. */
  readonly afterArrivals: (callback: () => void) => void;
  /** Captures the asynchronous context of the caller. */
  readonly captureScope?: () => Scope;
}

/** A captured asynchronous context. */
export interface Scope {
  runInAsyncScope<Owner, Input>(
    callback: (this: Owner, input: Input) => void,
    owner: Owner,
    input: Input,
  ): void;
}

/** State shared by a driver's runs. */
export interface RunContext {
  readonly world: World;
  /** Timestamps replies. Validity never uses this cached clock. */
  readonly arrivals: MonotonicClock;
  readonly detach: (procedure: Procedure<DetachedResult>) => void;
  readonly wakes: WakeQueue;
}

/** The settings and callbacks of one run. */
export interface RunOptions<Result> {
  /** Whether its waits keep the process alive. */
  readonly keepAlive: boolean;
  readonly onResult: (result: Result) => void;
  /** The procedure threw. */
  readonly onFault: (fault: unknown) => void;
}

/** An effect that suspends its procedure. */
type Wait = Extract<Effect, { readonly kind: "receive" | "sleep" | "draw-token" }>;

const DONE: Resumption = { kind: "done" };
const REPLY: Resumption = { kind: "reply" };
const DEADLINE: Resumption = { kind: "deadline" };

/** One running procedure, with its current wait and timer. */
export class Run<Result> implements Waiter, SetMember {
  place: number | undefined;
  readonly #procedure: Procedure<Result>;
  readonly #context: RunContext;
  readonly #options: RunOptions<Result>;
  /** Replies, timers and other callers resume the procedure, but its callbacks must see the context of its own caller. */
  #scope: Scope | undefined;
  #wait: Wait | undefined;
  #isInterrupted = false;
  /** An interruption that arrived while the procedure was running. */
  #interruption: { readonly reason: unknown } | undefined;
  #armedForMs: number | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(procedure: Procedure<Result>, context: RunContext, options: RunOptions<Result>) {
    this.#procedure = procedure;
    this.#context = context;
    this.#options = options;
  }

  /** Runs to the first wait, or to the end. */
  start(): void {
    this.#advance(DONE);
  }

  /** Throws into the procedure at its current or next wait. Its cleanup effects are still performed. */
  interrupt(reason: unknown): void {
    if (this.#wait === undefined) {
      this.#interruption ??= { reason };
      return;
    }
    this.#isInterrupted = true;
    this.#endWait(this.#wait);
    this.#inScope(this.#throw, reason);
  }

  /** Resumes a `receive`. */
  wake(): void {
    const wait = this.#wait;
    if (wait?.kind !== "receive") return;
    wait.record.clearNotification();
    this.#resume(wait, REPLY);
  }

  get isWaiting(): boolean {
    return this.#wait !== undefined;
  }

  /** Stops the run without cleanup, and cancels its timer. */
  abandon(): void {
    this.#disarm();
    if (this.#wait !== undefined) this.#endWait(this.#wait);
  }

  #inScope<Input>(step: (this: Run<Result>, input: Input) => void, input: Input): void {
    if (this.#scope === undefined) step.call(this, input);
    else this.#scope.runInAsyncScope(step, this, input);
  }

  #throw(reason: unknown): void {
    try {
      this.#goOn(this.#procedure.throw(reason));
    } catch (fault) {
      this.#fail(fault);
    }
  }

  #advance(resumption: Resumption): void {
    try {
      this.#goOn(this.#procedure.next(resumption));
    } catch (fault) {
      this.#fail(fault);
    }
  }

  #goOn(first: IteratorResult<Effect, Result>): void {
    let step = first;
    while (step.done !== true) {
      const resumption = this.#perform(step.value);
      if (resumption === undefined) {
        this.#interruptLate();
        return;
      }
      step = this.#procedure.next(resumption);
    }
    this.#disarm();
    this.#options.onResult(step.value);
  }

  #interruptLate(): void {
    const interruption = this.#interruption;
    if (interruption === undefined) return;
    this.#interruption = undefined;
    this.interrupt(interruption.reason);
  }

  #fail(fault: unknown): void {
    this.#disarm();
    this.#options.onFault(fault);
  }

  /** Returns the immediate result, or `undefined` if the procedure must wait. */
  #perform(effect: Effect): Resumption | undefined {
    const { world, detach } = this.#context;
    switch (effect.kind) {
      case "now":
        return { kind: "time", nowMs: world.clock.nowMs() };
      case "draw-value":
        return { kind: "value", value: world.entropy.value() };
      case "draw-fraction":
        return { kind: "fraction", fraction: world.entropy.fraction() };
      case "send":
        this.#send(effect, effect.nodeIndex, effect.untilMs);
        return DONE;
      case "send-all":
        for (let nodeIndex = 0; nodeIndex < effect.nodeCount; nodeIndex++)
          this.#send(effect, nodeIndex, effect.untilMsOf(nodeIndex));
        return DONE;
      case "detach":
        detach(effect.procedure);
        return DONE;
      case "notify":
        this.#notify(effect.mailbox);
        return DONE;
      case "receive":
        if (effect.record.isNotified) {
          effect.record.clearNotification();
          return REPLY;
        }
        effect.record.waiter = this;
        this.#begin(effect);
        return undefined;
      case "sleep":
        this.#begin(effect);
        return undefined;
      case "draw-token":
        this.#begin(effect);
        void nextToken(effect.source, effect.resource).then((resumption) => {
          this.#resume(effect, resumption);
        });
        return undefined;
    }
  }

  #send(effect: Extract<Effect, { kind: "send" | "send-all" }>, nodeIndex: number, untilMs: number): void {
    const { command, record } = effect;
    const { world, arrivals } = this.#context;
    const settle = (reply: NodeReply): void => {
      record.settle(nodeIndex, reply, arrivals.nowMs());
      if (record.isNotified) record.waiter?.wake();
    };
    const isAwaited = effect.kind === "send-all" ? effect.isAwaited : undefined;
    world.nodes[nodeIndex]?.send(command, untilMs, settle, isAwaited);
  }

  /** Deferred after an interruption: when many waiters abort together, each would start the next one's attempt in vain. */
  #notify(mailbox: Mailbox): void {
    const wake = (): void => {
      if (mailbox.isNotified) mailbox.waiter?.wake();
    };
    if (this.#isInterrupted) this.#context.world.afterArrivals(wake);
    else this.#context.wakes.add(wake);
  }

  #begin(wait: Wait): void {
    this.#scope ??= this.#context.world.captureScope?.();
    this.#wait = wait;
    this.#arm(wait.kind === "receive" ? nextCheckMs(wait) : wait.untilMs);
  }

  #resume(wait: Wait, resumption: Resumption): void {
    if (this.#wait !== wait) return;
    this.#endWait(wait);
    this.#inScope(this.#advance, resumption);
  }

  #endWait(wait: Wait): void {
    this.#wait = undefined;
    if (wait.kind === "receive") wait.record.waiter = undefined;
  }

  #onDue(wait: Wait): void {
    if (wait.kind !== "receive") {
      this.#resume(wait, wait.kind === "sleep" ? DONE : DEADLINE);
      return;
    }
    // After a pause, timers fire before the replies that arrived meanwhile are read (S55).
    this.#context.world.afterArrivals(() => {
      this.#resume(wait, DEADLINE);
    });
  }

  /** Reuses a timer with the same deadline, so that a round needs only one. */
  #arm(untilMs: number): void {
    if (this.#armedForMs === untilMs) return;
    this.#disarm();
    this.#armedForMs = untilMs;
    const { clock, timers } = this.#context.world;
    this.#cancelTimer =
      timers.at?.(untilMs, this.#onTimer, this.#options) ??
      timers.after(untilMs - clock.nowMs(), this.#onTimer, this.#options);
  }

  readonly #onTimer = (): void => {
    this.#armedForMs = undefined;
    const wait = this.#wait;
    if (wait === undefined) return;
    const nowMs = this.#context.world.clock.nowMs();
    const nextMs = wait.kind === "receive" ? noteCheck(wait, nowMs) : wait.untilMs;
    if (nowMs < nextMs) this.#arm(nextMs);
    else this.#onDue(wait);
  };

  #disarm(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#armedForMs = undefined;
  }
}

/** Never rejects: an exception or a result other than a bigint is `token-failed`. */
async function nextToken(source: TokenSource, resource: string): Promise<Resumption> {
  try {
    const token: unknown = await source.next(resource);
    if (typeof token === "bigint") return { kind: "token", token };
    return {
      kind: "token-failed",
      cause: new TypeError(`the token source returned a ${typeof token}, not a bigint`),
    };
  } catch (cause) {
    return { kind: "token-failed", cause };
  }
}

// Captured at load: a callback lost with a test's fake timers would freeze the clock.
const { queueMicrotask: afterThisCode } = globalThis;

/**
 * Timestamps replies that arrive together with one clock reading. One per reply cost a busy process a tenth of its
 * time.
 */
export class ArrivalClock implements MonotonicClock {
  readonly #clock: MonotonicClock;
  #latestMs: number | undefined;

  constructor(clock: MonotonicClock) {
    this.#clock = clock;
  }

  nowMs(): number {
    if (this.#latestMs === undefined) {
      this.#latestMs = this.#clock.nowMs();
      afterThisCode(this.#forget);
    }
    return this.#latestMs;
  }

  readonly #forget = (): void => {
    this.#latestMs = undefined;
  };
}

/** Runs chained wake-ups iteratively. Recursion would overflow the stack with thousands of waiters. */
export class WakeQueue {
  readonly #queue: (() => void)[] = [];
  #nextIndex = 0;
  #isWaking = false;

  /** Calls `wake` now, or after the wake-ups in progress. */
  add(wake: () => void): void {
    this.#queue.push(wake);
    if (this.#isWaking) return;
    this.#isWaking = true;
    // If a wake-up overflows the stack, the next call continues after it.
    try {
      while (this.#nextIndex < this.#queue.length) this.#queue[this.#nextIndex++]?.();
      this.#queue.length = 0;
      this.#nextIndex = 0;
    } finally {
      this.#isWaking = false;
    }
  }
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
