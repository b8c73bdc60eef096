/**
 * A key that remains after its lease or attempt ended is a leak, unless its owner died or the delete may have been lost.
 * A key without expiry is a leak once it has blocked a caller (unexpiring-keys.ts).
 */
import { isGuardKey } from "../../evidence/keys/guard-silences.ts";
import { isRewrite } from "../../evidence/keys/key-change.ts";
import { keysOf, livesOf } from "../../evidence/keys/key-lives.ts";
import { ownersOf, wasCutOff } from "../../evidence/keys/key-owners.ts";
import { wasReleasedAfterExpiry } from "../../evidence/keys/pending-release.ts";
import { acquiresOf } from "../../evidence/leases/calls.ts";
import { isElection } from "../../evidence/leases/election.ts";
import { type Hold, holdsById, holdsByValue, holdsOf } from "../../evidence/leases/holds.ts";
import { transfersOf } from "../../evidence/leases/transfers.ts";
import { workerDeaths } from "../../evidence/outages.ts";
import type { EventOf } from "../../model/history/event.ts";
import { eventsOf, hasEvent } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { type Evidence, formatMs } from "../checker.ts";
import { isUntested } from "./unexpiring-keys.ts";

/**
 * Whether releases returned, but a run without faults deleted keys on fewer nodes than the next holder needs. A key that
 * stays after a fault shows only a missing safeguard. A release that frees no quorum of healthy nodes is a bug. A leader may
 * leave its key to expire.
 */
export const neverReleases = (history: History): boolean =>
  !isElection(history) &&
  hasEvent(history, "release-returned") &&
  !hasEvent(history, "fault-applied") &&
  new Set(eventsOf(history, "key-deleted").map(({ node }) => node)).size < history.header.quorum;

/** A release that returned, although its keys lived on unchanged, as with `no-release`. */
export function findIdleRelease(history: History): readonly Evidence[] {
  if (!neverReleases(history)) return [];
  // A timer may still send the delete, after the key has expired (failed-jobs.extended.test.ts).
  if (holdsOf(history).some((hold) => wasReleasedAfterExpiry(history, hold))) return [];
  return eventsOf(history, "release-returned").flatMap(({ worker, hold: id, atMs, seq }) => {
    const hold = holdsById(history).get(id);
    if (hold?.hasInferredExpiry !== true || hold.ending !== "released") return [];
    const key = keysOf(history, hold).find(
      ({ toMs, seqs }) =>
        toMs > atMs + history.header.nodeTimeoutMs + history.header.schedulingGraceMs &&
        seqs.every((change) => (history.events[change]?.atMs ?? 0) < hold.believedUntil.atMs),
    );
    if (key === undefined) return [];
    const sentence = `${worker}'s release returned at ${formatMs(atMs)} ms without deleting its key on ${key.node}, although no fault occurred`;
    return { code: "missing-release", sentence, fromMs: atMs, toMs: key.toMs, seqs: [seq] };
  });
}

type Found = EventOf<"key-found">;

/** The locks that remained at the end. A holder may also replace its lock with a note, such as its result. */
export const remainingLocks = (history: History): readonly Found[] =>
  eventsOf(history, "key-found").filter(
    ({ resource, value }) =>
      !isGuardKey(resource) && !livesOf(history, value).some((life) => isRewrite(history, life)),
  );

/** `close()` releases no held lock, and a closed coordinator can send nothing. Only the plan says when (closed-client.test.ts). */
function wasHeldAtClose(history: History, { value }: Found, plan: RunPlan | undefined): boolean {
  const hold = holdsByValue(history).get(value);
  const closeAfterMs = plan?.workers.find(({ id }) => id === hold?.worker)?.client?.closeAfterMs;
  const started = eventsOf(history, "worker-started").find(({ worker }) => worker === hold?.worker);
  if (hold === undefined || closeAfterMs === undefined || started === undefined) return false;
  return hold.believedUntil.atMs > started.atMs + closeAfterMs;
}

export function findLeaks(history: History, plan: RunPlan | undefined): readonly Evidence[] {
  return remainingLocks(history).flatMap((key) => {
    const isExcused =
      key.expiresInMs === null ? isUntested(history, key) : wasHeldAtClose(history, key, plan);
    const why = isExcused ? undefined : whyLeaked(key, history);
    return why === undefined ? [] : [leakEvidence(key, why)];
  });
}

function whyLeaked(found: Found, history: History): string | undefined {
  const hold = holdsByValue(history).get(found.value);
  const key =
    hold === undefined ? "a key that no caller was granted" : `the key of ${hold.worker} (${hold.id})`;
  if (found.expiresInMs === null) return `${key}, and that key has no expiry`;
  const left = `${formatMs(found.expiresInMs)} ms left`;
  const fromMs = unusedSinceMs(found, hold, history);
  const isExcused =
    fromMs + timeToDeleteMs(history) > found.atMs ||
    transfersOf(history).has(found.value) ||
    ownersOf(history, found.value).some(
      (worker) =>
        workerDeaths(history).has(worker) ||
        wasCutOff(history, worker, { node: found.node, fromMs, toMs: found.atMs }),
    );
  if (isExcused) return undefined;
  return `${key}, with ${left}${hold === undefined ? "" : `; its lease had ended at ${formatMs(fromMs)} ms`}`;
}

/** A run that reached its time limit was scanned while its workers were busy, so a delete may have been on its way. */
function timeToDeleteMs(history: History): number {
  const { nodeTimeoutMs, schedulingGraceMs } = history.header;
  const isCutShort = eventsOf(history, "story-ended").some(({ cause }) => cause === "limit");
  return isCutShort ? nodeTimeoutMs + schedulingGraceMs : 0;
}

/**
 * The time from which the owner should have deleted this key. It is `Infinity` in two cases: the acquire is still open,
 * or the lease expired without a release, in which case the keys may be left to expire.
 */
function unusedSinceMs({ node, resource, value }: Found, hold: Hold | undefined, history: History): number {
  const setAtMs = livesOf(history, value).findLast((life) => life.node === node)?.fromMs ?? 0;
  const isOpen = acquiresOf(history).some(
    (call) =>
      call.resource === resource &&
      call.returned === undefined &&
      call.invoked.atMs <= setAtMs &&
      ownersOf(history, value).includes(call.worker),
  );
  // A lock may use one value for all its holds, so an open acquire may have set the key of an earlier hold.
  if (isOpen) return Infinity;
  if (hold === undefined) return setAtMs;
  const wasReleased = eventsOf(history, "release-invoked").some((release) => release.hold === hold.id);
  return hold.ending === "expired" && !wasReleased ? Infinity : hold.believedUntil.atMs;
}

function leakEvidence(found: Found, why: string): Evidence {
  return {
    code: found.expiresInMs === null ? "unexpiring-key" : "leftover-key",
    sentence: `at ${formatMs(found.atMs)} ms, ${found.resource} on ${found.node} was still locked by ${why}`,
    fromMs: found.atMs,
    toMs: found.atMs,
    seqs: [found.seq],
  };
}
