import { describe, expect, test } from "vitest";
import { Lane } from "../../../execution/backends/real/lane.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { fromEvidence } from "../../../verdict/findings.ts";
import { type CheckedSchedule, checkSchedule } from "../check-schedule.ts";
import { generateSchedule } from "../schedules/generate-schedule.ts";
import { Confirmations } from "./confirmations.ts";
import { InterruptedError } from "../../../model/errors.ts";

const plan = generateSchedule(0, { seed: "1", allow: [], faultsMax: 0, strategy: "redlock" });
const PASSED = checkSchedule(plan);
const evidence = { code: "lease-overlap", sentence: "two leases overlapped", fromMs: 0, toMs: 1, seqs: [] };
const FAILED: CheckedSchedule = {
  ...PASSED,
  finding: { kind: "unsafe", checker: "declared", evidence },
  causes: [fromEvidence(evidence, PASSED)],
};

async function run({ inLane = FAILED, anew = FAILED, isStuck = false }, confirmations = new Confirmations()) {
  const lane = Object.assign(new Lane([]), { hasReused: true });
  const repeats: RunPlan[] = [];
  const executed = await confirmations.run({ index: 0, plan }, lane, async (schedule, used) => {
    if (isStuck) lane.stuckWorkers.add("W1");
    if (used === undefined) repeats.push(schedule.plan);
    return { ...schedule, checked: used === undefined ? anew : inLane };
  });
  return { repeats, finding: confirmations.settle(executed).checked.finding };
}

describe("Confirmations", () => {
  test("repeats no pass, and each cause only until it has recurred", async () => {
    const shared = new Confirmations();
    expect(await run({ inLane: PASSED }, shared)).toEqual({ repeats: [], finding: undefined });
    expect(await run({}, shared)).toEqual({ repeats: [plan], finding: FAILED.finding });
    expect(await run({}, shared)).toEqual({ repeats: [], finding: FAILED.finding });
  });

  test("an interrupted repeat keeps the failure", async () => {
    const lane = Object.assign(new Lane([]), { hasReused: true });
    const { checked } = await new Confirmations().run({ index: 0, plan }, lane, async (schedule, used) => {
      if (used === undefined) throw new InterruptedError("stopped");
      return { ...schedule, checked: FAILED };
    });
    expect(checked).toBe(FAILED);
  });

  test("a failure that does not recur is undecided, and says what was seen", async () => {
    const { finding } = await run({ anew: PASSED });
    expect(finding?.kind).toBe("unchecked");
    expect(finding?.evidence.sentence).toContain(evidence.sentence);
  });

  test.each([
    ["unsafe", FAILED],
    ["unchecked", PASSED],
  ])("a worker that stays stuck is probed anew, and gives %s", async (kind, anew) => {
    const { repeats, finding } = await run({ inLane: PASSED, anew, isStuck: true });
    expect(repeats[0]?.workers[0]?.probesAfterMs).toBeGreaterThan(0);
    expect(finding?.kind).toBe(kind);
  });
});
