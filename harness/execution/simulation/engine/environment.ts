/** Builds the environment of a run: nodes, workers, and one link for each pair. */
import { type RedlockOptions, type Rules, rulesFrom } from "../../../../src/internal.ts";
import { outrunReplicasOf } from "../../../model/faults/fault.ts";
import type { NodeName } from "../../../model/history/event.ts";
import { COORDINATOR } from "../../../model/locks/libraries.ts";
import { majorityOf } from "../../../model/plan/lab-settings.ts";
import { longestLifetimeMs, readsClocks, type RunPlan } from "../../../model/plan/run-plan.ts";
import type { RandomStream } from "../../../model/random-stream.ts";
import { ProtectedResource } from "../../../model/workload/protected-resource.ts";
import { RETRY, type WorkerPlan } from "../../../model/workload/worker-plan.ts";
import { COORDINATOR_PROCEDURES } from "../../clients/strategies/alternatives.ts";
import { SimulatedNode, wholeSeconds } from "../redis/simulated-node.ts";
import { simulatedStrategyOf } from "../../systems/registry.ts";
import type { Environment } from "./fault-injector.ts";
import { Replication } from "./replication.ts";
import { TokenCounter } from "./token-source.ts";
import { VirtualNode } from "./virtual-node.ts";
import { type SimulationContext, VirtualWorker } from "./virtual-worker.ts";

export interface EnvironmentParts
  extends Pick<SimulationContext, "queue" | "record" | "script" | "beforeEffect" | "runDueActions"> {
  readonly plan: RunPlan;
  readonly random: RandomStream;
  /** The initial wall clock of all nodes in a whole-stack run. */
  readonly wallStartMs?: number;
}

/** Node clocks start at a random phase within a second, which decides when background syncs run. */
const WALL_START_COUNT = 1000;

export function createEnvironment(given: EnvironmentParts): Environment {
  const parts = { ...given, plan: withEqualClocks(given.plan) };
  const { plan, queue, random, record, script, beforeEffect, runDueActions } = parts;
  const { settings } = plan;
  const rules = rulesFor(plan.nodes, settings.quorum, plan);
  const nodes = plan.nodes.map((name) => openNode(name, rules, parts));
  const counter = new TokenCounter();
  const resource = new ProtectedResource(settings);
  const isCoordinator = plan.strategy === COORDINATOR.name && plan.asProcedures === true;
  const strategy = isCoordinator ? COORDINATOR_PROCEDURES : simulatedStrategyOf(plan.strategy);
  const inRun = {
    // The shop needs tokens even though the resource does not check them.
    settings: plan.workload === undefined ? settings : { ...settings, fencing: true },
    queue,
    record,
    script,
    beforeEffect,
    runDueActions,
    nodes,
    strategy,
    resource,
    counter,
    wallStartMs: plan.clockPhaseMs ?? 0,
  };
  const workers = plan.workers.map(
    (worker) =>
      new VirtualWorker(
        { plan: worker, rules: rulesOf(worker, plan) ?? rules, random: random.fork(worker.id) },
        inRun,
      ),
  );
  return { nodes, workers, counter };
}

/** The coordinator compares the clocks, so they differ only by the plan's faults. */
function withEqualClocks(plan: RunPlan): RunPlan {
  return readsClocks(plan) ? { clockPhaseMs: 0, ...plan } : plan;
}

export function openNode(
  name: NodeName,
  { guard }: Pick<Rules, "guard">,
  { plan, queue, random, record, runDueActions, wallStartMs: sharedStartMs }: EnvironmentParts,
): VirtualNode {
  const { persistence, replicaCount, endsConnections } = plan.settings;
  const replication = new Replication({ name, queue, random, replicaCount });
  const wallStartMs =
    sharedStartMs ?? plan.clockPhaseMs ?? random.fork(`clock ${name}`).below(WALL_START_COUNT);
  const server = new SimulatedNode({
    name,
    persistence,
    guard,
    wallStartMs,
    hasVariedRunId: sharedStartMs !== undefined,
    replicaCount,
    mayEvict: evictsFromStart(name, plan),
    keepsSnapshots: plan.faults.some(({ fault }) => "snapshotAgeMs" in fault && fault.node === name),
    // The shortest that the restart guard allows.
    backlogTtlS: wholeSeconds(longestLifetimeMs(plan)) + 1,
    record,
    nowMs: () => queue.nowMs,
    onWrite: replicaCount === 0 ? undefined : (resource, key) => replication.noteWrite(resource, key),
  });
  for (const replica of outrunReplicasOf(name, plan.faults)) replication.lag(replica);
  return new VirtualNode({ name, server, replication, record, endsConnections, afterCommand: runDueActions });
}

function evictsFromStart(name: NodeName, { faults }: RunPlan): boolean {
  const own = faults.map(({ fault }) => fault).filter((fault) => "node" in fault && fault.node === name);
  const isTurnedOnLater = own.some((fault) => fault.kind === "configure-node" && fault.to === "evict");
  return own.some(({ kind }) => kind === "evict-key") && !isTurnedOnLater;
}

/**
 * Rules of one worker; `undefined` if the shared rules apply. A worker with its own node list needs a majority of
 * it.
 */
function rulesOf({ membership }: WorkerPlan, plan: RunPlan): Rules | undefined {
  // Rules remember membership conflicts, so workers can share them only if none can arise.
  if (plan.workers.every((worker) => worker.membership === undefined)) return undefined;
  if (membership === undefined) return rulesFor(plan.nodes, plan.settings.quorum, plan);
  const members = plan.nodes.filter((name) => membership.includes(name));
  return rulesFor(members, majorityOf(members.length), plan);
}

export function rulesFor(names: readonly NodeName[], quorum: number, plan: RunPlan): Rules {
  const { nodeTimeoutMs, driftFactor } = plan.settings;
  const { retryBaseMs, retryCapMs } = RETRY;
  const nodes = names.map((name) => ({ name }));
  const restartGuard = restartGuardOf(plan);
  const rules = rulesFrom(nodes, {
    quorum,
    nodeTimeoutMs,
    driftFactor,
    restartGuard,
    retryBaseMs,
    retryCapMs,
  });
  return { ...rules, guard: rules.guard && { ...rules.guard, driftFactor, quorum, isInUse: () => true } };
}

/** Guard keys exist before a run starts, so workers never use `firstUse: "trust"`. */
function restartGuardOf(plan: RunPlan): NonNullable<RedlockOptions["restartGuard"]> {
  return plan.settings.restartGuard
    ? { maxTtlMs: plan.deployment?.maxTtlMs ?? longestLifetimeMs(plan) }
    : "off";
}
