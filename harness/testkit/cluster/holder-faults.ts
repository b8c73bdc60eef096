/** Translates a test's faults for the engine of `chaos`. */
import { type Fault, isLinkFault } from "../../model/faults/fault.ts";
import type { ChaosFault } from "../../modes/chaos/options.ts";

/** In a fault, this stands for the instance that holds the lock. */
export const HOLDER = "holder";

export function withHolder<Given extends object>(fault: Given, holder: string): Given {
  if ("worker" in fault) return fault.worker === HOLDER ? { ...fault, worker: holder } : fault;
  if (!("workers" in fault) || !Array.isArray(fault.workers)) return fault;
  const workers = fault.workers.map((worker: unknown) => (worker === HOLDER ? holder : worker));
  return { ...fault, workers: [...new Set(workers)] };
}

const KINDS: Partial<Record<Fault["kind"], ChaosFault>> = {
  "pause-worker": "pause",
  "slow-link": "latency",
  "slow-resource": "latency",
  "stall-node": "partition",
  errors: "errors",
  "flush-scripts": "errors",
  "jump-clock": "clock",
  "skew-clock": "clock",
  "hold-replication": "failover",
  "fail-over": "failover",
  "fail-back": "failover",
};

/** The fault of `chaos` that excuses the same things in a service. The faults without an entry make a node lose data. */
export function chaosKindOf(fault: Fault): ChaosFault {
  return KINDS[fault.kind] ?? (isLinkFault(fault) ? "partition" : "restart");
}
