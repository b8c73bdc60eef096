/** etcd and ZooKeeper for tests: a running cluster, and a plan with one fault. */
import { randomUUID } from "node:crypto";
import pLimit from "p-limit";
import { findRunPrograms, openServers } from "../../../harness/execution/backends/local/local-servers.ts";
import type { Servers } from "../../../harness/execution/backends/real/environment.ts";
import { after, at, defineScenario, type Fault, planWorker } from "../../../harness/index.ts";
import type { Closers } from "../../../harness/execution/infra/async.ts";
import { reservePorts } from "../../../harness/execution/infra/port-reservation.ts";
import { findCompiler, requireProgram } from "../../../harness/execution/infra/programs.ts";
import { createRunFolder } from "../../../harness/execution/infra/run-folder.ts";
import { Supervisor } from "../../../harness/execution/infra/supervisor/supervisor.ts";
import { resolvePlan } from "../../../harness/model/plan/resolve-plan.ts";
import type { RunPlan } from "../../../harness/model/plan/run-plan.ts";
import { systemOf } from "../../../harness/execution/systems/registry.ts";
import { planPorts, portCount } from "../../../harness/execution/systems/topology.ts";

/** W1 takes the lock, the fault follows, and then W2 waits for the lock. */
export function planWithFault(system: string, fault: Fault): RunPlan {
  const scenario = defineScenario({
    id: "T01",
    title: "t",
    summary: "t",
    system,
    settings: { nodeCount: 3, nodeTimeoutMs: 500, ttlMs: 3000 },
    variants: [{ name: "plain", summary: "p", strategy: system, expect: {} }],
    story: (settings) => ({
      workers: [
        planWorker("W1", settings, { startWhen: at(0), waitMs: 10_000 }),
        planWorker("W2", settings, {
          startWhen: after({ kind: "fault-applied", fault: "fault" }),
          waitMs: 30_000,
        }),
      ],
      faults: [{ id: "fault", when: after({ kind: "acquire-granted", worker: "W1" }), fault }],
      staging: [],
      demands: { contention: false, events: [] },
      limitMs: 45_000,
    }),
  });
  return resolvePlan({ scenario, variant: scenario.variants[0], overrides: {}, seed: "1" });
}

export async function startCluster(system: string, closers: Closers): Promise<Servers> {
  // The fault is not injected. It gives the servers clocks of their own.
  const plan = planWithFault(system, { kind: "jump-clock", node: "A", byMs: 1 });
  const { topology } = systemOf(plan);
  const supervisor = await Supervisor.start();
  closers.add(() => supervisor.close());
  const reservation = await reservePorts(portCount(plan, topology), {});
  closers.add(() => reservation.release());
  const folder = await createRunFolder(supervisor);
  closers.add(() => folder.remove());
  const ports = planPorts(plan, topology, reservation.ports);
  return await openServers(
    { plan, supervisor, closers, ports, folder: folder.path, runLabel: randomUUID(), startLimit: pLimit(4) },
    await findRunPrograms(requireProgram(await findCompiler()).path),
  );
}
