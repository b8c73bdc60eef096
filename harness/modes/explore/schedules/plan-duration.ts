/** Estimates from a plan how long it takes on real servers. */
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import type { Trigger } from "../../../model/faults/trigger.ts";
import type { WorkerPlan } from "../../../model/workload/worker-plan.ts";
import { faultDurationMs } from "../../../model/faults/fault.ts";

export function plannedDurationMs({ workers, faults, settings }: RunPlan): number {
  const workMsOf = (worker: WorkerPlan): number => holdCountOf(worker) * (worker.workMs + worker.lingerMs);
  const ownEndsMs = workers.map(
    (worker) => delayMsOf(worker.startWhen) + workMsOf(worker) + (holdCountOf(worker) - 1) * worker.idleMs,
  );
  const faultEndsMs = faults.map(({ when, fault }) => delayMsOf(when) + (faultDurationMs(fault) ?? 0));
  // The workers hold the lock in turn.
  const allWorkMs = workers.reduce((sum, worker) => sum + workMsOf(worker), 0);
  // After about every second fault, somebody waits for a key to expire.
  return Math.max(allWorkMs, ...ownEndsMs, ...faultEndsMs) + settings.ttlMs / 2;
}

const holdCountOf = ({ acquireCount, grantsMax }: WorkerPlan): number =>
  grantsMax === 0 ? acquireCount : Math.min(acquireCount, grantsMax);

function delayMsOf(when: Trigger): number {
  if (when.kind === "at") return when.atMs;
  return when.kind === "after" ? (when.delayMs ?? 0) : 0;
}
