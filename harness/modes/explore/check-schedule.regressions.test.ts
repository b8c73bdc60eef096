import { readdirSync, readFileSync } from "node:fs";
import { afterEach, describe, expect, test, vi } from "vitest";
import { VirtualProcess } from "../../execution/simulation/engine/process/virtual-process.ts";
import { simulate } from "../../execution/simulation/engine/simulated-run.ts";
import { formatHistory, parseHistory } from "../../model/history/jsonl.ts";
import { planFromJson } from "../../model/plan/plan-from-json.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { ReplicationState } from "../../execution/simulation/redis/replication-state.ts";
import { checkHistory, checkSchedule } from "./check-schedule.ts";
import { counterexampleFrom, foundRun } from "./shrinking/counterexample.ts";
import { generateSchedule } from "./schedules/generate-schedule.ts";

const FOLDER = new URL("regressions/", import.meta.url);
const OPTIONS = { seed: "1", allow: [], faultsMax: 6, strategy: "redlock" };

afterEach(() => vi.restoreAllMocks());

test.each(readdirSync(FOLDER))("the schedule %s has no finding", (name) => {
  const plan = planFromJson(JSON.parse(readFileSync(new URL(name, FOLDER), "utf8")), name);

  expect(checkSchedule(plan)).toMatchObject({ finding: undefined, isVacuous: false });
});

test("generated failbacks expose a guard that ignores the replication ID", () => {
  const ignore = vi.spyOn(ReplicationState.prototype, "promote").mockReturnValue();
  let exposing: RunPlan | undefined;
  for (let index = 0; index < 1_000 && exposing === undefined; index += 1) {
    const plan = generateSchedule(index, OPTIONS);
    const failsBack = plan.faults.some(({ fault }) => fault.kind === "fail-back");
    if (failsBack && checkSchedule(plan).finding?.kind === "unsafe") exposing = plan;
  }
  ignore.mockRestore();

  expect(exposing).toBeDefined();
  expect(checkSchedule(exposing!).finding).toBeUndefined();
});

describe("a schedule that cannot be completed", () => {
  const when = { kind: "at", atMs: 0 } as const;
  const plan: RunPlan = {
    ...generateSchedule(0, OPTIONS),
    faults: [
      { id: "harmless", when, fault: { kind: "flush-scripts", node: "A" } },
      { id: "trigger", when, fault: { kind: "pause-worker", worker: "W1", forMs: 10 } },
    ],
  };

  test("is a finding if it hits the step bound", () => {
    vi.spyOn(VirtualProcess.prototype, "pause").mockImplementation(function (this: VirtualProcess) {
      const loop = (): void => this.at(this.nowMs(), loop);
      loop();
    });

    expect(checkSchedule(plan).finding).toMatchObject({ kind: "late", checker: "settling" });
  });

  test("is shrunk, stored and replayed if it throws", () => {
    vi.spyOn(VirtualProcess.prototype, "pause").mockImplementation(() => {
      throw new RangeError("injected");
    });
    const found = counterexampleFrom(plan, { allow: [] })!;
    const replayed = simulate(planFromJson(JSON.parse(JSON.stringify(found.plan)), "schedule"));

    expect(found).toMatchObject({ isDeterministic: true, plan: { faults: [{ id: "trigger" }] } });
    expect(foundRun(found, "").outcome).toBe("late");
    expect(replayed.events.at(-1)).toMatchObject({ kind: "run-ended", error: "injected" });
    expect(parseHistory(formatHistory(replayed))).toMatchObject({ history: { events: replayed.events } });
    const { promises: _promises, ...scenario } = plan;
    expect(() => simulate(scenario)).toThrow(RangeError);
  });

  test("is a finding if a checker throws", () => {
    const history = simulate(plan);
    Object.defineProperty(history.header, "retryCapMs", {
      get: () => {
        throw new Error("injected");
      },
    });

    expect(checkHistory(history, plan).finding?.kind).toBe("unchecked");
  });
});
