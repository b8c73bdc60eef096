/**
 * Checks a schedule against the envelope: the assumptions in docs/guarantees.md, less those that are lifted. Both
 * generated and shrunk schedules must stay inside it.
 */
import type { Fault, PlannedFault } from "../faults/fault.ts";
import { longestLifetimeMs, type RunPlan } from "./run-plan.ts";
import type { Allowance } from "./allowance.ts";

/** The first fault that lies outside; `undefined` for a schedule within the envelope. */
export function firstOutside(plan: RunPlan, allow: readonly Allowance[]): PlannedFault | undefined {
  return plan.faults.find(({ fault }) => {
    const needed = lifts(fault, plan);
    return needed !== undefined && !allow.includes(needed);
  });
}

/** The assumption that a fault breaks, if any. */
function lifts(fault: Fault, plan: RunPlan): Allowance | undefined {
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
      return !isGuarded(plan) && forgetsOnCrash(plan) && isBackTooEarly(fault, plan)
        ? "restart-empty"
        : undefined;
    case "lose-power":
      return !isGuarded(plan) && forgetsOnPowerLoss(plan) && isBackTooEarly(fault, plan)
        ? "power-loss"
        : undefined;
    case "fail-over":
    case "fail-back":
      return isGuarded(plan) ? undefined : "fail-over";
    case "exchange-node":
      return isGuarded(plan) ? undefined : "exchange";
    case "evict-key":
      return "eviction";
    case "flush-node":
      // The client-side fallback of the guard cannot detect a flush.
      return isGuarded(plan) && plan.deployment?.scripts === undefined ? undefined : "flush";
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
 * that trusts new nodes can mistake emptied ones for new.
 */
const isGuarded = ({ settings, deployment }: RunPlan): boolean =>
  settings.restartGuard && deployment?.firstUse !== "trust";

const forgetsOnCrash = ({ settings }: RunPlan): boolean => settings.persistence === "none";
const forgetsOnPowerLoss = ({ settings }: RunPlan): boolean => settings.persistence !== "aof-always";

/** A lease granted just before the crash lasts up to the maximum TTL. */
function isBackTooEarly({ downForMs = Infinity }: { readonly downForMs?: number }, plan: RunPlan): boolean {
  return downForMs < longestLifetimeMs(plan);
}
