/**
 * Says whether a fault has had an effect. Suppose that a test pauses W1 while W2 holds the lock. No lease
 * expires, so even a service without fencing passes. Such a run must be inconclusive.
 */
import type { ToxicFault } from "../../execution/infra/proxy/link-faults.ts";
import { faultText } from "../../model/faults/fault-catalogue.ts";
import { type Fault, faultTargets } from "../../model/faults/fault.ts";
import { MARGIN_MS } from "../../modes/chaos/faults/pace.ts";
import { isGranted, leaseEndMs, type ServiceLease } from "../../modes/chaos/watching/leases.ts";
import type { ClusterWatch } from "../../modes/chaos/watching/cluster-watch.ts";
import { HOLDER } from "./holder-faults.ts";

export interface Applied {
  readonly fault: Fault | ToxicFault;
  fromMs: number;
  /** Infinite while it is in force. */
  toMs: number;
  /** The service's later commands would count as commands during the fault. Only a lease can still show a hit. */
  readonly isLeaseOnly?: true;
}

/** These only prepare another fault. */
const PREPARATIONS: ReadonlySet<string> = new Set(["hold-sync", "hold-replication", "flush-scripts"]);

/** @returns `undefined` if the fault has met a holder, or an instance that wanted the lock. */
export function whyMissed(applied: Applied, watch: ClusterWatch): string | undefined {
  const { fault, fromMs, toMs } = applied;
  if (PREPARATIONS.has(fault.kind)) return undefined;
  const { workers, nodes } = fault.kind === "toxic" ? fault : faultTargets(fault);
  const name = `The fault "${fault.kind === "toxic" ? "toxic" : faultText(fault)}" had no effect`;
  const leases = watch.leases.all().filter(isGranted);
  const used = new Set(leases.flatMap(({ key }) => watch.leases.nodesOf(key)));
  const isUnused = (node: string): boolean => watch.live.plan.nodes.includes(node) && !used.has(node);
  if (leases.length > 0 && nodes.length > 0 && nodes.every(isUnused))
    return `${name}, because the lock does not use ${nodes.join(", ")}. It uses ${[...used].sort().join(", ")}.`;

  const isOnProcess = fault.kind === "pause-worker" || fault.kind === "crash-worker";
  const affected = workers.length > 0 ? workers : watch.live.instances;
  const isMet = (lease: ServiceLease): boolean =>
    [lease.worker, ...lease.receivers].some((worker) => worker !== undefined && affected.includes(worker)) &&
    lease.firstMs <= toMs &&
    leaseEndMs(lease) > fromMs;
  if (leases.some(isMet)) return undefined;
  const mayMeetWaiter = !isOnProcess && applied.isLeaseOnly !== true;
  if (mayMeetWaiter && affected.some((worker) => wantedLock(worker, applied, watch))) return undefined;
  if (workers.length === 0)
    return `${name}, because nobody held the lock then. To wait for a holder, add when: after(granted("${HOLDER}")).`;
  return `${name}, because ${workers.join(", ")} did not hold the lock then. To hit whoever holds it, name the worker "${HOLDER}".`;
}

/** Whether the instance asked for the lock during the fault, or would have by its pace if the fault had let it. */
function wantedLock(
  worker: string,
  { fromMs, toMs }: Applied,
  { service, leases, nowMs }: ClusterWatch,
): boolean {
  const { pace } = service.commands;
  const kinds = new Set(leases.recent().map(({ kind }) => kind));
  const lastMs = Math.max(...[...kinds].map((kind) => pace.lastCommandMs(kind, worker) ?? -Infinity));
  const outlastsPace = Math.min(toMs, nowMs()) - fromMs >= Math.max(pace.ms, MARGIN_MS);
  return lastMs >= fromMs || (outlastsPace && lastMs >= fromMs - pace.ms - MARGIN_MS);
}
