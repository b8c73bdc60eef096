/** Commands used by mutants and alternative locks. */
import { FOREIGN, GRANTED, MISSING, type NodeReply, replyFromWire } from "../../../../src/internal.ts";
import type { KeyCommand } from "../../clients/strategies/lab-effect.ts";
import type { KeyCommands } from "./key-commands.ts";

type OtherLockCommand = Extract<
  KeyCommand,
  {
    readonly kind: "compare" | "remove" | "overwrite" | "acquire-again" | "extend-to" | "acquire-replicated";
  }
>;

export function otherLockReply(keys: KeyCommands, command: OtherLockCommand, wallMs: number): NodeReply {
  switch (command.kind) {
    case "compare":
      return compared(keys.read(command.resource, wallMs), command.value);
    case "remove":
      return keys.remove(command.resource, wallMs) === 1 ? GRANTED : MISSING;
    case "overwrite":
      keys.write({ ...command, kind: "write" }, wallMs);
      return GRANTED;
    case "acquire-again":
      return acquireAgain(keys, command, wallMs);
    case "extend-to":
      return replyFromWire("extend", keys.extendTo(command, wallMs));
    case "acquire-replicated":
      return replyFromWire("acquire", keys.lock({ ...command, kind: "acquire" }, wallMs));
  }
}

function compared(found: string | null, value: string): NodeReply {
  if (found === null) return MISSING;
  return found === value ? GRANTED : FOREIGN;
}

function acquireAgain(
  keys: KeyCommands,
  command: Extract<KeyCommand, { readonly kind: "acquire-again" }>,
  wallMs: number,
): NodeReply {
  if (keys.read(command.resource, wallMs) !== command.value) {
    return replyFromWire("acquire", keys.lock({ ...command, kind: "acquire" }, wallMs));
  }
  const { resource, value, ttlMs } = command;
  if (command.refreshes) keys.lock({ kind: "extend", resource, value, ttlMs }, wallMs);
  return GRANTED;
}
