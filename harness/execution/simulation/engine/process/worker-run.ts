/**
 * Runs the workload with the strategy under test in a virtual process. The synchronous counterpart of the real
 * worker driver.
 */
import type { Lease, TokenSource } from "../../../../../src/internal.ts";
import type { EventBody, HoldId, WorkerEvent } from "../../../../model/history/event.ts";
import type { ReadRequest, WriteRequest } from "../../../../model/workload/protected-resource.ts";
import {
  DONE,
  type WorkerEffect,
  type WorkerProcedure,
  type WorkerResumption,
} from "../../../../model/workload/worker-effect.ts";
import { type EndReason, endReasonOf, LockState } from "../../../clients/strategies/lock-state.ts";
import type { StrategyCalls } from "../../../clients/strategies/strategy.ts";
import { type ProcedureContext, startProcedure } from "./procedure-run.ts";
import type { ProcessClock, VirtualProcess } from "./virtual-process.ts";

type DeadlineMoved = Extract<EventBody, { readonly kind: "deadline-moved" }>;

export interface WorkerContext extends ProcedureContext {
  readonly calls: StrategyCalls;
  /** The lock draws its tokens from its own nodes. */
  readonly hasQuorumTokens: boolean;
  /** Records an event at the current time. */
  readonly record: (event: WorkerEvent | DeadlineMoved) => void;
  write(request: WriteRequest, settle: (accepted: boolean) => void): void;
  read(
    request: ReadRequest,
    settle: (answer: { readonly accepted: boolean; readonly saw: string | null }) => void,
  ): void;
  stamp(request: { readonly resource: string; readonly hold: HoldId }, settle: () => void): void;
  /** Asks a replica of the first node for the key. */
  askReplica(resource: string, settle: (value: string | undefined) => void): void;
}

type EffectOf<Kind extends WorkerEffect["kind"]> = Extract<WorkerEffect, { readonly kind: Kind }>;

/** Marks a request as fenced. The simulator issues the tokens itself. */
const VIRTUAL_COUNTER: TokenSource = {
  next: () => {
    throw new Error("the simulator issues tokens through an effect");
  },
};

/** Runs a worker's procedure until it ends or its process dies. */
export function startWorker(procedure: WorkerProcedure, context: WorkerContext): void {
  new WorkerRun(procedure, context).start();
}

class WorkerRun {
  readonly #procedure: WorkerProcedure;
  readonly #context: WorkerContext;
  readonly #state: LockState;

  constructor(procedure: WorkerProcedure, context: WorkerContext) {
    this.#procedure = procedure;
    this.#context = context;
    this.#state = new LockState(context.process.id, context);
  }

  start(): void {
    this.#advance(DONE);
  }

  readonly #advance = (resumption: WorkerResumption): void => {
    const step = this.#procedure.next(resumption);
    if (step.done !== true) this.#proceed(step.value);
  };

  /** Bounded by the procedure: a plan's acquires are counted. */
  #proceed(first: WorkerEffect): void {
    const { process, runDueActions } = this.#context;
    let effect = first;
    for (;;) {
      runDueActions();
      if (!process.isRunning) {
        const next = effect;
        process.hold(() => this.#proceed(next));
        return;
      }
      const resumption = this.#perform(effect);
      if (resumption === undefined) return;
      const step = this.#procedure.next(resumption);
      if (step.done === true) return;
      effect = step.value;
    }
  }

  /** Performs an effect. @returns its result, or `undefined` if the procedure must wait. */
  #perform(effect: WorkerEffect): WorkerResumption | undefined {
    const { process, record } = this.#context;
    switch (effect.kind) {
      case "note":
        record(effect.event);
        return DONE;
      case "sleep":
        process.at(process.nowMs() + effect.forMs, () => this.#advance(DONE));
        return undefined;
      case "acquire":
        return this.#acquire(effect);
      case "extend":
        return this.#extend(effect.ttlMs);
      case "renew":
        startProcedure(this.#state.renew(effect), this.#context, ignoreEnd);
        return DONE;
      case "remaining":
        return { kind: "remaining", remainingMs: this.#state.remainingMs() };
      case "now":
        return { kind: "now", nowMs: process.nowMs() };
      case "release":
        this.#release();
        return undefined;
      case "draw-token":
      case "read":
      case "stamp":
      case "write":
      case "ask-replica":
        this.#callSideServer(effect);
        return undefined;
    }
  }

  /** Calls a side server and resumes with its reply. */
  #callSideServer(effect: EffectOf<"draw-token" | "read" | "stamp" | "write" | "ask-replica">): void {
    const context = this.#context;
    const worker = context.process.id;
    switch (effect.kind) {
      case "draw-token":
        context.issueToken(effect.resource, (token) =>
          this.#advance({ kind: "drawn", fencingToken: String(token) }),
        );
        return;
      case "read": {
        const { resource, hold, fencingToken } = effect;
        context.read({ worker, resource, hold, fencingToken }, ({ accepted, saw }) =>
          this.#advance({ kind: "was-read", accepted, saw }),
        );
        return;
      }
      case "stamp":
        context.stamp(effect, () => this.#advance(DONE));
        return;
      case "write": {
        const { resource, hold, write: id, fencingToken, basedOn, ifStamped } = effect;
        const request = { worker, resource, hold, write: id, fencingToken, basedOn, ifStamped };
        context.write(request, (accepted) => this.#advance({ kind: "written", accepted }));
        return;
      }
      case "ask-replica": {
        const { resource, value } = this.#state.held().lease;
        context.askReplica(resource, (found) =>
          this.#advance({ kind: "replica-answered", isHeld: found === value }),
        );
        return;
      }
    }
  }

  #acquire(effect: EffectOf<"acquire">): WorkerResumption | undefined {
    const { resource, ttlMs, waitMs, fencing, hold, isHandOver } = effect;
    const state = this.#state;
    const misuse = state.ttlMisuse(ttlMs);
    if (misuse !== undefined) return misuse;
    const source = this.#context.hasQuorumTokens || VIRTUAL_COUNTER;
    const request = { resource, ttlMs, waitMs, tokenSource: fencing ? source : undefined };
    const before = state.current;
    startProcedure(this.#context.calls.acquire(request), this.#context, (outcome) => {
      if (outcome.kind !== "failed") this.#watch(outcome.lease, hold);
      this.#advance(state.takeAcquire(outcome, ttlMs));
    });
    if (isHandOver && before !== undefined) startProcedure(state.release(before), this.#context, ignoreEnd);
    return undefined;
  }

  #watch(lease: Lease, hold: HoldId): void {
    const { process, record } = this.#context;
    const { id: worker } = process;
    watchLease(lease, this.#context, {
      onEnd: (reason) => record({ kind: "belief-ended", worker, hold, reason }),
      onDeadlineMoved: (deadlineMs) => record({ kind: "deadline-moved", worker, hold, deadlineMs }),
    });
  }

  #extend(ttlMs: number): WorkerResumption | undefined {
    const misuse = this.#state.ttlMisuse(ttlMs);
    if (misuse !== undefined) return misuse;
    const lock = this.#state.held();
    startProcedure(this.#state.extend(lock, ttlMs), this.#context, (outcome) => {
      this.#advance(this.#state.takeExtension(outcome, lock));
    });
    return undefined;
  }

  #release(): void {
    startProcedure(this.#state.release(this.#state.held()), this.#context, (outcome) => {
      this.#advance(this.#state.takeRelease(outcome));
    });
  }
}

/** The lease already records how a renewal or hand-off ended. */
function ignoreEnd(): void {}

export interface LeaseListener {
  readonly onEnd: (reason: EndReason) => void;
  readonly onDeadlineMoved: (deadlineMs: number) => void;
}

/**
 * Reports the end of a lease when `lock.signal` would: at the deadline, on loss, or before the first delete of a
 * release. Also reports when a clock fault moves the deadline in run time.
 */
export function watchLease(
  lease: Lease,
  { process, clock }: { readonly process: VirtualProcess; readonly clock: ProcessClock },
  listener: LeaseListener,
): void {
  let isWatching = true;
  let armedForMs: number | undefined;
  let shownAtMs = clock.runTimeMs(lease.deadlineMs);

  const follow = (): void => {
    if (!isWatching) return;
    if (lease.isOver(clock.nowMs())) {
      isWatching = false;
      lease.onChange = undefined;
      stopListening();
      listener.onEnd(endReasonOf(lease));
    } else if (armedForMs !== lease.deadlineMs) {
      shownAtMs = clock.runTimeMs(lease.deadlineMs);
      arm();
    }
  };
  const arm = (): void => {
    armedForMs = lease.deadlineMs;
    clock.at(lease.deadlineMs, () => {
      // If the clock was stepped back, the deadline is still ahead.
      armedForMs = undefined;
      follow();
    });
  };
  const stopListening = process.onClockMoved(() => {
    const deadlineMs = clock.runTimeMs(lease.deadlineMs);
    const isPast = Math.max(deadlineMs, shownAtMs) <= clock.runTimeMs(clock.nowMs());
    // A stopped clock has no deadline in run time until it resumes.
    if (deadlineMs === shownAtMs || deadlineMs === Infinity || isPast) return;
    shownAtMs = deadlineMs;
    listener.onDeadlineMoved(deadlineMs);
    // Use a timer even if the deadline has passed, because the process may be stopped.
    arm();
  });

  lease.onChange = follow;
  follow();
}
