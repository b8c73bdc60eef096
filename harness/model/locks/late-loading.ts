/** A process that starts in the middle of a run, as during a deployment. */
import type { RunPlan } from "../plan/run-plan.ts";
import { isForeignLock } from "./libraries.ts";

/** Whether a user's lock loads only when this worker starts. The first worker cannot wait: its warm-up shows the lock's keys. */
export function loadsLate(
  worker: RunPlan["workers"][number],
  { strategy, workers }: Pick<RunPlan, "strategy" | "workers">,
): boolean {
  return isForeignLock(strategy) && worker.client?.startUp === "late" && worker.id !== workers[0]?.id;
}
