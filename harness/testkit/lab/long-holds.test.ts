import { describe, expect, test } from "vitest";
import type { Backend } from "../../execution/backends/backend.ts";
import { createSimulatedBackend } from "../../execution/simulation/engine/simulated-run.ts";
import { LAB_MATCHERS } from "../vitest/matchers.ts";
import {
  after,
  at,
  crashNode,
  granted,
  type Injection,
  jumpClock,
  type LabOptions,
  type Moment,
  pause,
  slowLink,
  slowResource,
  useLab,
} from "../vitest.ts";
import { planInjections } from "./fault-functions.ts";
import { runsOf } from "./lab.ts";
import { planLab } from "./plan-lab.ts";

const NODES = ["A", "B", "C", "D", "E"];
const restarts = (when?: Moment["when"]) => NODES.map((node) => crashNode(node, { downForMs: 200, when }));

async function verdictOf(options: LabOptions, faults: readonly Injection[]) {
  const lab = await useLab(options);
  lab.inject(...faults);
  return await lab.verdict();
}

describe("a fault meets a long hold", () => {
  test.each([
    ["at a fixed time", restarts(at(700))],
    ["at the last worker's grant", restarts(after(granted("W3")))],
    ["at a fixed time after a fault at a grant", [pause("W1", { forMs: 100 }), ...restarts(at(700))]],
    ["at the second of two times", [pause("W1", { forMs: 10, when: at(200) }), ...restarts(at(1600))]],
    [
      "together with a pause",
      [pause("W1", { forMs: 400 }), ...NODES.map((node) => jumpClock(node, { byMs: 500 }))],
    ],
  ])("%s", async (_name, faults) => {
    expect(await verdictOf({ restartGuard: false }, faults)).not.toHoldMutualExclusion();
  });

  test("whose write is stale unless the resource is fenced", async () => {
    expect(await verdictOf({ restartGuard: false }, restarts())).toViolate("stale");
    expect(await verdictOf({ restartGuard: false, fencing: true }, restarts())).not.toViolate("stale");
  });

  test("and the run outlasts the quarantine", async () => {
    const { events } = await verdictOf({}, restarts());

    expect(events.findLast(({ kind }) => kind === "acquire-granted")?.atMs).toBeGreaterThan(1200);
  });
});

test.each([
  pause("W1", { forMs: 700 }),
  pause("W1", { forMs: 400, when: after(granted("W1"), 750) }),
  slowResource("W1", { latencyMs: 400 }),
  slowLink("W1", NODES, { direction: "reply", latencyMs: 400, when: at(0) }),
])("a short $fault.kind does not push the holder past its lease (%#)", async (fault) => {
  expect(await verdictOf({ nodeTimeoutMs: 500 }, [fault])).not.toViolate("actual");
});

test.each<LabOptions>([
  { workload: { workMs: 100 } },
  { workload: { waitMs: 500 } },
  { workers: { W1: { lingerMs: 10 }, W2: {} } },
])("a test with %j has only its own run", async (options) => {
  const plans = runsOf(await verdictOf(options, restarts())).map(({ plan }) => plan);

  expect(plans).toEqual([planLab({ options, faults: planInjections([], restarts()) })]);
});

test("a limit is measured with short holds", async () => {
  expect(await verdictOf({}, [crashNode("A")])).toAcquireWithin({ p99Ms: 1000 });
});

test("a time limit that fits short holds does not cut the long ones off", async () => {
  expect(await verdictOf({ limitMs: 3000 }, [pause("W2", { forMs: 2 })])).toHaveNoBug();
});

test("a lease that lost its keys is a violation, even if no rival gets in", async () => {
  const workers = { W1: {}, W2: { startWhen: at(1500) } };
  const verdict = await verdictOf({ restartGuard: false, workers }, restarts());

  expect(verdict).not.toViolate("declared");
  expect(verdict).not.toHoldMutualExclusion();
});

describe("restarts that a busy machine delays until the holder has released", () => {
  function slowFor(runCount: number): Backend {
    const simulated = createSimulatedBackend();
    const faults = planInjections(
      [],
      NODES.map((node) => crashNode(node, { downForMs: 1100 })),
    );
    let count = 0;
    return {
      ...simulated,
      isDeterministic: false,
      play: (plan, context) =>
        simulated.play(
          count++ < runCount ? { ...plan, faults: faults.slice(0, plan.faults.length) } : plan,
          context,
        ),
    };
  }

  test("are repeated", async () => {
    expect(await verdictOf({ restartGuard: false, backend: slowFor(2) }, restarts())).toViolate("declared");
  });

  test("do not matter on a minority of the nodes", async () => {
    expect(await verdictOf({ backend: slowFor(Infinity) }, restarts().slice(0, 2))).toHoldMutualExclusion();
  });

  test("are no pass", async () => {
    const verdict = await verdictOf({ restartGuard: false, backend: slowFor(Infinity) }, restarts());

    expect(verdict.reason).toMatch(/crash-node took 900 ms longer.*ttlMs/);
    expect(LAB_MATCHERS.toHoldMutualExclusion.call({}, verdict).pass).toBe(false);
    expect(LAB_MATCHERS.toHaveNoBug.call({}, verdict).pass).toBe(false);
  });
});
