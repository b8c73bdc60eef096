/** Decodes the replies to lock commands, without I/O. */
import { mismatchReply } from "../../core/configuration/mismatch.ts";
import {
  FOREIGN,
  GRANTED,
  type GuardCommand,
  HELD,
  type LockCommand,
  MISSING,
  type NodeReply,
} from "../../ports/command.ts";
import { failureText, isDeniedInScript, isServerError, unknownReply } from "../server-errors.ts";
import {
  SCRIPT_FOREIGN,
  SCRIPT_GRANTED,
  SCRIPT_HELD,
  SCRIPT_MISMATCHED,
  SCRIPT_MISSING,
  SCRIPT_QUARANTINED,
} from "./scripts.ts";
import type { WireCommand } from "./wire.ts";

/** Decodes a reply. An unexpected one is `unknown`, because the command may have run. */
export function replyFromWire(kind: (LockCommand | GuardCommand)["kind"], answer: unknown): NodeReply {
  const reply = Array.isArray(answer) ? replyFromPair(answer) : replyFromCode(kind, answer);
  if (reply !== undefined) return reply;
  return { kind: "unknown", cause: `unexpected answer to ${kind}: ${String(answer)}`, mayHaveRun: true };
}

function replyFromCode(kind: (LockCommand | GuardCommand)["kind"], answer: unknown): NodeReply | undefined {
  const isPlain = kind === "acquire" || kind === "trust";
  if (kind === "survey") return answer === 0 ? GRANTED : answer === 1 ? HELD : undefined;
  switch (answer) {
    case "OK":
      return isPlain || kind === "extend" ? GRANTED : undefined;
    case null:
      // SET IFEQ does not distinguish a missing key from another value.
      return isPlain ? HELD : kind === "extend" ? MISSING : undefined;
    case SCRIPT_GRANTED:
      return GRANTED;
    case SCRIPT_HELD:
      return HELD;
    case SCRIPT_MISSING:
      return MISSING;
    case SCRIPT_FOREIGN:
      return FOREIGN;
    default:
      return undefined;
  }
}

function replyFromPair([what, detail]: readonly unknown[]): NodeReply | undefined {
  if (typeof detail !== "string") return undefined;
  if (what === SCRIPT_QUARANTINED) {
    return { kind: "refused", reason: "quarantined", leftMs: Number(detail) };
  }
  return what === SCRIPT_MISMATCHED ? { ...mismatchReply(detail), guard: detail } : undefined;
}

/**
 * Turns a failure into `unknown`. After an error reply the command has not run; after a disconnect it may have, or may
 * yet.
 * @param sent the failed command, used to explain script errors.
 */
export function replyFromFailure(
  failure: unknown,
  disconnectReason: string,
  sent?: WireCommand,
): Extract<NodeReply, { kind: "unknown" }> {
  if (!isServerError(failure)) return unknownReply(disconnectReason, { mayHaveRun: true });
  const { message } = failure;
  const cause = failureText(message, sent?.name === "EVAL" ? sent.args[0] : undefined);
  const reply = unknownReply(cause, { mayHaveRun: false });
  const isDenied = message.startsWith("NOPERM ") || isDeniedInScript(message);
  return isDenied ? { ...reply, isFinal: true, isDenied } : reply;
}
