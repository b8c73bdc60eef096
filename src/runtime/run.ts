/** Performs the effects of one procedure. The driver starts a `Run` for each, and decides when to interrupt it. */
import { commandOf } from "../core/effects.ts";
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
import { queueRealMicrotask } from "./real-timers.ts";
import { nextCheckMs, noteCheck } from "./grace.ts";
import type { SetMember } from "./intrusive-set.ts";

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
    // oxlint-disable-next-line typescript/unbound-method -- The scope gives it its receiver.
    this.#inScope(this.#throw, reason);
  }

  /** Resumes a `receive`. */
  wake(): void {
    const wait = this.#wait;
    if (wait?.kind !== "receive") return;
    wait.record.isNotified = false;
    this.#resume(wait, REPLY);
  }

  /** Resumes a `sleep` early. */
  endSleep(): void {
    if (this.#wait?.kind === "sleep") this.#resume(this.#wait, DONE);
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
          effect.record.isNotified = false;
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
    const { record } = effect;
    const command = effect.kind === "send-all" ? commandOf(effect, nodeIndex) : effect.command;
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
    // oxlint-disable-next-line typescript/unbound-method -- The scope gives it its receiver.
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
      // A callback lost with a test's fake timers would freeze the clock.
      queueRealMicrotask(this.#forget);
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
