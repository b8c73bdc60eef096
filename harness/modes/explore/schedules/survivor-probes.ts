/**
 * A fault can leave a lock's own state wrong, so that one process never acquires again. The worker `probe` cannot show
 * that, because it is a new process. So in some schedules, each of the other processes asks once more at the end.
 */
import { PROBE } from "../../../model/plan/promises.ts";
import { longestLifetimeMs, type RunPlan } from "../../../model/plan/run-plan.ts";
import { probeWaitMs } from "../../../model/workload/callers.ts";

/** A client may wait this long before it reconnects, and a circuit breaker before it closes. */
export const RECOVERY_MS = 60_000;

/** The probes come after the plan's own time limit, when all keys have expired and all quarantines have ended. */
export function withSurvivorProbes(plan: RunPlan): RunPlan {
  const lifetimeMs = longestLifetimeMs(plan);
  const turnMs = probeWaitMs(lifetimeMs) + 3 * lifetimeMs;
  const workers = plan.workers.map((worker, index) =>
    worker.id === PROBE ? worker : { ...worker, probesAfterMs: plan.limitMs + RECOVERY_MS + index * turnMs },
  );
  return { ...plan, workers, limitMs: plan.limitMs + addedMs(workers) };
}

/** A step of shrinking. Without the probes, a replay on real servers need not wait for them. */
export function withoutSurvivorProbes(plan: RunPlan): readonly RunPlan[] {
  const workers = plan.workers.map(({ probesAfterMs: _probesAfterMs, ...worker }) => worker);
  const limitMs = plan.limitMs - addedMs(plan.workers);
  return limitMs === plan.limitMs ? [] : [{ ...plan, workers, limitMs }];
}

function addedMs(workers: RunPlan["workers"]): number {
  return Math.max(...workers.map(({ probesAfterMs = 0 }) => probesAfterMs));
}
