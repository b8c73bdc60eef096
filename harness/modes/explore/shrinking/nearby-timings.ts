/**
 * A race depends on fractions of a millisecond. If a new release or a changed lock moves a message a little, a stored
 * counterexample can stop failing although its bug remains. These schedules differ from it only in such timings.
 */
import type { Trigger } from "../../../model/faults/trigger.ts";
import { assumptionBrokenBy, firstOutside } from "../../../model/plan/envelope.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { RandomStream } from "../../../model/random-stream.ts";
import { isValidPlan } from "./shrink-schedule.ts";

const NEARBY_COUNT = 60;
/** From less than a simulated round trip to several. */
const SHIFTS_MS = [0, 1, 2, 4, 8, 16];

/** Always the same for one plan. None breaks an assumption that the plan keeps. */
export function nearbySchedules(plan: RunPlan): readonly RunPlan[] {
  const allow = plan.faults.flatMap((planned) => assumptionBrokenBy(planned, plan) ?? []);
  return Array.from({ length: NEARBY_COUNT }, (_, index) => {
    const seed = `nearby-${index + 1}`;
    const random = RandomStream.fromSeed(plan.seed).fork(seed);
    const mostMs = SHIFTS_MS[index % SHIFTS_MS.length] ?? 0;
    const moved = (trigger: Trigger): Trigger => shifted(trigger, random.below(2 * mostMs + 1) - mostMs);
    return {
      ...plan,
      // The seed decides the latency of each message.
      seed,
      workers: plan.workers.map((worker) => ({ ...worker, startWhen: moved(worker.startWhen) })),
      faults: plan.faults.map((planned) => ({ ...planned, when: moved(planned.when) })),
    };
  }).filter((nearby) => firstOutside(nearby, allow) === undefined && isValidPlan(nearby));
}

function shifted(trigger: Trigger, byMs: number): Trigger {
  if (trigger.kind === "at") return { ...trigger, atMs: Math.max(0, trigger.atMs + byMs) };
  return trigger.kind === "after"
    ? { ...trigger, delayMs: Math.max(0, (trigger.delayMs ?? 0) + byMs) }
    : trigger;
}
