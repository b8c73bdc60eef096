/**
 * A pass needs the faults that the plan asked for. On real servers every fault is a little late, and on a busy machine it
 * can be very late.
 *
 * For example, a node is to be down for 1,500 ms of a lease of 2,000 ms, and is down for 2,200 ms. The lease is over when
 * the node is back, so even a lock without a defence passes. Such a run did not test its fault.
 *
 * The size of a delay does not decide. What decides is whether the fault would have met something if it had been on time:
 *
 * - Faults on nodes would have left a lease without protection (lease-exposure.ts).
 * - A fault would have kept a key from a replica or a disk (missed-lag.ts).
 * - A fault on a worker or its links would have held back a step that the run got through (missed-races.ts).
 * - The fault would have met a holder, but that worker started late, or another one overtook it.
 *
 * So a delay does not matter if the keys are on disk, the pause is too short to outlast the lease, the release is one
 * script that compares the owner, or the worker still reaches a quorum.
 */
import { callsOf } from "../evidence/leases/calls.ts";
import { type Hold, holdsOf } from "../evidence/leases/holds.ts";
import type { SpanMs } from "../evidence/moment.ts";
import { workerDeaths } from "../evidence/outages.ts";
import { touches } from "../evidence/reachability.ts";
import { eventsOf } from "../model/history/events-of.ts";
import type { History } from "../model/history/history.ts";
import type { RunPlan } from "../model/plan/run-plan.ts";
import { isRedis } from "../model/system-name.ts";
import {
  afterStartOf,
  type FaultTiming,
  faultTimings,
  msText,
  type TimedRun,
  withoutInheritedDelays,
} from "./fault-timings.ts";
import { exposedMs } from "./lease-exposure.ts";
import { missedKey } from "./missed-lag.ts";
import { missedBy } from "./missed-races.ts";

/** Describes the first fault whose delay could have changed the result. */
export function lateFault(plan: RunPlan, history: History): string | undefined {
  const run = { plan, history, timings: faultTimings(plan.faults, history) };
  const [missed] = [
    ...missedLeases(run),
    ...missedHolders(run),
    ...run.timings.flatMap((timing) => missedStart(timing, run) ?? []),
    ...run.timings.flatMap((timing) => {
      const what = missedBy(timing, run);
      return what === undefined ? [] : `${lateStartText(timing)}, so it missed ${what}.`;
    }),
  ];
  if (missed !== undefined) return `${missed} Simulate the run, or use a longer TTL or a less busy machine.`;
  // This race is between the fault and the acquire, so a longer TTL would not help.
  return run.timings.flatMap((timing) => {
    const key = missedKey(timing, run);
    return key === undefined
      ? []
      : `${lateStartText(timing)}, so it missed ${key}. Simulate the run, or start the workers later.`;
  })[0];
}

/** The times at which the fault was not as planned. */
const delaysOf = ({ planned, actual }: FaultTiming): readonly SpanMs[] =>
  (["fromMs", "toMs"] as const)
    .filter((end) => planned[end] !== actual[end])
    .map((end) => ({
      fromMs: Math.min(planned[end], actual[end]),
      toMs: Math.max(planned[end], actual[end]),
    }));

const leaseOf = ({ granted, believedUntil }: Hold): SpanMs => ({
  fromMs: granted.atMs,
  toMs: believedUntil.atMs,
});

/** A rival needs some time to get in. A lease that was exposed for this share of the TTL was tested. */
const ENOUGH_SHARE = 0.1;

function missedLeases(run: TimedRun): readonly string[] {
  const { plan, history, timings } = run;
  const onNodes = timings.filter(({ fault }) => "node" in fault);
  if (!isRedis(plan) || onNodes.length === 0) return [];
  return holdsOf(history).flatMap((hold) => {
    const isFirst = holdsOf(history).find(({ worker }) => worker === hold.worker) === hold;
    const aimed = isFirst ? afterStartOf(hold.worker, run) : timings;
    const own = withoutInheritedDelays(aimed, hold.granted.atMs).filter(({ fault }) => "node" in fault);
    const late = own.filter((timing) => delaysOf(timing).some((delay) => touches(delay, leaseOf(hold))));
    if (late.length === 0) return [];
    const exposedIf = (isOnTime: (timing: FaultTiming) => boolean): number =>
      exposedMs(
        { hold, plan, history },
        own.map((timing) => ({
          fault: timing.fault,
          ...(isOnTime(timing) ? timing.planned : timing.actual),
        })),
      );
    const actualMs = exposedIf(() => false);
    const plannedMs = exposedIf(() => true);
    const wasTested = actualMs >= Math.min(plannedMs / 2, ENOUGH_SHARE * plan.settings.ttlMs);
    if (wasTested) return [];
    // Name a fault whose delay was enough by itself, or else the one that was latest.
    const latest = late.toSorted((left, right) => delayMsOf(right) - delayMsOf(left));
    const culprit = latest.find((timing) => exposedIf((one) => one !== timing) <= actualMs) ?? latest[0];
    return culprit === undefined ? [] : `${delayText(culprit)}, so it missed ${hold.worker}'s lease.`;
  });
}

const delayMsOf = (timing: FaultTiming): number =>
  Math.min(Number.MAX_VALUE, Math.max(...delaysOf(timing).map(({ fromMs, toMs }) => toMs - fromMs)));

interface Overtaking {
  readonly winner: string;
  readonly loser: string;
  /** The id of the fault that was aimed at the loser's lease. */
  readonly fault: string;
}

/**
 * W1 and W2 both start at 0 ms, and a fault is aimed at W1's lease. If W2 is faster and W1 gives up, there is no such
 * lease.
 */
function overtakings(plan: RunPlan, history: History): readonly Overtaking[] {
  const startMsOf = (worker: string): number => {
    const start = plan.workers.find(({ id }) => id === worker)?.startWhen;
    return start?.kind === "at" ? start.atMs : NaN;
  };
  const holds = holdsOf(history);
  return plan.faults.flatMap(({ id, when, fault }) => {
    const isApplied = eventsOf(history, "fault-applied").some((event) => event.fault === id);
    // A worker that is stopped before it starts is meant to be overtaken.
    const isStop =
      when.kind === "at" &&
      (fault.kind === "pause-worker" || fault.kind === "crash-worker") &&
      when.atMs > startMsOf(fault.worker);
    const awaited = when.kind === "after" && !isApplied ? when.event.worker : undefined;
    const worker = isStop ? fault.worker : awaited;
    const refusal = eventsOf(history, "acquire-failed").find((event) => event.worker === worker);
    if (refusal?.code !== "contended" || holds.some((hold) => hold.worker === worker)) return [];
    const winner = holds.find(({ resource }) => resource === refusal.resource)?.worker;
    return winner !== undefined && startMsOf(winner) >= startMsOf(refusal.worker)
      ? { winner, loser: refusal.worker, fault: id }
      : [];
  });
}

function missedHolders({ plan, history }: TimedRun): readonly string[] {
  return overtakings(plan, history).map(
    ({ winner, loser, fault }) =>
      `${winner} overtook ${loser}, so the fault ${fault} found ${loser} without the lock.`,
  );
}

/** A pause or a kill that is aimed at a running worker can come before a worker that starts late. */
function missedStart(
  { id, fault, when, actual }: FaultTiming,
  { plan, history, timings }: TimedRun,
): string | undefined {
  if ((fault.kind !== "pause-worker" && fault.kind !== "crash-worker") || when.kind !== "at")
    return undefined;
  const { startWhen, ttlMs = 0 } = plan.workers.find((worker) => worker.id === fault.worker) ?? {};
  if (startWhen?.kind !== "at" || startWhen.calmWithinMs !== undefined || startWhen.atMs >= when.atMs)
    return undefined;
  if (fault.kind === "pause-worker" && when.atMs + fault.forMs < startWhen.atMs + ttlMs) return undefined;
  const hasAsked = callsOf(history).some(
    ({ worker, invoked }) => worker === fault.worker && invoked.atMs < actual.fromMs,
  );
  // If another fault has already stopped the worker, that fault is the one to judge.
  const isStopped =
    (workerDeaths(history).get(fault.worker) ?? Infinity) < when.atMs ||
    timings.some(
      ({ fault: other, planned }) =>
        other.kind === "pause-worker" &&
        other.worker === fault.worker &&
        planned.fromMs <= startWhen.atMs &&
        planned.toMs >= when.atMs,
    );
  if (hasAsked || isStopped) return undefined;
  const due = `${fault.worker} was to start at ${msText(startWhen.atMs)}`;
  return `${due}, but had not asked for the lock when the fault ${id} was due at ${msText(when.atMs)}.`;
}

/** The head start does not change the test, because a busy machine may delay any worker by this much. */
const HEAD_START_MS = 20;

/**
 * The plan for the next attempt. The same worker may win every time, so a worker that was overtaken gets a head start: the
 * winner, and any other rival that could take its place, starts a little later.
 */
export function withHeadStart(plan: RunPlan, history: History): RunPlan {
  const losers = new Set(overtakings(plan, history).map(({ loser }) => loser));
  const loser = plan.workers.find(({ id }) => losers.has(id));
  if (loser?.startWhen.kind !== "at") return plan;
  const { atMs: loserMs } = loser.startWhen;
  const workers = plan.workers.map((worker) => {
    const { startWhen: start, resource } = worker;
    const isRival = worker !== loser && resource === loser.resource;
    return isRival && start.kind === "at" && start.atMs >= loserMs && start.atMs < loserMs + 2 * HEAD_START_MS
      ? { ...worker, startWhen: { ...start, atMs: start.atMs + HEAD_START_MS } }
      : worker;
  });
  return { ...plan, workers };
}

function delayText(timing: FaultTiming): string {
  const { id, planned, actual } = timing;
  const [plannedMs, lastedMs] = [planned.toMs - planned.fromMs, actual.toMs - actual.fromMs];
  const isMainlyTooLong = lastedMs - plannedMs > Math.abs(actual.fromMs - planned.fromMs);
  if (!isMainlyTooLong) return lateStartText(timing);
  const lasted = lastedMs === Infinity ? "outlasted the run" : `lasted ${msText(lastedMs)}`;
  return `The fault ${id} was to last ${msText(plannedMs)}, but ${lasted}`;
}

function lateStartText({ id, planned, actual }: FaultTiming): string {
  const began =
    actual.fromMs === Infinity ? "the run ended first" : `took effect at ${msText(actual.fromMs)}`;
  return `The fault ${id} was due at ${msText(planned.fromMs)}, but ${began}`;
}
