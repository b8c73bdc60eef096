/**
 * Runs a strategy's procedure on the coordinator's own driver, in a real worker.
 *
 * A strategy may yield effects that the driver does not know, such as a plain DEL. This file performs those, and passes
 * the others on. A plan may also ask for a pause "before the third send". So the worker counts its steps, and before such
 * a step it stops until the lab lets it go on.
 */
import type { DetachedResult, Driver, Mailbox, Procedure, Resumption } from "../../../../src/internal.ts";
import { DONE } from "../../../model/workload/worker-effect.ts";
import { blockBefore, type WatchedStep } from "../worker-protocol.ts";
import type { CoordinatorStep } from "../../../model/faults/trigger.ts";
import {
  type LabCommand,
  type LabEffect,
  type LabProcedure,
  type LabReply,
  sendingSingly,
} from "../strategies/lab-effect.ts";
import type { LabNode, OtherCommand } from "./lab-node.ts";

export interface DrivenWorld {
  readonly driver: Driver;
  /** In the order of the membership. */
  readonly nodes: readonly LabNode[];
  readonly nowMs: () => number;
  readonly watchedSteps: WatchedSteps;
}

type SendEffect = Extract<LabEffect, { readonly kind: "send" }>;
type SettleEffect = Extract<LabEffect, { readonly kind: "settle" }>;

/** A call into the lock; its return is a step of its own. */
export function* drivenCall<Result>(procedure: LabProcedure<Result>, world: DrivenWorld): Procedure<Result> {
  const result = yield* driven(procedure, world);
  yield* stopIfWatched("return", world);
  return result;
}

function* driven<Result>(procedure: LabProcedure<Result>, world: DrivenWorld): Procedure<Result> {
  const wrapped = sendingSingly(procedure);
  let step = wrapped.next(DONE);
  while (step.done !== true) {
    yield* stopIfWatched(step.value.kind, world);
    step = wrapped.next(yield* performed(step.value, world));
  }
  return step.value;
}

function* stopIfWatched(step: LabEffect["kind"] | "return", { watchedSteps }: DrivenWorld): Procedure<void> {
  if (!watchedSteps.take(step)) return;
  yield* awaitEndOfTick();
  blockBefore(step);
}

/** The commands of a tick are written when it ends. They must leave before the worker blocks, but no reply may be read. */
function* awaitEndOfTick(): Procedure<void> {
  const mailbox: Mailbox = { isNotified: false };
  setImmediate(() => mailbox.waiter?.wake());
  yield { kind: "receive", record: mailbox, untilMs: Infinity };
}

function* performed(effect: LabEffect, world: DrivenWorld): Procedure<Resumption> {
  switch (effect.kind) {
    case "detach":
      return yield { kind: "detach", procedure: driven<DetachedResult>(effect.procedure, world) };
    case "settle":
      if (settle(effect, world)) yield { kind: "notify", mailbox: effect.record };
      return DONE;
    case "send": {
      const { command } = effect;
      if (!isOther(command)) return yield { ...effect, command };
      sendOther(effect, command, world);
      return DONE;
    }
    default:
      return yield effect;
  }
}

function sendOther(
  { nodeIndex, untilMs, record }: SendEffect,
  command: OtherCommand,
  world: DrivenWorld,
): void {
  world.nodes[nodeIndex]?.send(command, untilMs, (reply: LabReply) => {
    // Counters are used outside rounds.
    if (reply.kind === "counted" || !settle({ record, nodeIndex, reply }, world)) return;
    void world.driver.run(deliver(record));
  });
}

/** @returns whether a procedure may be waiting for it. */
function settle(
  { record, nodeIndex, reply }: Pick<SettleEffect, "record" | "nodeIndex" | "reply">,
  { nowMs }: DrivenWorld,
): boolean {
  record.settle(nodeIndex, reply, nowMs());
  return record.isNotified;
}

function* deliver(mailbox: Mailbox): Procedure<void> {
  yield { kind: "notify", mailbox };
}

/** Whether the coordinator's nodes lack this command. */
function isOther(command: LabCommand): command is OtherCommand {
  switch (command.kind) {
    case "acquire":
    case "extend":
    case "delete":
    case "survey":
    case "trust":
    case "end-connection":
      return false;
    default:
      return true;
  }
}

/** Counts how many more steps of each kind the lab wants to hear of. */
export class WatchedSteps {
  readonly #leftCounts: Map<string, number>;

  constructor(watched: readonly WatchedStep[]) {
    this.#leftCounts = new Map(watched.map(({ step, count }) => [step, count]));
  }

  /** Counts this step. Returns whether the worker must stop before it. */
  take(step: string): step is CoordinatorStep {
    const leftCount = this.#leftCounts.get(step) ?? 0;
    if (leftCount === 0) return false;
    this.#leftCounts.set(step, leftCount - 1);
    return true;
  }
}
