/** The `hygiene` checker: a client must not modify another owner's key or leak its own. */
import {
  type Evidence,
  formatMs,
  unknown,
  type Verdict,
  verdictFromEvidence,
} from "../../../checkers/checker.ts";
import { type Reachability, reachabilityOf, RECONNECT_ALLOWANCE_MS, touches } from "./reachability.ts";
import { type AcquireCall, acquiresOf } from "../../../model/history/calls.ts";
import type { EventOf, WorkerId } from "../../../model/history/event.ts";
import { eventsAmong, eventsOf, hasEvent } from "../../../model/history/events-of.ts";
import { isGuardKey } from "../../../model/history/guard-silences.ts";
import type { History } from "../../../model/history/history.ts";
import { type Hold, holdsByValue } from "../../../model/history/holds.ts";
import type { KeyLife } from "../../../model/history/key-life.ts";
import { keyLives } from "../../../model/history/key-lives.ts";
import { isBefore, momentOf } from "../../../model/history/moment.ts";
import { workerDeaths } from "../../../model/history/outages.ts";

export function checkHygiene(history: History): Verdict {
  const evidence = [...findForeignTouches(history), ...findLeaks(history)];
  if (evidence.length > 0) return verdictFromEvidence(evidence);
  if (!eventsOf(history, "key-set").some(({ resource }) => !isGuardKey(resource)))
    return unknown("no key was ever seen on a node");
  if (!hasEvent(history, "run-ended")) {
    return unknown("the run ended before the nodes were scanned for leaked keys");
  }
  return verdictFromEvidence([]);
}

type Touch = EventOf<"key-raised"> | EventOf<"key-deleted">;

/** Finds changes to another owner's key, and deletes during a lease. Flushes and evictions are node faults. */
function findForeignTouches(history: History): readonly Evidence[] {
  const holds = holdsByValue(history);
  const found: Evidence[] = [];
  for (const touch of eventsAmong(history, ["key-raised", "key-deleted"])) {
    if (!isByCommand(touch)) continue;
    const fault = faultOf(touch, holds, history.header.nodeStampUncertaintyMs);
    if (fault === undefined || isGuardKey(touch.resource)) continue;
    found.push(evidenceOf(touch, fault, holds));
  }
  for (const life of keyLives(history)) {
    if (life.end.kind !== "overwritten" || isGuardKey(life.resource)) continue;
    const { byValue, remainingMs } = life.end;
    if (remainingMs > history.header.nodeStampUncertaintyMs) found.push(overwriteOf(life, byValue, holds));
  }
  return found.sort((left, right) => left.fromMs - right.fromMs);
}

type Holds = ReadonlyMap<string, Hold>;

function isByCommand(touch: Touch): boolean {
  return touch.kind === "key-raised" || touch.cause === "command";
}

function faultOf(touch: Touch, holds: Holds, uncertaintyMs: number): string | undefined {
  const { claimedValue, value } = touch;
  if (claimedValue !== undefined && claimedValue !== value)
    return `on behalf of ${ownerOf(claimedValue, holds)}`;
  const hold = holds.get(value);
  const isOwnExtension = touch.kind === "key-raised" && claimedValue !== undefined;
  if (isOwnExtension || hold === undefined || !isLeased(hold, touch, uncertaintyMs)) return undefined;
  const until = leaseText(hold, touch);
  return claimedValue === undefined ? `without a value check${until}` : `on behalf of its owner${until}`;
}

/** A value modified before its grant was used by an earlier attempt, whose late deletes can hit the lock. */
function leaseText({ granted, believedUntil }: Hold, { atMs }: Touch): string {
  return atMs < granted.atMs
    ? `; the same value was granted at ${formatMs(granted.atMs)}, so it was reused across attempts`
    : `, although the lease ran until ${formatMs(believedUntil.atMs)}`;
}

/** Whether the lease had not yet ended. With exact timestamps, sequence numbers break ties. */
function isLeased({ believedUntil }: Hold, touch: Touch, uncertaintyMs: number): boolean {
  return uncertaintyMs === 0
    ? isBefore(momentOf(touch), believedUntil)
    : touch.atMs < believedUntil.atMs - uncertaintyMs;
}

function evidenceOf(touch: Touch, fault: string, holds: Holds): Evidence {
  const { node, value, atMs, seq } = touch;
  const did = touch.kind === "key-raised" ? "was extended" : "was deleted";
  return {
    sentence: `the key of ${ownerOf(value, holds)} on ${node} ${did} at ${formatMs(atMs)} ${fault}`,
    fromMs: atMs,
    toMs: atMs,
    seqs: [seq],
  };
}

/** Overwriting another owner's live key deletes it. */
function overwriteOf({ node, value, toMs, seqs }: KeyLife, byValue: string, holds: Holds): Evidence {
  const whose = `the key of ${ownerOf(value, holds)} on ${node}`;
  return {
    sentence: `${whose} was overwritten at ${formatMs(toMs)} by one of ${ownerOf(byValue, holds)}`,
    fromMs: toMs,
    toMs,
    seqs,
  };
}

function ownerOf(value: string, holds: Holds): string {
  const hold = holds.get(value);
  return hold === undefined ? `value ${value}` : `${hold.worker} (${hold.id})`;
}

// Leaks. A key that remains after its lease or attempt ended is a leak, unless its owner died or the delete may
// have been lost. A key without expiry is always a leak.

type Found = EventOf<"key-found">;

interface LeakContext {
  readonly holds: ReadonlyMap<string, Hold>;
  readonly acquires: readonly AcquireCall[];
  readonly released: ReadonlySet<string>;
  readonly dead: ReadonlyMap<WorkerId, number>;
  readonly reachability: Reachability;
  /** The last recorded time at which the key was set. */
  readonly setAtMs: (found: Found) => number;
}

function findLeaks(history: History): readonly Evidence[] {
  const found = eventsOf(history, "key-found").filter(({ resource }) => !isGuardKey(resource));
  if (found.length === 0) return [];
  const context = contextOf(history);
  return found.flatMap((key) => {
    const why = whyLeaked(key, context);
    return why === undefined ? [] : [leakEvidence(key, why)];
  });
}

function contextOf(history: History): LeakContext {
  const lives = keyLives(history);
  return {
    holds: holdsByValue(history),
    acquires: acquiresOf(history),
    released: new Set(eventsOf(history, "release-invoked").map(({ hold }) => hold)),
    dead: workerDeaths(history),
    reachability: reachabilityOf(history),
    setAtMs: ({ node, resource, value }) =>
      lives.findLast((life) => life.node === node && life.resource === resource && life.value === value)
        ?.fromMs ?? 0,
  };
}

function whyLeaked(found: Found, context: LeakContext): string | undefined {
  const hold = context.holds.get(found.value);
  const owner =
    hold === undefined ? `value ${found.value}, which was never granted` : `${hold.worker} (${hold.id})`;
  if (found.expiresInMs === null) return `a key of ${owner} without expiry`;
  const left = `with ${formatMs(found.expiresInMs)} ms left`;
  if (hold === undefined) return isOrphanExcused(found, context) ? undefined : `a key of ${owner}, ${left}`;
  if (isHoldExcused(hold, found, context)) return undefined;
  return `a key of ${owner}, ended at ${formatMs(hold.believedUntil.atMs)}, ${left}`;
}

/** A lock that expired without a release may leave its keys to expire. */
function isHoldExcused(hold: Hold, found: Found, { released, dead, reachability }: LeakContext): boolean {
  return (
    hold.believedUntil.atMs > found.atMs ||
    dead.has(hold.worker) ||
    (hold.ending === "expired" && !released.has(hold.id)) ||
    wasCutOff(hold.worker, { found, sinceMs: hold.believedUntil.atMs }, reachability)
  );
}

/**
 * A value without a hold belongs to a failed attempt. It is excused if a possible owner is still trying, died, or
 * could not reach the node.
 */
function isOrphanExcused(found: Found, { acquires, dead, reachability, setAtMs }: LeakContext): boolean {
  const sinceMs = setAtMs(found);
  const tries = acquires.filter(
    ({ resource, invoked }) => resource === found.resource && invoked.atMs <= found.atMs,
  );
  return tries.some(
    ({ worker, returned, invoked }) =>
      (returned === undefined && invoked.atMs <= sinceMs) ||
      dead.has(worker) ||
      wasCutOff(worker, { found, sinceMs }, reachability),
  );
}

function wasCutOff(
  worker: WorkerId,
  { found, sinceMs }: { readonly found: Found; readonly sinceMs: number },
  { cutOff }: Reachability,
): boolean {
  return cutOff(worker, found.node).some(({ fromMs, toMs }) =>
    touches({ fromMs, toMs: toMs + RECONNECT_ALLOWANCE_MS }, { fromMs: sinceMs, toMs: found.atMs }),
  );
}

function leakEvidence(found: Found, why: string): Evidence {
  return {
    sentence: `${found.node} still had ${why}, on ${found.resource} at ${formatMs(found.atMs)}`,
    fromMs: found.atMs,
    toMs: found.atMs,
    seqs: [found.seq],
  };
}
