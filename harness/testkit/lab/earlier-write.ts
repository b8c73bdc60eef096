/**
 * With `appendfsync everysec`, an idle Redis syncs the first write at once, and the next writes up to a second later.
 * A power loss at the first grant would therefore lose nothing, although it loses almost any later grant. So a *neighbour*
 * locks another resource just before the workers start. The first lease is then as unsafe as on a busy server.
 */
import type { Backend } from "../../execution/backends/backend.ts";
import type { Trigger } from "../../model/faults/trigger.ts";
import { planWorker } from "../../model/plan/builders.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { SECOND_MS } from "../../model/time-units.ts";

const NEIGHBOUR = "neighbour";
/** Enough for the neighbour to acquire and release. */
const AHEAD_MS = { simulated: 20, real: 50 } as const;
const WORK_MS = 6;

/** Returns the plan unchanged if no power loss depends on the time of a sync. */
export function withEarlierWrite(
  plan: RunPlan,
  backend: Pick<Backend, "isDeterministic" | "whyNot">,
): RunPlan {
  const { settings, faults, workers } = plan;
  const [first] = workers
    .map(({ startWhen }) => startWhen)
    .filter((when) => offsetMsOf(when) !== undefined)
    .sort((left, right) => Number(offsetMsOf(left)) - Number(offsetMsOf(right)));
  const isNeeded =
    settings.persistence === "aof-everysec" && faults.some(({ fault }) => fault.kind === "lose-power");
  if (!isNeeded || first === undefined) return plan;
  const aheadMs = AHEAD_MS[backend.isDeterministic ? "simulated" : "real"];
  const delayMs = Math.max(0, aheadMs - Number(offsetMsOf(first)));
  const startWhen = moved(first, delayMs - aheadMs);
  const extended: RunPlan = {
    ...plan,
    workers: [
      ...workers.map((one) => ({ ...one, startWhen: afterNeighbour(moved(one.startWhen, delayMs)) })),
      planWorker(NEIGHBOUR, settings, { startWhen, resource: NEIGHBOUR, workMs: WORK_MS }),
    ],
    faults: faults.map((planned) => ({ ...planned, when: afterNeighbour(planned.when) })),
    // A new second begins while the neighbour works. Its release is then synced, and the next sync is almost a second away.
    ...(backend.isDeterministic && {
      clockPhaseMs: SECOND_MS - 1 - (Math.floor(Number(offsetMsOf(startWhen)) + WORK_MS) % SECOND_MS),
    }),
  };
  return backend.whyNot(extended) === undefined ? extended : plan;
}

/** The delay of a start that waits only for the clock or for a fault. */
function offsetMsOf(when: Trigger): number | undefined {
  if (when.kind === "at") return when.atMs;
  return when.kind === "after" && when.event.fault !== undefined ? (when.delayMs ?? 0) : undefined;
}

function moved(when: Trigger, byMs: number): Trigger {
  const offsetMs = offsetMsOf(when);
  if (offsetMs === undefined) return when;
  if (when.kind === "at") return { ...when, atMs: offsetMs + byMs };
  return when.kind === "after" ? { ...when, delayMs: offsetMs + byMs } : when;
}

/** A trigger that waits for any worker must not fire on the neighbour's events. */
function afterNeighbour(when: Trigger): Trigger {
  if (when.kind !== "after") return when;
  const waitsForAnyWorker = when.event.worker === undefined && when.event.fault === undefined;
  if (!waitsForAnyWorker || when.since !== undefined) return when;
  if (when.event.kind === "acquire-granted") return { ...when, nth: (when.nth ?? 1) + 1 };
  return { ...when, since: { kind: "worker-finished", worker: NEIGHBOUR } };
}
