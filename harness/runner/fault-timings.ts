/** Compares when each fault of a run was due with when it really began and ended. */
import type { SpanMs } from "../evidence/moment.ts";
import { faultDurationMs, type PlannedFault, withLeader } from "../model/faults/fault.ts";
import { matchesPattern, type Trigger } from "../model/faults/trigger.ts";
import type { HistoryEvent, WorkerId } from "../model/history/event.ts";
import { eventsOf } from "../model/history/events-of.ts";
import type { History } from "../model/history/history.ts";
import type { RunPlan } from "../model/plan/run-plan.ts";

/** A time is `Infinity` if it never came. */
export interface FaultTiming extends Pick<PlannedFault, "id" | "fault"> {
  readonly planned: SpanMs;
  readonly actual: SpanMs;
  /** The event from which its time counts, if any. */
  readonly trigger: HistoryEvent | undefined;
  readonly when: Trigger;
}

export interface TimedRun {
  readonly plan: RunPlan;
  readonly history: History;
  readonly timings: readonly FaultTiming[];
}

export const msText = (ms: number): string => `${Math.round(ms)} ms`;

/** Leaves out the faults that were never due. */
export function faultTimings(faults: readonly PlannedFault[], history: History): readonly FaultTiming[] {
  return faults.flatMap(({ id, when, fault }) => {
    const applied = eventsOf(history, "fault-applied").find((event) => event.fault === id);
    const healed = eventsOf(history, "fault-healed").find((event) => event.fault === id);
    const actual = { fromMs: applied?.atMs ?? Infinity, toMs: healed?.atMs ?? Infinity };
    const trigger = triggerOf(when, history);
    const fromMs = Math.min(dueMsOf(when, trigger), actual.fromMs);
    if (fromMs === Infinity) return [];
    const planned = { fromMs, toMs: fromMs + (faultDurationMs(fault) ?? Infinity) };
    const [node] = applied?.nodes ?? [];
    return {
      id,
      fault: node === undefined ? fault : withLeader(fault, node),
      planned,
      actual,
      trigger,
      when,
    };
  });
}

function triggerOf(when: Trigger, { events }: History): HistoryEvent | undefined {
  if (when.kind !== "after") return undefined;
  const { since, event: pattern, nth = 1 } = when;
  const first =
    since === undefined ? -1 : (events.find((one) => matchesPattern(one, since))?.seq ?? Infinity);
  return events.filter((event) => event.seq > first && matchesPattern(event, pattern))[nth - 1];
}

function dueMsOf(when: Trigger, trigger: HistoryEvent | undefined): number {
  if (when.kind === "at") return when.atMs + (when.calmWithinMs ?? 0);
  // A worker waits for a fault that is planned before its next step, so that fault is never late.
  return when.kind === "after" && trigger !== undefined ? trigger.atMs + (when.delayMs ?? 0) : Infinity;
}

/**
 * A fault that waits for another one inherits its delay, as in a rolling restart. This moves each planned time back by
 * the delays that were inherited after `sinceMs`.
 */
export function withoutInheritedDelays(
  timings: readonly FaultTiming[],
  sinceMs: number,
): readonly FaultTiming[] {
  const inheritedMs = ({ trigger }: FaultTiming): number => {
    if ((trigger?.kind !== "fault-applied" && trigger?.kind !== "fault-healed") || trigger.atMs <= sinceMs)
      return 0;
    // The recursion ends, because each step leads to a fault that was applied earlier.
    const cause = timings.find(({ id }) => id === trigger.fault);
    if (cause === undefined) return 0;
    const dueMs = trigger.kind === "fault-applied" ? cause.planned.fromMs : cause.planned.toMs;
    return Math.min(Math.max(0, trigger.atMs - dueMs) + inheritedMs(cause), trigger.atMs - sinceMs);
  };
  return timings.map((timing) => moved(timing, -inheritedMs(timing)));
}

/**
 * A plan may start a worker at 0 ms and aim a fault at its lease at 30 ms. If the worker starts at 50 ms, the fault
 * belongs at 80 ms. This moves the planned time of each such fault by the worker's delay.
 */
export function afterStartOf(worker: WorkerId, { plan, history, timings }: TimedRun): readonly FaultTiming[] {
  const start = plan.workers.find(({ id }) => id === worker)?.startWhen;
  const started = eventsOf(history, "acquire-invoked").find((event) => event.worker === worker);
  if (start?.kind !== "at" || start.calmWithinMs !== undefined || started === undefined) return timings;
  return timings.map((timing) =>
    timing.when.kind === "at" && timing.when.atMs > start.atMs
      ? moved(timing, started.atMs - start.atMs)
      : timing,
  );
}

function moved(timing: FaultTiming, byMs: number): FaultTiming {
  const { fromMs, toMs } = timing.planned;
  return { ...timing, planned: { fromMs: fromMs + byMs, toMs: toMs + byMs } };
}
