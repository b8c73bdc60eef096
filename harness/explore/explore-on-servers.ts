/**
 * Runs a seed's supported schedules on real servers and reports the lowest failing index. Results can vary between
 * runs.
 */
import pLimit from "p-limit";
import type { Backend } from "../backends/backend.ts";
import type { Hello } from "../clients/subprocess/protocol.ts";
import { UnsupportedError, UsageError } from "../model/errors.ts";
import { historyDigest } from "../model/history/digest.ts";
import { majorityOf } from "../model/plan/lab-settings.ts";
import type { RunPlan } from "../model/plan/run-plan.ts";
import { type Finding, type CheckedSchedule, checkHistory, checkSchedule } from "./check-schedule.ts";
import {
  type Counterexample,
  counterexampleFrom,
  isSameFinding,
  explainCauses,
  type SearchRules,
} from "./counterexample.ts";
import { firstOutside } from "../model/plan/envelope.ts";
import { addTallies, EMPTY_TALLY, type SearchOptions, type Tally, tallyOf } from "./explore-range.ts";
import { generateSchedule } from "./generate-schedule.ts";
import { shrinkingSteps } from "./shrink-schedule.ts";
import { onSingleNode } from "./single-node.ts";

export interface ServerSearch {
  readonly backend: Backend;
  readonly options: SearchOptions;
  /** The features of the adapter under test, if there is one. */
  readonly adapter?: Hello | undefined;
  readonly scheduleCount: number;
  readonly concurrency: number;
  readonly signal: AbortSignal;
  readonly onProgress: (scheduleCount: number) => void;
}

interface ExecutedSchedule {
  readonly index: number;
  readonly plan: RunPlan;
  readonly checked: CheckedSchedule;
}

export interface ServerFindings {
  readonly tally: Tally;
  /** The failing schedule with the lowest index. */
  readonly failed: ExecutedSchedule | undefined;
}

/** Bounds generation if the backend supports few schedules. */
const GENERATED_PER_SCHEDULE_MAX = 100;

/** @throws InfrastructureError if the servers are unavailable. */
export async function exploreOnServers(search: ServerSearch): Promise<ServerFindings> {
  const { backend, concurrency, signal, onProgress } = search;
  const limit = pLimit(concurrency);
  const executed: ExecutedSchedule[] = [];
  let lowestFailed = Infinity;
  await Promise.all(
    supportedSchedules(search).map(({ index, plan }) =>
      limit(async () => {
        if (signal.aborted || index > lowestFailed) return;
        const run = async (tried: RunPlan): Promise<ExecutedSchedule> => ({
          index,
          plan: tried,
          checked: checkHistory(await backend.play(tried, { signal }), tried, search.options.failOn),
        });
        const result = await run(plan).catch((error: unknown) => {
          if (!(error instanceof UnsupportedError)) throw error;
          // Only a worker can tell that a module has no `extend`.
          return run({ ...plan, workers: plan.workers.map((worker) => ({ ...worker, extendMs: 0 })) });
        });
        executed.push(result);
        if (result.checked.finding !== undefined) lowestFailed = Math.min(lowestFailed, index);
        onProgress(executed.length);
      }),
    ),
  ).finally(() => limit.clearQueue());
  // Ignore indices above the first failure: whether they ran depends on timing.
  const counted = executed.filter(({ index }) => index <= lowestFailed);
  return {
    tally: counted.reduce((sum, { index, checked }) => addTallies(sum, tallyOf(index, checked)), EMPTY_TALLY),
    failed: counted.find(({ index }) => index === lowestFailed),
  };
}

function supportedSchedules({
  backend,
  options,
  adapter,
  scheduleCount,
}: ServerSearch): readonly Pick<ExecutedSchedule, "index" | "plan">[] {
  const supported: Pick<ExecutedSchedule, "index" | "plan">[] = [];
  const generatedMax = scheduleCount * GENERATED_PER_SCHEDULE_MAX;
  for (let index = 0; index < generatedMax && supported.length < scheduleCount; index += 1) {
    const generated = generateSchedule(index, options);
    const plan = adapter === undefined ? generated : forAdapter(generated, adapter);
    // Some faults were within the assumptions only because of the restart guard.
    if (adapter !== undefined && firstOutside(plan, options.allow) !== undefined) continue;
    // Locking without scripts needs newer servers than the default ones.
    if (plan.deployment?.scripts !== undefined) continue;
    if (backend.whyNot(plan) === undefined) supported.push({ index, plan });
  }
  return supported;
}

/** Removes the features that the adapter lacks. */
function forAdapter(generated: RunPlan, { topology, extend }: Hello): RunPlan {
  const plan = topology === "single" ? onSingleNode(generated) : generated;
  return {
    ...plan,
    settings: { ...plan.settings, quorum: majorityOf(plan.nodes.length), restartGuard: false },
    workers: plan.workers.map(({ renews, maxHoldMs, ...worker }) =>
      extend ? worker : { ...worker, extendMs: 0 },
    ),
  };
}

// Shrinking uses the simulator if the failure reproduces there, and otherwise the servers, within a budget.

export interface ServerShrinking extends SearchRules {
  readonly backend: Backend;
  readonly signal: AbortSignal;
  /** A running clock, in milliseconds. */
  readonly nowMs: () => number;
}

const TRIES_MAX = 30;
const SHRINKING_MAX_MS = 120_000;

/** @throws InfrastructureError if the servers are unavailable. */
export async function counterexampleOnServers(
  failed: ExecutedSchedule & { readonly checked: { readonly finding: Finding } },
  shrinking: ServerShrinking,
): Promise<Counterexample> {
  const { plan, checked } = failed;
  const { finding } = checked;
  const simulated = shrinkInSimulation(plan, finding, shrinking);
  if (simulated !== undefined) return simulated;
  const { smallest, triesCount } = await shrinkOnServers(failed, finding, shrinking);
  const shown = smallest.checked.finding ?? finding;
  return {
    plan: smallest.plan,
    checked: smallest.checked,
    finding: shown,
    failOn: shrinking.failOn,
    faultCountBefore: plan.faults.length,
    triesCount,
    causes: explainCauses(smallest.checked.history, shown),
    digest: historyDigest(smallest.checked.history),
    isDeterministic: null,
  };
}

function shrinkInSimulation(plan: RunPlan, finding: Finding, rules: SearchRules): Counterexample | undefined {
  try {
    return isSameFinding(checkSchedule(plan, rules.failOn).finding, finding)
      ? counterexampleFrom(plan, rules)
      : undefined;
  } catch (error) {
    // An adapter cannot be simulated, and a module may leave the simulation.
    if (error instanceof UsageError) return undefined;
    throw error;
  }
}

async function shrinkOnServers(
  failed: ExecutedSchedule,
  first: Finding,
  { backend, allow, failOn, signal, nowMs }: ServerShrinking,
): Promise<{ readonly smallest: Omit<ExecutedSchedule, "index">; readonly triesCount: number }> {
  const endMs = nowMs() + SHRINKING_MAX_MS;
  let smallest: Omit<ExecutedSchedule, "index"> = failed;
  let triesCount = 0;
  const failsToo = async (plan: RunPlan): Promise<boolean> => {
    if (signal.aborted || nowMs() >= endMs || backend.whyNot(plan) !== undefined) return false;
    triesCount += 1;
    // An interruption ends the shrinking but keeps the finding.
    const history = await backend.play(plan, { signal }).catch((error: unknown) => {
      if (signal.aborted) return undefined;
      throw error;
    });
    if (history === undefined) return false;
    const checked = checkHistory(history, plan, failOn);
    if (!isSameFinding(checked.finding, first)) return false;
    smallest = { plan, checked };
    return true;
  };
  const steps = shrinkingSteps(failed.plan, { allow, triesMax: TRIES_MAX });
  let step = steps.next(false);
  while (step.done !== true) step = steps.next(await failsToo(step.value));
  return { smallest, triesCount };
}
