/**
 * Records what a user's lock sends during its warm-up, when it has no fault and no rival. A finding without a known
 * cause compares the failing call with these calls.
 */
import type { WorkerInit } from "../../clients/worker-protocol.ts";
import type { Answered, EventOf, WorkerId } from "../../../model/history/event.ts";
import type { HistoryHeader } from "../../../model/history/history.ts";
import type { Sending, ServedCommand } from "../redis/resp/resp-server.ts";

type Method = EventOf<"lock-threw">["method"];

interface Sample {
  readonly method: Method;
  readonly commands: ServedCommand[];
  /** An attempt that was refused never returns a lock, and is no healthy call. */
  hasReturned: boolean;
}

export class HealthyCalls {
  /** A sample's index serves as the id of its call. */
  readonly #samples: Sample[] = [];
  readonly #open = new Map<WorkerId, number>();

  /** Whether a node has run a command that was sent during an acquire. A client's handshake does not count. */
  get hasAcquireCommand(): boolean {
    return this.#samples.some(({ method, commands }) => method === "acquire" && commands.length > 0);
  }

  watch(worker: WorkerId): NonNullable<WorkerInit["onWarmUpCall"]> {
    return (step) => {
      const open = this.#samples[this.#open.get(worker) ?? -1];
      this.#open.delete(worker);
      if (step !== "returned")
        this.#open.set(worker, this.#samples.push({ method: step, commands: [], hasReturned: false }) - 1);
      else if (open !== undefined) open.hasReturned = true;
    };
  }

  /** A slow node may run a command after its call has returned, so a command is marked when it is sent. */
  sendingOf(worker: WorkerId): Sending | undefined {
    const index = this.#open.get(worker);
    return index === undefined ? undefined : { sentAtMs: 0, calls: [String(index)], openCalls: [] };
  }

  add(command: ServedCommand): void {
    const commands = this.#samples[Number(command.calls?.[0])]?.commands;
    if (command.node === (commands?.[0] ?? command).node) commands?.push(command);
  }

  /** A process's first call may also load scripts, so the shortest call of each method is the typical one. */
  shortest(): HistoryHeader["healthyCalls"] {
    const calls: Partial<Record<Method, readonly Answered[]>> = {};
    for (const { method, commands, hasReturned } of this.#samples) {
      const isShorter = commands.length < (calls[method]?.length ?? Infinity);
      if (hasReturned && commands.length > 0 && isShorter) calls[method] = commands.map(answeredOf);
    }
    return calls.acquire && calls;
  }
}

/** Leaves out the key, which is named after the warm-up's own resource. */
function answeredOf({ command, condition, isRead, reply, number, error, ran }: Answered): Answered {
  return {
    command,
    ...(condition !== undefined && { condition }),
    ...(isRead !== undefined && { isRead }),
    ...(reply !== undefined && { reply }),
    ...(number !== undefined && { number }),
    ...(error !== undefined && { error }),
    ...(ran !== undefined && { ran: ran.map(answeredOf) }),
  };
}
