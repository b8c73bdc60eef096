/**
 * Chooses the *usual runs* of a test, which must all pass. workload-variations.ts adds others, which count only if they fail.
 *
 * - The *short run* has the test's own workload, or else holds of 100 ms. It has the most hand-overs.
 * - In a *long run*, each holder keeps its lease to the end (long-holds.ts).
 * - A fault does most harm at the start of a lease. A fault that waits for a grant meets that start by itself. For each
 *   fixed time of a fault, there is a long run in which the workers start so that a grant comes just before that time.
 *
 * The lab never moves a fault, because the distances between the faults are part of the test. So are the distances between
 * the starts that a test sets: the lab delays them all by the same time.
 */
import { holdsOf } from "../../evidence/leases/holds.ts";
import { workerDeaths } from "../../evidence/outages.ts";
import type { Backend } from "../../execution/backends/backend.ts";
import { faultDurationMs, isWorkerFault, type PlannedFault } from "../../model/faults/fault.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { RETRY, type WorkerPlan } from "../../model/workload/worker-plan.ts";
import { decisiveViolation } from "../../verdict/check-run.ts";
import { unknown } from "../../verdict/checker.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { withEarlierWrite } from "./earlier-write.ts";
import { fixedTimeOf, withTimesOf } from "./fault-times.ts";
import { faultsOn, linkDelayMs, setsHold, setsStart, type Start, withLongHolds } from "./long-holds.ts";
import type { TestLease } from "./test-lease.ts";
import { type LabOptions, workloadsOf } from "./plan-lab.ts";
import { unchallengedLease } from "./unchallenged-leases.ts";

export interface Workloads {
  /** The plan of the short run. */
  readonly plan: RunPlan;
  readonly lease: TestLease;
  readonly backend: Pick<Backend, "isDeterministic" | "whyNot">;
  /** Judges a plan. Calls may overlap. With `needsTimelyFaults`, a run is repeated if a fault came behind schedule. */
  readonly run: (plan: RunPlan, kind: { readonly needsTimelyFaults: boolean }) => Promise<RunResult>;
}

/** A *lead* is how long before a fault its holder asks for the lock. This is added to the time of an acquire. */
const LEAD_MARGIN_MS = { simulated: 6, real: 30 } as const;

export interface UsualRun extends RunResult {
  /** Set if the kit found that the run did not test its lease. No other run can make up for that. */
  readonly isUntested?: true;
  /** Set if this run stands in for the short one, so that its latencies mean nothing. */
  readonly hasLongHolds?: true;
}

export type Runs = readonly [UsualRun, ...UsualRun[]];

/** @returns all runs, the short one first. */
export async function runWorkloads(parts: Workloads): Promise<Runs> {
  const { plan, lease } = parts;
  const hasOwnHolds = setsHold(lease.options);
  const skipsLongRuns = hasOwnHolds || lease.whyUntested !== undefined;
  // The long run decides how long the test takes, so its servers start first.
  const long = skipsLongRuns ? Promise.resolve([]) : longRuns(parts);
  // A fault that comes behind schedule may well miss a short hold. That does not matter if it meets a long one.
  const short = parts.run(plan, { needsTimelyFaults: hasOwnHolds });
  // If one run fails, the other must still stop its servers before the test goes on.
  await Promise.allSettled([short, long]);
  const requireChallenge = (run: RunResult): RunResult => inconclusiveIf(run, unchallengedLease(run));
  const shortRun = hasOwnHolds ? requireChallenge(await short) : await short;
  if (lease.whyUntested === undefined) return [shortRun, ...(await long).map(requireChallenge)];
  // Without its long run, the test must not pass. Only a copy is marked, because the short run's latencies are valid.
  const missingLongRun = inconclusiveIf(shortRun, lease.whyUntested);
  return [shortRun, missingLongRun];
}

/** Whether all faults come from `faults()`, and the test leaves the workers' holds and starts to the lab. */
export function isCaseOfProperty({ plan, lease }: Workloads): boolean {
  const isGenerated = ({ id }: PlannedFault): boolean =>
    plan.demands.events.every(({ fault }) => fault !== id);
  const { options, whyUntested } = lease;
  const hasOwnWorkload = options.workload !== undefined || typeof options.workers === "object";
  return (
    plan.faults.length > 0 && plan.faults.every(isGenerated) && !hasOwnWorkload && whyUntested === undefined
  );
}

/**
 * A property has many cases, and on real servers each run costs a start and each worker a lease. So a case gets only its long
 * run, with the workers that its faults name and one rival. The simulator still searches with all workers.
 */
export async function runCase(parts: Workloads): Promise<Runs> {
  const { plan } = parts;
  const isNamed = ({ id }: WorkerPlan): boolean => faultsOn(id, plan.faults).length > 0;
  const rivalCount = plan.workers.some(isNamed) ? 1 : 2;
  const spare = plan.workers.filter((worker) => !isNamed(worker)).slice(rivalCount);
  const workers = plan.workers.filter((worker) => !spare.includes(worker));
  const long = await longRuns({ ...parts, plan: { ...plan, workers } });
  const [first, ...others] = long.map((run) => inconclusiveIf(run, unchallengedLease(run)));
  return first === undefined ? await runWorkloads(parts) : [{ ...first, hasLongHolds: true }, ...others];
}

/** If a reason is given, marks the run as inconclusive. A run that found a violation keeps its outcome. */
function inconclusiveIf(run: RunResult, reason: string | undefined): UsualRun {
  if (reason === undefined) return run;
  const checkers = run.checkers.map((one) =>
    one.checker === "vacuity" ? { ...one, verdict: unknown(reason), met: false } : one,
  );
  const hasViolation = decisiveViolation(checkers) !== undefined;
  return {
    ...run,
    checkers,
    isUntested: true,
    ...(!hasViolation && { outcome: "inconclusive", reason: `vacuity: ${reason}` }),
  };
}

export async function longRuns(parts: Workloads): Promise<readonly RunResult[]> {
  const { plan, lease, backend } = parts;
  const { laterTimesMs, hasFaultAtZero, hasWaitingFault } = timingOf(plan);
  const hasOwnStarts = setsStart(lease.options);
  // In these tests, a later start moves more than the first lease. So each delay is worked out from an undelayed run.
  const needsBaseline = hasOwnStarts || hasWaitingFault;
  const needsUndelayedRun = needsBaseline || hasFaultAtZero || laterTimesMs.length === 0;
  const runs = needsUndelayedRun ? [await runLong(parts, { fromMs: 0 })] : [];
  const baseline = needsBaseline ? runs[0] : undefined;
  for (const atMs of laterTimesMs) {
    // Real runs are slow. The simulator tells whether a later fault violates another checker (workload-search.ts).
    if (!backend.isDeterministic && runs.some(breaksExclusion)) break;
    if (baseline === undefined) runs.push(...(await runsStartingJustBefore(atMs, parts)));
    else if (!hasOwnStarts || isInUse(baseline, atMs, lease.options))
      runs.push(...(await runsShiftedFrom(baseline, atMs, parts)));
  }
  return runs;
}

interface FaultTiming {
  /** The distinct fixed times after 0 ms, in order. */
  readonly laterTimesMs: readonly number[];
  readonly hasFaultAtZero: boolean;
  /** Whether a fault has no fixed time, because it waits for a worker or a node. */
  readonly hasWaitingFault: boolean;
}

function timingOf({ faults }: RunPlan): FaultTiming {
  const timesMs = new Set(faults.map((planned) => fixedTimeOf(planned, faults)));
  const fixedMs = [...timesMs].filter((ms) => ms !== undefined);
  return {
    laterTimesMs: fixedMs.filter((ms) => ms > 0).sort((left, right) => left - right),
    hasFaultAtZero: timesMs.has(0),
    hasWaitingFault: timesMs.has(undefined),
  };
}

/**
 * Whether mutual exclusion failed: two clients held the lock (`declared`), or could have (`danger`). Only then may the
 * lab skip further runs, because a matcher may ignore a lesser violation, such as a slow release.
 */
export const breaksExclusion = ({ checkers }: RunResult): boolean =>
  checkers.some(
    ({ checker, verdict }) => (checker === "declared" || checker === "danger") && verdict.kind === "invalid",
  );

/**
 * Whether a worker has started by `atMs`, and has not yet had all the turns that the test allows it. If none has, the test
 * has put its fault between two holders on purpose, and the lab does not move a lease there.
 */
function isInUse({ header, events }: RunResult, atMs: number, options: LabOptions): boolean {
  if (header === undefined) return false;
  const history = { header, events };
  const hasHappened = (kind: "worker-started" | "worker-finished", worker: string): boolean =>
    eventsOf(history, kind).some((event) => event.worker === worker && event.atMs <= atMs);
  return [...workloadsOf(options)].some(([worker, { grantsMax = 0, acquireCount }]) => {
    const isDone = (grantsMax > 0 || acquireCount !== undefined) && hasHappened("worker-finished", worker);
    const isDead = (workerDeaths(history).get(worker) ?? Infinity) < atMs;
    return hasHappened("worker-started", worker) && !isDone && !isDead;
  });
}

function runLong({ plan, lease, backend, run }: Workloads, start: Start): Promise<RunResult> {
  return run(withEarlierWrite(withLongHolds(plan, lease, start), backend), { needsTimelyFaults: true });
}

/** The shortest lead: enough for one acquire on healthy nodes. */
export const nearMsOf = ({ lease, backend }: Workloads): number =>
  lease.acquireMs + LEAD_MARGIN_MS[backend.isDeterministic ? "simulated" : "real"];

/**
 * Starts the workers so that a lease begins just before `atMs`. If the acquire takes too long for that, they start earlier.
 * All faults of the plan have fixed times.
 * @param ownFromMs the time of the first start before any delay. It is ignored unless the test sets the starts.
 */
async function runsStartingJustBefore(atMs: number, parts: Workloads, ownFromMs = 0): Promise<RunResult[]> {
  const { faults } = parts.plan;
  const shortestLeadMs = nearMsOf(parts);
  const slowLeadMs = 2 * shortestLeadMs + linkDelayMs(faults);
  const targets = faults.filter((planned) => fixedTimeOf(planned, faults) === atMs);
  const runs: RunResult[] = [];
  for (const leadMs of [shortestLeadMs, slowLeadMs, slowLeadMs + RETRY.retryCapMs]) {
    const fromMs = Math.max(0, Math.floor(atMs - leadMs));
    const run = await runLong(parts, { fromMs, targets, ownFromMs });
    runs.push(run);
    const canStartEarlier = fromMs !== 0;
    if (!canStartEarlier || needsNoRetry(run, atMs, leadMs + RETRY.retryCapMs)) return runs;
  }
  const earliestStartMs = atMs - slowLeadMs - RETRY.retryCapMs;
  if (parts.backend.isDeterministic || mayBlock(faults, earliestStartMs, atMs)) return runs;
  const reason = `in ${runs.length} attempts, no worker acquired just before the fault at ${atMs} ms, so the fault met no new lease. Simulate the test, or use a less busy machine`;
  return runs.map((run) => inconclusiveIf(run, reason));
}

/**
 * Whether a fault that began before `toMs` may keep a worker from the lock after `fromMs`. The test itself then
 * explains why no lease began, so the run may still pass.
 */
function mayBlock(faults: RunPlan["faults"], fromMs: number, toMs: number): boolean {
  return faults.some((planned) => {
    const beganMs = fixedTimeOf(planned, faults) ?? Infinity;
    // A node or a link can stay unusable after its fault, through a quarantine or a slow reconnect.
    const lastsMs = isWorkerFault(planned.fault) ? faultDurationMs(planned.fault) : undefined;
    return beganMs < toMs && beganMs + (lastsMs ?? Infinity) > fromMs;
  });
}

/** A shifted lease should be one lead old at its fault. It may be this many, because hand-overs vary between runs. */
const SHIFTED_LEADS_MAX = 1.5;

/**
 * Suppose that one fault waits for the first grant, and another comes at 5,000 ms. A start at 4,990 ms would put both into
 * one lease, which the test did not ask for. If a lease of the baseline began at 4,700 ms, the workers therefore start
 * only 290 ms later, which moves that lease to 4,990 ms.
 *
 * That can miss: the end of an earlier outage decides when the next grant comes, and a busy machine delays the hand-overs.
 * Then each fault is pinned to its time in the baseline. The faults now stay apart, even with a start at 4,990 ms.
 * @param baseline the long run without a delay.
 */
async function runsShiftedFrom(baseline: RunResult, atMs: number, parts: Workloads): Promise<RunResult[]> {
  const leaseStartMs = lastLeaseStartMs(baseline, atMs);
  if (leaseStartMs === undefined) return [];
  const leadMs = nearMsOf(parts);
  const delayMs = Math.floor(atMs - leaseStartMs - leadMs);
  if (delayMs <= 0) return [];
  const shifted = await runLong(parts, { fromMs: delayMs });
  if (needsNoRetry(shifted, atMs, SHIFTED_LEADS_MAX * leadMs)) return [shifted];
  const pinned = withPinnedFaults(parts, baseline);
  return [shifted, ...(await runsStartingJustBefore(atMs, pinned, firstStartMs(baseline)))];
}

function withPinnedFaults(parts: Workloads, baseline: RunResult): Workloads {
  const faults = withTimesOf(baseline.events, parts.plan.faults);
  return { ...parts, plan: { ...parts.plan, faults } };
}

function firstStartMs({ events }: RunResult): number {
  return Math.floor(events.find(({ kind }) => kind === "worker-started")?.atMs ?? 0);
}

/** Whether the lock broke, or the fault at `atMs` met a lease that was new enough. */
function needsNoRetry(run: RunResult, atMs: number, leaseAgeMaxMs: number): boolean {
  if (breaksExclusion(run)) return true;
  const leaseStartMs = lastLeaseStartMs(run, atMs);
  return leaseStartMs !== undefined && atMs - leaseStartMs <= leaseAgeMaxMs;
}

/** A lease that is much shorter than the others was used up by its wait or by a fault. */
const WHOLE_SHARE = 0.9;

/** The time of the last grant up to `atMs` that began a whole lease. */
function lastLeaseStartMs({ header, events }: RunResult, atMs: number): number | undefined {
  const leases = (header === undefined ? [] : holdsOf({ header, events }))
    .filter(({ granted }) => granted.atMs <= atMs)
    .map(({ granted, grant }) => ({ fromMs: granted.atMs, forMs: grant.remainingMs ?? Infinity }));
  const longestMs = Math.max(...leases.map(({ forMs }) => forMs));
  return leases.findLast(({ forMs }) => forMs >= WHOLE_SHARE * longestMs)?.fromMs;
}
