/**
 * Finds a heartbeat that does not follow the TTL, and a TTL that suits it.
 *
 * For example, a lock renews every 10 s, because its callers pass a TTL of 30 s. Under the usual TTLs of a search, up
 * to 2 s, its key expires before the first renewal. The search would miss every bug in the renewal, or blame the lock
 * for the expiry. So the lab holds the lock once at a long TTL, and times its renewals.
 */
import type { CompletedRun } from "../../execution/backends/backend.ts";
import { type LockToMeasure, holdingPlan } from "./plans.ts";
import { SECOND_MS } from "../../model/time-units.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import { holdsOf } from "../../evidence/leases/holds.ts";
import { played, type Experiment } from "../experiment.ts";
import { renewalGapsMs, renewalsOnOneNode } from "../../evidence/leases/self-renewals.ts";
import { requestOf } from "../../evidence/leases/calls.ts";
import { TTL_MAX_MS } from "../../model/plan/settings-schema.ts";

export interface SlowHeartbeat {
  readonly intervalMs: number;
  /** The TTL to test the lock at. */
  readonly ttlMs: number;
  /** The lock renewed in this run. */
  readonly run: CompletedRun;
}

/** What the renewals of one hold showed. */
interface Beats {
  readonly run: CompletedRun;
  readonly ttlMs: number;
  readonly count: number;
  /** The longest wait for a renewal. */
  readonly intervalMs: number;
  /** The expiry that the first renewal set. */
  readonly expiryMs: number | undefined;
}

/** The lab holds the first TTL of each list that the lock accepts. */
const LONG_TTLS_MS = [60_000, 30_000, 10_000];
const VERY_LONG_TTLS_MS = [TTL_MAX_MS, 600_000];
const SHORT_TTLS_MS = [300, 1_000, 2_000];

/** The commonest TTL in production. The lock's other constants, such as its timeouts, probably fit it too. */
const USUAL_TTL_MS = 30_000;
/** The fewest renewals allow for one that fails. The most keep the schedules cheap. */
const BEATS_PER_TTL = { min: 3, max: 30 } as const;
/** A loop may renew first and sleep afterwards. A renewal this soon after the grant does not show its interval. */
const AT_ONCE_MS = 20;
/** Two intervals are the same share of their TTLs within this much. */
const SHARE_TOLERANCE = 0.05;

/**
 * Only simulation has the time for these holds.
 * @param floorMs the shortest lease that the lock gives, if it has one.
 * @returns `undefined` if the lock never renews, or also renews in time at a short TTL.
 */
export function* findingSlowHeartbeat(
  lock: LockToMeasure,
  floorMs: number | undefined,
): Experiment<SlowHeartbeat | undefined> {
  let long = yield* holdingFirstAccepted(lock, LONG_TTLS_MS, 2);
  if (long?.count === 0) long = yield* holdingFirstAccepted(lock, VERY_LONG_TTLS_MS, 0.55);
  if (long === undefined || long.count === 0) return undefined;

  const short = yield* holdingFirstAccepted(lock, floorMs === undefined ? SHORT_TTLS_MS : [floorMs], 3);
  if (short !== undefined && keepsUp(short, long)) return undefined;

  const ttlMs = Math.max(suitableTtlMs(long), floorMs ?? 0);
  const isAccepted = ttlMs <= long.ttlMs || (yield* holdingFirstAccepted(lock, [ttlMs], 0)) !== undefined;
  return { intervalMs: long.intervalMs, ttlMs: isAccepted ? ttlMs : long.ttlMs, run: long.run };
}

/**
 * On real servers, the lab waits for a heartbeat only if it would otherwise accuse the lock. That is a lock which
 * promises to report a loss, and which in the survey neither kept renewing nor reported anything.
 */
export function* findingSlowHeartbeatOnServers(
  lock: LockToMeasure,
  survey: CompletedRun,
): Experiment<SlowHeartbeat | undefined> {
  const [hold] = holdsOf(survey);
  const short = beatsIn(survey);
  const hasReported = eventsOf(survey, "belief-ended").some((ended) => ended.hold === hold?.id);
  if (hold?.grant.deadlineMs !== null || hasReported || short === undefined || short.count > 1)
    return undefined;

  const long = yield* holdingFirstAccepted(lock, [USUAL_TTL_MS], 0.55);
  if (long === undefined || long.count === 0 || keepsUp(short, long)) return undefined;
  const ttlMs = toWholeSeconds(BEATS_PER_TTL.min * long.intervalMs);
  return { intervalMs: long.intervalMs, ttlMs: Math.min(ttlMs, long.ttlMs), run: long.run };
}

/** @param ttlCount how long the holder works, in TTLs. */
function* holdingFirstAccepted(
  lock: LockToMeasure,
  ttlsMs: readonly number[],
  ttlCount: number,
): Experiment<Beats | undefined> {
  for (const ttlMs of ttlsMs) {
    const beats = beatsIn(yield* played(holdingPlan(lock, { ttlMs, workMs: Math.round(ttlCount * ttlMs) })));
    if (beats !== undefined) return beats;
  }
  return undefined;
}

/** `undefined` if the lock was not granted. */
function beatsIn(run: CompletedRun): Beats | undefined {
  const [hold] = holdsOf(run);
  if (hold === undefined) return undefined;
  const { ttlMs } = requestOf(run, hold.grant);
  const gapsMs = renewalGapsMs(run, hold).filter((gapMs, index) => index > 0 || gapMs > AT_ONCE_MS);
  const isInTime = (gapsMs[0] ?? Infinity) < ttlMs;
  const [first] = renewalsOnOneNode(run, hold);
  return {
    run,
    ttlMs,
    count: isInTime ? gapsMs.length : 0,
    intervalMs: Number(gapsMs.reduce((most, ms) => Math.max(most, ms), 0).toPrecision(2)),
    expiryMs: first !== undefined && "expiresInMs" in first ? (first.expiresInMs ?? undefined) : undefined,
  };
}

/** Whether the lock renews as early at the short TTL as at the long one, or at least halfway through. */
function keepsUp(short: Beats, long: Beats): boolean {
  if (short.count === 0) return false;
  const shortShare = short.intervalMs / short.ttlMs;
  const longShare = long.intervalMs / long.ttlMs;
  if (short.count > 1) return shortShare <= Math.max(0.5, longShare) + SHARE_TOLERANCE;
  // A faulty renewal may end the lease at either TTL. If only the short one ended, a slow ticker met it by chance.
  return long.count === 1 && Math.abs(shortShare - longShare) <= SHARE_TOLERANCE;
}

function suitableTtlMs({ intervalMs, expiryMs = 0, ttlMs }: Beats): number {
  // A renewal that sets 20 s whatever the caller asked for shows the TTL that the lock was written for.
  const setsOwnTtl = 2 * intervalMs <= expiryMs && expiryMs < (1 - SHARE_TOLERANCE) * ttlMs;
  if (setsOwnTtl) return toWholeSeconds(expiryMs);
  const cheapMs = Math.min(USUAL_TTL_MS, BEATS_PER_TTL.max * intervalMs);
  return Math.min(toWholeSeconds(Math.max(cheapMs, BEATS_PER_TTL.min * intervalMs)), TTL_MAX_MS);
}

const toWholeSeconds = (ms: number): number => Math.ceil(ms / SECOND_MS) * SECOND_MS;
