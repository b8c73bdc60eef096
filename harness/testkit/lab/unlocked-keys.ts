/** `deleteKey("A", { resource: "order" })` does nothing if the workers lock `orders`. A test with that typo must not pass. */
import { listText } from "../../model/list-text.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { callersOf } from "../../model/workload/callers.ts";

/** Describes the first fault that removes the key of a resource which no worker locks. */
export function unlockedKey({ faults, workers }: RunPlan): string | undefined {
  const callers = workers.flatMap(callersOf);
  const locked = new Set(callers.flatMap(({ plan, alsoLocks }) => [plan.resource, ...alsoLocks]));
  for (const { id, fault } of faults) {
    if (!("resource" in fault) || locked.has(fault.resource)) continue;
    const names = listText([...locked].map((name) => JSON.stringify(name)));
    return `the fault ${id} names the resource ${JSON.stringify(fault.resource)}, but the workers lock only ${names}. Give it the name that a worker locks, without the prefix of the lock's key`;
  }
  return undefined;
}
