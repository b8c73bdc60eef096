/** Prepares a worker to run a strategy. */
import { Redlock, type RedlockOptions, type TokenSource } from "../../../../src/index.ts";
import { Driver, loadRuntime, type MonotonicClock, rulesFrom } from "../../../../src/internal.ts";
import type { ReadyToLock } from "../worker-lock.ts";
import type { WorkerInit } from "../worker-protocol.ts";
import { deadlineOn } from "../../infra/run-clock.ts";
import { RETRY } from "../../../model/workload/worker-plan.ts";
import { findStrategy } from "../strategies/all-strategies.ts";
import { ALTERNATIVES } from "../strategies/alternatives.ts";
import { callsOf } from "../strategies/strategy.ts";
import { WatchedSteps } from "./driven.ts";
import { openLabCounter } from "./lab-counter.ts";
import { LabNode } from "./lab-node.ts";
import { nodeCounters } from "./node-counters.ts";
import { StrategyLock } from "./strategy-lock.ts";
import { warmUpCoordinator, warmUpOptions } from "./warm-up.ts";

const WALL_CLOCK: MonotonicClock = { nowMs: () => Date.now() };

/** @throws Error when some node has not answered within some seconds. */
export async function prepareStrategy(init: WorkerInit): Promise<ReadyToLock> {
  const { plan, retryJitter, watchedSteps, longestLifetimeMs, keyPrefix } = init;
  const strategy = findStrategy(init.strategy);
  if (strategy === undefined) throw new Error(`unknown strategy ${init.strategy}`);
  const nodes = init.nodes.map((member) => new LabNode(member, keyPrefix));
  const members = nodes.map(({ shipped }) => shipped);
  const options: RedlockOptions = {
    quorum: init.quorum,
    nodeTimeoutMs: init.nodeTimeoutMs,
    driftFactor: init.driftFactor,
    restartGuard: longestLifetimeMs === undefined ? "off" : { maxTtlMs: longestLifetimeMs },
    ...RETRY,
  };
  const tokens = tokensOf(init, nodes);
  // The coordinator itself talks to every node first, on the same connections.
  await warmUpCoordinator(
    new Redlock(members, warmUpOptions(options, init)),
    { workerId: plan.id, longestLifetimeMs },
    tokens,
  );

  const system = (await loadRuntime()).systemWorld(members);
  const clock = strategy.clock === "wall" ? WALL_CLOCK : system.clock;
  const visibleCount = (): number => nodes.filter(({ isConnected }) => isConnected).length;
  const entropy = {
    value: () => system.entropy.value(),
    // A fraction of 1 is the whole pause: without jitter it is never less.
    fraction: () => 1 - retryJitter * (1 - system.entropy.fraction()),
  };
  const world = {
    driver: new Driver({ ...system, clock, entropy }),
    nodes,
    watchedSteps: new WatchedSteps(watchedSteps),
    clock,
    timers: system.timers,
    nowMs: () => clock.nowMs(),
    monotonicMs: (atMs: number) =>
      clock === system.clock ? atMs : deadlineOn(system.clock, () => atMs - clock.nowMs()),
    calls: callsOf(strategy, rulesFrom(members, options), visibleCount),
    // Requesting a token is an extra step whose failure could hide a false grant.
    // The alternatives always use the separate counter, like the coordinator that they are compared with.
    tokens:
      init.isFenced || (ALTERNATIVES.includes(strategy) && init.tokenSource === "counter")
        ? tokens
        : undefined,
  };
  return (context) => new StrategyLock(world, context);
}

function tokensOf(init: WorkerInit, nodes: readonly LabNode[]): TokenSource | undefined {
  const { tokenSource, quorum } = init;
  switch (tokenSource) {
    case "node-counters":
    case "raised-counters":
      return nodeCounters(nodes, { quorum, raises: tokenSource === "raised-counters" });
    case "quorum":
      throw new Error("only the public coordinator draws these tokens");
    case "counter":
    case "replicated-counter":
      return openLabCounter(init);
  }
}
