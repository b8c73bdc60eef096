/** Finds the renewals that a lock makes by itself. The lab calls nothing then, so only the nodes and the deadline show them. */
import type { EventOf } from "../../model/history/event.ts";
import { eventsAmong, eventsOf } from "../../model/history/events-of.ts";
import { hasCalls, type History } from "../../model/history/history.ts";
import type { Renewal } from "../../model/locks/renewal.ts";
import { isOfSurvivorProbe } from "../../model/workload/callers.ts";
import { callerOf } from "./calls.ts";
import { type Hold, holdsOf } from "./holds.ts";

/** Each later deadline that the lock reported for this hold. */
export const reportedRenewals = (history: History, { id }: Hold): readonly EventOf<"deadline-moved">[] =>
  eventsOf(history, "deadline-moved").filter(({ hold, isRenewal }) => hold === id && isRenewal);

/** What a lock that is known to renew itself tells its holder. */
export function renewalKindOf(history: History): Renewal {
  const deadlines = eventsOf(history, "acquire-granted").map(({ deadlineMs }) => deadlineMs);
  if (deadlines.every((deadlineMs) => deadlineMs === undefined)) return "silent";
  const hasMoved = eventsOf(history, "deadline-moved").some(({ isRenewal }) => isRenewal);
  return hasMoved || deadlines.includes(null) ? "reported" : "hidden";
}

/** `undefined` if the history shows no renewal. Its holds may have been too short for one. */
export function renewalIn(history: History): Renewal | undefined {
  if (!hasCalls(history.header) || !holdsOf(history).some((hold) => renewedItself(history, hold)))
    return undefined;
  // A write of a second caller in the holder's process would look like a renewal. A probe asks only at the end.
  const isAlone = eventsOf(history, "acquire-invoked").every(
    ({ call, worker }) => callerOf(call) === worker || isOfSurvivorProbe(call),
  );
  return isAlone ? renewalKindOf(history) : undefined;
}

/** Whether the holder wrote to a quorum again during its lease, although its caller never extended it. */
function renewedItself(history: History, hold: Hold): boolean {
  if (hold.votes !== undefined || eventsOf(history, "extend-invoked").some((call) => call.hold === hold.id))
    return false;
  const { quorum, nodeStampUncertaintyMs } = history.header;
  const writes = holderWrites(history, hold).filter(
    ({ atMs }) => atMs < hold.believedUntil.atMs - nodeStampUncertaintyMs,
  );
  return new Set(writes.map(({ node }) => node)).size >= quorum;
}

/** What the holder's process wrote to the lock's keys between the grant and the release. */
export function holderWrites(
  history: History,
  { id, worker, resource, granted }: Hold,
): readonly EventOf<"key-set" | "key-raised" | "key-changed">[] {
  const marginMs = history.header.nodeStampUncertaintyMs;
  const releasedMs = eventsOf(history, "release-invoked").find(({ hold }) => hold === id)?.atMs ?? Infinity;
  return eventsAmong(history, ["key-set", "key-raised", "key-changed"])
    .filter((write) => write.by?.worker === worker && write.resource === resource)
    .filter(({ atMs }) => granted.atMs + marginMs < atMs && atMs < releasedMs - marginMs);
}
