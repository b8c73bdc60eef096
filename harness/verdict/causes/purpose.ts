/**
 * Finds out what a command was for. The same SET needs different advice in an acquire and in an extension, so a rule
 * asks here before it words its fix.
 */
import { type KeyEvent, senderName } from "../../evidence/keys/key-change.ts";
import type { Call } from "../../evidence/leases/calls.ts";
import { type CommandRun, commandOf, roundOf } from "../../evidence/rounds.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";

/** `background`: no call sent the command. A renewal timer sends its commands in this way. */
type Purpose = Call["kind"] | "background";

export const CALL_NOUNS = { acquire: "acquire", extend: "extension", release: "release" } as const;

/**
 * The kind of call that sent a write, or `undefined` if the history does not record it. Real servers show only which
 * call was open at the time, and a timer of the same process may have sent the command.
 */
export function purposeOf(history: History, write: KeyEvent): Purpose | undefined {
  const round = roundOf(history, write);
  if (round?.calls === undefined || round.commands[0].calls === undefined) return undefined;
  const [kind = "background", other] = new Set<Purpose>(round.calls.map((call) => call.kind));
  return other === undefined ? kind : undefined;
}

/** `in an acquire, `, to stand before a sentence about the write. Empty if its purpose is unknown or is the usual one. */
export function purposeText(history: History, write: KeyEvent, usual?: Purpose): string {
  const purpose = purposeOf(history, write);
  if (purpose === undefined || purpose === usual) return "";
  if (purpose === "background") return "outside any call, ";
  return `in ${purpose === "release" ? "a" : "an"} ${CALL_NOUNS[purpose]}, `;
}

/** `W1's PEXPIRE`, or as much of that as is known. */
export function writerText(history: History, write: KeyEvent): string {
  const sender = senderName(history, write);
  if (write.by === undefined) return "a command";
  return sender === undefined ? write.by.command : `${sender}'s ${write.by.command}`;
}

/**
 * The last separate read of the key before this write. If the history records the write's call, the read is of that call.
 * A write outside any call may follow any read whose reply had arrived: a release can send its GET, return, and send
 * the DEL later.
 */
export function readBefore(history: History, write: KeyEvent): CommandRun | undefined {
  const { calls, heardUntilMs = Infinity } = commandOf(history, write) ?? {};
  const isOfSameCall = ({ calls: own }: CommandRun): boolean =>
    calls === undefined || own === undefined || calls.length === 0 || own.some((id) => calls.includes(id));
  return eventsOf(history, "command-run").findLast(
    (read) =>
      read.seq < write.seq &&
      read.atMs <= heardUntilMs &&
      read.isRead === true &&
      read.worker === write.by?.worker &&
      read.node === write.node &&
      read.resource === write.resource &&
      isOfSameCall(read),
  );
}
