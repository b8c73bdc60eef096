/**
 * A lock has failed while a minority was down, and the history does not show why. This follow-up lets *witnesses* run
 * before the plan's own workers. verdict/causes/rules/minority-failures.ts reads what they did.
 *
 * 1. `blocker` takes the lock, and its release misses the last nodes. So a minority keeps its key.
 * 2. `outvoted` repeats the work of the worker that failed. That minority says no to it, without any error.
 * 3. If the lock had waited before it gave up, `delayed` meets a minority that says yes a little sooner than that.
 */
import { commandsDuring, type Setback } from "../evidence/minority-outages.ts";
import { sentAtMs } from "../evidence/rounds.ts";
import type { PlannedFault } from "../model/faults/fault.ts";
import type { Trigger } from "../model/faults/trigger.ts";
import type { History } from "../model/history/history.ts";
import { after, applied, at, granted, planWorker } from "../model/plan/builders.ts";
import { BLOCKER, BLOCKING_CUT, DELAYED, OUTVOTED } from "../model/plan/promises.ts";
import type { RunPlan } from "../model/plan/run-plan.ts";
import type { WorkerPlan } from "../model/workload/worker-plan.ts";
import type { FollowUp } from "./experiment.ts";
import { hadEveryVote } from "../verdict/causes/rules/minority-failures.ts";
import { failuresIn } from "../verdict/redis/minority-down.ts";

/** Each step of the blocker takes this share of the TTL, which is enough for a fault on real servers. */
const STEP_SHARE = 0.1;
/** A shorter wait is a round trip, and no timeout. */
const TIMEOUT_MIN_MS = 10;
const WITHIN_TIMEOUT_SHARE = 0.8;
/** The witnesses need at most so many TTLs. */
const WITNESS_TTLS = 12;

type Cast = Pick<RunPlan, "workers" | "faults">;

export function withMinorityWitnesses(run: {
  readonly plan: RunPlan;
  readonly history: History;
}): FollowUp | undefined {
  const { plan, history } = run;
  if (plan.workers.some(({ id }) => id === BLOCKER || id === OUTVOTED || id === DELAYED)) return undefined;
  const failure = failuresIn(run).find((one) => one.step !== "release" && !hadEveryVote(one, history));
  const failed = plan.workers.find(({ id }) => id === failure?.worker);
  if (failure === undefined || failed === undefined) return undefined;

  const minority = plan.nodes.slice(-failure.outage.nodes.length);
  const outvoted = outvotedWitness(failed, minority, plan);
  const delayed = delayedWitness({ failed, minority, waitedMs: longestWaitMs(failure, history) }, plan);
  const witnesses = [...outvoted.workers, ...delayed.workers];
  const later = (when: Trigger): Trigger =>
    when.kind === "at" ? afterKeysOf(witnesses.at(-1)?.id ?? OUTVOTED, failed.ttlMs + when.atMs) : when;
  const longer = {
    ...plan,
    workers: [...witnesses, ...plan.workers.map((one) => ({ ...one, startWhen: later(one.startWhen) }))],
    faults: [
      ...outvoted.faults,
      ...delayed.faults,
      ...plan.faults.map((one) => ({ ...one, when: later(one.when) })),
    ],
    limitMs: plan.limitMs + WITNESS_TTLS * failed.ttlMs,
  };
  return {
    plan: longer,
    counts: (again) =>
      failuresIn({ history: again, plan: longer }).some(({ worker }) => worker === failed.id),
  };
}

/** When the keys that this worker may have left have expired. */
const afterKeysOf = (worker: string, ttlMs: number): Trigger =>
  after({ kind: "worker-finished", worker }, ttlMs);

/** The blocker is killed, because its release may wait for the minority for ever. */
export function outvotedWitness(failed: WorkerPlan, nodes: readonly string[], { settings }: RunPlan): Cast {
  const { resource, ttlMs } = failed;
  const stepMs = Math.ceil(STEP_SHARE * ttlMs);
  const cut: PlannedFault = {
    id: BLOCKING_CUT,
    when: after(granted(BLOCKER), stepMs),
    fault: { kind: "cut-link", workers: [BLOCKER], nodes, how: "lose" },
  };
  const release = after({ kind: "release-invoked", worker: BLOCKER }, stepMs);
  const kill: PlannedFault = {
    id: "kill-blocker",
    when: release,
    fault: { kind: "crash-worker", worker: BLOCKER },
  };
  return {
    workers: [
      planWorker(BLOCKER, settings, { startWhen: at(0), resource, ttlMs, workMs: 2 * stepMs }),
      { ...failed, id: OUTVOTED, startWhen: after(applied(kill.id), 1), acquireCount: 1 },
    ],
    faults: [cut, kill],
  };
}

function delayedWitness(
  { failed, minority, waitedMs }: { failed: WorkerPlan; minority: readonly string[]; waitedMs: number },
  { settings }: RunPlan,
): Cast {
  if (waitedMs < TIMEOUT_MIN_MS) return { workers: [], faults: [] };
  const { resource, ttlMs, extendMs } = failed;
  const latencyMs = Math.floor(WITHIN_TIMEOUT_SHARE * waitedMs);
  const slow: PlannedFault = {
    id: "slow-delayed",
    when: afterKeysOf(OUTVOTED, ttlMs),
    fault: { kind: "slow-link", workers: [DELAYED], nodes: minority, direction: "reply", latencyMs },
    tests: "minority",
  };
  const startWhen = after(applied(slow.id));
  return {
    workers: [planWorker(DELAYED, settings, { startWhen, resource, ttlMs, extendMs })],
    faults: [slow],
  };
}

/** The longest silence of the call until it gave up. Whether it asks the nodes at once or in turn, that is its timeout. */
function longestWaitMs({ call, fromMs, toMs }: Setback, history: History): number {
  const sentMs = call === undefined ? [] : commandsDuring(call, history).map(sentAtMs);
  const timesMs = [fromMs, ...sentMs.filter((atMs) => atMs < toMs), toMs].toSorted(
    (left, right) => left - right,
  );
  return call === undefined
    ? 0
    : Math.max(...timesMs.map((atMs, index) => atMs - (timesMs[index - 1] ?? atMs)));
}
