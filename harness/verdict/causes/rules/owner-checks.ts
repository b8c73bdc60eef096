/**
 * What a command had checked before it changed a key. The rules for deletes, overwrites and extensions share this.
 * They all work alike: the check decides the cause, and the call that sent the command decides the fix.
 */
import { actOf } from "../../../evidence/commands/command-table.ts";
import type { KeyChange } from "../../../evidence/keys/key-change.ts";
import type { History } from "../../../model/history/history.ts";
import { purposeOf, readBefore } from "../purpose.ts";
import type { OwnFix } from "./observations.ts";

export const LEAVE_TO_EXPIRY =
  "Never take a key from another caller in an acquire. Let the key's expiry end a lease";

/** `GET`, or as much as is known of the separate read before the change. */
export const readName = (history: History, { event }: KeyChange): string =>
  readBefore(history, event)?.command ?? ("afterGet" in event ? "GET" : "a read");

/** What the sender had looked at before it changed the key, if anything. */
export function priorReadText(history: History, change: KeyChange): string | undefined {
  const { read, readWith } = change.event.by ?? {};
  if (actOf(readWith) === "probe") return `after ${readWith}, which does not show whose key it is`;
  if (read === "in-script") return "although its script had read the key";
  if (change.check !== "get") return undefined;
  return `after a separate ${readName(history, change).replace("a read", "read")}`;
}

/** The fix for a release or a renewal that does not compare the owner. A lock that has a script is not told to write one. */
export function checkFix({ event }: KeyChange, verb: "Delete" | "Extend" | "Renew" | "Release"): OwnFix {
  const fix =
    event.by?.within === "script"
      ? `In the script, ${verb.toLowerCase()} the key only if its value equals this caller's owner value`
      : `${verb} in a Lua script, and only if the key still has this caller's value`;
  // The elector `reads-first` releases by expiring its key, so it is not given a DEL.
  if (verb === "Release") return { fix };
  return { fix, parts: verb === "Delete" ? ["release"] : ["extend", "heartbeat"] };
}

/**
 * Whether the key changed between the sender's separate read and its write. If it did not, a script would have read the
 * same key and made the same mistake, as with `impatient-takeover`.
 */
export function isRace(history: History, { event, key, check }: KeyChange): boolean {
  const purpose = purposeOf(history, event);
  // `orphan-repair` removes a key that has no expiry, and for that PTTL is the right check.
  const isReadByAcquire = purpose === "acquire" && event.by?.read === "separately";
  if (check !== "get" && !isReadByAcquire) return false;
  if (purpose === undefined) return true;
  const read = readBefore(history, event);
  return read !== undefined && (key?.seqs ?? []).some((seq) => read.seq < seq && seq < event.seq);
}

export function raceText(history: History, change: KeyChange, what: string): string {
  const name = readName(history, change);
  const text = `${name} and ${change.event.by?.command ?? "the write"} are separate commands, and ${what}`;
  const wasGone = readBefore(history, change.event)?.number === -2;
  return wasGone ? `${text}. ${name} had answered -2, which means that the key did not exist` : text;
}
