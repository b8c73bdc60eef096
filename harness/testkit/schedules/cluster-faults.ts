/** The faults of `faults({ cluster: true })`. */
import * as fc from "fast-check";
import { type Fault, isLinkFault, isWorkerFault } from "../../model/faults/fault.ts";
import { majorityOf } from "../../model/plan/lab-settings.ts";
import type { FaultContext } from "../../modes/explore/schedules/generate-faults.ts";
import { HOLDER } from "../cluster/holder-faults.ts";
import { markedAsAimed } from "../lab/generated-faults.ts";

/** Leaves the next holder time to work, on a busy machine too. */
const TAKEOVER_MS = 500;

/**
 * A property on real servers has few cases. So half of its faults are the two that most bugs of a service need: a pause that
 * outlasts the lease, and a loss of the quorum.
 * @param possible the faults that the backend can run.
 */
export function clusterFaults(possible: fc.Arbitrary<Fault>, context: FaultContext): fc.Arbitrary<Fault> {
  const { nodes, ttlMs } = context;
  const pastLease = fc.integer({ min: ttlMs + TAKEOVER_MS, max: 2 * ttlMs + TAKEOVER_MS });
  const pauses = pastLease.map((forMs): Fault => ({ kind: "pause-worker", worker: HOLDER, forMs }));
  const majorities = fc.subarray([...nodes], { minLength: majorityOf(nodes.length) });
  const cuts = fc
    .tuple(majorities, fc.constantFrom("refuse", "lose"), pastLease)
    .map(([cut, how, forMs]): Fault => ({ kind: "cut-link", workers: [HOLDER], nodes: cut, how, forMs }));
  const others = possible.filter(fitsCluster).map(atHolder);
  return fc.oneof(pauses, cuts, { arbitrary: others, weight: 2 }).map(markedAsAimed);
}

/** A killed service does not come back, and the lab does not know the name of its key. */
function fitsCluster(fault: Fault): boolean {
  return isWorkerFault(fault) ? fault.kind === "pause-worker" : !("resource" in fault);
}

function atHolder(fault: Fault): Fault {
  if (isLinkFault(fault)) return { ...fault, workers: [HOLDER] };
  return fault.kind === "pause-worker" ? { ...fault, worker: HOLDER } : fault;
}
