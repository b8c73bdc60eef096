/**
 * Completes the grants of a lock that reports no owner value or no deadline, from its calls and its commands.
 *
 * Suppose that `acquire` returns only `true`. The key that its SET stored shows the owner value, and the expiry of that key
 * shows when the lease ends. If the keys do not show that, the lease lasts for the TTL that the caller asked for.
 */
import type { EventOf, HoldId } from "../../model/history/event.ts";
import { eventsOf, hasEvent } from "../../model/history/events-of.ts";
import { type History, oncePerHistory } from "../../model/history/history.ts";
import { EXPIRY_PRECISION_MS, type OwnedGrant, quorumExpiryMs } from "../keys/natural-expiry.ts";
import type { SpanMs } from "../moment.ts";
import { workerPauses } from "../outages.ts";
import { roundOf } from "../rounds.ts";
import { acquiresOf, requestOf } from "./calls.ts";
import { isElection } from "./election.ts";
import { pollPauseMs } from "../../model/locks/leader-polls.ts";
import { inferOwners } from "./inferred-owners.ts";
import { sourceOf } from "../sources.ts";

type AcquireGranted = EventOf<"acquire-granted">;

export interface InferredLease {
  readonly value: string | undefined;
  /** The end of a lease without a reported deadline; `undefined` if its owner is unknown. */
  readonly expiryMs: number | undefined;
  /**
   * The worker's pauses, if its lease has no deadline and lasts until the lock reports a loss. A paused lock cannot
   * report anything, so these spans are cut out of the lease. So is the last moment of a killed leader.
   */
  readonly unableToReport: readonly SpanMs[];
}

const ownersOf = oncePerHistory((history): ReadonlyMap<HoldId, string> => inferOwners(history));
const extensionsOf = oncePerHistory((history) =>
  Map.groupBy(eventsOf(history, "extend-granted"), ({ hold }) => hold),
);

/** `undefined` if the lock reports all that is needed, or if no keys were observed. */
export function inferLease(history: History, grant: AcquireGranted): InferredLease | undefined {
  const { header } = history;
  const wereKeysObserved = header.opaqueKeys === true || hasEvent(history, "key-set");
  if (!sourceOf(history).needsInference(grant) || !wereKeysObserved) return undefined;
  const owned = ownedGrant(history, grant);
  return {
    value: owned?.value,
    expiryMs: leaseEndMs(history, grant, owned),
    unableToReport:
      grant.deadlineMs === null ? [...pausesOf(history, grant.worker), ...lastPollOf(history, grant)] : [],
  };
}

function leaseEndMs(
  history: History,
  grant: AcquireGranted,
  owned: OwnedGrant | undefined,
): number | undefined {
  const { opaqueKeys, keyOutlivesLease } = history.header;
  // The lab cannot read the keys, so only the calls are left.
  if (opaqueKeys === true) return requestedEndMs(history, grant);
  if (owned === undefined) return undefined;
  // The value holds the deadline. The client computed it before it sent the command, however late that command ran.
  if (keyOutlivesLease === true) return requestedEndMs(history, grant);
  return Math.min(quorumExpiryMs(history, owned, "given"), skewedReleaseMs(history, owned));
}

/** After a pause, the lock needs one round trip to learn that it has lost its keys. Each span includes that time. */
function pausesOf(history: History, worker: string): readonly SpanMs[] {
  const graceMs = history.header.nodeTimeoutMs + history.header.schedulingGraceMs;
  return workerPauses(history)
    .filter((pause) => pause.worker === worker)
    .map(({ fromMs, toMs }) => ({ fromMs, toMs: toMs + graceMs }));
}

/** A killed leader cannot say when it last answered yes. That may have been one poll before its death. */
function lastPollOf(history: History, grant: AcquireGranted): readonly SpanMs[] {
  const death = eventsOf(history, "worker-killed").find(
    ({ worker, seq }) => worker === grant.worker && seq > grant.seq,
  );
  if (death === undefined || !isElection(history)) return [];
  const { atMs, ttlMs } = requestOf(history, grant);
  return [{ fromMs: death.atMs - pollPauseMs(ttlMs, death.atMs - atMs), toMs: Infinity }];
}

/**
 * A lock may release itself from a timer after one TTL. If its clock runs fast, that timer fires early, but the TTL is
 * then over for the holder too. So under such a fault, the lease ends at that release. Otherwise this is `Infinity`.
 */
function skewedReleaseMs(history: History, { worker, resource, value, grantedMs }: OwnedGrant): number {
  const skew = eventsOf(history, "fault-applied").find(
    ({ faultKind, workers }) => faultKind === "skew-worker-clock" && workers.includes(worker),
  );
  if (skew === undefined) return Infinity;
  const release = eventsOf(history, "key-deleted")
    .filter((one) => one.by?.worker === worker && one.resource === resource && one.claimedValue === value)
    .find((one) => one.atMs > Math.max(grantedMs, skew.atMs) && roundOf(history, one)?.calls?.length === 0);
  return (release?.atMs ?? Infinity) - EXPIRY_PRECISION_MS;
}

/**
 * The grant with its reported or inferred owner value. `undefined` if that is unknown, or if the lock's keys name no
 * owner.
 */
export function ownedGrant(history: History, grant: AcquireGranted): OwnedGrant | undefined {
  if (history.header.opaqueKeys === true) return undefined;
  const { worker, resource, hold, atMs, value = ownersOf(history).get(hold) } = grant;
  if (value === undefined) return undefined;
  const extensions = (extensionsOf(history).get(hold) ?? []).map((extension) => {
    const request = requestOf(history, extension);
    return { fromMs: request.atMs, toMs: extension.atMs, ttlMs: request.ttlMs };
  });
  const acquire = requestOf(history, grant);
  const ttlMs = Math.max(acquire.ttlMs, ...extensions.map((extension) => extension.ttlMs));
  return { worker, resource, value, invokedMs: acquire.atMs, grantedMs: atMs, ttlMs, extensions };
}

/**
 * The end of a lease, computed from the calls alone. It lies one TTL, less the drift allowance, after the earliest time
 * at which the last successful call can have taken effect.
 */
function requestedEndMs(history: History, grant: AcquireGranted): number {
  const extension = extensionsOf(history).get(grant.hold)?.at(-1);
  const { atMs, ttlMs } = requestOf(history, extension ?? grant);
  const fromMs =
    extension === undefined ? Math.max(grant.attemptedAtMs ?? atMs, addedAtMs(history, grant)) : atMs;
  return fromMs + ttlMs - Math.ceil(ttlMs * history.header.driftFactor) - EXPIRY_PRECISION_MS;
}

/**
 * When a waiting acquire added its member to a collection, as a semaphore does when it gets a permit. The result is 0
 * if that is unknown, for example because two callers of the process were waiting at once.
 */
function addedAtMs(history: History, grant: AcquireGranted): number {
  const askedMs = requestOf(history, grant).atMs;
  const calls = acquiresOf(history).filter(
    ({ worker, invoked, returned }) =>
      worker === grant.worker && invoked.atMs <= grant.atMs && (returned?.moment.atMs ?? Infinity) >= askedMs,
  );
  const adds = eventsOf(history, "key-changed").filter(
    ({ by, added = [], atMs }) =>
      by?.worker === grant.worker && added.length > 0 && atMs >= askedMs && atMs <= grant.atMs,
  );
  if (calls.length > 1 || adds.length === 0) return 0;
  const lastByNode = new Map(adds.map(({ node, atMs }) => [node, atMs]));
  return Math.min(...lastByNode.values()) - history.header.nodeStampUncertaintyMs;
}
