/** A command that changed a live key: who sent it, whose key it was, and what it had checked. */
import type { EventOf, HistoryEvent, WorkerId } from "../../model/history/event.ts";
import { hasEvent } from "../../model/history/events-of.ts";
import { type History, oncePerHistory } from "../../model/history/history.ts";
import { knownOf } from "../known.ts";
import { type Hold, holdOfKey, holdsWithValue } from "../leases/holds.ts";
import { callerOf } from "../leases/calls.ts";
import { isRead, type KeyWrite, roundOf, roundsIn } from "../rounds.ts";
import type { KeyLife } from "./key-life.ts";
import { keyLives, livesOf } from "./key-lives.ts";
import { sendersOf, writesOf } from "./natural-expiry.ts";

export type KeyEvent = EventOf<"key-set" | "key-raised" | "key-deleted">;

/**
 * How a command checked the key's owner before it changed the key:
 * - `value`: it presented the stored value.
 * - `other-value`: it presented another owner's value, and changed the key all the same.
 * - `atomic`: it had a condition on the value, or its script or transaction read or created the key. The history does
 *   not show what it compared.
 * - `get`: its sender had read the key with a separate command, so the key may have changed in between.
 * - `none`: it checked nothing.
 * - `unknown`: its arguments name no owner, and its reads were not recorded.
 */
type Check = "value" | "other-value" | "atomic" | "get" | "none" | "unknown";

export interface KeyChange {
  readonly event: KeyEvent;
  readonly did: "removed" | "replaced" | "extended";
  /** The key as it was before. */
  readonly key: KeyLife | undefined;
  readonly value: string;
  /** The lease that the key stood for, if one was granted. */
  readonly hold: Hold | undefined;
  /** The worker that set the key. Like `sender`, it is `undefined` if it is unknown. */
  readonly owner: WorkerId | undefined;
  readonly sender: WorkerId | undefined;
  readonly check: Check;
  readonly seqs: readonly number[];
}

export const isKeyEvent = (event: HistoryEvent | undefined): event is KeyEvent =>
  event?.kind === "key-set" || event?.kind === "key-raised" || event?.kind === "key-deleted";

const DID = { "key-set": "replaced", "key-raised": "extended", "key-deleted": "removed" } as const;

/** The key that each event changed or ended, by `seq`. */
const keysBySeq = oncePerHistory(
  (history) =>
    new Map(keyLives(history).flatMap((key) => key.seqs.slice(1).map((seq) => [seq, key] as const))),
);

export function changeOf(history: History, event: KeyEvent): KeyChange {
  const key = keysBySeq(history).get(event.seq);
  const value = key?.value ?? event.value;
  const [creator] = key === undefined ? [] : sendersOf(history, key);
  const hold = holdOfKey(history, { value, atMs: event.atMs, creator });
  return {
    event,
    did: DID[event.kind],
    key,
    value,
    hold,
    owner: creator ?? hold?.worker,
    sender: event.by?.worker,
    check: checkOf(history, event, key),
    seqs: [event.seq],
  };
}

/** The command that removed or replaced the key, if one did. */
export function endingOf(history: History, key: KeyLife): KeyChange | undefined {
  if (key.end.kind !== "deleted" && key.end.kind !== "overwritten") return undefined;
  const event = history.events[key.seqs.at(-1) ?? -1];
  return isKeyEvent(event) ? changeOf(history, event) : undefined;
}

/**
 * Recognises SETNX followed by PEXPIRE. If this change gave the key its first expiry, and the write before it created
 * the key without one, returns that earlier write.
 */
export function creationWithoutExpiry(history: History, { key, event }: KeyChange): KeyEvent | undefined {
  const [set, next] = key === undefined ? [] : writesOf(history, key);
  return set?.expiresInMs === null && next === event ? set : undefined;
}

function checkOf(history: History, event: KeyEvent, key: KeyLife | undefined): Check {
  const { by } = event;
  const claimedValue = "claimedValue" in event ? event.claimedValue : undefined;
  if (claimedValue === event.value) return "value";
  // The command presented something other than the stored value. For a script, the lab only guesses that from the
  // arguments, and may have picked a TTL or a flag. So it counts as another owner's value only if some key has stored
  // it, or if the lock reports its votes.
  if (claimedValue !== undefined && (knownOf(history).hasVotes || livesOf(history, claimedValue).length > 0))
    return "other-value";
  if ("afterGet" in event || by?.read === "separately") return isBareRelease(history, event) ? "none" : "get";
  if (by === undefined) {
    const isTtl = event.kind === "key-raised" && claimedValue === String(event.expiresInMs);
    return claimedValue === undefined || isTtl ? "none" : "unknown";
  }
  const [creation] = key === undefined ? [] : writesOf(history, key);
  const compares = by.condition?.startsWith("IF") === true;
  return compares || by.read !== undefined || creation?.by?.step === by.step ? "atomic" : "none";
}

/**
 * Whether a release changed the key without reading it during that call. Its process may have sent a GET earlier, but
 * that GET belonged to a renewal or an acquire, and is no check for this release.
 */
function isBareRelease(history: History, event: KeyEvent): boolean {
  const call = roundOf(history, event)?.call;
  // A fault can delay a GET so that it seems to belong to another call. So the answer is certain only if the history
  // records which call sent each command, or if there was no fault.
  const isRecorded =
    roundOf(history, event)?.commands[0].calls !== undefined || !hasEvent(history, "fault-applied");
  return call?.kind === "release" && isRecorded && !roundsIn(history, call).some(isRead);
}

/** The caller that sent the command, or its process if the record does not name the caller. */
export function senderName(history: History, event: KeyWrite): string | undefined {
  const call = roundOf(history, event)?.call;
  return call === undefined ? event.by?.worker : callerOf(call.id);
}

/** The caller that set the key, or its process if the record does not name the caller. */
export function ownerName(history: History, { key, hold, owner }: KeyChange): string | undefined {
  const call = roundOf(history, key && writesOf(history, key)[0])?.call;
  if (call?.kind === "acquire") return callerOf(call.id);
  return hold !== undefined && hold.worker === owner ? callerOf(hold.id) : owner;
}

/**
 * Whether the worker that set the key also sent the command. False if either is unknown. This compares processes, not
 * callers, because the callers of one process share its connections.
 */
export const isByOwner = ({ sender, owner }: KeyChange): boolean => sender !== undefined && sender === owner;

/** Whether another worker than the key's owner sent the command. False if either is unknown. */
export const isByRival = ({ sender, owner }: KeyChange): boolean =>
  sender !== undefined && owner !== undefined && sender !== owner;

/**
 * Whether the key's own worker replaced it, in one step, with a value that no caller was granted. For example, some
 * locks release by storing the word `free` instead of deleting the key.
 */
export function isRewritten(history: History, key: KeyLife | undefined): boolean {
  return key !== undefined && [...rewritesOf(history).values()].includes(key);
}

/** Whether this key is the new value of such a replacement: `free`, in the example of `isRewritten`. */
export const isRewrite = (history: History, key: KeyLife): boolean => rewritesOf(history).has(key);

const rewritesOf = oncePerHistory((history): ReadonlyMap<KeyLife, KeyLife> => {
  const stepOf = (seq = -1): string | undefined => {
    const event = history.events[seq];
    return isKeyEvent(event) && event.by ? `${event.node} ${event.resource} ${event.by.step}` : undefined;
  };
  const lives = knownOf(history).hasVotes ? [] : keyLives(history);
  const ended = new Map(lives.map((key) => [endingOf(history, key) && stepOf(key.seqs.at(-1)), key]));
  ended.delete(undefined);
  return new Map(
    lives.flatMap((next) => {
      const old =
        holdsWithValue(history, next.value).length > 0 ? undefined : ended.get(stepOf(next.seqs[0]));
      const change = old && old !== next ? endingOf(history, old) : undefined;
      return old && change && isByOwner(change) ? [[next, old] as const] : [];
    }),
  );
});

/** `W1's DEL`, or as much of that as is known. */
export function commandText({ by }: KeyEvent): string {
  if (by === undefined) return "a command";
  if (by.sender === "unknown") return `an unknown sender's ${by.command}`;
  return `${by.worker ?? "the lab"}'s ${by.command}`;
}
