/** Commands that wait for a connection. */
import type { NodeReply, SentCommand } from "../../ports/command.ts";
import type { Scope } from "../../runtime/run.ts";

/** Takes a command's reply. */
export type Settle = (reply: NodeReply) => void;

/** A command that waits for a connection. */
export interface HeldCommand {
  readonly command: SentCommand;
  /** The latest time at which it may be written. */
  readonly untilMs: number;
  readonly settle: Settle;
  /** Set if it waits for a reconnect, and only for as long as this returns true. */
  readonly isAwaited?: (() => boolean) | undefined;
  /** The asynchronous context of its caller. */
  readonly scope: Scope;
}

/** Whether the command cleans up. Only those wait for an unreachable node. */
export function isCleanup({ kind }: SentCommand): boolean {
  return kind === "delete" || kind === "end-connection";
}

/** A FIFO queue of commands. The caller bounds it. */
export class HeldCommands {
  #commands: HeldCommand[] = [];

  push(held: HeldCommand): void {
    this.#commands.push(held);
  }

  /** Removes and returns the matches. Tests each once, because the predicate may read the clock. */
  take(isWanted: (held: HeldCommand) => boolean): readonly HeldCommand[] {
    const taken: HeldCommand[] = [];
    const left: HeldCommand[] = [];
    for (const held of this.#commands) (isWanted(held) ? taken : left).push(held);
    this.#commands = left;
    return taken;
  }
}
