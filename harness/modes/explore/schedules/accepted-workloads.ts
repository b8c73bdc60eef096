/**
 * A user's lock may require an odd number of nodes, or serve only one name. The search must not blame it for a workload
 * that it was not made for, so these runs on healthy nodes find out what it accepts.
 */
import type { Backend } from "../../../execution/backends/backend.ts";
import { StoppedCodeError, UsageError } from "../../../model/errors.ts";
import type { EventOf } from "../../../model/history/event.ts";
import { eventsOf, hasEvent } from "../../../model/history/events-of.ts";
import type { History } from "../../../model/history/history.ts";
import { after, at, granted, planWorker } from "../../../model/plan/builders.ts";
import type { WorkerPlan } from "../../../model/workload/worker-plan.ts";
import type { Experiment } from "../../../runner/experiment.ts";
import { playedPatiently } from "../../../runner/measuring/accepted-ttls.ts";
import { SECOND_RESOURCE } from "../patterns/foreign-patterns.ts";
import { generateSchedule, type GeneratorOptions, NODES_MAX } from "./generate-schedule.ts";
import { withinTtls } from "./scale-schedule.ts";

/** The lock was measured on this many nodes. */
export const MEASURED_NODE_COUNT = 3;
/** Each further cluster of real servers takes a second to try. */
const ON_SERVERS = [MEASURED_NODE_COUNT, 4, 5];
const TTL_MS = 1_000;
/** Lets one acquire end before the next begins. */
const GAP_MS = 20;

/** The numbers of healthy nodes on which the lock starts and grants. */
export function* acceptedNodeCounts(
  options: GeneratorOptions,
  backend: Backend,
): Experiment<readonly number[]> {
  const all = backend.isDeterministic
    ? Array.from({ length: NODES_MAX }, (_, index) => index + 1)
    : ON_SERVERS;
  const accepted: number[] = [];
  for (const nodeCount of all) {
    const isKnown = nodeCount === MEASURED_NODE_COUNT;
    const run = isKnown ? undefined : yield* playHealthy([{}], { ...options, nodeCount }, backend);
    if (isKnown || (run !== undefined && hasEvent(run, "acquire-granted"))) accepted.push(nodeCount);
  }
  return accepted;
}

/**
 * Whether one process can hold two resources. A leader election cannot. It may have one key for all names. Or a process
 * that leads may refuse a second name, or answer "I lead already" without locking that name.
 */
export function* servesSeveralResources(options: GeneratorOptions, backend: Backend): Experiment<boolean> {
  const holder = { workMs: Math.ceil((options.leaseMs ?? TTL_MS) / 2) };
  const other = { resource: SECOND_RESOURCE, startWhen: after(granted("W1")) };
  const [first, second] = grantsBeforeRelease(yield* playHealthy([holder, other], options, backend));
  if (first === undefined || second === undefined) return false;
  // Now W1 takes both resources, one after the other. W2 asks last, and must not get the second one.
  const delayMs = Math.ceil(first.atMs) + GAP_MS;
  const workers = [
    { ...holder, client: { callers: [{ delayMs, resources: [SECOND_RESOURCE] }] } },
    { ...other, startWhen: at(2 * delayMs) },
  ];
  const grants = grantsBeforeRelease(yield* playHealthy(workers, options, backend));
  return grants.length === 2 && grants.every(({ worker }) => worker === "W1");
}

function grantsBeforeRelease(run: History | undefined): readonly EventOf<"acquire-granted">[] {
  if (run === undefined) return [];
  const [release] = eventsOf(run, "release-invoked");
  return eventsOf(run, "acquire-granted").filter(({ seq }) => seq < (release?.seq ?? Infinity));
}

/** @returns `undefined` if the backend or the lock refuses the run. */
function* playHealthy(
  outlines: readonly Partial<WorkerPlan>[],
  options: GeneratorOptions,
  backend: Backend,
): Experiment<History | undefined> {
  const { nodeCount = MEASURED_NODE_COUNT, leaseMs = TTL_MS } = options;
  const plan = generateSchedule(0, { ...options, seed: "1", allow: [], faultsMax: 0, nodeCount });
  const settings = { ...plan.settings, ...backend.settings, ttlMs: leaseMs };
  const workers = outlines.map((outline, index) =>
    planWorker(`W${index + 1}`, settings, { startWhen: at(0), waitMs: 1_500, workMs: 0, ...outline }),
  );
  const healthy = withinTtls({ ...plan, settings, workers }, options.ttlRange);
  if (backend.whyNot(healthy) !== undefined) return undefined;
  try {
    return yield* playedPatiently(healthy);
  } catch (error) {
    if (error instanceof UsageError && !(error instanceof StoppedCodeError)) return undefined;
    throw error;
  }
}
