import { faultDurationMs, type PlannedFault } from "../../model/faults/fault.ts";
import type { HistoryEvent } from "../../model/history/event.ts";
import { at } from "../../model/plan/builders.ts";

/**
 * The time at which a fault begins, if the plan fixes it: directly, or through the start or end of such a fault.
 * It is `undefined` if the fault waits for a worker or a node.
 */
export function fixedTimeOf(planned: PlannedFault, faults: readonly PlannedFault[]): number | undefined {
  const { when } = planned;
  if (when.kind === "at") return when.atMs;
  if (when.kind !== "after" || when.since !== undefined) return undefined;
  const others = faults.filter((other) => other !== planned);
  const cause = others.find(({ id }) => id === when.event.fault);
  const causeMs = cause && fixedTimeOf(cause, others);
  if (cause === undefined || causeMs === undefined) return undefined;
  const lastsMs = when.event.kind === "fault-healed" ? (faultDurationMs(cause.fault) ?? 0) : 0;
  return causeMs + lastsMs + (when.delayMs ?? 0);
}

/** Gives each fault that waits for a worker or a node the time at which it began in a run. */
export function withTimesOf(
  events: readonly HistoryEvent[],
  faults: readonly PlannedFault[],
): readonly PlannedFault[] {
  return faults.map((planned) => {
    if (fixedTimeOf(planned, faults) !== undefined) return planned;
    const began = events.find((event) => event.kind === "fault-applied" && event.fault === planned.id);
    return began === undefined ? planned : { ...planned, when: at(Math.round(began.atMs)) };
  });
}
