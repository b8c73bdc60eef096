/**
 * Drives one procedure in a virtual process: the synchronous counterpart of `src/runtime`. It performs effects
 * until the procedure waits. A process that is paused between two effects performs the second when it resumes.
 */
import {
  commandOf,
  type Mailbox,
  type NodeReply,
  type ReplyRecord,
  type Resumption,
  type Waiter,
} from "../../../../../src/internal.ts";
import { DONE } from "../../../../model/workload/worker-effect.ts";
import {
  type LabEffect,
  type LabProcedure,
  type LabReply,
  sendingSingly,
} from "../../../clients/strategies/lab-effect.ts";
import type { ReplyHandler } from "../network/connection.ts";
import type { Link } from "../network/link.ts";
import type { ProcessClock, Sleeper, VirtualProcess } from "./virtual-process.ts";

/** Context shared by the procedures of one process. */
export interface ProcedureContext {
  readonly process: VirtualProcess;
  /** The clock that procedures read and set timers on. */
  readonly clock: ProcessClock;
  /** In the order of the membership. */
  readonly links: readonly Link[];
  generateValue(): string;
  drawFraction(): number;
  /** `settle` is not called if no token arrives. */
  issueToken(resource: string, settle: (token: bigint) => void): void;
  /** Called before each effect and return, if a fault is triggered by effects. */
  readonly beforeEffect: ((effect: LabEffect["kind"] | "return") => void) | undefined;
  /** Applies the faults triggered by the last event. One of them may stop this process. */
  readonly runDueActions: () => void;
}

type EffectOf<Kind extends LabEffect["kind"]> = Extract<LabEffect, { readonly kind: Kind }>;

const REPLY: Resumption = { kind: "reply" };
const DEADLINE: Resumption = { kind: "deadline" };

/** Starts a procedure and calls `onResult` in the step in which it ends. */
export function startProcedure<Result>(
  procedure: LabProcedure<Result>,
  context: ProcedureContext,
  onResult: (result: Result) => void,
): void {
  // A fault triggered by effects may stop the process between any two sends.
  const driven = context.beforeEffect === undefined ? procedure : sendingSingly(procedure);
  new ProcedureRun(driven, context, onResult).start();
}

/** Routes replies to the record of their round. */
class RoundReplyHandler implements ReplyHandler {
  readonly #context: ProcedureContext;
  readonly #record: ReplyRecord;

  constructor(context: ProcedureContext, record: ReplyRecord) {
    this.#context = context;
    this.#record = record;
  }

  onReply(reply: LabReply, nodeIndex: number): void {
    // Counter replies are not part of a round.
    if (reply.kind !== "counted") settle(this.#context, this.#record, { nodeIndex, reply });
  }
}

function settle(
  { clock }: ProcedureContext,
  record: ReplyRecord,
  { nodeIndex, reply }: { readonly nodeIndex: number; readonly reply: NodeReply },
): void {
  record.settle(nodeIndex, reply, clock.nowMs());
  if (record.isNotified) record.waiter?.wake();
}

class ProcedureRun<Result> implements Waiter, Sleeper {
  readonly #procedure: LabProcedure<Result>;
  readonly #context: ProcedureContext;
  readonly #onResult: (result: Result) => void;
  #isWaiting = false;
  /** Identifies the current wait, so that a late result of an earlier one is ignored. */
  #waitCount = 0;
  #waitsForRecord: Mailbox | undefined;
  #waitsUntilMs = 0;
  #onDue: Resumption = DONE;
  /** Timers set for any other time are obsolete. */
  #armedForMs = Infinity;

  constructor(
    procedure: LabProcedure<Result>,
    context: ProcedureContext,
    onResult: (result: Result) => void,
  ) {
    this.#procedure = procedure;
    this.#context = context;
    this.#onResult = onResult;
  }

  start(): void {
    this.#advance(DONE);
  }

  #advance(resumption: Resumption): void {
    const step = this.#procedure.next(resumption);
    if (step.done === true) this.#finish(step.value);
    else this.#proceed(step.value);
  }

  /** Bounded by the procedure, which bounds its own loops. */
  #proceed(first: LabEffect): void {
    const { process, runDueActions, beforeEffect } = this.#context;
    let effect = first;
    for (;;) {
      beforeEffect?.(effect.kind);
      runDueActions();
      if (!process.isRunning) {
        const next = effect;
        process.hold(() => this.#perform(next));
        return;
      }
      const resumption = this.#answer(effect);
      if (resumption === undefined) return;
      const step = this.#procedure.next(resumption);
      if (step.done === true) {
        this.#finish(step.value);
        return;
      }
      effect = step.value;
    }
  }

  /** A fault can also stop the process just before a call returns. Detached procedures have no caller. */
  #finish(result: Result): void {
    const { process, runDueActions, beforeEffect } = this.#context;
    if (beforeEffect === undefined || this.#onResult === ignoreResult) {
      this.#onResult(result);
      return;
    }
    beforeEffect("return");
    runDueActions();
    if (process.isRunning) this.#onResult(result);
    else process.hold(() => this.#onResult(result));
  }

  /** The effect that was about to be performed when the process was stopped. */
  #perform(effect: LabEffect): void {
    const resumption = this.#answer(effect);
    if (resumption !== undefined) this.#advance(resumption);
  }

  /** Performs an effect. @returns its result, or `undefined` if the procedure must wait. */
  #answer(effect: LabEffect): Resumption | undefined {
    switch (effect.kind) {
      case "now":
        return { kind: "time", nowMs: this.#context.clock.nowMs() };
      case "draw-value":
        return { kind: "value", value: this.#context.generateValue() };
      case "draw-fraction":
        return { kind: "fraction", fraction: this.#context.drawFraction() };
      case "send":
        this.#send(effect);
        return DONE;
      case "send-all":
        this.#sendAll(effect);
        return DONE;
      case "settle":
        settle(this.#context, effect.record, effect);
        return DONE;
      case "detach":
        startProcedure(effect.procedure, this.#context, ignoreResult);
        return DONE;
      case "notify":
        effect.mailbox.waiter?.wake();
        return DONE;
      case "receive":
        return this.#receive(effect.record, effect.untilMs);
      case "sleep":
        this.#wait(effect.untilMs, DONE);
        return undefined;
      case "draw-token":
        this.#issueToken(effect);
        return undefined;
    }
  }

  #send({ record, nodeIndex, command, untilMs }: EffectOf<"send">): void {
    this.#context.links[nodeIndex]?.send(
      command,
      new RoundReplyHandler(this.#context, record),
      () => untilMs,
    );
  }

  #sendAll(effect: EffectOf<"send-all">): void {
    const { record, nodeCount, untilMsOf } = effect;
    const { links } = this.#context;
    const handler = new RoundReplyHandler(this.#context, record);
    for (let nodeIndex = 0; nodeIndex < nodeCount; nodeIndex += 1) {
      links[nodeIndex]?.send(commandOf(effect, nodeIndex), handler, untilMsOf);
    }
  }

  #receive(record: Mailbox, untilMs: number): Resumption | undefined {
    if (record.isNotified) {
      record.isNotified = false;
      return REPLY;
    }
    this.#waitsForRecord = record;
    record.waiter = this;
    this.#wait(untilMs, DEADLINE);
    return undefined;
  }

  /** Called when the awaited mailbox has a notification. */
  wake(): void {
    if (this.#waitsForRecord !== undefined) this.#waitsForRecord.isNotified = false;
    this.#resume(REPLY);
  }

  #issueToken({ resource, untilMs }: EffectOf<"draw-token">): void {
    this.#wait(untilMs, DEADLINE);
    const waitCount = this.#waitCount;
    this.#context.issueToken(resource, (token) => {
      if (this.#isWaiting && this.#waitCount === waitCount) this.#resume({ kind: "token", token });
    });
  }

  #wait(untilMs: number, onDue: Resumption): void {
    this.#isWaiting = true;
    this.#waitCount += 1;
    this.#waitsUntilMs = untilMs;
    this.#onDue = onDue;
    if (untilMs !== Infinity) this.#arm(untilMs);
  }

  #resume(resumption: Resumption): void {
    this.#isWaiting = false;
    if (this.#waitsForRecord !== undefined) {
      this.#waitsForRecord.waiter = undefined;
      this.#waitsForRecord = undefined;
    }
    this.#advance(resumption);
  }

  /** Reuses a timer set for the same time: a round needs one, not one per reply. */
  #arm(untilMs: number): void {
    if (this.#armedForMs === untilMs) return;
    this.#armedForMs = untilMs;
    this.#context.clock.at(untilMs, this);
  }

  wakeAt(untilMs: number): void {
    if (this.#armedForMs !== untilMs) return;
    this.#armedForMs = Infinity;
    if (this.#isWaiting && this.#waitsUntilMs === untilMs) this.#resume(this.#onDue);
  }
}

/** Detached procedures report orphaned keys. The simulator inspects the nodes instead. */
function ignoreResult(): void {}
