/** The promises that each kind of client makes. */
import { flushesNode } from "../faults/fault-catalogue.ts";
import { mayLackClocks } from "../faults/quorum-tokens.ts";
import type { LockPromise } from "../plan/promises.ts";
import { type RunPlan, waitsAfterEviction, warmsUpUnguarded } from "../plan/run-plan.ts";
import { COORDINATOR, isForeignLock } from "./libraries.ts";
import type { WorkerPlan } from "../workload/worker-plan.ts";

/** The textbook algorithm sets no time limit on calls, and may leave keys to expire. */
const TEXTBOOK: readonly LockPromise[] = ["availability"];

/** The most that the plan's client promises under the plan's conditions. */
export function promisesFor(plan: RunPlan): readonly LockPromise[] {
  const { strategy, workers, faults, messages } = plan;
  if (isForeignLock(strategy)) return TEXTBOOK;
  // Liveness bounds do not account for scripted message loss.
  if (messages !== undefined) return ["cleanup"];
  // Clients with different node lists, or without a token, must refuse to lock.
  const hasConflict = workers.some(({ membership }) => membership !== undefined);
  const isFlushed = (node: string): boolean =>
    faults.some(({ fault }) => flushesNode(fault.kind) && "node" in fault && fault.node === node);
  // A client that sees no correctly guarded node may claim an empty one, which stops the others until a repair.
  const mayClaim = workers.some(({ membership }) => membership?.length === 1 || membership?.every(isFlushed));
  const isRepaired = workers.some(({ client }) => client?.reconfigures === true);
  const lacksClocks = mayLackClocks(plan);
  const lacksTokens = lacksClocks || workers.some(({ client }) => client?.tokenFault !== undefined);
  // The first call of a new coordinator also waits for the start-up probe, which `settling` does not allow for.
  const startsLate = workers.some(({ client }) => client?.startUp === "late");
  return [
    ...(lacksClocks || (mayClaim && !isRepaired) ? [] : TEXTBOOK),
    ...(hasConflict || lacksTokens || mayStandBack(plan) ? [] : (["progress"] as const)),
    ...(startsLate ? [] : (["time-limits"] as const)),
    "cleanup",
    ...(strategy === COORDINATOR.name && plan.asProcedures !== true ? (["api"] as const) : []),
  ];
}

/** Whether a client may stay away from a healthy quorum for longer than the liveness bounds allow, as documented. */
function mayStandBack(plan: RunPlan): boolean {
  const { workers, faults, deployment } = plan;
  // Each client waits from when it first sees an eviction.
  if (waitsAfterEviction(plan)) return true;
  // The bounds of `recovery` and `progress` assume one server per node. `redis:api` has bounds for these nodes.
  if (deployment?.behind !== undefined) return true;
  const replies = faults.map(({ fault }) => fault.kind === "errors" && fault.reply);
  // The drop-in entry copies a client's login, and pauses after a failed one.
  const logsIn = workers.some(({ client }) => client?.entry !== undefined);
  // The start-up probe refuses even one replica.
  const probes = logsIn || workers.some((worker) => probesDuringRun(worker, deployment));
  // Without scripts, each client quarantines a promoted node from when it first sees it.
  const minds = probes || deployment?.scripts !== undefined;
  // Without a run_id, it quarantines every new connection.
  if (deployment?.hidesRunId === true && faults.length > 0) return true;
  return (logsIn && replies.includes("NOAUTH")) || (minds && replies.includes("READONLY"));
}

/** A coordinator that has not run the warm-up sends its start-up probe with its first call, when faults may be in force. */
function probesDuringRun(worker: WorkerPlan, deployment: RunPlan["deployment"]): boolean {
  const startUp = worker.client?.startUp;
  if (startUp === "no-probe") return false;
  return startUp === "cold" || warmsUpUnguarded(worker, deployment);
}

/** Holds a plan to its client's promises, unless it lists its own. */
export function withPromises(plan: RunPlan): RunPlan {
  return plan.promises === undefined ? { ...plan, promises: promisesFor(plan) } : plan;
}
