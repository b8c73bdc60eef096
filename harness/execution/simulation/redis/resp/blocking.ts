/** The commands that block their connection. The server runs such a command again after each change of a key. */
import type { Args } from "../../../../evidence/commands/command.ts";
import { CommandError, parseInteger, type Reply } from "../../../../evidence/commands/reply.ts";

export interface Wait {
  /** Zero is no limit. */
  readonly timeoutMs: number;
  readonly timeoutReply: Reply;
  readonly isOver: (reply: Reply) => boolean;
}

const POPS = /^(b[lr]pop|blmove|brpoplpush|bzpop(min|max))$/;

/** @returns `undefined` for a command that never blocks. */
export function waitOf(name: string, args: Args): Wait | undefined {
  if (name === "wait") {
    const [count = 0, timeoutMs = 0] = args.map(parseInteger);
    return { timeoutMs, timeoutReply: 0, isOver: () => count <= 0 };
  }
  if (!POPS.test(name)) return undefined;
  const timeoutMs = Number(args.at(-1)) * 1000;
  if (!(timeoutMs >= 0)) throw new CommandError("ERR timeout is negative or not a float");
  const isOver = (reply: Reply): boolean => typeof reply === "string" || Array.isArray(reply);
  return { timeoutMs, timeoutReply: { kind: "null-array" }, isOver };
}
