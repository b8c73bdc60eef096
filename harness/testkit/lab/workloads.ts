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
import { faultDurationMs, isWorkerFault } from "../../model/faults/fault.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { RETRY } from "../../model/workload/worker-plan.ts";
import { decisiveViolation } from "../../verdict/check-run.ts";
import { unknown } from "../../verdict/checker.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { withEarlierWrite } from "./earlier-write.ts";
import { fixedTimeOf, withTimesOf } from "./fault-times.ts";
import { linkDelayMs, setsHold, setsStart, type Start, withLongHolds } from "./long-holds.ts";
import type { OwnLease } from "./own-lease.ts";
import { type LabOptions, workloadsOf } from "./plan-lab.ts";
import { unchallengedLease } from "./unchallenged-leases.ts";
import { unlockedKey } from "./unlocked-keys.ts";

export interface Workloads {
  /** The plan of the short run. */
  readonly plan: RunPlan;
  readonly lease: OwnLease;
  readonly backend: Pick<Backend, "isDeterministic" | "whyNot">;
  /** Judges a plan. Calls may overlap. */
  readonly run: (plan: RunPlan, kind: { readonly needsTimelyFaults: boolean }) => Promise<RunResult>;
}

/** How much earlier than a fault its holder asks, beyond the time that a probe has measured. */
const LEAD_MS = { simulated: 6, real: 30 } as const;

export type Runs = readonly [RunResult, ...RunResult[]];

/** @returns all runs, the short one first. */
export async function runWorkloads(parts: Workloads): Promise<Runs> {
  const { plan, lease } = parts;
  const skipsLongRuns = setsHold(lease.options) || lease.whyUntested !== undefined;
  // The long run decides how long the test takes, so its servers start first.
  const long = skipsLongRuns ? Promise.resolve([]) : longRuns(parts);
  // A late fault may well miss a short hold. That does not matter if it meets a long one.
  const short = parts.run(plan, { needsTimelyFaults: setsHold(lease.options) });
  // If one run fails, the other must still stop its servers before the test goes on.
  await Promise.allSettled([short, long]);
  const typo = unlockedKey(plan);
  const checked = (run: RunResult): RunResult => untested(run, typo ?? unchallengedLease(run));
  const first = setsHold(lease.options) ? checked(await short) : untested(await short, typo);
  // The short run still measures latency, so a copy of it stands for the long run that was left out.
  if (lease.whyUntested !== undefined) return [first, untested(first, lease.whyUntested)];
  return [first, ...(await long).map(checked)];
}

/** If a reason is given, marks the run as inconclusive. A run that found a violation keeps its outcome. */
function untested(run: RunResult, reason: string | undefined): RunResult {
  if (reason === undefined) return run;
  const checkers = run.checkers.map((one) =>
    one.checker === "vacuity" ? { ...one, verdict: unknown(reason), met: false } : one,
  );
  const hasViolation = decisiveViolation(checkers) !== undefined;
  return {
    ...run,
    checkers,
    ...(!hasViolation && { outcome: "inconclusive", reason: `vacuity: ${reason}` }),
  };
}

export async function longRuns(parts: Workloads): Promise<readonly RunResult[]> {
  const { plan, lease } = parts;
  const timesMs = plan.faults.map((planned) => fixedTimeOf(planned, plan.faults));
  const fixedMs = [...new Set(timesMs)].filter((ms) => ms !== undefined).filter((ms) => ms > 0);
  const isOwnStart = setsStart(lease.options);
  const needsUndelayedRun =
    isOwnStart || fixedMs.length === 0 || timesMs.includes(0) || timesMs.includes(undefined);
  const runs = needsUndelayedRun ? [await runLong(parts, { fromMs: 0 })] : [];
  const first = isOwnStart || timesMs.includes(undefined) ? runs[0] : undefined;
  for (const atMs of fixedMs.sort((left, right) => left - right)) {
    // Real runs are slow. The simulator tells whether a later fault violates another checker (workload-search.ts).
    if (!parts.backend.isDeterministic && runs.some(breaksExclusion)) break;
    if (first === undefined) runs.push(...(await runsHoldingAt(atMs, parts)));
    else if (!isOwnStart || isInUse(first, atMs, lease.options))
      runs.push(...(await runsHoldingAfter(first, atMs, parts)));
  }
  return runs;
}

/**
 * Whether mutual exclusion failed. Only then may the lab skip further runs, because a matcher may ignore a lesser
 * violation, such as a slow release.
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

export const nearMsOf = ({ lease, backend }: Workloads): number =>
  lease.acquireMs + LEAD_MS[backend.isDeterministic ? "simulated" : "real"];

/**
 * Starts the workers so that a lease begins just before `atMs`. If the acquire takes too long for that, they start earlier.
 * All faults of the plan have fixed times.
 * @param ownFromMs the first start, if the test sets the starts.
 */
async function runsHoldingAt(atMs: number, parts: Workloads, ownFromMs = 0): Promise<RunResult[]> {
  const { faults } = parts.plan;
  const nearMs = nearMsOf(parts);
  const slowMs = 2 * nearMs + linkDelayMs(faults);
  const targets = faults.filter((planned) => fixedTimeOf(planned, faults) === atMs);
  const runs: RunResult[] = [];
  for (const leadMs of [nearMs, slowMs, slowMs + RETRY.retryCapMs]) {
    const fromMs = Math.max(0, Math.floor(atMs - leadMs));
    const run = await runLong(parts, { fromMs, targets, ownFromMs });
    runs.push(run);
    if (fromMs === 0 || breaksExclusion(run) || leaseAgeMs(run, atMs) <= leadMs + RETRY.retryCapMs)
      return runs;
  }
  if (parts.backend.isDeterministic || mayBlock(faults, atMs - slowMs - RETRY.retryCapMs, atMs)) return runs;
  const reason = `in ${runs.length} attempts, no worker acquired just before the fault at ${atMs} ms, so the fault met no new lease. Simulate the test, or use a less busy machine`;
  return runs.map((run) => untested(run, reason));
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

/**
 * Suppose that one fault waits for the first grant, and another comes at 5,000 ms. A start at 4,990 ms would put both into
 * one lease, which the test did not ask for. So the workers start only so much later that the lease of that time is new.
 *
 * That can miss: the end of an earlier outage decides when the next grant comes, and a busy machine delays the hand-overs.
 * Then each fault keeps the time that it had in the first run, and the workers are free to start just before `atMs`.
 * @param first the long run without a delay.
 */
async function runsHoldingAfter(first: RunResult, atMs: number, parts: Workloads): Promise<RunResult[]> {
  const nearMs = nearMsOf(parts);
  const fromMs = Math.floor(atMs - (lastLeaseStartMs(first, atMs) ?? atMs) - nearMs);
  if (fromMs <= 0) return [];
  const run = await runLong(parts, { fromMs });
  if (breaksExclusion(run) || leaseAgeMs(run, atMs) <= 1.5 * nearMs) return [run];
  const plan = { ...parts.plan, faults: withTimesOf(first.events, parts.plan.faults) };
  const ownFromMs = Math.floor(first.events.find(({ kind }) => kind === "worker-started")?.atMs ?? 0);
  return [run, ...(await runsHoldingAt(atMs, { ...parts, plan }, ownFromMs))];
}

const leaseAgeMs = (run: RunResult, atMs: number): number =>
  atMs - (lastLeaseStartMs(run, atMs) ?? -Infinity);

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
