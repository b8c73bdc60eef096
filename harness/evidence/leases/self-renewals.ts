/** Finds the renewals that a lock makes by itself. The lab calls nothing then, so only the nodes and the deadline show them. */
import type { EventOf } from "../../model/history/event.ts";
import { eventsAmong, eventsOf } from "../../model/history/events-of.ts";
import { hasCalls, type History } from "../../model/history/history.ts";
import type { Renewal } from "../../model/locks/renewal.ts";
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
  // A write of a second caller in the holder's process would look like a renewal.
  const isAlone = eventsOf(history, "acquire-invoked").every(({ call, worker }) => callerOf(call) === worker);
  return isAlone ? renewalKindOf(history) : undefined;
}

/** Whether the holder wrote to a quorum again during its lease, although its caller never extended it. */
function renewedItself(history: History, hold: Hold): boolean {
  const { id, worker, resource, votes, granted, believedUntil } = hold;
  if (votes !== undefined || eventsOf(history, "extend-invoked").some((call) => call.hold === id))
    return false;
  const { quorum, nodeStampUncertaintyMs: marginMs } = history.header;
  const writes = eventsAmong(history, ["key-set", "key-raised", "key-changed"])
    .filter((write) => write.by?.worker === worker && write.resource === resource)
    .filter(({ atMs }) => granted.atMs + marginMs < atMs && atMs < believedUntil.atMs - marginMs);
  return new Set(writes.map(({ node }) => node)).size >= quorum;
}
