/**
 * A fault that a test names must have an effect, or the test is inconclusive. A fault from `faults()` is one of many
 * random tries, and some of those are bound to meet nothing. Such a try must not fail the property.
 */
import type { Fault, PlannedFault } from "../../model/faults/fault.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";

const generated = new WeakSet<Fault>();

export function markedAsGenerated(fault: Fault): Fault {
  generated.add(fault);
  return fault;
}

const aimed = new WeakSet<Fault>();

/** For `faults({ cluster: true })`: a cluster injects such a fault only while someone holds the lock. */
export function markedAsAimed(fault: Fault): Fault {
  aimed.add(fault);
  return fault;
}

export const isAimed = (fault: Fault): boolean => aimed.has(fault);

export const isGenerated = (fault: Fault): boolean => generated.has(fault);

/** @param injected the faults as the test gave them. The plan has copies. */
export function withoutRequiringGenerated(plan: RunPlan, injected: readonly PlannedFault[]): RunPlan {
  const optional = injected.filter(({ fault }) => isGenerated(fault));
  const events = plan.demands.events.filter(({ fault }) => optional.every(({ id }) => id !== fault));
  return { ...plan, demands: { ...plan.demands, events } };
}
