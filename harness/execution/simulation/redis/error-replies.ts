/** The states in which a running server answers with an error, and the commands that it still runs in each. */
import { isWrite } from "../../../evidence/commands/command-table.ts";
import type { KeyCommand } from "../../clients/strategies/lab-effect.ts";
import type { FaultOf } from "../../../model/faults/fault.ts";

export type ErrorReply = FaultOf<"errors">["reply"];

interface Rejection {
  readonly reply: ErrorReply;
  readonly message: string;
  readonly rejects: (command: string) => boolean;
}

/** The writes that need no memory. */
const FREEING =
  /^(getdel|getex|del.*|unlink|p?expire(at)?|persist|rename.*|flush.*|hdel|b?[lr]pop|[lsz]rem.*|ltrim|b?zpop.*)$/;

/** In the order in which Redis checks them. */
const REJECTIONS: readonly Rejection[] = [
  {
    reply: "NOAUTH",
    message: "NOAUTH Authentication required.",
    rejects: (command) => command !== "quit",
  },
  {
    reply: "OOM",
    message: "OOM command not allowed when used memory > 'maxmemory'.",
    rejects: (command) => isWrite(command) && !FREEING.test(command),
  },
  { reply: "READONLY", message: "READONLY You can't write against a read only replica.", rejects: isWrite },
  {
    reply: "LOADING",
    message: "LOADING Redis is loading the dataset in memory",
    rejects: (command) =>
      !/^(hello|quit|role|info|time|echo|select|multi|exec|discard|(un)?watch|(client|config)\|.*|.*subscribe|s?publish)$/.test(
        command,
      ),
  },
  {
    reply: "BUSY",
    message: "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
    rejects: (command) => !/^(hello|quit|multi|discard|(un)?watch)$/.test(command),
  },
];

/** @param command in lower case, with a subcommand as in `client|kill`. */
export function rejectionOf(states: ReadonlySet<ErrorReply>, command: string): Rejection | undefined {
  return states.size === 0
    ? undefined
    : REJECTIONS.find(({ reply, rejects }) => states.has(reply) && rejects(command));
}

/** A Redis command that is rejected in the same states as this command of a procedure. */
export function redisCommandOf(command: KeyCommand): string {
  if (command.kind === "guarded-by-uptime") return redisCommandOf(command.command);
  if (command.kind === "survey" || command.kind === "compare") return "get";
  return ["extend", "extend-to", "delete", "remove"].includes(command.kind) ? "del" : "set";
}
