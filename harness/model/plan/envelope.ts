/**
 * Checks a schedule against the envelope: the assumptions in docs/reference/guarantees.md, less those that are lifted. Both
 * generated and shrunk schedules must stay inside it.
 */
import { keyLossOf } from "../faults/fault-catalogue.ts";
import type { FaultOf, PlannedFault } from "../faults/fault.ts";
import type { Trigger } from "../faults/trigger.ts";
import { longestLifetimeMs, type RunPlan, usesFallback } from "./run-plan.ts";
import { isSafeRedirect, isSafeFailover } from "./server-groups.ts";
import type { Allowance } from "./allowance.ts";

/** The first fault that lies outside; `undefined` for a schedule within the envelope. */
export function firstOutside(plan: RunPlan, allow: readonly Allowance[]): PlannedFault | undefined {
  return plan.faults.find((planned) => {
    // Such a fault is never a reason to fail a lock, so it needs no allowance.
    if (planned.tests === "lost-key") return false;
    const needed = assumptionBrokenBy(planned, plan);
    return needed !== undefined && !allow.includes(needed);
  });
}

/** The assumption that a fault breaks, if any. */
export function assumptionBrokenBy({ fault, when }: PlannedFault, plan: RunPlan): Allowance | undefined {
  switch (fault.kind) {
    case "jump-clock":
      return fault.byMs > 0 ? "clock-jump" : undefined;
    case "skew-clock":
      return fault.rate / slowestWorker(plan) > safeRate(plan) ? "drift" : undefined;
    case "skew-worker-clock":
      return fastestNode(plan) / fault.rate > safeRate(plan) ? "drift" : undefined;
    case "suspend-worker":
      return plan.settings.noticesSuspension ? undefined : "suspend";
    case "crash-node":
    case "lose-power":
      return liftedByRestart(fault, plan);
    case "fail-over":
      return isGuarded(plan) && isSafeFailover(fault, plan) ? undefined : "fail-over";
    case "fail-back":
      if (plan.deployment?.hidesRunId === true) return "fail-over";
      return isGuarded(plan) && !("snapshotAgeMs" in fault && isSudden(fault, when, plan))
        ? undefined
        : "fail-over";
    case "redirect-address":
      return fault.to === "replica" || (isGuarded(plan) && isSafeRedirect(fault, plan))
        ? undefined
        : "exchange";
    case "exchange-node":
      return isGuarded(plan) ? undefined : "exchange";
    case "evict-key":
      return "eviction";
    case "flush-node":
      // The client-side fallback of the guard cannot detect a flush.
      return isGuarded(plan) && !usesFallback(plan) ? undefined : "flush";
    case "delete-key":
      return "flush";
    default:
      return undefined;
  }
}

/** Largest safe ratio of node clock rate to holder clock rate: TTL over validity. */
function safeRate({ workers, settings }: RunPlan): number {
  const rates = workers.map(({ ttlMs }) => {
    const driftMs = Math.ceil(ttlMs * settings.driftFactor) + 2;
    return ttlMs / (ttlMs - driftMs);
  });
  return Math.min(...rates);
}

const slowestWorker = ({ faults }: RunPlan): number =>
  Math.min(1, ...faults.flatMap(({ fault }) => (fault.kind === "skew-worker-clock" ? [fault.rate] : [])));

const fastestNode = ({ faults }: RunPlan): number =>
  Math.max(1, ...faults.flatMap(({ fault }) => (fault.kind === "skew-clock" ? [fault.rate] : [])));

/**
 * The guard quarantines a node that may have lost its data. It does not detect the loss of a single key, and a client
 * that trusts new nodes can mistake emptied ones for new, unless only one restarts.
 */
function isGuarded({ settings, deployment, faults }: RunPlan): boolean {
  const [first, ...others] = faults.filter(({ fault }) => "node" in fault);
  const hasOneRestart = first !== undefined && "downForMs" in first.fault && others.length === 0;
  // Clients without scripts may lock before any node has a guard.
  const keepsGuard = hasOneRestart && settings.nodeCount > 1 && !usesFallback({ deployment });
  return settings.restartGuard && (deployment?.firstUse !== "trust" || keepsGuard);
}

function liftedByRestart(fault: FaultOf<"crash-node" | "lose-power">, plan: RunPlan): Allowance | undefined {
  const { kind, downForMs = Infinity, snapshotAgeMs } = fault;
  const modes = [
    plan.settings.persistence,
    ...plan.faults.flatMap((one) => ("persistence" in one.fault ? (one.fault.persistence ?? []) : [])),
  ];
  // A lease granted just before the crash lasts up to the maximum TTL.
  if (downForMs >= longestLifetimeMs(plan)) return undefined;
  const mayBeDurable =
    modes.includes("aof-always") && plan.workers.some(({ client }) => client?.durable === true);
  if (isGuarded(plan)) {
    // The disk may have a durable guard from before the node ran with a weaker setting.
    const isRestored =
      fault.persistence === "aof-always" && modes.filter((mode) => mode === "aof-always").length > 1;
    const isOlder = snapshotAgeMs !== undefined || (isRestored && !isWitnessed(fault, plan));
    return mayBeDurable && isOlder && !isNoticed(fault, plan) ? "stale-disk" : undefined;
  }
  if (keyLossOf(fault, plan) === "nothing") return undefined;
  if (snapshotAgeMs !== undefined) return "stale-disk";
  return kind === "crash-node" ? "restart-empty" : "power-loss";
}

/** Whether every client saw the node's weaker setting, because it stayed connected until a lock was granted. */
function isWitnessed(restart: FaultOf<"crash-node" | "lose-power">, { faults }: RunPlan): boolean {
  return faults.every(({ fault, when }) => {
    if (fault === restart) return when.kind === "after" && when.event.kind === "acquire-granted";
    if ("node" in fault) return fault.kind === "crash-node" && when.kind === "at";
    return "nodes" in fault && !fault.nodes.includes(restart.node);
  });
}

/** Whether only the holder reaches the node, and nothing keeps it from missing its lock there after this restart. */
function isNoticed(restart: FaultOf<"crash-node" | "lose-power">, { faults, workers }: RunPlan): boolean {
  const [holder, ...others] = workers;
  const cuts = faults.flatMap(({ fault, when }) =>
    fault.kind === "cut-link" && fault.forMs === undefined && isAtStart(when) ? [fault] : [],
  );
  const isCut = ({ id }: { readonly id: string }): boolean =>
    cuts.some((cut) => cut.workers.includes(id) && cut.nodes.includes(restart.node));
  const rest = faults.filter(({ fault, when }) => fault.kind !== "cut-link" && !isAtStart(when));
  const isOnly = rest.length === 1 && faults.length - cuts.length <= 2;
  return isOnly && holder?.client?.durable === true && !isCut(holder) && others.every(isCut);
}

const isAtStart = (when: Trigger): boolean => when.kind === "at" && when.atMs === 0;

/** Clients trust a reading of a node without replicas for a while, so they need this long to notice its first one. */
export const FIRST_FAILBACK_MIN_MS = 250;
/** The shortest `repl-backlog-ttl`. After it, the node looks as if it had never had a replica. */
const BACKLOG_MIN_MS = 1_000;

/** Whether a failback comes without the warning of a backup's replica. */
function isSudden({ node }: FaultOf<"fail-back">, when: Trigger, { faults }: RunPlan): boolean {
  if (when.kind !== "after") return true;
  const { event, delayMs = 0 } = when;
  const before = faults.find(({ id }) => id === event.fault)?.fault;
  const isWarned = before?.kind === "back-up-node" && before.node === node;
  return !isWarned || delayMs < FIRST_FAILBACK_MIN_MS || delayMs >= BACKLOG_MIN_MS;
}
