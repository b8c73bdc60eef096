import { faultDurationMs, type PlannedFault } from "../../model/faults/fault.ts";
import type { HistoryEvent } from "../../model/history/event.ts";
import { at } from "../../model/plan/builders.ts";
import { CARRIED_NAMES } from "../../model/plan/plan-schema.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";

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

/**
 * The time at which a lease should begin, so that the fault hits it:
 * - For a fault with a fixed time, that time.
 * - For a fault that soon follows a first grant, 0. It hits that lease whenever the lease begins.
 * - For a fault that follows a later grant, or comes after the first lease, the time is taken from `events`.
 */
export function aimOf(
  planned: PlannedFault,
  { faults, settings: { ttlMs } }: RunPlan,
  events: readonly HistoryEvent[],
): number {
  const { id, when } = planned;
  const fixedMs = fixedTimeOf(planned, faults);
  if (fixedMs !== undefined || when.kind !== "after") return fixedMs ?? 0;
  const { event, nth = 1, delayMs = 0 } = when;
  const beganMs = Math.round(
    events.find((one) => one.kind === "fault-applied" && one.fault === id)?.atMs ?? 0,
  );
  if (event.kind === "acquire-granted" && delayMs < ttlMs)
    return nth === 1 ? 0 : Math.max(0, beganMs - delayMs);
  const followsWorker = CARRIED_NAMES[event.kind].includes("worker") && delayMs < ttlMs;
  return followsWorker || beganMs < ttlMs ? 0 : beganMs;
}

/** The faults with a fixed time that are in force just before `atMs`. Those at 0 ms come before any worker. */
export function inForceBefore(atMs: number, faults: readonly PlannedFault[]): readonly PlannedFault[] {
  return faults.filter((planned) => {
    const fromMs = fixedTimeOf(planned, faults) ?? Infinity;
    return (fromMs === 0 || fromMs < atMs) && atMs <= fromMs + (faultDurationMs(planned.fault) ?? Infinity);
  });
}

interface Recorded {
  readonly events: readonly HistoryEvent[];
}

/** The time of a grant varies by up to this much between runs, so a smaller difference does not count. */
const TOLERANCE_MS = 10;

/**
 * Suppose that a test restarts A at W1's first grant, and B at 1,500 ms. If W1 acquired second, both restarts would fall
 * into one lease, which the test did not ask for. This tells whether a run has two such faults closer than any usual run.
 */
export function bringsFaultsCloser(run: Recorded, usual: readonly Recorded[], { faults }: RunPlan): boolean {
  const fixedMs = faults.flatMap((planned) => fixedTimeOf(planned, faults) ?? []);
  return faults
    .filter((planned) => fixedTimeOf(planned, faults) === undefined)
    .some(({ id }) =>
      fixedMs.some((atMs) => {
        const distanceMs = ({ events }: Recorded): number =>
          Math.abs(
            (events.find((event) => event.kind === "fault-applied" && event.fault === id)?.atMs ?? Infinity) -
              atMs,
          );
        return distanceMs(run) + TOLERANCE_MS < Math.min(...usual.map(distanceMs));
      }),
    );
}
