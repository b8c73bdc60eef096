import { fc, test as property } from "@fast-check/vitest";
import { describe, expect, test } from "vitest";
import { mentioning } from "../../../src/message-facts.fixture.ts";
import { simulate } from "../../execution/simulation/engine/simulated-run.ts";
import type { Fault } from "../../model/faults/fault.ts";
import {
  applied,
  type At,
  down,
  failedAcquire,
  healed,
  historyOf,
  hold,
  keyDeleted,
  settled,
  up,
} from "../../model/history/history.fixture.ts";
import { readUntilMalformed } from "../../model/history/malformation.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { ALLOWANCE_NAMES } from "../../model/plan/allowance.ts";
import { checkHistory } from "./check-schedule.ts";
import { explainCauses } from "./shrinking/counterexample.ts";
import { generateSchedule, PROBE } from "./schedules/generate-schedule.ts";

const GENERATED = generateSchedule(0, { seed: "1", allow: [], faultsMax: 0, strategy: "redlock" });

function planWith(fault: Fault): RunPlan {
  return { ...GENERATED, faults: [{ id: "f1", when: { kind: "at", atMs: 0 }, fault }] };
}

const check = (events: readonly At[], plan: RunPlan = GENERATED) =>
  checkHistory(historyOf([...events, ...settled(9_000)], { workers: ["W1", "W2", PROBE] }), plan);

const W1 = hold("W1/1", { at: 10, nodes: "ABC" });
/** C came back too early, without the key, and votes for W2. */
const FORGETS = [down(100, "C"), up(150, "C")];
const W2 = hold("W2/1", { at: 200, nodes: "CDE", release: 300 });

describe("checkHistory", () => {
  test("overlapping leases rank first", () => {
    const { finding, isVacuous } = check([...W1, ...FORGETS, ...W2]);

    expect(finding).toMatchObject({ kind: "unsafe", checker: "declared" });
    expect(isVacuous).toBe(false);
  });

  test("reports danger if a rival could have won, although none tried", () => {
    expect(check([...W1, ...FORGETS]).finding).toMatchObject({ kind: "unsafe", checker: "danger" });
  });

  test("an undisturbed hold has no finding", () => {
    const { finding, isVacuous } = check(hold("W1/1", { at: 10, release: 100 }));

    expect(finding).toBeUndefined();
    expect(isVacuous).toBe(true);
  });

  test("a probe that gets no grant after all faults have ended is late", () => {
    const probe = failedAcquire(`${PROBE}#1`, { at: 6_000, returned: 8_000, waitMs: 2_000 });

    expect(check(probe).finding?.kind).toBe("late");
  });

  test("a probe during a fault proves nothing", () => {
    const probe = failedAcquire(`${PROBE}#1`, { at: 6_000, returned: 8_000, waitMs: 2_000, code: "aborted" });

    expect(check(probe).finding).toMatchObject({ checker: "recovery" });
    expect(check([...probe, applied(5_000, "f1", "A"), healed(7_000, "f1")]).finding).toBeUndefined();
  });

  test("a planned manual delete is not a finding, but another bare DEL is", () => {
    const events = [
      ...hold("W1/1", { at: 10, nodes: "ABCDE" }),
      applied(50, "f1", "A"),
      keyDeleted(50, "A", "W1/1", { claim: null }),
    ];

    expect(check(events).finding).toMatchObject({ kind: "unsafe", checker: "hygiene" });
    const byHand = planWith({ kind: "delete-key", node: "A", resource: "orders" });
    expect(check(events, byHand).finding).toBeUndefined();
    const another = keyDeleted(60, "B", "W1/1", { claim: null });
    expect(check([...events, another], byHand).finding?.evidence.code).toBe("foreign-change");
  });

  test("counts only the faults that were applied", () => {
    const plan = planWith({ kind: "stall-node", node: "A", forMs: 10 });

    expect(check([applied(5, "f1", "A")], plan).applied).toEqual([{ kind: "stall-node", isRelevant: false }]);
    expect(check([], plan).applied).toEqual([]);
  });
});

describe("explainCauses", () => {
  test("lists the grant, the lost key and its cause, the second grant and the result", () => {
    const { history, finding } = check([...W1, ...FORGETS, ...W2]);
    if (finding === undefined) throw new Error("nothing was found");

    expect(explainCauses(history, finding)).toEqual([
      mentioning("W1", "orders", "A, B and C", 10, 993),
      mentioning("C", 100, "crashed", "restarted empty"),
      mentioning("W2", "orders", "C, D and E", 200, 300),
      finding.evidence.sentence,
    ]);
  });
});

describe("checkSchedule", () => {
  property.prop([fc.nat(), fc.subarray([...ALLOWANCE_NAMES])])(
    "every simulated history is well-formed",
    (index, allow) => {
      const plan = generateSchedule(index, { seed: "whole", allow, faultsMax: 8, strategy: "redlock" });
      expect(readUntilMalformed(simulate(plan))).toBeUndefined();
    },
  );
});
