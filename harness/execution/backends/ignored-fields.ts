/**
 * The fields of a fault that a backend cannot act on. For example, `misroutes` needs sockets, and the simulated
 * procedures have none. The test kit refuses such a field. A scenario or a stored schedule may run on any backend and
 * lock, so its result names the field in a note.
 * What a backend refuses in every plan is in capabilities.ts.
 */
import type { Fault, FaultOf } from "../../model/faults/fault.ts";
import { isForeignLock, isInProcessLock, isWholeStack } from "../../model/locks/libraries.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import type { Backend } from "./backend.ts";

type Run = Pick<RunPlan, "strategy" | "settings" | "workload"> & Pick<Backend, "isDeterministic">;

/** A field, and why it has no effect. */
export type Ignored = readonly [field: string, reason: string];

export const NO_SOCKETS =
  'a built-in strategy is simulated without a Redis client. Use the strategy "coordinator" or your own lock';

/** One sentence for each field of these faults that has no effect. */
export function ignoredFieldSentences(faults: readonly Fault[], run: Run): readonly string[] {
  const sentences = faults.flatMap((fault) =>
    ignoredFieldsOf(fault, run).map(
      ([field, reason]) => `${field} of ${fault.kind} has no effect: ${reason}.`,
    ),
  );
  return [...new Set(sentences)];
}

function ignoredFieldsOf(
  fault: Fault,
  { strategy, settings, workload, isDeterministic }: Run,
): readonly Ignored[] {
  const isProcedures = isDeterministic && !isWholeStack(strategy);
  switch (fault.kind) {
    case "pause-worker":
      return ignoredInPause(fault, {
        isProcedures,
        canChooseOrder: isDeterministic || isInProcessLock(strategy),
      });
    case "cut-link":
      if (fault.misroutes !== true) return [];
      if (fault.how === "lose")
        return [["misroutes", 'only a refused address can lead elsewhere. Use how: "refuse"']];
      return ignoredIf(isProcedures, "misroutes", NO_SOCKETS);
    case "crash-node":
    case "lose-power":
      return (["snapshotAgeMs", "persistence"] as const).flatMap((field) =>
        ignoredIf(
          fault[field] !== undefined && fault.downForMs === undefined,
          field,
          "the node never restarts. Set downForMs",
        ),
      );
    case "fail-back":
      return ignoredIf(
        fault.snapshotAgeMs !== undefined && (fault.replica ?? 1) !== 1,
        "replica",
        "with snapshotAgeMs, the node has only its first replica. Remove replica",
      );
    case "rewind-counter":
      if (isForeignLock(strategy)) return [["lostCount", `${strategy} does not use the lab's counter`]];
      return ignoredIf(
        !settings.fencing && workload === undefined,
        "lostCount",
        "no worker needs a token. Set fencing",
      );
    default:
      return [];
  }
}

function ignoredInPause(
  fault: FaultOf<"pause-worker">,
  { isProcedures, canChooseOrder }: Readonly<Record<"isProcedures" | "canChooseOrder", boolean>>,
): readonly Ignored[] {
  return [
    ...ignoredIf(isProcedures && fault.delaysWrites === true, "delaysWrites", NO_SOCKETS),
    ...ignoredIf(
      isProcedures && fault.resumeWith === "caller",
      'resumeWith: "caller"',
      `it acts like "replies", because ${NO_SOCKETS}`,
    ),
    ...ignoredIf(
      !canChooseOrder && fault.resumeWith === "replies",
      'resumeWith: "replies"',
      "the lab cannot choose what a real process handles first. Use the simulated backend",
    ),
  ];
}

export const ignoredIf = (isIgnored: boolean, ...ignored: Ignored): readonly Ignored[] =>
  isIgnored ? [ignored] : [];
