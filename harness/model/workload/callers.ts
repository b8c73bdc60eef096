/** The concurrent callers of one worker process, and how their events enter a history. */
import type { WorkerEvent } from "../history/event.ts";
import type { WorkerPlan } from "./worker-plan.ts";

export interface Caller {
  /** Its `id` prefixes the caller's call and hold ids. */
  readonly plan: WorkerPlan;
  readonly delayMs: number;
  /** Locked together with `plan.resource`. */
  readonly alsoLocks: readonly string[];
}

/** The worker's own workload comes first. */
export function callersOf(worker: WorkerPlan): readonly Caller[] {
  const { alsoLocks = [], callers = [] } = worker.client ?? {};
  const all: typeof callers = [{ delayMs: 0, resources: [worker.resource, ...alsoLocks] }, ...callers];
  return all.map(({ delayMs, resources, ttlMs = worker.ttlMs }, index) => {
    const [resource = worker.resource, ...others] = new Set(resources);
    const id = index === 0 ? worker.id : `${worker.id}.${index + 1}`;
    return { plan: { ...worker, id, resource, ttlMs }, delayMs, alsoLocks: others };
  });
}

/**
 * A lock on several resources is recorded as one call and one hold per resource, so that each of them is checked.
 * @returns the event's copy for a further resource; `undefined` unless it concerns the lease.
 */
export function copyForResource(event: WorkerEvent, resource: string): WorkerEvent | undefined {
  const own = (id: string): string => `${id}+${resource}`;
  switch (event.kind) {
    case "acquire-invoked":
      return { ...event, call: own(event.call), resource, partOf: event.call };
    case "acquire-failed":
      return { ...event, call: own(event.call), resource };
    case "acquire-granted": {
      // The token belongs to the first resource.
      const { fencingToken, ...grant } = event;
      return { ...grant, call: own(event.call), hold: own(event.hold), resource };
    }
    case "extend-invoked":
    case "extend-granted":
    case "extend-failed":
    case "release-invoked":
    case "release-returned":
      return { ...event, call: own(event.call), hold: own(event.hold) };
    case "belief-ended":
      return { ...event, hold: own(event.hold) };
    default:
      return undefined;
  }
}
