/** `run`, `explore`, `judge` and `useLab` judge the same plan alike, also where only a rival can decide. */
import { describe, expect, test } from "vitest";
import { createBackend } from "../../harness/execution/create-backend.ts";
import type { RunPlan } from "../../harness/model/plan/run-plan.ts";
import { checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { conduct } from "../../harness/runner/experiment.ts";
import { judging, type PlanStandard } from "../../harness/runner/judge-plan.ts";
import { checkerResults, invalid } from "../../harness/verdict/run-result.fixture.ts";
import { runOne } from "../../harness/runner/run-one.ts";
import { judge } from "../../harness/testkit/fast-check.ts";
import { type Injection, planInjections } from "../../harness/testkit/lab/fault-functions.ts";
import { type LabOptions, planLab } from "../../harness/testkit/lab/plan-lab.ts";
import { at, crashWorker } from "../../harness/testkit/vitest.ts";
import { ALL_CHECKERS } from "../../harness/verdict/all-checkers.ts";
import { decisiveViolation, evaluateVerdicts, type RunEvaluation } from "../../harness/verdict/check-run.ts";
import { type LockName, useLocks } from "../locks/modules.fixture.ts";
import { verdictOf } from "./fault-table.fixture.ts";

const moduleOf = useLocks();

interface Test {
  readonly options: LabOptions;
  readonly faults: readonly Injection[];
  readonly plan: RunPlan;
}

/** W2 gives up long before W1's key can expire, so no worker of the plan finds a bug. */
function testOf(lock: LockName, resource: string, faults: readonly Injection[]): Test {
  const options = {
    strategy: moduleOf(lock),
    nodes: 1,
    workers: { W1: {}, W2: { startWhen: at(50) } },
    workload: { resource, workMs: 800, waitMs: 100, acquireCount: 1 },
  };
  return { options, faults, plan: planLab({ options, faults: planInjections([], faults) }) };
}

type Judged = Pick<RunEvaluation, "checkers"> & { readonly outcome: string };

const ENTRIES: Record<string, (given: Test) => Judged | Promise<Judged>> = {
  run: async ({ plan }) =>
    await runOne({
      plan,
      expect: {},
      backend: await createBackend("simulated", {}),
      checkers: ALL_CHECKERS,
      signal: new AbortController().signal,
      onRetry: () => undefined,
    }),
  explore: ({ plan }) => checkSchedule(plan).evaluation,
  judge: ({ plan }) => judge(plan),
  useLab: ({ options, faults }) => verdictOf(options, faults),
};

const HOLDER_DIES = [crashWorker("W1", { when: at(300) })];

describe.each(Object.entries(ENTRIES))("%s", (_name, judgedBy) => {
  test.each([
    ["short-sorted-set", "orders", []],
    ["short-sorted-set", "orders", HOLDER_DIES],
    ["no-expiry-with-deadline", "orders", []],
  ])("passes %s (%#)", async (lock, resource, faults) => {
    expect(await judgedBy(testOf(lock, resource, faults))).toMatchObject({ outcome: "matched" });
  });

  test.each([
    ["short-sorted-set", "short", [], /^declared /],
    ["no-expiry-with-deadline", "orders", HOLDER_DIES, /^hygiene /],
  ])("fails %s", async (lock, resource, faults, expected) => {
    const violation = decisiveViolation((await judgedBy(testOf(lock, resource, faults))).checkers);

    expect(`${violation?.checker} ${violation?.evidence.code}`).toMatch(expected);
  });
});

test("a milder run with a rival does not replace a worse one", async () => {
  const { plan } = testOf("no-expiry-with-deadline", "orders", HOLDER_DIES);
  const backend = await createBackend("simulated", {});
  const violated: string[] = [];
  const standard: PlanStandard = (run) => {
    violated.push(run.plan === plan ? "declared" : "settling");
    return evaluateVerdicts(checkerResults({ [violated.at(-1)!]: invalid("it failed") }), {});
  };

  const { evaluation } = await conduct(judging(plan, { standard, backend }), {
    backend,
    signal: new AbortController().signal,
  });

  expect(violated).toEqual(["declared", "settling"]);
  expect(evaluation.outcome).toBe("violated");
});
