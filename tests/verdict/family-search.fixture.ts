/** The steps of `explore` that the tests of the family need, without its threads and its shrinking. */
import {
  createSimulatedBackend,
  simulateAny,
} from "../../harness/execution/simulation/whole-stack/whole-stack.ts";
import { checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { measuringForSearch } from "../../harness/modes/explore/measured-lock.ts";
import { safeguardProbes } from "../../harness/modes/explore/schedules/safeguard-probes.ts";
import type { ScheduleOptions } from "../../harness/modes/explore/schedules/search-schedule.ts";
import { conductNow } from "../../harness/runner/experiment.ts";
import { violationsOf } from "../../harness/verdict/violations.ts";

/** Returns the options of a search, and what the lab says about the lock. */
export function measure(lock: Pick<ScheduleOptions, "strategy" | "nodeCount" | "seed">) {
  const asked = { ...lock, allow: [], faultsMax: 6 };
  const notes: string[] = [];
  const experiment = measuringForSearch(asked, createSimulatedBackend(), (note) => notes.push(note));
  return { options: { ...asked, ...conductNow(experiment, simulateAny) }, notes };
}

/** The findings of the probes after which a lock should delete its key. */
export function missingCleanUps(options: ScheduleOptions) {
  return safeguardProbes(options).flatMap(({ plan, codes, evidence }) => {
    if (evidence === undefined) return [];
    const { causes, evaluation } = checkSchedule(plan, "safeguard");
    const seen = violationsOf(evaluation).flatMap((violation) => violation.evidence);
    if (!seen.some(({ code }) => code === evidence)) return [];
    return causes.filter(({ code }) => codes.some((sought) => sought === code));
  });
}
