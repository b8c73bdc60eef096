/** Bounds and coverage of the exhaustive search. */
import type { FaultKind } from "../../../model/faults/fault.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import type { SearchRules } from "../shrinking/counterexample.ts";

export interface Bound extends SearchRules {
  /** Five nodes are searched with faults only. */
  readonly nodeCount: 3 | 5;
  /** Maximum number of faults; each is tried at every event boundary. */
  readonly faultsMax: number;
  /** Maximum number of late or lost messages. */
  readonly lateOrLostMax: number;
  /** Tries both arrival orders of concurrent messages to one node. */
  readonly everyOrder: boolean;
  readonly strategy: string;
}

/** Results for one start time of the second worker. */
export interface StartTally {
  readonly scheduleCount: number;
  readonly vacuousCount: number;
  readonly faults: Readonly<Partial<Record<FaultKind, number>>>;
  /** The first failing schedule, which ends the search from this start. */
  readonly failed: RunPlan | undefined;
}

/** The bounds of one search, cheapest first. */
export function boundsOf({
  faultsMax,
  messagesMax,
  ...same
}: SearchRules & {
  readonly faultsMax: number;
  readonly messagesMax: number;
  readonly strategy: string;
}): readonly Bound[] {
  const asSent = { everyOrder: false, ...same };
  const inEveryOrder = { everyOrder: true, ...same };
  const singleMax = Math.min(1, messagesMax);
  return [
    { nodeCount: 3, faultsMax: 0, lateOrLostMax: singleMax, ...inEveryOrder },
    ...(messagesMax > singleMax
      ? [{ nodeCount: 3, faultsMax: 0, lateOrLostMax: messagesMax, ...asSent } as const]
      : []),
    ...(faultsMax === 0
      ? []
      : ([
          { nodeCount: 5, faultsMax, lateOrLostMax: 0, ...asSent },
          { nodeCount: 3, faultsMax, lateOrLostMax: 0, ...inEveryOrder },
        ] as const)),
    ...(faultsMax === 0 || singleMax === 0
      ? []
      : [{ nodeCount: 3, faultsMax, lateOrLostMax: singleMax, ...asSent } as const]),
  ];
}
