/** Describes the engine's commands, which are data, as the Redis commands that a worker sends for them. */
import type { KeyCommand } from "../../clients/strategies/lab-effect.ts";
import { placeOf } from "../../../evidence/commands/key-space.ts";
import { isGuardKey } from "../../../evidence/keys/guard-silences.ts";
import type { KeyCause, NodeEvent, WorkerId } from "../../../model/history/event.ts";
import type { NodeCommand } from "./node-command.ts";

/** Who sends a command. Without a worker, it is the lab. */
export interface Origin {
  readonly worker?: WorkerId;
  readonly connectionId?: string;
}

type AnyCommand = KeyCommand | NodeCommand;

const NAMES = { "key-set": "SET", "key-raised": "PEXPIRE", "key-deleted": "DEL" } as const;
const LAB: Origin = {};

export class CommandCauses {
  #command: AnyCommand | undefined;
  #origin = LAB;
  #step = 0;
  /** The workers and keys of the GETs that no DEL has followed. */
  readonly #compared = new Set<string>();

  begin(command: AnyCommand, origin = LAB): void {
    this.#command = command;
    this.#origin = origin;
    this.#step += 1;
    if (command.kind === "compare") this.#compared.add(`${origin.worker} ${command.resource}`);
  }

  end(): void {
    this.#command = undefined;
  }

  /** Completes a key event in place, because a search records millions of them. */
  complete(event: NodeEvent): void {
    if (event.kind !== "key-set" && event.kind !== "key-raised" && event.kind !== "key-deleted") return;
    const writable: { by?: KeyCause; owner?: string } = event;
    if (this.#command !== undefined)
      writable.by = this.#causeOf(this.#command, NAMES[event.kind], placeOf(event.resource).database);
    const worker = event.by?.worker;
    if (worker !== undefined && event.kind === "key-set" && !isGuardKey(event.resource))
      writable.owner ??= worker;
  }

  #causeOf(command: AnyCommand, name: string, database = 0): KeyCause {
    const { worker, connectionId } = this.#origin;
    const by: { -readonly [Field in keyof KeyCause]: KeyCause[Field] } = {
      sender: worker === undefined ? "lab" : "worker",
      database,
      command: command.kind === "flush-all" ? "FLUSHALL" : name,
      step: this.#step,
    };
    if (worker !== undefined) by.worker = worker;
    if (connectionId !== undefined) by.connection = connectionId;
    if (isPlainAcquire(command) && name === "SET") by.condition = "NX";
    else if (command.kind === "remove") {
      if (this.#compared.delete(`${worker} ${command.resource}`)) by.read = "separately";
    } else if (command.kind !== "overwrite" && command.kind !== "write" && command.kind !== "flush-all") {
      by.within = "script";
      by.read = "in-script";
    }
    return by;
  }
}

function isPlainAcquire(command: AnyCommand): boolean {
  if (command.kind !== "acquire") return command.kind === "acquire-replicated";
  return command.guard === undefined && command.others === undefined && command.replaces === undefined;
}
