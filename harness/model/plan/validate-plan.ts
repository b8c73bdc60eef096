/** Validates settings and timelines before anything starts. */
import { UsageError } from "../errors.ts";
import { FAULT_CATALOGUE, replacesServer } from "../faults/fault-catalogue.ts";
import {
  faultDurationMs,
  faultTargets,
  LEADER,
  type PlannedFault,
  targetsLeader,
  targetsPeers,
} from "../faults/fault.ts";
import { patternsOf, type EventPattern, type Trigger } from "../faults/trigger.ts";
import type { EventKind, WorkerId } from "../history/event.ts";
import { messageFromIssues, parseInput, PLAIN_ERRORS } from "../schema-errors.ts";
import { isRedis } from "../system-name.ts";
import { type LabSettings, majorityOf, nodeNames } from "./lab-settings.ts";
import { firstGroupMistake } from "./group-mistakes.ts";
import { CARRIED_NAMES, TIMELINE_SCHEMA } from "./plan-schema.ts";
import type { GroupKind, RunPlan, Timeline } from "./run-plan.ts";
import { SETTINGS_SCHEMA } from "./settings-schema.ts";
import { loadsLate } from "../locks/late-loading.ts";

interface KnownNames {
  readonly workers: readonly string[];
  readonly nodes: readonly string[];
  readonly faults: readonly string[];
}

/** The names that one part of a timeline refers to. */
interface Mention {
  /** The subject of the message, such as `fault jump`. */
  readonly by: string;
  readonly workers: readonly string[];
  readonly nodes: readonly string[];
  readonly faults: readonly string[];
}

/**
 * Returns the timeline if it is consistent.
 * @throws UsageError naming the first problem.
 */
export function validateTimeline(
  input: unknown,
  scenario: string,
  {
    nodeCount,
    replicaCount,
    system,
    topology,
  }: Pick<LabSettings, "nodeCount" | "replicaCount"> & {
    readonly system?: string | undefined;
    readonly topology?: GroupKind | undefined;
  },
): Timeline {
  if (!isTimeline(input)) {
    const issues = TIMELINE_SCHEMA.safeParse(input, PLAIN_ERRORS).error?.issues ?? [];
    throw new UsageError(messageFromIssues(`Scenario ${scenario}: its timeline`, issues));
  }

  const wrong =
    firstDouble(input) ??
    firstUnknownName(input, nodeNames(nodeCount)) ??
    (isRedis({ system }) ? firstClusterFault(input) : firstNameClash(input, nodeNames(nodeCount))) ??
    firstMismatch(input) ??
    firstReplicaMistake(input, replicaCount, topology) ??
    firstGroupMistake(input, replicaCount) ??
    firstUnreachable(input);
  if (wrong !== undefined) throw new UsageError(`Scenario ${scenario}: ${wrong}`);
  return input;
}

function isTimeline(candidate: unknown): candidate is Timeline {
  return TIMELINE_SCHEMA.safeParse(candidate).success;
}

function firstDouble({ workers, faults }: Timeline): string | undefined {
  const worker = firstRepeated(workers.map(({ id }) => id));
  if (worker !== undefined) return `two workers are called ${worker}.`;
  const fault = firstRepeated(faults.map(({ id }) => id));
  return fault === undefined ? undefined : `two faults are called ${fault}.`;
}

/** The first of the names that comes a second time. */
export function firstRepeated(names: readonly string[]): string | undefined {
  const seen = new Set<string>();
  for (const name of names) {
    if (seen.has(name)) return name;
    seen.add(name);
  }
  return undefined;
}

function firstUnknownName(input: Timeline, nodes: readonly string[]): string | undefined {
  const known: KnownNames = {
    workers: input.workers.map(({ id }) => id),
    nodes,
    faults: input.faults.map(({ id }) => id),
  };
  for (const { by, workers, nodes: named, faults } of mentions(input)) {
    const worker = workers.find((name) => !known.workers.includes(name));
    if (worker !== undefined)
      return `${by} names worker ${worker}, but there is only ${list(known.workers)}.`;
    const node = named.find((name) => !known.nodes.includes(name));
    if (node !== undefined) return `${by} names node ${node}, but there is only ${list(known.nodes)}.`;
    const fault = faults.find((name) => !known.faults.includes(name));
    if (fault !== undefined) return `${by} names fault ${fault}, which is not planned.`;
  }
  return undefined;
}

const list = (names: readonly string[]): string => names.join(", ");

function mentions(input: Timeline): readonly Mention[] {
  const ofFaults = input.faults.map(({ id, fault }) => ({
    by: `fault ${id}`,
    workers: faultTargets(fault).workers,
    nodes: faultTargets(fault).nodes.filter((node) => node !== LEADER),
    faults: [],
  }));
  const ofMembers = input.workers.map(({ id, membership = [] }) => ({
    by: `worker ${id}`,
    workers: [],
    nodes: membership,
    faults: [],
  }));
  const ofPatterns = patterns(input).map(({ by, pattern }) => ({
    by,
    workers: pattern.worker === undefined ? [] : [pattern.worker],
    nodes: pattern.node === undefined ? [] : [pattern.node],
    faults: pattern.fault === undefined ? [] : [pattern.fault],
  }));
  const ofGrants = input.staging.flatMap((condition) =>
    condition.kind === "granted-by"
      ? [{ by: "the staging", workers: [condition.worker], nodes: condition.nodes, faults: [] }]
      : [],
  );
  return [...ofFaults, ...ofMembers, ...ofPatterns, ...ofGrants];
}

function patterns(input: Timeline): readonly { readonly by: string; readonly pattern: EventPattern }[] {
  const triggers = [
    ...input.faults.map(({ id, when }) => ({ by: `fault ${id}`, trigger: when })),
    ...input.workers.map(({ id, startWhen }) => ({ by: `worker ${id}`, trigger: startWhen })),
  ];
  const ofTriggers = triggers.flatMap(({ by, trigger }) =>
    trigger.kind === "after"
      ? [trigger.event, trigger.since ?? []].flat().map((pattern) => ({ by, pattern }))
      : [],
  );
  const ofPreconditions = input.staging.flatMap(patternsOf);
  return [
    ...ofTriggers,
    ...ofPreconditions.map((pattern) => ({ by: "the staging", pattern })),
    ...input.demands.events.map((pattern) => ({ by: "a demand", pattern })),
  ];
}

/** A pattern that asks for a name which such an event does not carry never matches. */
function firstMismatch(input: Timeline): string | undefined {
  const names = ["worker", "node", "fault"] as const;
  for (const { by, pattern } of patterns(input)) {
    const foreign = names.find(
      (name) => pattern[name] !== undefined && !CARRIED_NAMES[pattern.kind].includes(name),
    );
    if (foreign !== undefined)
      return `${by} waits for a ${foreign}'s ${pattern.kind}, which names no ${foreign}.`;
  }
  return undefined;
}

function firstClusterFault({ faults }: Timeline): string | undefined {
  const found = faults.find(({ fault }) => targetsLeader(fault) || targetsPeers(fault));
  if (found === undefined) return undefined;
  return `fault ${found.id} targets a leader or links between servers, but independent Redis masters have neither.`;
}

/** Links are identified by the name of their source, which can be a worker or a node. */
function firstNameClash({ workers }: Timeline, nodes: readonly string[]): string | undefined {
  const found = workers.find(({ id }) => nodes.includes(id.toUpperCase()));
  return found === undefined ? undefined : `worker ${found.id} has the name of a node; rename it.`;
}

function firstUnreachable(input: Timeline): string | undefined {
  const [first] = unreachableNames(input);
  return first === undefined ? undefined : `${first} waits for an event that can never occur.`;
}

/** A replica must exist. It can be promoted only once, except in a group, where the old primary takes its place. */
function firstReplicaMistake(
  { workers, faults, deployment }: Timeline,
  replicaCount: number,
  topology: GroupKind | undefined,
): string | undefined {
  const reader = workers.find(({ checksReplica }) => checksReplica === true);
  if (reader !== undefined && replicaCount === 0) {
    return `worker ${reader.id} asks a replica, but nodes have none; set replicaCount.`;
  }
  const failOverCounts = new Map<string, number>();
  const promoted = new Set<string>();
  for (const { id, fault } of faults) {
    if (fault.kind !== "fail-over" && fault.kind !== "fail-back" && fault.kind !== "hold-replication")
      continue;
    const { node, replica = 1 } = fault;
    if ("snapshotAgeMs" in fault) {
      if (replicaCount === 0) continue;
      return `fault ${id} attaches a first replica, but nodes have ${replicaCount}; remove snapshotAgeMs.`;
    }
    if (replica > replicaCount)
      return `fault ${id} needs ${replica} replicas, but nodes have ${replicaCount}.`;
    if (deployment?.behind !== undefined) continue;
    if (fault.kind === "fail-over" && fault.forMs !== undefined && topology !== "sentinel")
      return `fault ${id} is a planned failover, which only a live cluster with the sentinel topology has; remove forMs.`;
    if (fault.kind !== "fail-over" || topology !== undefined) continue;
    const failOverCount = (failOverCounts.get(node) ?? 0) + 1;
    failOverCounts.set(node, failOverCount);
    const name = `${node} ${fault.replica ?? ""}`;
    if (failOverCount > replicaCount || (fault.replica !== undefined && promoted.has(name))) {
      return `fault ${id} fails over to a replica that has become the master of node ${node} before.`;
    }
    promoted.add(name);
  }
  return undefined;
}

// Finds triggers that can never fire, such as a fault and a worker that wait for each other.

/** Events that only certain faults cause. */
const FAULT_EFFECTS = new Set(Object.values(FAULT_CATALOGUE).flatMap(({ events }) => events));
/** These come only when the fault heals. */
const AFTER_HEALING: readonly EventKind[] = ["fault-healed", "worker-resumed", "node-up", "node-resumed"];
/** Nothing starts any more when these come. */
const TOO_LATE: readonly EventKind[] = ["story-ended", "run-ended", "key-found"];

interface Reached {
  readonly workers: ReadonlySet<WorkerId>;
  readonly faults: ReadonlySet<string>;
}

/** Names of the faults and workers that wait for ever, faults first. */
export function unreachableNames(input: Timeline): readonly string[] {
  let reached: Reached = { workers: new Set(), faults: new Set() };
  // Each pass reaches one more at least, or is the last.
  for (let pass = 0; pass <= input.workers.length + input.faults.length; pass += 1) {
    reached = reachMore(input, reached);
  }
  return [
    ...input.faults.filter(({ id }) => !reached.faults.has(id)).map(({ id }) => `fault ${id}`),
    ...input.workers.filter(({ id }) => !reached.workers.has(id)).map(({ id }) => `worker ${id}`),
  ];
}

function reachMore(input: Timeline, reached: Reached): Reached {
  const fires = (trigger: Trigger): boolean =>
    trigger.kind === "at" ||
    (trigger.kind === "before-effect"
      ? reached.workers.has(trigger.worker)
      : canHappen(trigger.event, input, reached));
  return {
    workers: new Set(input.workers.filter(({ startWhen }) => fires(startWhen)).map(({ id }) => id)),
    faults: new Set(input.faults.filter(({ when }) => fires(when)).map(({ id }) => id)),
  };
}

function canHappen(pattern: EventPattern, input: Timeline, reached: Reached): boolean {
  if (TOO_LATE.includes(pattern.kind)) return false;
  if (FAULT_EFFECTS.has(pattern.kind) || CARRIED_NAMES[pattern.kind].includes("fault"))
    return input.faults.some((planned) => reached.faults.has(planned.id) && brings(planned, pattern));
  if (pattern.worker !== undefined) return reached.workers.has(pattern.worker);
  return reached.workers.size > 0;
}

function brings({ id, fault }: PlannedFault, pattern: EventPattern): boolean {
  const { events } = FAULT_CATALOGUE[fault.kind];
  if (FAULT_EFFECTS.has(pattern.kind) && !events.includes(pattern.kind)) return false;
  if (pattern.fault !== undefined && pattern.fault !== id) return false;
  const isAtOnce = pattern.kind === "node-up" && replacesServer(fault.kind);
  if (!isAtOnce && AFTER_HEALING.includes(pattern.kind) && faultDurationMs(fault) === undefined) return false;

  const targets = faultTargets(fault);
  if (pattern.worker !== undefined && !targets.workers.includes(pattern.worker)) return false;
  return pattern.node === undefined || targets.nodes.includes(pattern.node) || targetsLeader(fault);
}

/**
 * Checks resolved settings.
 *
 * @throws UsageError
 */
export function checkSettings(settings: LabSettings): void {
  parseInput(SETTINGS_SCHEMA, settings, "The settings");

  const { nodeCount, quorum } = settings;
  if (quorum > nodeCount) {
    throw new UsageError(`A quorum of ${quorum} exceeds the number of nodes (${nodeCount}).`);
  }
  if (quorum < majorityOf(nodeCount)) {
    const majority = majorityOf(nodeCount);
    throw new UsageError(
      `A quorum of ${quorum} of ${nodeCount} nodes lets two workers win at once; at least ${majority} are needed.`,
    );
  }
}

function validateHeldLocks({ deployment, settings, workers }: RunPlan): void {
  if (deployment?.heldLocks !== "keep") return;
  const isDurable = workers.some(({ client }) => client?.durable === true);
  if (settings.restartGuard && settings.nodeCount === 1 && deployment.behind !== "sentinel" && !isDurable)
    return;
  throw new UsageError(
    `"deployment.heldLocks" needs the restart guard, and one node that is neither durable nor behind Sentinel. Remove it.`,
  );
}

/** @throws UsageError if the plan has client options that its strategy or entry point would ignore. */
export function validateClientUsage(plan: RunPlan): RunPlan {
  const { strategy, workers, deployment, settings } = plan;
  const options = workers.flatMap((worker) =>
    Object.keys(worker.client ?? {}).filter((name) => name !== "startUp" || !loadsLate(worker, plan)),
  );
  if (
    strategy !== "coordinator" &&
    (deployment !== undefined || options.some((name) => name !== "callers" && name !== "inStep"))
  ) {
    throw new UsageError(
      `"client" and "deployment" need the strategy coordinator. Remove them to run ${strategy}.`,
    );
  }
  if (!settings.restartGuard && workers.some(({ client }) => client?.restartGuard !== undefined))
    throw new UsageError(`"client.restartGuard" needs the restart guard. Set restartGuard in the settings.`);
  if (settings.tokenSource === "quorum" && !(strategy === "coordinator" && settings.restartGuard))
    throw new UsageError(`The tokenSource "quorum" needs the strategy coordinator, and restartGuard.`);
  validateHeldLocks(plan);
  for (const { id, client, membership, ttlMs } of workers) {
    if (client?.callers?.some((caller) => (caller.ttlMs ?? 0) > ttlMs) === true)
      throw new UsageError(
        `A caller of worker ${id} has a longer TTL than the worker. Raise the worker's ttlMs.`,
      );
    if (client?.entry === undefined) continue;
    const { entry, call = "using", alsoLocks, callers, checksApi, ...others } = client;
    const needs = {
      [call]: call !== "using",
      fencing: settings.fencing,
      membership: membership !== undefined,
      "deployment.scripts": deployment?.scripts !== undefined,
      "deployment.behind": deployment?.behind !== undefined,
      "a raised quorum": settings.quorum > majorityOf(settings.nodeCount),
      ...others,
    };
    const [unsupported] = Object.entries(needs).find(([, value]) => value !== false) ?? [];
    if (unsupported === undefined) continue;
    throw new UsageError(
      `Worker ${id} cannot use ${unsupported} with the entry ${entry}. Remove one of them.`,
    );
  }
  return plan;
}
