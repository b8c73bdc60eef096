/**
 * Says which assumption of Redlock a fault breaks, where that depends on the rest of the plan.
 *
 * Suppose that W1 holds the lock, and a node restarts empty. Without the restart guard, that node may vote for W2 at
 * once, so the fault breaks `restart-empty`. With the guard, the node is quarantined. The same fault then breaks
 * `nothing`, and the lock must survive it.
 *
 * Each `by…` function is the `breaks` of a row in fault-catalogue.ts.
 */
import type { Allowance } from "../plan/allowance.ts";
import {
  longestLifetimeMs,
  readsClocks,
  type RunPlan,
  usesFallback,
  waitsAfterEviction,
} from "../plan/run-plan.ts";
import { isSafeFailover, isSafeRedirect } from "../plan/server-groups.ts";
import { isBeforeWork, isFrozenWhileIdle, isGainSeen } from "./clock-gains.ts";
import type { FaultOf } from "./fault.ts";
import { lostInRestart } from "./key-loss.ts";
import {
  noticesEmptiedNode,
  noticesFirstReplica,
  noticesMissingKey,
  noticesWeakerSetting,
  type Restart,
} from "./noticed-losses.ts";
import type { Trigger } from "./trigger.ts";

export type Assumption = Allowance | "nothing";

export function byJump(fault: FaultOf<"jump-clock">, plan: RunPlan, when: Trigger): Assumption {
  const cutsNoKey = fault.byMs <= 0 || (readsClocks(plan) && isBeforeWork(when, plan));
  return cutsNoKey || isGainSeen(fault, plan) ? "nothing" : "clock-jump";
}

/** A stopped clock harms only a holder. */
export function bySuspension(fault: FaultOf<"suspend-worker">, plan: RunPlan): Assumption {
  return plan.settings.noticesSuspension || isFrozenWhileIdle(fault, plan) ? "nothing" : "suspend";
}

export function byEviction(_fault: unknown, plan: RunPlan): Assumption {
  return waitsAfterEviction(plan) && plan.deployment === undefined ? "nothing" : "eviction";
}

export function byNodeRate(fault: FaultOf<"skew-clock">, plan: RunPlan): Assumption {
  const slowestWorker = Math.min(1, ...clockRates(plan, "skew-worker-clock"));
  const isTooFast = fault.rate / slowestWorker > safeRateRatio(plan);
  return isTooFast && !isGainSeen(fault, plan) ? "drift" : "nothing";
}

export function byWorkerRate(fault: FaultOf<"skew-worker-clock">, plan: RunPlan): Assumption {
  const fastestNode = Math.max(1, ...clockRates(plan, "skew-clock"));
  return fastestNode / fault.rate > safeRateRatio(plan) ? "drift" : "nothing";
}

function clockRates({ faults }: RunPlan, kind: "skew-clock" | "skew-worker-clock"): readonly number[] {
  return faults.flatMap(({ fault }) => (fault.kind === kind ? [fault.rate] : []));
}

/**
 * How much faster than a holder's clock a node's clock may run. If W1 trusts a key of 1,000 ms for 988 ms, the ratio is
 * 1000 / 988. The worker with the smallest margin decides.
 */
function safeRateRatio({ workers, settings }: RunPlan): number {
  const ratios = workers.map(({ ttlMs }) => {
    const driftMs = Math.ceil(ttlMs * settings.driftFactor) + 2;
    return ttlMs / (ttlMs - driftMs);
  });
  return Math.min(...ratios);
}

/** Whether the clients quarantine a node that may have lost its data. The loss of a single key is not covered. */
function isGuarded(plan: RunPlan): boolean {
  if (!plan.settings.restartGuard) return false;
  return plan.deployment?.firstUse !== "trust" || noticesEmptiedNode(plan);
}

export function byExchange(_fault: unknown, plan: RunPlan): Assumption {
  return isGuarded(plan) ? "nothing" : "exchange";
}

/** The client-side fallback of the guard cannot detect a flush. */
export function byFlush(_fault: unknown, plan: RunPlan): Assumption {
  return isGuarded(plan) && !usesFallback(plan) ? "nothing" : "flush";
}

export function byRedirect(fault: FaultOf<"redirect-address">, plan: RunPlan): Assumption {
  if (fault.to === "replica") return "nothing";
  return isGuarded(plan) && isSafeRedirect(fault, plan) ? "nothing" : "exchange";
}

export function byFailover(fault: FaultOf<"fail-over">, plan: RunPlan): Assumption {
  return isGuarded(plan) && isSafeFailover(fault, plan) ? "nothing" : "fail-over";
}

export function byFailback(fault: FaultOf<"fail-back">, plan: RunPlan, when: Trigger): Assumption {
  if (!isGuarded(plan) || plan.deployment?.hidesRunId === true) return "fail-over";
  const isFromBackup = "snapshotAgeMs" in fault;
  return isFromBackup && !noticesFirstReplica(fault, plan, when) ? "fail-over" : "nothing";
}

export function byRestart(fault: Restart, plan: RunPlan): Assumption {
  const { downForMs = Infinity } = fault;
  // If the node is down for the maximum TTL, even a lease from just before the crash has ended when it returns.
  if (downForMs >= longestLifetimeMs(plan)) return "nothing";
  return isGuarded(plan) ? byGuardedRestart(fault, plan) : byUnguardedRestart(fault, plan);
}

function byUnguardedRestart(fault: Restart, plan: RunPlan): Assumption {
  if (lostInRestart(fault, plan) === "nothing") return "nothing";
  if (fault.snapshotAgeMs !== undefined) return "stale-disk";
  return fault.kind === "crash-node" ? "restart-empty" : "power-loss";
}

/** The guard quarantines a restarted node, unless it is durable. So only a durable node with older data is a danger. */
function byGuardedRestart(fault: Restart, plan: RunPlan): Assumption {
  const alwaysCount = persistenceModes(plan).filter((mode) => mode === "aof-always").length;
  const mayBeDurable = alwaysCount > 0 && plan.workers.some(({ client }) => client?.durable === true);
  if (!mayBeDurable) return "nothing";

  const loadsSnapshot = fault.snapshotAgeMs !== undefined;
  // If this restart returns to aof-always, the node may load the file that it left when it last had that setting.
  const returnsToAlways = fault.persistence === "aof-always" && alwaysCount > 1;
  const loadsOldFile = returnsToAlways && !noticesWeakerSetting(fault, plan);
  const hasOlderData = loadsSnapshot || loadsOldFile;
  return hasOlderData && !noticesMissingKey(fault, plan) ? "stale-disk" : "nothing";
}

/** The setting at the start, and each setting that a restart brings. */
function persistenceModes({ settings, faults }: RunPlan): readonly string[] {
  const changes = faults.flatMap(({ fault }) => ("persistence" in fault ? (fault.persistence ?? []) : []));
  return [settings.persistence, ...changes];
}
