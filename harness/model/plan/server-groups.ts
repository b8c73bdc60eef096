/** The rules for plans whose nodes are behind Sentinel or a proxy: what they may contain, and what is safe in them. */
import {
  type Fault,
  faultDurationMs,
  type FaultKind,
  type FaultOf,
  faultTargets,
  sentinelLinksOf,
} from "../faults/fault.ts";
import { longestLifetimeMs, type RunPlan, type Timeline } from "./run-plan.ts";

type Deployed = Pick<Timeline, "deployment">;

const SENTINELS_DEFAULT = 3;
/** A Sentinel names the new master only after it has seen the promotion. */
export const ANNOUNCE_MS = 20;
/** The node faults that know which server of a group they hit. */
const SUPPORTED_KINDS: readonly FaultKind[] = [
  "fail-over",
  "hold-sentinels",
  "redirect-address",
  "crash-node",
  "stall-node",
  "flush-node",
  "hold-replication",
];
/** The fields of `fail-over` that only a simulated group has. */
export const GROUP_FIELDS = [
  "sentinel",
  "spreadMs",
  "keepsConnections",
  "skipsDemotion",
  "strandsReplicas",
  "isChained",
  "revertsAfterMs",
] as const;

/** The number of Sentinels of each node. */
export function sentinelCountOf({ deployment }: Deployed): number {
  return deployment?.behind === "sentinel" ? (deployment.sentinelCount ?? SENTINELS_DEFAULT) : 0;
}

/** Whether some Sentinels name the master with epoch 0 while the fault lasts. */
export function resetsEpoch(fault: Fault): boolean {
  return fault.kind === "hold-sentinels" && (fault.forgetsEpoch === true || fault.areReplaced === true);
}

/** Whether new Sentinels run beside those that they replace, while the fault lasts. */
export function isOverlap(fault: Fault): boolean {
  return fault.kind === "hold-sentinels" && fault.overlaps === true;
}

/** The end of a sentence about the first fault or setting that does not fit `deployment.behind`. */
export function firstGroupMistake(timeline: Timeline, replicaCount: number): string | undefined {
  if (timeline.deployment?.behind !== undefined && replicaCount === 0)
    return "deployment.behind needs replicas; set replicaCount.";
  for (const { id, fault } of timeline.faults) {
    const mistake = mistakeOf(fault, timeline);
    if (mistake !== undefined) return `fault ${id} ${mistake}.`;
  }
  return undefined;
}

function mistakeOf(fault: Fault, timeline: Deployed): string | undefined {
  const behind = timeline.deployment?.behind;
  const named = [
    "sentinels" in fault ? (fault.sentinels ?? []) : [],
    "sentinel" in fault ? (fault.sentinel ?? []) : [],
  ].flat();
  const count = sentinelCountOf(timeline);
  if (named.some((sentinel) => sentinel > count))
    return `names Sentinel ${Math.max(...named)}, but each node has ${count}; set deployment.behind and sentinelCount`;
  if (fault.kind === "redirect-address" && behind !== "proxy") return 'needs deployment.behind: "proxy"';
  if ("areReplaced" in fault && timeline.deployment?.sentinelList !== "one-name")
    return 'gives Sentinels new addresses, which needs deployment.sentinelList: "one-name"';
  if (isOverlap(fault) && !("areReplaced" in fault)) return "has overlaps, which needs areReplaced";
  if (fault.kind === "fail-over") return failoverMistake(fault, timeline);
  if (behind === undefined) return undefined;
  const isKnown = "node" in fault ? SUPPORTED_KINDS.includes(fault.kind) : !("misroutes" in fault);
  return isKnown && !("snapshotAgeMs" in fault) ? undefined : "cannot be combined with deployment.behind";
}

function failoverMistake(fault: FaultOf<"fail-over">, { deployment }: Deployed): string | undefined {
  if (deployment?.behind === undefined) {
    const field = GROUP_FIELDS.find((name) => fault[name] !== undefined);
    return field && `has ${field}, which needs deployment.behind`;
  }
  return (fault.replica ?? 1) === 1
    ? undefined
    : "names another replica, but with deployment.behind only the first can be promoted; remove replica";
}

/** The faults on a node, on links to it, or on any worker. */
function faultsAround(node: string, { faults }: RunPlan): readonly Fault[] {
  return faults
    .map(({ fault }) => fault)
    .filter((fault) => "worker" in fault || faultTargets(fault).nodes.includes(node));
}

const hasLateClient = ({ workers }: RunPlan): boolean =>
  workers.some(({ client }) => client?.startUp === "late");

/**
 * Only Sentinel can tell clients to ignore an old master that still accepts writes. A master that takes over again
 * without a promotion is noticed only by clients that knew it before, and that hear the Sentinels. A client that
 * starts during a partition knows neither the Sentinels that it does not list, nor that a replica has been away.
 */
export function isSafeFailover(fault: FaultOf<"fail-over">, plan: RunPlan): boolean {
  if (plan.deployment?.behind === undefined) return true;
  if (plan.deployment.behind === "proxy") return (fault.forMs ?? 0) === 0 && fault.skipsDemotion !== true;
  const around = faultsAround(fault.node, plan);
  const hidesSentinels = around.some((one) => sentinelLinksOf(one) ?? one.kind === "hold-sentinels");
  const needsMemory = plan.deployment.sentinelList !== undefined || fault.revertsAfterMs !== undefined;
  if ((needsMemory && hidesSentinels && hasLateClient(plan)) || isRolloutDisturbed(plan)) return false;
  if (fault.skipsDemotion !== true) return true;
  const failovers = around.filter(({ kind }) => kind === "fail-over");
  return failovers.length <= 2 && !hidesSentinels && !hasLateClient(plan);
}

/**
 * Sentinels must not be added during a partition or a failover. Two of five and a new one look like a whole group of
 * three, and an overlap can make their number even. Only one new Sentinel in a group of three misleads no running client.
 */
function isRolloutDisturbed(plan: RunPlan): boolean {
  const spans = plan.faults.flatMap(({ fault, when }) => {
    if (!sentinelLinksOf(fault) && fault.kind !== "hold-sentinels" && fault.kind !== "fail-over") return [];
    const fromMs = when.kind === "at" ? when.atMs : -Infinity;
    const spreadMs = fault.kind === "fail-over" ? (fault.spreadMs ?? 0) : 0;
    const toMs = when.kind === "at" ? fromMs + (faultDurationMs(fault) ?? 0) + spreadMs : Infinity;
    return [{ fault, fromMs, toMs }];
  });
  return spans
    .filter(({ fault }) => isOverlap(fault) || ("areReplaced" in fault && sentinelCountOf(plan) > 3))
    .some((one) =>
      spans.some((other) => other !== one && other.fromMs <= one.toMs && one.fromMs <= other.toMs),
    );
}

/**
 * Another master is harmless until its quarantine ends. After that, every client must have seen it, because nothing else
 * shows that the first master has missed locks. With `heldLocks: "keep"` it is never harmless, because it can extend a lock
 * at once, and a client can miss a short redirect.
 */
export function isSafeRedirect(fault: FaultOf<"redirect-address">, plan: RunPlan): boolean {
  const others = faultsAround(fault.node, plan).filter((one) => one !== fault);
  if (others.some((one) => one.kind === "redirect-address" && one.to === "master")) return false;
  if (fault.forMs < longestLifetimeMs(plan) * (1 - plan.settings.driftFactor))
    return plan.deployment?.heldLocks !== "keep";
  return others.length === 0 && fault.keepsConnections !== true && !hasLateClient(plan);
}
