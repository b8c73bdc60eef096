/** A long simulated run: three workers on five nodes, and a pause that causes a stale write halfway. */
import { simulate } from "../../execution/simulation/engine/simulated-run.ts";
import { after, at, planWorker } from "../../model/plan/builders.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { resultFromHistory } from "../../verdict/check-run.ts";
import { PLAN } from "../../verdict/run-result.fixture.ts";
import type { RunResult } from "../../verdict/run-result.ts";

/** Each round adds about 60 events. */
export function longRun(rounds: number): RunResult {
  const busy = { waitMs: 3000, acquireCount: rounds, grantsMax: rounds, workMs: 20, idleMs: 150 };
  const plan: RunPlan = {
    ...PLAN,
    scenario: "long",
    workers: [
      ...["W1", "W2", "W3"].map((id, index) =>
        planWorker(id, PLAN.settings, { ...busy, startWhen: at(index * 60) }),
      ),
      planWorker("W4", PLAN.settings, { waitMs: 3000, workMs: 20, startWhen: at(rounds * 90) }),
    ],
    faults: [
      {
        id: "pause",
        when: after({ kind: "section-entered", worker: "W4" }, 1),
        fault: { kind: "pause-worker", worker: "W4", forMs: 1500, resumeWith: "timers" },
      },
    ],
    limitMs: rounds * 1000,
  };
  return resultFromHistory({
    plan,
    history: simulate(plan),
    expect: {},
    title: "A long run",
    summary: "",
    replay: "",
    digest: undefined,
  });
}
