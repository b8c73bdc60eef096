/** The effects of a strategy's procedures: the coordinator's own, with commands that only the lab knows. */
import {
  type AcquireCommand,
  type DetachedResult,
  type Effect,
  type EndConnectionCommand,
  type ExtendCommand,
  type GuardCommand,
  type GuardTerms,
  type LockCommand,
  type NodeReply,
  type ReplyRecord,
  type Resumption,
  type SendAll,
  sendOf,
} from "../../../../src/internal.ts";
import { DONE } from "../../../model/workload/worker-effect.ts";

export type LabEffect =
  | Exclude<Effect, { readonly kind: "send" | "detach" }>
  | {
      readonly kind: "send";
      readonly nodeIndex: number;
      readonly command: LabCommand;
      readonly untilMs: number;
      readonly record: ReplyRecord;
    }
  | { readonly kind: "detach"; readonly procedure: LabProcedure<DetachedResult> }
  /** A reply that came for something else is given to a record. Resumed at once. */
  | {
      readonly kind: "settle";
      readonly record: ReplyRecord;
      readonly nodeIndex: number;
      readonly reply: NodeReply;
    };

export type LabProcedure<Result> = Generator<LabEffect, Result, Resumption>;

/** Splits a broadcast into single sends, so that each can be intercepted. */
export function* sendingSingly<Result>(procedure: LabProcedure<Result>): LabProcedure<Result> {
  let step = procedure.next(DONE);
  while (step.done !== true) {
    const effect = step.value;
    if (effect.kind === "send-all") {
      for (let nodeIndex = 0; nodeIndex < effect.nodeCount; nodeIndex += 1) yield sendOf(effect, nodeIndex);
      step = procedure.next(DONE);
    } else step = procedure.next(yield effect);
  }
  return step.value;
}

/** Returns a replacement for an effect, or `undefined` to perform it unchanged. */
export type Instead = (effect: Exclude<Effect, SendAll>) => LabProcedure<Resumption> | undefined;

/** The procedure as it is shipped, with some of its effects replaced. Bounded by the procedure. */
export function* intercept<Result>(
  procedure: Generator<Effect, Result, Resumption>,
  instead: Instead,
): LabProcedure<Result> {
  let step = procedure.next(DONE);
  while (step.done !== true) {
    const effect = step.value;
    if (effect.kind === "send-all") {
      for (let nodeIndex = 0; nodeIndex < effect.nodeCount; nodeIndex += 1) {
        yield* interceptOne(sendOf(effect, nodeIndex), instead);
      }
      step = procedure.next(DONE);
    } else step = procedure.next(yield* interceptOne(effect, instead));
  }
  return step.value;
}

function* interceptOne(effect: Exclude<Effect, SendAll>, instead: Instead): LabProcedure<Resumption> {
  const replacement = instead(effect);
  return replacement === undefined ? yield effect : yield* replacement;
}

/** Nothing happens instead. */
export function* skip(): LabProcedure<Resumption> {
  return DONE;
}

/** Another effect is performed instead. */
export function* perform(effect: LabEffect): LabProcedure<Resumption> {
  return yield effect;
}

/** Commands that act on keys. */
export type KeyCommand =
  | LockCommand
  | GuardCommand
  /** The quarantine is shorter by the server's uptime in whole seconds, as INFO gives it. */
  | { readonly kind: "guarded-by-uptime"; readonly command: AcquireCommand | ExtendCommand }
  /** GET, and the client compares: granted if the value is there. */
  | { readonly kind: "compare"; readonly resource: string; readonly value: string }
  /** DEL, which compares nothing. */
  | { readonly kind: "remove"; readonly resource: string }
  /** Unconditional SET with an expiry. */
  | { readonly kind: "overwrite"; readonly resource: string; readonly value: string; readonly ttlMs: number }
  /** Succeeds if the key is free or already has this value. */
  | {
      readonly kind: "acquire-again";
      readonly resource: string;
      readonly value: string;
      readonly ttlMs: number;
      /** Raise the expiry if the value was there. */
      readonly refreshes: boolean;
      readonly guard?: GuardTerms | undefined;
    }
  /** Compares, then sets the expiry even if that shortens it. */
  | { readonly kind: "extend-to"; readonly resource: string; readonly value: string; readonly ttlMs: number }
  /** SET NX, then WAIT for so many replicas: answered when they have it. */
  | {
      readonly kind: "acquire-replicated";
      readonly resource: string;
      readonly value: string;
      readonly ttlMs: number;
      readonly replicaCount: number;
    }
  /** INCR of the resource's counter. */
  | { readonly kind: "increment"; readonly resource: string }
  /** Raise the resource's counter if it is lower. */
  | { readonly kind: "raise-counter"; readonly resource: string; readonly to: number };

export type LabCommand = KeyCommand | EndConnectionCommand;

export type LabReply = NodeReply | { readonly kind: "counted"; readonly count: number };

// One command to one node, outside of every round.

class SingleReply implements ReplyRecord {
  reply: NodeReply | undefined;
  isNotified = false;

  settle(_nodeIndex: number, reply: NodeReply): void {
    this.reply = reply;
    this.isNotified = true;
  }
}

/** Sends another command in a send's place and waits for its reply; `undefined`: none came until its time. */
export function* replyFor(
  { nodeIndex, untilMs }: Pick<Extract<Effect, { readonly kind: "send" }>, "nodeIndex" | "untilMs">,
  command: LabCommand,
): LabProcedure<NodeReply | undefined> {
  const record = new SingleReply();
  yield { kind: "send", nodeIndex, command, untilMs, record };
  yield { kind: "receive", record, untilMs };
  return record.reply;
}
