/** `explore`, `chaos` and the audit of a capture name the same causes for one lock, and accuse no correct lock. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { evaluateChaos } from "../../harness/modes/chaos/judging/verdict.ts";
import { checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { generateSchedule } from "../../harness/modes/explore/schedules/generate-schedule.ts";
import type { PlannedFault } from "../../harness/model/faults/fault.ts";
import { at, planWorker } from "../../harness/model/plan/builders.ts";
import type { WorkerPlan } from "../../harness/model/workload/worker-plan.ts";
import { diagnoseRun } from "../../harness/verdict/findings.ts";
import {
  A,
  audit,
  C,
  QUIET_START,
  sent,
  summary,
  take,
} from "../../harness/modes/capture/capture.fixture.ts";
import { leadsTo, withoutSymptoms } from "../../harness/verdict/causes/cause.ts";
import { useRig } from "../execution/local/lab-rig.fixture.ts";
import { useLockFolder } from "../execution/whole-stack/locks.fixture.ts";
import { LOCKS } from "./locks.fixture.ts";
import { record, TURN_COUNT } from "./recording.fixture.ts";

const rig = useRig();
const { write } = useLockFolder();
const SOURCE = readFileSync(new URL("locks.fixture.ts", import.meta.url), "utf8");

const SLOW_REPLIES: PlannedFault = {
  id: "slow",
  when: at(100),
  fault: {
    kind: "slow-link",
    workers: ["W1"],
    nodes: ["A"],
    direction: "reply",
    latencyMs: 300,
    forMs: 2000,
  },
};
const SUCCESSOR = { startWhen: at(600), workMs: 300 };
/** W1 is late, and its successor is another process or a caller in its own. In the last two, W1's release or renewal is slow. */
const SCHEDULES: readonly (readonly [readonly Partial<WorkerPlan>[], ...PlannedFault[]])[] = [
  [[{ workMs: 700, extendMs: 500 }, SUCCESSOR]],
  [[{ workMs: 700, client: { callers: [{ delayMs: 600, resources: ["orders"] }] } }]],
  [[{ workMs: 400 }, SUCCESSOR], SLOW_REPLIES],
  [[{ workMs: 400, extendMs: 500 }, SUCCESSOR], SLOW_REPLIES],
];

const codesOf = (found: readonly { readonly code: string }[]) => [...new Set(found.map(({ code }) => code))];

const answerOf = (outcome: string, found: readonly { readonly code: string }[]) =>
  outcome === "inconclusive" ? ["cannot tell", ...codesOf(found)] : codesOf(found);

function explore(name: string) {
  const strategy = write(
    `${name}.ts`,
    `${SOURCE}\nexport const create = ({ urls }) => openLock("${name}", urls[0]);`,
  );
  const base = generateSchedule(0, { seed: "1", allow: [], faultsMax: 0, strategy, nodeCount: 1 });
  const settings = { ...base.settings, ttlMs: 500, nodeTimeoutMs: 50, checkBeforeWrite: false };
  const causes = SCHEDULES.flatMap(([plans, ...faults]) => {
    const workers = plans.map((plan, index) =>
      planWorker(`W${index + 1}`, settings, { startWhen: at(0), ...plan }),
    );
    const checked = checkSchedule({ ...base, settings, workers, faults });
    if (checked.causes.length === 0) expect(checked.finding).toBeUndefined();
    return checked.causes;
  });
  return codesOf(
    withoutSymptoms(causes).filter(({ code }) => !causes.some((one) => leadsTo(one.code, code))),
  );
}

describe.each(Object.entries(LOCKS))("%s", (name, { causes }) => {
  test("in explore", () => {
    if (causes.includes("cannot tell")) expect(() => explore(name)).toThrow(/SUBSTR/i);
    else expect(explore(name)).toEqual(causes);
  });

  test("in chaos and in a capture", async () => {
    const { chaos, calmCapture, capture } = await record(name, rig);
    const run = evaluateChaos(chaos);
    const bugs = diagnoseRun(run).filter(({ severity }) => severity === "bug");
    expect.soft(answerOf(run.outcome, bugs), `chaos: ${run.reason}`).toEqual(causes);
    expect.soft(run.outcome === "matched").toBe(causes.length === 0);

    for (const text of [calmCapture, capture]) {
      const { outcome, findings, reason } = audit([text], { failOn: "bug" });
      // The paused holder is late with every lock. A capture also lists a constant value that nothing compares.
      const aside = ["late-holder", ...(name === "constant-del" ? ["constant-value"] : [])];
      const mistakes = findings.filter(({ level, code }) => /harm|bug/.test(level) && !aside.includes(code));
      expect.soft(answerOf(outcome, mistakes), `capture: ${reason}`).toEqual(causes);
    }
    if (causes.length === 0)
      expect(audit([calmCapture])).toMatchObject({
        findings: [],
        locks: [{ holdCount: TURN_COUNT, refusedCount: TURN_COUNT }],
      });
  });
});

test.each([
  ["DUMP lock", ["matched", "bug unchecked-delete"]],
  ["BITOP OR lock other", ["inconclusive", "undecided unknown-command", "bug unchecked-delete"]],
])("in a capture, another host's %s does not excuse a plain DEL", (command, expected) => {
  const lines = [QUIET_START, take(0, A, "a1"), sent(10, C, command), sent(50, A, "DEL lock")];

  expect(summary(audit(lines))).toEqual(expected);
});
