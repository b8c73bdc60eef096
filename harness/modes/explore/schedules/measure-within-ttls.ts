/** Measures a lock with TTLs that it accepts. A refused call would look like one that a holder has blocked. */
import { requestOf } from "../../../evidence/leases/calls.ts";
import type { Backend, CompletedRun } from "../../../execution/backends/backend.ts";
import { eventsOf } from "../../../model/history/events-of.ts";
import { RENEWAL_TEXTS } from "../../../model/locks/renewal.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import type { Experiment } from "../../../runner/experiment.ts";
import { type measureLock, measuring } from "../../../runner/measure-lock.ts";
import { acceptedTtls } from "./accepted-ttls.ts";
import type { GeneratorOptions } from "./generate-schedule.ts";
import { acceptedTtlMs, type TtlRange } from "./scale-schedule.ts";

type MeasuredLock = Awaited<ReturnType<typeof measureLock>> & { readonly ttlRange?: TtlRange };

export function* measuringWithinTtls(options: GeneratorOptions, backend: Backend): Experiment<MeasuredLock> {
  const lock = { backend, strategy: options.strategy, nodeCount: options.nodeCount };
  const { result: first, runs } = yield* recorded(measuring(lock));
  // All schedules of such a lock have the same TTL.
  if (first.leaseMs !== undefined) return first;
  const grantedMs = runs.flatMap((run) =>
    eventsOf(run, "acquire-granted").map((grant) => requestOf(run, grant).ttlMs),
  );
  const accepted = yield* acceptedTtls({ ...options, ...first }, backend, grantedMs);
  if (accepted === undefined) return first;
  const { ttlRange, sentence } = accepted;
  const asked = runs.flatMap((run) => eventsOf(run, "acquire-invoked"));
  if (asked.every(({ ttlMs }) => ttlMs === acceptedTtlMs(ttlMs, ttlRange)))
    return { ...first, ttlRange, sentence: `${first.sentence} ${sentence}` };
  const { result } = yield* recorded(measuring(lock), (plan) => ({
    ...plan,
    workers: plan.workers.map((worker) => ({ ...worker, ttlMs: acceptedTtlMs(worker.ttlMs, ttlRange) })),
  }));
  // The lengths in that result refer to the TTLs that were replaced, so they are left out.
  const { nodeCount, renewal, keyOutlivesLease } = result;
  return {
    ...(nodeCount && { nodeCount }),
    ...(renewal && { renewal }),
    ...(keyOutlivesLease && { keyOutlivesLease }),
    ttlRange,
    sentence: renewal === undefined ? sentence : `${sentence} ${RENEWAL_TEXTS[renewal]}`,
  };
}

/** Runs an experiment with changed plans, and also returns its runs. */
function* recorded<Result>(
  experiment: Experiment<Result>,
  change = (plan: RunPlan): RunPlan => plan,
): Experiment<{ readonly result: Result; readonly runs: readonly CompletedRun[] }> {
  const runs: CompletedRun[] = [];
  let step = experiment.next();
  while (step.done !== true) {
    let latest: readonly CompletedRun[];
    try {
      latest = yield step.value.map(change);
    } catch (cause) {
      step = experiment.throw(cause);
      continue;
    }
    runs.push(...latest);
    step = experiment.next(latest);
  }
  return { result: step.value, runs };
}
