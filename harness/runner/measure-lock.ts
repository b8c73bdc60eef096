/**
 * Measures a user's lock before it is tested, with a few runs on healthy nodes: how many nodes it uses, how long a
 * dead holder blocks a rival, and whether a live one renews. The steps are in measuring/.
 */
import { type Renewal, RENEWAL_TEXTS, type RenewalGap } from "../model/locks/renewal.ts";
import {
  BLOCKS_FOR_ONE_TTL,
  heartbeatText,
  leaseTexts,
  measuredSentence,
  nothingMeasured,
  renewalTexts,
  scalingText,
} from "./measuring/measured-text.ts";
import type { CompletedRun } from "../execution/backends/backend.ts";
import { type ExperimentPlace, conduct, played, type Experiment } from "./experiment.ts";
import {
  LEASE_MIN_MS,
  type MeasuredLease,
  expirySetBy,
  isSameLength,
  measuringLeaseLength,
} from "./measuring/lease-length.ts";
import { type LockToMeasure, MEASURED_TTLS_MS, REAL_WAIT_MAX_MS, outlastingPlan } from "./measuring/plans.ts";
import { type MeasuredRenewal, renewalAfterLease } from "./measuring/renewal.ts";
import {
  type SlowHeartbeat,
  findingSlowHeartbeat,
  findingSlowHeartbeatOnServers,
} from "./measuring/heartbeat.ts";
import { UnsupportedError } from "../model/errors.ts";
import { actOf } from "../evidence/commands/command-table.ts";
import { adapterClientOf, isLockPath } from "../model/locks/libraries.ts";
import { eventsAmong, hasEvent } from "../model/history/events-of.ts";
import { isSingleServerError } from "../execution/clients/module/key-layout.ts";
import { renewalKindOf } from "../evidence/leases/self-renewals.ts";
import { withoutAbsent } from "../model/without-absent.ts";

export interface MeasuredLock {
  /** Set for a single-server lock. */
  readonly nodeCount?: 1;
  /** The TTL that schedules must be scaled to. The lock gives no shorter lease, or its heartbeat needs this TTL. */
  readonly leaseMs?: number;
  /** Set if the lease is `leaseMs` at longer TTLs too. */
  readonly isFixed?: true;
  /** Set if `leaseMs` was chosen for a heartbeat of this interval. */
  readonly heartbeatMs?: number;
  /** Set if a rival gets in long before the key expires. */
  readonly keyOutlivesLease?: true;
  /** Set if the holder deletes its key as soon as its work has begun. */
  readonly hasNoLease?: true;
  /** Absent if the lease is endless, or too long to wait for on real servers. */
  readonly renewal?: Renewal;
  readonly renewalGap?: RenewalGap;
  /** The lab saw no renewal in this time, and a heartbeat that is meant for a longer TTL would not show. */
  readonly unrenewedForMs?: number;
  /** All that was learned. */
  readonly sentence: string;
}

/** Libraries and built-in clients are known. */
export function needsMeasuring(strategy: string): boolean {
  return isLockPath(strategy) || adapterClientOf(strategy) !== undefined;
}

/** @throws UsageError if the lock cannot be used. */
export function measureLock(lock: LockToMeasure & ExperimentPlace): Promise<MeasuredLock> {
  return conduct(measuringAll(lock), lock);
}

/** For a search, which times the renewals in its own schedules. */
export function* measuring(lock: LockToMeasure): Experiment<Omit<MeasuredLock, "renewalGap">> {
  const { renewalGap: _, ...measured } = yield* measuringAll(lock);
  return measured;
}

function* measuringAll(lock: LockToMeasure): Experiment<MeasuredLock> {
  const nodeCount = lock.nodeCount ?? adapterClientOf(lock.strategy)?.nodeCount;
  try {
    return yield* measureOn({ ...lock, nodeCount });
  } catch (cause) {
    // External servers may be too few for a quorum.
    const needsOne = isSingleServerError(cause) || cause instanceof UnsupportedError;
    if (!needsOne || nodeCount !== undefined) throw cause;
    return yield* measureOn({ ...lock, nodeCount: 1 });
  }
}

function* measureOn(lock: LockToMeasure): Experiment<MeasuredLock> {
  const atChosenTtl = lock.ttlMs === undefined ? undefined : yield* measuringAt(lock.ttlMs, lock);
  const measured = atChosenTtl ?? (yield* measuringAtUsualTtls(lock));
  return lock.nodeCount === 1 ? { nodeCount: 1, ...measured } : measured;
}

/** @returns `undefined` unless the lock gives a lease of this TTL. */
function* measuringAt(ttlMs: number, lock: LockToMeasure): Experiment<MeasuredLock | undefined> {
  const watchedMs = lock.backend.isDeterministic ? ttlMs : Math.min(ttlMs, REAL_WAIT_MAX_MS);
  const run = yield* played(outlastingPlan(lock, watchedMs, [ttlMs, ttlMs]));
  if (!hasEvent(run, "release-invoked") || deletesEarly(run)) return undefined;
  if (!isSameLength(ttlMs, expirySetBy(run, "W1") ?? Infinity, lock)) return undefined;
  const renewing = renewalAfterLease(run, lock, watchedMs);
  const mayRenewLater = renewing.renewal === "none" && watchedMs < ttlMs;
  return withoutAbsent({
    renewal: mayRenewLater ? undefined : renewing.renewal,
    renewalGap: renewing.renewalGap,
    sentence: measuredSentence(run, [BLOCKS_FOR_ONE_TTL, ...renewalTexts(renewing)]),
  });
}

function* measuringAtUsualTtls(lock: LockToMeasure): Experiment<MeasuredLock> {
  const survey = yield* played(outlastingPlan(lock, MEASURED_TTLS_MS[0]));
  if (!hasEvent(survey, "release-invoked")) return { sentence: nothingMeasured(survey) };

  const lease = yield* measuringLeaseLength(lock, survey);
  if (lease.lengthsMs[0] < LEASE_MIN_MS && deletesEarly(survey)) {
    const sentence = measuredSentence(survey, ["The holder deletes it before its work has ended."]);
    return { hasNoLease: true, sentence };
  }

  const heartbeat = yield* findingHeartbeat(lock, survey, lease);
  if (heartbeat === undefined)
    return withUsualRenewal(survey, lease, yield* measuringRenewal(lock, survey, lease));
  // The user's choice of a TTL stands.
  if (lock.ttlMs !== undefined)
    return withUsualRenewal(survey, lease, { renewal: renewalKindOf(heartbeat.run) });
  return withSlowHeartbeat(survey, lease, heartbeat);
}

function* findingHeartbeat(
  lock: LockToMeasure,
  survey: CompletedRun,
  { isFixed, ownMs, lengthsMs: [shortMs] }: MeasuredLease,
): Experiment<SlowHeartbeat | undefined> {
  // Another TTL would not change such a lease.
  if (isFixed || shortMs === Infinity || shortMs < LEASE_MIN_MS) return undefined;
  if (lock.backend.isDeterministic) return yield* findingSlowHeartbeat(lock, ownMs);
  return ownMs === undefined ? yield* findingSlowHeartbeatOnServers(lock, survey) : undefined;
}

function* measuringRenewal(
  lock: LockToMeasure,
  survey: CompletedRun,
  { isFixed, lengthsMs: [leaseMs] }: MeasuredLease,
): Experiment<MeasuredRenewal> {
  const isSimulated = lock.backend.isDeterministic;
  const [surveyedMs] = MEASURED_TTLS_MS;
  const watchedMs = isSimulated || isFixed ? undefined : surveyedMs;
  if (leaseMs <= 1.05 * surveyedMs) return renewalAfterLease(survey, lock, watchedMs);
  if (leaseMs === Infinity || !isSimulated) return {};
  return renewalAfterLease(yield* played(outlastingPlan(lock, leaseMs)), lock);
}

function withSlowHeartbeat(
  survey: CompletedRun,
  lease: MeasuredLease,
  heartbeat: SlowHeartbeat,
): MeasuredLock {
  const renewal = renewalKindOf(heartbeat.run);
  return withoutAbsent({
    leaseMs: heartbeat.ttlMs,
    heartbeatMs: heartbeat.intervalMs,
    keyOutlivesLease: lease.keyOutlivesLease || undefined,
    renewal,
    sentence: measuredSentence(survey, [
      ...leaseTexts(lease),
      RENEWAL_TEXTS[renewal],
      heartbeatText(heartbeat),
    ]),
  });
}

function withUsualRenewal(
  survey: CompletedRun,
  lease: MeasuredLease,
  renewing: MeasuredRenewal,
): MeasuredLock {
  const { ownMs, isFixed, keyOutlivesLease } = lease;
  const texts = [...leaseTexts(lease), ...renewalTexts(renewing)];
  if (ownMs !== undefined) texts.push(scalingText(ownMs));
  return withoutAbsent({
    leaseMs: ownMs,
    isFixed: (isFixed && ownMs !== undefined) || undefined,
    keyOutlivesLease: keyOutlivesLease || undefined,
    renewal: renewing.renewal,
    // The key's expiry then says nothing about the time that the lease has left.
    renewalGap: keyOutlivesLease ? undefined : renewing.renewalGap,
    unrenewedForMs: renewing.watchedMs,
    sentence: measuredSentence(survey, texts),
  });
}

function deletesEarly(survey: CompletedRun): boolean {
  const [first] = eventsAmong(survey, ["key-deleted", "release-invoked"]);
  return first?.kind === "key-deleted" && first.by?.worker === "W1" && actOf(first.by.command) === "delete";
}
