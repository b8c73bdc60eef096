/** Plans of the shop workload, for the tests of both real backends. */
import { after, at, defineScenario, type Fault, planWorker } from "../../../harness/index.ts";
import { resolvePlan } from "../../../harness/model/plan/resolve-plan.ts";
import type { RunPlan } from "../../../harness/model/plan/run-plan.ts";
import type { WorkerPlan } from "../../../harness/model/workload/worker-plan.ts";
import { selectClient } from "../../../harness/execution/systems/registry.ts";

export function shopPlan(
  strategy: string,
  workers: readonly Partial<WorkerPlan>[],
  faults: RunPlan["faults"] = [],
): RunPlan {
  const scenario = defineScenario({
    id: "T01",
    title: "t",
    summary: "t",
    system: selectClient(undefined, strategy).system,
    settings: { nodeCount: 1, nodeTimeoutMs: 400, ttlMs: 1000, checkBeforeWrite: false, restartGuard: false },
    variants: [{ name: "plain", summary: "p", strategy, expect: {} }],
    story: (settings) => ({
      workers: workers.map((worker, index) =>
        planWorker(`W${index + 1}`, settings, {
          startWhen: at(0),
          readsFirst: true,
          grantsMax: worker.acquireCount ?? 1,
          waitMs: 30_000,
          workMs: 0,
          idleMs: 0,
          ...worker,
        }),
      ),
      faults,
      staging: [],
      demands: { contention: false, events: [] },
      limitMs: 60_000,
    }),
  });
  return {
    ...resolvePlan({ scenario, variant: scenario.variants[0], overrides: {}, seed: "1" }),
    workload: "shop",
  };
}

/** W1 makes three sales, the fault comes and goes, and W2 makes one. */
export function faultBetweenSales(strategy: string, fault: Fault): RunPlan {
  const kind = fault.kind === "jump-clock" ? "clock-jumped" : "node-up";
  return shopPlan(
    strategy,
    [
      { acquireCount: 3, ttlMs: 10_000 },
      { startWhen: after({ kind }), ttlMs: 10_000 },
    ],
    [{ id: "fault", when: after({ kind: "worker-finished", worker: "W1" }), fault }],
  );
}
