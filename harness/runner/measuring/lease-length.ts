/** Measures how long a holder that has died blocks others, and whether that time follows the TTL. */
import type { CompletedRun } from "../../execution/backends/backend.ts";
import {
  LEASE_MARGIN_MS,
  type LockToMeasure,
  MEASURED_TTLS_MS,
  RETRY_PAUSE_MS,
  deadHolderPlan,
  realWaitMaxMsOf,
} from "./plans.ts";
import { acquiresOf } from "../../evidence/leases/calls.ts";
import { eventsAmong, eventsOf } from "../../model/history/events-of.ts";
import { played, type Experiment } from "../experiment.ts";
import { TTL_MAX_MS } from "../../model/plan/settings-schema.ts";

export interface MeasuredLease {
  /** One length for each of `MEASURED_TTLS_MS`. It is `Infinity` if the rival never got in. */
  readonly lengthsMs: readonly [number, number];
  /** The lease is the same at both TTLs. */
  readonly isFixed: boolean;
  /** Set if the lock gives only this lease, or no shorter one. */
  readonly ownMs: number | undefined;
  /** `ownMs` is only the TTL and a margin, which is the same at both TTLs. */
  readonly hasMargin: boolean;
  /** Set if the key has this expiry at both TTLs, and the lab cannot wait that long. */
  readonly tooLongMs: number | undefined;
  /** A rival gets in long before the key expires. */
  readonly keyOutlivesLease: boolean;
}

/** A lease below this is none, or is in the wrong unit. */
export const LEASE_MIN_MS = 100;
const EQUAL_SHARE = 0.02;
const BISECTIONS = 15;
/** Taking over an old lease may need a few more round trips than taking a free key. A simulated one takes about 4 ms. */
const TAKEOVER_MS = 30;

/** @param survey a run in which W1 and W2 asked for `MEASURED_TTLS_MS`. */
export function* measuringLeaseLength(lock: LockToMeasure, survey: CompletedRun): Experiment<MeasuredLease> {
  const [shortMs = Infinity, longMs = Infinity] = yield* leaseLengths(lock, survey);
  const isLease = shortMs >= LEASE_MIN_MS;
  const isFixed = isSameLength(shortMs, longMs, lock);
  // Scaling would hide the bug of a lock that claims the TTL, but gives less.
  const hasOwnLength = isFixed ? !claimsTtlAbove(longMs, survey) : hasFloor(shortMs, longMs);
  const keyMs = expirySetBy(survey, "W1") ?? 0;
  const [shortTtlMs, longTtlMs] = MEASURED_TTLS_MS;
  const growsWithTtl = isSameLength(shortMs + longTtlMs - shortTtlMs, longMs, lock);
  const hasFixedKey = isSameLength(keyMs, expirySetBy(survey, "W2") ?? Infinity, lock);
  return {
    hasMargin: hasOwnLength && !isFixed && growsWithTtl,
    tooLongMs: hasFixedKey && keyMs > TTL_MAX_MS && shortMs >= TTL_MAX_MS ? keyMs : undefined,
    lengthsMs: [shortMs, longMs],
    isFixed,
    ownMs: isLease && hasOwnLength ? Math.min(shortMs, longMs) : undefined,
    keyOutlivesLease: isLease && (hasEndlessKeys(survey) ? Infinity : keyMs) > 2 * shortMs + LEASE_MARGIN_MS,
  };
}

/** Whether the lock stores keys, and gives none an expiry. If a rival still gets in, the value holds the deadline. */
function hasEndlessKeys(survey: CompletedRun): boolean {
  const writes = eventsAmong(survey, ["key-set", "key-raised"]);
  return writes.length > 0 && writes.every(({ expiresInMs }) => expiresInMs === null);
}

export function isSameLength(
  oneMs: number,
  otherMs: number,
  { backend }: Pick<LockToMeasure, "backend">,
): boolean {
  const blurMs = backend.isDeterministic ? 0 : RETRY_PAUSE_MS;
  return oneMs < Infinity && Math.abs(otherMs - oneMs) <= EQUAL_SHARE * oneMs + blurMs;
}

function hasFloor(shortMs: number, longMs: number): boolean {
  const [shortTtlMs, longTtlMs] = MEASURED_TTLS_MS;
  return shortMs > shortTtlMs + LEASE_MARGIN_MS && Math.abs(longMs - shortMs) < longTtlMs;
}

/** A lock that claims the same at both TTLs has a TTL of its own, even if it claims too much. */
function claimsTtlAbove(leaseMs: number, run: CompletedRun): boolean {
  const claimsMs = eventsOf(run, "acquire-granted").map(({ remainingMs = 0 }) => remainingMs);
  const [leastMs, mostMs] = [Math.min(...claimsMs), Math.max(...claimsMs)];
  return mostMs > leaseMs + RETRY_PAUSE_MS && mostMs - leastMs > LEASE_MARGIN_MS;
}

/** The time for which a dead holder blocks a rival, at each TTL. `Infinity` if the rival never got in. */
function* leaseLengths(lock: LockToMeasure, survey: CompletedRun): Experiment<readonly number[]> {
  if (lock.backend.isDeterministic)
    return [yield* bisectLease(lock, MEASURED_TTLS_MS[0]), yield* bisectLease(lock, MEASURED_TTLS_MS[1])].map(
      rounded,
    );
  const [shortMs = Infinity, longMs = Infinity] = ["W1", "W2"].map(
    (id) => expirySetBy(survey, id) ?? Infinity,
  );
  // Real time is spent only if the keys do not already follow the TTL.
  if (longMs < Infinity && longMs > 3 * shortMs) return [shortMs, longMs].map(rounded);
  const trials = MEASURED_TTLS_MS.map((ttlMs, index) => ({
    ttlMs,
    expiryMs: index === 0 ? shortMs : longMs,
  }));
  const runs = yield trials.map(({ ttlMs, expiryMs }) => {
    const isEndless = expiryMs === Infinity && survey.header.opaqueKeys !== true;
    const waitMs = Math.min(realWaitMaxMsOf(lock), (isEndless ? ttlMs : expiryMs) + LEASE_MARGIN_MS);
    return deadHolderPlan(lock, ttlMs, { delayMs: 0, waitMs });
  });
  return trials.map(({ ttlMs, expiryMs }, index) => {
    const { blockedMs } = successionIn(runs[index] ?? survey);
    if (blockedMs > expiryMs - RETRY_PAUSE_MS) return rounded(expiryMs);
    return Math.abs(blockedMs - ttlMs) < RETRY_PAUSE_MS
      ? ttlMs
      : rounded(Math.max(0, blockedMs - RETRY_PAUSE_MS));
  });
}

/** The expiry that the worker's acquire left on its key. */
export function expirySetBy(run: CompletedRun, worker: string): number | null {
  const grantedMs = eventsOf(run, "acquire-granted").find((grant) => grant.worker === worker)?.atMs ?? -1;
  const writes = eventsAmong(run, ["key-set", "key-raised"]).filter(
    ({ by, atMs }) => by?.worker === worker && atMs <= grantedMs + run.header.nodeStampUncertaintyMs,
  );
  return writes.at(-1)?.expiresInMs ?? null;
}

/** Finds the first moment at which a rival gets in at once, so that the lock's own retry pauses do not count. */
function* bisectLease(lock: LockToMeasure, ttlMs: number): Experiment<number> {
  let [lowMs, highMs] = [1, TTL_MAX_MS + RETRY_PAUSE_MS];
  const { tookMs } = successionIn(
    yield* played(deadHolderPlan(lock, ttlMs, { delayMs: highMs, waitMs: LEASE_MARGIN_MS })),
  );
  if (tookMs === Infinity) return Infinity;
  let leaseMs = highMs;
  for (let step = 0; step < BISECTIONS; step++) {
    const delayMs = Math.sqrt(lowMs * highMs);
    const rival = successionIn(
      yield* played(deadHolderPlan(lock, ttlMs, { delayMs, waitMs: Math.ceil(2 * tookMs) })),
    );
    if (rival.tookMs > tookMs + TAKEOVER_MS) lowMs = delayMs;
    else {
      highMs = delayMs;
      // The extra time may also have been a short wait for the lease to end.
      leaseMs = Math.min(leaseMs, delayMs + Math.max(0, rival.tookMs - tookMs));
    }
  }
  return Math.min(leaseMs, TTL_MAX_MS);
}

/** Both times are `Infinity` if W2 did not get in. */
function successionIn(run: CompletedRun): { readonly blockedMs: number; readonly tookMs: number } {
  const [holder, rival] = eventsOf(run, "acquire-granted");
  if (holder === undefined || rival === undefined) return { blockedMs: Infinity, tookMs: Infinity };
  const invokedMs = acquiresOf(run).find(({ id }) => id === rival.call)?.invoked.atMs ?? 0;
  return { blockedMs: rival.atMs - holder.atMs, tookMs: rival.atMs - invokedMs };
}

/** To three digits, and no finer than the 10 ms that a round trip can blur. */
const rounded = (ms: number): number => Number((Math.round(ms / 10) * 10).toPrecision(3));
