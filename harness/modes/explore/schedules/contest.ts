/** The plan of a probe or a trial: W1 takes the lock and meets a fault, while W2 keeps asking for the lock. */
import {
  DEFAULT_SETTINGS,
  type LabSettings,
  majorityOf,
  nodeNames,
} from "../../../model/plan/lab-settings.ts";
import type { GeneratorOptions } from "./generate-schedule.ts";
import type { PlannedFault } from "../../../model/faults/fault.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import type { WorkerPlan } from "../../../model/workload/worker-plan.ts";
import { after, at, granted, planWorker } from "../../../model/plan/builders.ts";
import { fittedToLock, type LockFacts } from "./scale-schedule.ts";
import { COORDINATOR } from "../../../model/locks/libraries.ts";
import { withPromises } from "../../../model/locks/lock-promises.ts";

export interface ContestOutline {
  readonly name: string;
  readonly holderWorkMs: number;
  readonly holder?: Partial<WorkerPlan>;
  /** Leaves W2 out. */
  readonly isAlone?: true;
  /** Further workers, whose processes start during the run. */
  readonly newcomers?: readonly (Partial<WorkerPlan> & Pick<WorkerPlan, "id" | "startWhen">)[];
  /** When a third worker comes, to keep the run going until then. */
  readonly lastWorkerAtMs?: number;
  readonly faults: readonly Omit<PlannedFault, "id">[];
  readonly settings?: Partial<LabSettings>;
}

export type ContestedLock = LockFacts & Pick<GeneratorOptions, "strategy" | "seed" | "nodeCount" | "renewal">;

/** The plan is then scaled to the TTL that the lock needs. */
export const CONTEST_TTL_MS = 2_000;
const NODE_TIMEOUT_MS = 200;
export const AFTER_GRANT = after(granted("W1"), 20);

export const nodesOfContest = ({ nodeCount = 3 }: ContestedLock): readonly string[] => nodeNames(nodeCount);

export function contestPlan(outline: ContestOutline, lock: ContestedLock): RunPlan {
  const { name, holderWorkMs, holder, isAlone = false, newcomers = [], lastWorkerAtMs = 0, faults } = outline;
  const nodes = nodesOfContest(lock);
  const settings: LabSettings = {
    ...DEFAULT_SETTINGS,
    nodeCount: nodes.length,
    quorum: majorityOf(nodes.length),
    ttlMs: CONTEST_TTL_MS,
    nodeTimeoutMs: NODE_TIMEOUT_MS,
    persistence: "none",
    // The results fill the table of faults, which is about the coordinator as it ships.
    restartGuard: lock.strategy === COORDINATOR.name,
    ...outline.settings,
  };
  const rival = planWorker("W2", settings, { startWhen: at(CONTEST_TTL_MS / 4), waitMs: 2 * CONTEST_TTL_MS });
  const plan = withPromises({
    version: 1,
    scenario: "explore",
    variant: name,
    seed: lock.seed,
    nodes,
    strategy: lock.strategy,
    settings,
    workers: [
      planWorker("W1", settings, { startWhen: at(10), workMs: holderWorkMs, ...holder }),
      ...(isAlone ? [] : [rival]),
      ...newcomers.map((one) => planWorker(one.id, settings, { ...one, client: { startUp: "late" } })),
      ...(lastWorkerAtMs > 0 ? [planWorker("W3", settings, { startWhen: at(lastWorkerAtMs) })] : []),
    ],
    faults: faults.map((fault, index) => ({ id: `f${index + 1}`, ...fault })),
    staging: [],
    demands: { contention: !isAlone, events: [] },
    limitMs: lastWorkerAtMs + 5 * CONTEST_TTL_MS,
  });
  return fittedToLock(plan, lock);
}
