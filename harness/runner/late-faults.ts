/**
 * On a busy machine, a restart that was planned to take 200 ms can take a second. The holder has released by then, so even
 * a lock without a defence would pass. Such a run did not test its fault.
 */
import { type Hold, holdsOf } from "../evidence/leases/holds.ts";
import { matchesPattern, type Trigger } from "../model/faults/trigger.ts";
import { eventsOf } from "../model/history/events-of.ts";
import type { History } from "../model/history/history.ts";
import type { RunPlan } from "../model/plan/run-plan.ts";

/** A fault that is planned for this last share of the TTL before a release can miss the hold on any machine. */
const MARGIN_SHARE = 0.3;

/** Describes the first fault on a node that was planned to take effect within a hold, and took effect after it. */
export function lateFault({ faults, settings }: RunPlan, history: History): string | undefined {
  for (const { id, when, fault } of faults) {
    const applied = eventsOf(history, "fault-applied").find((event) => event.fault === id);
    const dueMs = dueMsOf(when, history);
    if (!("node" in fault) || applied === undefined || dueMs === undefined) continue;
    const downForMs = "downForMs" in fault ? fault.downForMs : undefined;
    // A node that has lost its keys does its harm when it is back.
    const effect =
      downForMs === undefined
        ? applied
        : eventsOf(history, "fault-healed").find((event) => event.fault === id);
    const plannedMs = dueMs + (downForMs ?? 0);
    const hold = holdsOf(history).findLast(({ granted }) => granted.atMs <= dueMs);
    if (hold === undefined || effect === undefined || isOutOfReach(hold, faults, history)) continue;
    const endMs = hold.believedUntil.atMs;
    if (plannedMs + MARGIN_SHARE * settings.ttlMs > endMs || effect.atMs < endMs) continue;
    return (
      `The fault ${id} took ${Math.round(effect.atMs - plannedMs)} ms longer than planned, so it missed ${hold.worker}'s lease. ` +
      "Raise ttlMs, or use a less busy machine."
    );
  }
  return undefined;
}

/** Whether so many of the holder's keys are on nodes without a fault that no timing could have let a rival in. */
function isOutOfReach({ value }: Hold, faults: RunPlan["faults"], history: History): boolean {
  const { nodes, quorum } = history.header;
  const open = nodes.filter(
    (node) =>
      faults.some(({ fault }) => "node" in fault && fault.node === node) ||
      !eventsOf(history, "key-set").some((key) => key.node === node && key.value === value),
  );
  return open.length < quorum;
}

function dueMsOf(when: Trigger, { events }: History): number | undefined {
  if (when.kind === "at") return when.atMs;
  if (when.kind !== "after" || when.since !== undefined) return undefined;
  const trigger = events.filter((event) => matchesPattern(event, when.event))[(when.nth ?? 1) - 1];
  return trigger && trigger.atMs + (when.delayMs ?? 0);
}
