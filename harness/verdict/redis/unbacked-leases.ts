/**
 * Finds a lease that is longer than the lock's own commands allow, even though a fault has removed its keys.
 *
 * For example, W1 sets its key for 1,000 ms, and someone deletes it at 100 ms. W1 cannot know that, so it may believe in
 * its lease until 1,000 ms. But its renewal at 333 ms finds no key, and sets no expiry. If W1's signal has still not
 * aborted at 1,100 ms, the lock took that renewal for a success. The deletion does not explain that.
 *
 * If the keys simply expire, danger.ts finds the same mistake as an unprotected lease.
 */
import type { KeyLife } from "../../evidence/keys/key-life.ts";
import { keysSince, quorumExpiryMs } from "../../evidence/keys/natural-expiry.ts";
import { callerOf } from "../../evidence/leases/calls.ts";
import { type Hold, holdsOf } from "../../evidence/leases/holds.ts";
import { ownedGrant } from "../../evidence/leases/inferred-leases.ts";
import { eventsAmong, eventsOf } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import { type Evidence, formatMs } from "../checker.ts";

export function findUnbackedLeases(history: History): readonly Evidence[] {
  return holdsOf(history).flatMap((hold) => {
    const claimsLease = hold.votes === undefined && hold.grant.deadlineMs !== undefined;
    const owned = claimsLease ? ownedGrant(history, hold.grant) : undefined;
    if (owned === undefined) return [];
    const removed = keysSince(history, owned).filter((key) => wasRemovedByFault(history, key));
    if (removed.length === 0 || hasClockFault(history, hold) || hasOtherWrites(history, hold)) return [];

    const fromMs = quorumExpiryMs(history, owned, "latest");
    const dueMs = fromMs + history.header.schedulingGraceMs;
    // The lease leaves out the pauses of a process that could not abort its signal.
    const lease = hold.declared.find(({ from, to }) => from.atMs < fromMs && dueMs < to.atMs);
    const lost = removed.filter(({ toMs }) => hold.granted.atMs <= toMs && toMs < fromMs);
    if (lease === undefined || new Set(lost.map(({ node }) => node)).size < history.header.quorum) return [];

    const toMs = lease.to.atMs;
    const claim =
      hold.grant.deadlineMs === null ? "its signal had not aborted by" : "it claimed the lock until";
    const sentence =
      `${callerOf(hold.id)}'s key was gone, and the last expiry that ${callerOf(hold.id)} had set was over by ${formatMs(fromMs)} ms. ` +
      `Yet ${claim} ${formatMs(toMs)} ms`;
    const seqs = [hold.granted.seq, ...lost.flatMap((key) => key.seqs)];
    return { code: "unbacked-lease", sentence, fromMs, toMs, seqs };
  });
}

function wasRemovedByFault({ header, events }: History, { end, seqs }: KeyLife): boolean {
  // The observer of a real node can miss the last renewal before a crash.
  if (end.kind === "node-down") return header.nodeStampUncertaintyMs === 0;
  const last = events[seqs.at(-1) ?? -1];
  return last?.kind === "key-deleted" && (last.cause !== "command" || last.by?.sender === "lab");
}

/** If a node's clock or the holder's was disturbed, an expiry cannot be compared with the lease. */
function hasClockFault(history: History, { worker }: Hold): boolean {
  const ofWorker = eventsOf(history, "fault-applied").filter(
    ({ nodes, workers }) => nodes.length === 0 && workers.includes(worker),
  );
  return (
    eventsAmong(history, ["clock-jumped", "clock-rate-set"]).length > 0 ||
    ofWorker.some(({ faultKind }) => faultKind !== "pause-worker" && faultKind !== "crash-worker")
  );
}

/** A lock may store a new value with each renewal. The keys with its first value then do not show all of its writes. */
function hasOtherWrites(
  history: History,
  { worker, resource, value, granted, believedUntil }: Hold,
): boolean {
  return eventsAmong(history, ["key-set", "key-raised", "key-changed"])
    .filter((write) => write.resource === resource && (write.by?.worker ?? worker) === worker)
    .filter(({ atMs }) => granted.atMs < atMs && atMs < believedUntil.atMs)
    .some((write) => write.kind === "key-changed" || write.value !== value);
}
