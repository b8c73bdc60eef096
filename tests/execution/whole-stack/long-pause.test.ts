import { expect, test } from "vitest";
import { checkHistory, checkSchedule } from "../../../harness/modes/explore/check-schedule.ts";
import { at, planWorker } from "../../../harness/model/plan/builders.ts";
import { DEFAULT_SETTINGS, nodeNames } from "../../../harness/model/plan/lab-settings.ts";
import type { RunPlan } from "../../../harness/model/plan/run-plan.ts";
import { scheduleOf } from "./locks.fixture.ts";

function planOf(turnTaking: boolean): RunPlan {
  const { deployment: _deployment, ...generated } = scheduleOf("coordinator");
  const settings = { ...DEFAULT_SETTINGS, ttlMs: 5000, nodeTimeoutMs: 20 };
  const loop = { startWhen: at(0), acquireCount: 2, grantsMax: 0, idleMs: 0, workMs: 3100, handsOver: true };
  const workers = [planWorker("W1", settings, { ...loop, client: { turnTaking } })];
  return { ...generated, nodes: nodeNames(settings.nodeCount), settings, workers, faults: [] };
}

test("an acquire may take the long pause of turn-taking, but only if the client takes turns", () => {
  const { finding, history } = checkSchedule(planOf(true));

  expect(finding).toBeUndefined();
  expect(checkHistory(history, planOf(false)).finding?.evidence.code).toBe("late-call");
});
