/**
 * With fixed seeds, the explorer must find and shrink a violation when an assumption is lifted or a mutant
 * runs, and must find none otherwise.
 */
import { describe, expect, test } from "vitest";
import { type Allowance, ALLOWANCE_NAMES } from "../../../harness/model/plan/allowance.ts";
import {
  type Counterexample,
  counterexampleFrom,
} from "../../../harness/modes/explore/shrinking/counterexample.ts";
import { firstOutside } from "../../../harness/model/plan/envelope.ts";
import { exploreBlock, finalTally } from "../../../harness/modes/explore/explore-range.ts";
import {
  type GeneratorOptions,
  generateSchedule,
} from "../../../harness/modes/explore/schedules/generate-schedule.ts";
import type { FaultKind } from "../../../harness/model/faults/fault.ts";

const SCHEDULES_MAX = 10_000;
const ENVELOPE_SCHEDULES = 1_000;
const SEEDS = ["1", "2", "kleppmann"] as const;
const GENERATOR: GeneratorOptions = { seed: "1", allow: [], faultsMax: 6, strategy: "redlock" };

/** One of these faults must remain after shrinking. */
const CULPRITS: Readonly<Record<Allowance, readonly FaultKind[]>> = {
  "clock-jump": ["jump-clock"],
  drift: ["skew-clock"],
  suspend: ["suspend-worker"],
  "restart-empty": ["crash-node"],
  "power-loss": ["lose-power"],
  "fail-over": ["fail-over", "fail-back"],
  exchange: ["exchange-node"],
  eviction: ["evict-key"],
  flush: ["flush-node", "delete-key"],
  "stale-disk": ["crash-node"],
};

function find(options: GeneratorOptions): Counterexample {
  const { failedIndex } = finalTally(exploreBlock({ fromIndex: 0, toIndex: SCHEDULES_MAX }, options));
  if (failedIndex === undefined) throw new Error(`no violation in ${SCHEDULES_MAX} schedules`);
  const found = counterexampleFrom(generateSchedule(failedIndex, options), options);
  if (found === undefined) throw new Error(`the violation in schedule ${failedIndex} did not reproduce`);
  return found;
}

describe("the search", () => {
  describe.each(ALLOWANCE_NAMES)("with %s lifted", (allowance) => {
    test.each(SEEDS)("seed %s finds a violation with at most four faults", (seed) => {
      const allow = [allowance];
      const { plan, finding, isDeterministic, causes } = find({ ...GENERATOR, seed, allow });
      const kinds = plan.faults.map(({ fault }) => fault.kind);

      expect(finding.kind).toBe("unsafe");
      expect(isDeterministic).toBe(true);
      expect(plan.faults.length).toBeLessThanOrEqual(4);
      expect(firstOutside(plan, allow)).toBeUndefined();
      expect(CULPRITS[allowance].some((culprit) => kinds.includes(culprit))).toBe(true);
      expect(causes.at(-1)).toBe(finding.evidence.sentence);
    });
  });

  test.each(SEEDS)("seed %s finds nothing while the assumptions hold", (seed) => {
    const tally = finalTally(
      exploreBlock({ fromIndex: 0, toIndex: ENVELOPE_SCHEDULES }, { ...GENERATOR, seed }),
    );

    expect(tally).toMatchObject({ scheduleCount: ENVELOPE_SCHEDULES, failedIndex: undefined });
    expect(tally.vacuousCount).toBeLessThan(ENVELOPE_SCHEDULES / 10);
  });

  test.each(["mutant:no-validity-check", "mutant:no-undo", "mutant:plain-del"])(
    "finds %s while the assumptions hold",
    (strategy) => {
      expect(find({ ...GENERATOR, strategy }).isDeterministic).toBe(true);
    },
  );
});
