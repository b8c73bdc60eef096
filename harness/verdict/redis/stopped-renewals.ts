/**
 * Finds a lock that stops renewing a lease for no good reason, so that its keys expire while the holder still works.
 * The lab knows two such reasons:
 * - The process uses another resource. For example, a lock keeps its renewal timer in one field. W1 takes `orders` and
 *   then `invoices`, which replaces the timer.
 * - A minority of the nodes fails. For example, a renewal awaits Promise.all, and gives up at the first error.
 *
 * A lock that reports neither a deadline nor a loss may let any lease expire, and may limit its renewals. So an expiry
 * counts only if no fault had touched the holder or a quorum of its keys, and the same run shows that the lock keeps
 * such a lease alive for longer.
 */
import type { KeyLife } from "../../evidence/keys/key-life.ts";
import { acquiresOf, callerOf, requestOf } from "../../evidence/leases/calls.ts";
import { type Hold, holdsOf } from "../../evidence/leases/holds.ts";
import { beganMs } from "../../evidence/outages.ts";
import type { EventOf } from "../../model/history/event.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import { listText } from "../../model/list-text.ts";
import { type Evidence, formatMs } from "../checker.ts";
import { ownKeysOf } from "./observed-grants.ts";

type Applied = EventOf<"fault-applied">;

export function findStoppedRenewals(history: History): readonly Evidence[] {
  const silent = holdsOf(history).filter(({ grant }) => grant.deadlineMs === undefined);
  return silent.flatMap((hold) => {
    if (hold.ending !== "expired") return [];
    const faults = eventsOf(history, "fault-applied").filter(
      (fault) => beganMs(fault) <= hold.believedUntil.atMs,
    );
    const keys = healthyKeys(history, hold, faults);
    if (keys.length < history.header.quorum) return [];
    const reason =
      faults.length === 0 ? otherResourceText(history, hold) : minorityText(history, hold, faults);
    if (reason === undefined) return [];
    const fromMs = Math.max(...keys.map(({ toMs }) => toMs));
    const { atMs: toMs, seq: leftSeq } = hold.actual.at(-1)?.to ?? hold.granted;
    const hasExpired = keys.every(({ end }) => end.kind === "expired") && fromMs < toMs;
    const renewed = silent.find((one) => outlastsByItself(history, one, hold));
    if (!hasExpired || renewed === undefined || hasStalled(history, hold)) return [];
    const sentence =
      `${callerOf(hold.id)} still worked on ${hold.resource} when its key expired at ${formatMs(fromMs)} ms. ${reason}. ` +
      `The lock does renew: it kept ${callerOf(renewed.id)}'s lease on ${renewed.resource} for ${formatMs(lengthMs(renewed))} ms`;
    const seqs = [
      hold.granted.seq,
      ...keys.flatMap((key) => key.seqs),
      ...faults.map(({ seq }) => seq),
      leftSeq,
    ];
    return { code: "stopped-renewal", sentence, fromMs, toMs, seqs };
  });
}

/** The lease's keys on the nodes that none of these faults has touched. A fault without nodes hits a process. */
function healthyKeys(history: History, hold: Hold, faults: readonly Applied[]): readonly KeyLife[] {
  const isHealthy = (node: string): boolean =>
    faults.every(({ nodes }) => nodes.length > 0 && !nodes.includes(node));
  const keys = ownKeysOf(history, hold).filter(
    ({ node, toMs }) => isHealthy(node) && toMs > hold.granted.atMs,
  );
  return keys.filter((key) => key === keys.findLast(({ node }) => node === key.node));
}

/** `undefined` if every fault was over before the lease began, and so is not the reason. */
function minorityText(history: History, hold: Hold, faults: readonly Applied[]): string | undefined {
  const isOver = ({ fault }: Applied): boolean =>
    eventsOf(history, "fault-healed").some((one) => one.fault === fault && one.atMs < hold.granted.atMs);
  if (faults.every(isOver)) return undefined;
  const nodes = [...new Set(faults.flatMap((fault) => fault.nodes))].sort();
  const count = history.header.nodes.length;
  return `Only ${listText(nodes)} had a fault, so ${count - nodes.length} of ${count} nodes could still have renewed it`;
}

function otherResourceText(history: History, hold: Hold): string | undefined {
  const other = otherResourceOf(history, hold);
  return other && `Its process had also asked for ${other.resource}, and no fault had occurred`;
}

/** A lease or an acquire of the same process, on another resource, during this lease. */
function otherResourceOf(history: History, hold: Hold): { readonly resource: string } | undefined {
  return acquiresOf(history).find(({ id, worker, resource, invoked, returned }) => {
    if (worker !== hold.worker || resource === hold.resource) return false;
    const end = holdsOf(history).find(({ call }) => call === id)?.believedUntil ?? returned?.moment;
    return invoked.atMs < hold.believedUntil.atMs && (end?.atMs ?? Infinity) > hold.granted.atMs;
  });
}

/** Whether `one` had the same TTL and lasted at least half a TTL longer, although its caller never extended it. */
function outlastsByItself(history: History, one: Hold, expired: Hold): boolean {
  const { ttlMs } = requestOf(history, expired.grant);
  return (
    requestOf(history, one.grant).ttlMs === ttlMs &&
    lengthMs(one) > Math.max(ttlMs, lengthMs(expired)) + ttlMs / 2 &&
    eventsOf(history, "extend-invoked").every(({ hold }) => hold !== one.id) &&
    // A delayed renewal also prolongs a lease.
    eventsOf(history, "fault-applied").every((fault) => beganMs(fault) > one.believedUntil.atMs)
  );
}

const lengthMs = ({ granted, believedUntil }: Hold): number => believedUntil.atMs - granted.atMs;

/** On a real machine, a process that gets no CPU misses a renewal too. A lock renews well before the last tenth. */
function hasStalled(history: History, hold: Hold): boolean {
  const { ttlMs } = requestOf(history, hold.grant);
  return eventsOf(history, "process-stalled").some(({ longestMs }) => longestMs > ttlMs / 10);
}
