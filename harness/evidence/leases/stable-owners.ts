/**
 * Some locks rewrite their value when they renew, for example from `9f2c41d7:1790000000988` to
 * `9f2c41d7:1790000001321`. Both values must count as one owner, or each renewal would look like a new holder.
 *
 * A value belongs to the caller that first sent it. So what the two values say does not matter, only who sent them.
 * The test locks are `json-owner`, `dated-owner` and `rotating-owner`. stable-owners.test.ts has each exception.
 */
import { type EventOf, type HistoryEvent, isDetail } from "../../model/history/event.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import { withoutAbsent } from "../../model/without-absent.ts";
import type { KeyLife } from "../keys/key-life.ts";
import { keyLives, livesOf } from "../keys/key-lives.ts";
import { type ExpiryWrite, ownerOf, sendersOf, writesOf } from "../keys/key-writes.ts";
import { EXPIRY_PRECISION_MS } from "../keys/natural-expiry.ts";
import { commandOf } from "../rounds.ts";
import { acquiresOf, type Call, callsOf, callWithId } from "./calls.ts";

type Grant = EventOf<"acquire-granted">;

/** A key that took the place of another on one node, without a gap. */
interface Replacement {
  readonly old: KeyLife;
  readonly next: KeyLife;
  readonly write: ExpiryWrite;
}

/** The events, with each rewritten value replaced by the first one of its lease. */
export function withStableOwners(history: History): readonly HistoryEvent[] {
  const firstValues = new Map<string, string>();
  const firstValueOf = (value: string): string => firstValues.get(value) ?? value;
  const rewriteSeqs = new Set(keyLives(history).flatMap(laterSeqsOf));
  const halfwayDeletes = new Set<HistoryEvent | undefined>();
  for (const replacement of replacementsIn(history)) {
    const { old, next, write } = replacement;
    if (isSentByHolder(history, replacement, firstValueOf(old.value)))
      firstValues.set(next.value, firstValueOf(old.value));
    if (firstValueOf(next.value) !== firstValueOf(old.value)) continue;
    rewriteSeqs.add(write.seq);
    halfwayDeletes.add(deleteJustBefore(history, replacement));
  }

  const events = history.events
    .filter((event) => !halfwayDeletes.has(event))
    .map((event) => (rewriteSeqs.has(event.seq) ? asExtension(history, event) : event));
  // Most locks never rewrite a value, and copying every event is slow.
  if (firstValues.size === 0) return events;
  return events.map((event, seq) => {
    const copy = { ...event, seq };
    if ("value" in copy) copy.value = firstValueOf(copy.value);
    if ("claimedValue" in copy) copy.claimedValue = firstValueOf(copy.claimedValue);
    return copy;
  });
}

/**
 * Whether the caller that held the lock sent both values. The history names each command's process, and the last
 * grant shows which of its callers held the lock.
 * @param firstValue the value that the old key's lease began with.
 */
function isSentByHolder(history: History, replacement: Replacement, firstValue: string): boolean {
  const { old, next, write } = replacement;
  const grant = runningGrant(history, write);
  if (grant === undefined || sendersOf(history, old)[0] !== grant.worker) return false;
  // A late extension may overwrite the key of a second caller, whose own grant is still on its way.
  const grantedMs = grant.atMs + history.header.nodeStampUncertaintyMs;
  if (livesOf(history, firstValue).every(({ fromMs }) => fromMs > grantedMs)) return false;
  // The test lock `rewriting` stores the same word in each of its leases.
  const creations = livesOf(history, next.value).flatMap((key) => writesOf(history, key).slice(0, 1));
  const isOfOneLease = creations.every((creation) => latestGrant(history, creation) === grant);
  const hasNamedOtherValue = old.end.kind === "deleted" && old.end.claimedValue !== old.value;
  if (!isOfOneLease || hasNamedOtherValue) return false;

  const [callId, ...otherIds] = commandOf(history, write)?.calls ?? [];
  const call = otherIds.length === 0 ? callWithId(history, callId) : undefined;
  if (call !== undefined) return call.kind === "extend" && call.hold === grant.hold;
  return !mayBeWaiters(history, replacement, grant);
}

/** Real servers show only when a command ran. */
const sentMsOf = (history: History, write: ExpiryWrite): number =>
  commandOf(history, write)?.sentAtMs ?? write.atMs;

/** The last grant that a process had got when it sent this value. */
function latestGrant(history: History, write: ExpiryWrite): Grant | undefined {
  const sentMs = sentMsOf(history, write);
  return eventsOf(history, "acquire-granted").findLast(
    ({ worker, resource, atMs }) =>
      worker === ownerOf(write) && resource === write.resource && atMs <= sentMs,
  );
}

/** The same, unless its caller had asked for the release by then. `release-note` leaves a word in its key. */
function runningGrant(history: History, write: ExpiryWrite): Grant | undefined {
  const grant = latestGrant(history, write);
  const release = eventsOf(history, "release-invoked").find(({ hold }) => hold === grant?.hold);
  return release === undefined || release.atMs > sentMsOf(history, write) ? grant : undefined;
}

/**
 * A timer has no call, and real servers do not show which call sent a command. So the new value may be that of a waiting
 * caller in the same process. A value is still the holder's if it replaced the old one in one step, and the waiter then got no lock.
 */
function mayBeWaiters(history: History, replacement: Replacement, grant: Grant): boolean {
  const { old, next, write } = replacement;
  const isOneStep = history.events[old.seqs.at(-1) ?? -1] === write || isSwap(history, replacement);
  const isGrantedOnKey = ({ returned }: Call): boolean =>
    returned !== undefined && returned.code === undefined && returned.moment.atMs <= next.toMs;
  return acquiresOf(history)
    .filter(({ worker, resource }) => worker === grant.worker && resource === grant.resource)
    .some((call) => isOpenAt(call, write.atMs) && (!isOneStep || isGrantedOnKey(call)));
}

/** A script that compares and replaces a value is recorded as a delete and a set, with the same step. */
function isSwap(history: History, replacement: Replacement): boolean {
  const step = deleteJustBefore(history, replacement)?.by?.step;
  return step !== undefined && step === replacement.write.by?.step;
}

/** The delete of the old key, if no other change lies between it and the write. */
function deleteJustBefore(
  { events }: History,
  { old, write }: Replacement,
): EventOf<"key-deleted"> | undefined {
  const ending = events[old.seqs.at(-1) ?? -1];
  if (ending?.kind !== "key-deleted") return undefined;
  return events.slice(ending.seq + 1, write.seq).every(({ kind }) => isDetail(kind)) ? ending : undefined;
}

/** In order of time. Redis keeps a key for up to a millisecond after its expiry, so that is no gap. */
function replacementsIn(history: History): readonly Replacement[] {
  const replacements: Replacement[] = [];
  for (const lives of Map.groupBy(
    keyLives(history),
    ({ node, resource }) => `${node} ${resource}`,
  ).values()) {
    for (const [index, next] of lives.entries()) {
      const old = lives[index - 1];
      if (old === undefined || old.value === next.value) continue;
      const [write] = next.fromMs - old.toMs <= EXPIRY_PRECISION_MS ? writesOf(history, next) : [];
      if (write !== undefined) replacements.push({ old, next, write });
    }
  }
  return replacements.sort((left, right) => left.next.fromMs - right.next.fromMs);
}

/** The events of a key, without the one that created it and the one that overwrote it. */
function laterSeqsOf({ seqs, end }: KeyLife): readonly number[] {
  return end.kind === "overwritten" ? seqs.slice(1, -1) : seqs.slice(1);
}

/** Some locks extend with SET instead of PEXPIRE. If a `key-set` falls within an extension, it becomes a `key-raised`. */
function asExtension(history: History, event: HistoryEvent): HistoryEvent {
  if (event.kind !== "key-set" || event.expiresInMs === null) return event;
  const { seq, atMs, node, resource, value, expiresInMs, by } = event;
  const isInExtension = callsOf(history).some(
    (call) =>
      call.kind === "extend" && call.worker === (ownerOf(event) ?? call.worker) && isOpenAt(call, atMs),
  );
  if (!isInExtension) return event;
  const key = { node, resource, value, claimedValue: value };
  return withoutAbsent({ kind: "key-raised", seq, atMs, ...key, expiresInMs, by });
}

const isOpenAt = ({ invoked, returned }: Call, atMs: number): boolean =>
  invoked.atMs <= atMs && atMs <= (returned?.moment.atMs ?? Infinity);
