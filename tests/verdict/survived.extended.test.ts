/** Whatever a lock's design, a fault does not count as survived if a violation occurred while it was active. */
import { expect, test } from "vitest";
import type { CheckedSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { checkIndex } from "../../harness/modes/explore/schedules/search-schedule.ts";
import { situationOf } from "../../harness/model/faults/situation-of.ts";
import { SITUATIONS } from "../../harness/model/faults/situations.ts";
import { eventsOf } from "../../harness/model/history/events-of.ts";
import { exposureOf } from "../../harness/verdict/exposure.ts";
import { lastingFaults } from "../../harness/verdict/relevant-faults.ts";
import { violationsOf } from "../../harness/verdict/violations.ts";
import { sample } from "../sample.ts";
import { measure } from "../locks/search.fixture.ts";
import { drawMember, type Trait } from "../locks/family.fixture.ts";
import { useFamily } from "../locks/modules.fixture.ts";

const TESTED: readonly (readonly [Trait])[] = [["correct"], ["get-then-del"], ["check-then-set"]];
const SCHEDULE_COUNT = 20;
const MILD_FAULTS = [
  "slow-link",
  "cut-link",
  "lossy-link",
  "reset-link",
  "errors",
  "stall",
  "short-pause",
] as const;

const moduleOf = useFamily();

/** The situation of each fault that was never active during a violation. */
function cleanSituations({ history, plan, evaluation }: CheckedSchedule) {
  const evidence = violationsOf(evaluation).flatMap((violation) => violation.evidence);
  const clean = eventsOf(history, "fault-applied").filter(({ fault, atMs, forMs = 0 }) => {
    const healed = eventsOf(history, "fault-healed").find((event) => event.fault === fault);
    const endMs = healed?.atMs ?? (lastingFaults(plan).has(fault) ? Infinity : atMs + forMs);
    return evidence.every(({ fromMs, toMs }) => toMs < atMs || endMs < fromMs);
  });
  return clean.map((event) => situationOf(event, { header: history.header, plan }));
}

test.each(sample(["get-then-del"], TESTED))("%s", (trait) => {
  const member = drawMember(trait, "1");
  const { options } = measure({ strategy: moduleOf(member), nodeCount: member.nodes, seed: "1" });
  for (let index = 0; index < SCHEDULE_COUNT; index++) {
    const checked = checkIndex(index, options);
    const { history, plan, evaluation } = checked;
    // With fencing, two holders are no harm.
    if (history.header.fencing) continue;
    const { situations } = exposureOf({ history, plan, checkers: evaluation.checkers });
    const clean = cleanSituations(checked);
    for (const name of MILD_FAULTS) {
      const { met = 0, harmed = 0 } = situations[name] ?? {};
      const cleanCount = clean.filter((one) => one === name).length;
      expect(met - harmed, `${SITUATIONS[name].words} in schedule ${index}`).toBeLessThanOrEqual(cleanCount);
    }
  }
});
