/** The kit searches for the workload that a fault can hurt. Most tests have a harmful dose and a safe one. */
import { describe, expect, test } from "vitest";
import type { Backend } from "../../harness/execution/backends/backend.ts";
import { createBackend } from "../../harness/execution/create-backend.ts";
import type { RunPlan } from "../../harness/model/plan/run-plan.ts";
import {
  after,
  at,
  healed,
  crashNode,
  crashWorker,
  cutLink,
  jumpClock,
  pause,
  slowLink,
} from "../../harness/testkit/vitest.ts";
import { LAB_MATCHERS } from "../../harness/testkit/vitest/matchers.ts";
import { useRenewingLocks } from "../locks/modules.fixture.ts";
import { UNGUARDED } from "./boundaries.fixture.ts";
import { verdictOf } from "./fault-table.fixture.ts";

const moduleOf = useRenewingLocks();
const restarts = (nodes: string, downForMs: number, atMs?: number) =>
  [...nodes].map((node) => crashNode(node, { downForMs, when: atMs === undefined ? undefined : at(atMs) }));

test("a failure tells of the split vote, and hides the delay that split it", async () => {
  const message = LAB_MATCHERS.toHoldMutualExclusion
    .call({}, await verdictOf(UNGUARDED, restarts("A", 300)))
    .message();

  expect(message).toContain("W1 won the vote 3 to 2, and then A restarted.");
  expect(message).not.toContain("delay");
  expect(await verdictOf({}, restarts("A", 300))).toHoldMutualExclusion();
});

test("one clock that jumps ahead breaks even the guarded lock", async () => {
  expect(await verdictOf({}, [jumpClock("E", { byMs: 50 })])).not.toHoldMutualExclusion();
  expect(await verdictOf({}, [jumpClock("E", { byMs: 5 })])).toHoldMutualExclusion();
});

test.each([
  [
    "beside slow links",
    {},
    [slowLink(["W1", "W2", "W3"], "ABCDE".split(""), { direction: "request", latencyMs: 10, when: at(0) })],
    at(700),
  ],
  ["beside a dead node", {}, [crashNode("A", { when: at(0) })], at(700)],
  [
    "after the first lease",
    {},
    [crashNode("A", { id: "first", downForMs: 1100 })],
    after(healed("first"), 500),
  ],
  [
    "if a bystander has its own start",
    { workers: { W1: {}, W2: {}, W3: { startWhen: at(3000) } } },
    [],
    at(700),
  ],
  ["if a bystander has its own hold", { workers: { W1: {}, W2: { workMs: 50 } } }, [], undefined],
])("the vote is also split %s", { tags: "extended" }, async (_name, options, others, when) => {
  const verdictAt = (downForMs: number) =>
    verdictOf({ ...UNGUARDED, ...options }, [
      ...others,
      ...["D", "E"].map((node) => crashNode(node, { downForMs, when })),
    ]);

  expect(await verdictAt(900)).not.toHoldMutualExclusion();
  expect(await verdictAt(1010)).toHoldMutualExclusion();
});

test("a killed bystander does not hide a restart", async () => {
  const faults = [...restarts("ABCDE", 200, 700), crashWorker("W3", { when: at(700) })];

  expect(await verdictOf(UNGUARDED, faults)).not.toHoldMutualExclusion();
});

test("a fault meets an acquire", async () => {
  const slow = slowLink("W1", "ABCDE".split(""), {
    direction: "reply",
    latencyMs: 300,
    forMs: 400,
    when: at(700),
  });

  expect(
    await verdictOf({ strategy: "mutant:start-after-quorum", nodeTimeoutMs: 800 }, [slow]),
  ).not.toHoldMutualExclusion();
  expect(await verdictOf({ nodeTimeoutMs: 800 }, [slow])).toHoldMutualExclusion();
});

test("a fault meets a release", async () => {
  const brief = pause("W1", { forMs: 200, when: at(1500) });

  expect(await verdictOf({ strategy: "mutant:plain-del" }, [brief])).not.toHoldMutualExclusion();
  expect(await verdictOf({}, [brief])).toHoldMutualExclusion();
});

test("an earlier broken lease does not hide a stale write", async () => {
  const faults = [jumpClock("A", { byMs: 50, when: at(700) }), pause("W1", { forMs: 3000, when: at(5000) })];

  expect(await verdictOf({ nodes: 1 }, faults)).toViolate("stale");
});

test("a test's own hold stays as it is, and so do its own starts", async () => {
  const verdictWith = (options: object) => verdictOf({ ...UNGUARDED, ...options }, restarts("A", 300));

  expect(await verdictWith({ workload: { workMs: 400 } })).not.toHoldMutualExclusion();
  expect(await verdictWith({ workload: { workMs: 200 } })).toHoldMutualExclusion();
  expect(await verdictWith({ workers: { W1: {}, W2: { startWhen: at(50) } } })).toHoldMutualExclusion();
});

describe("a lock that renews itself", () => {
  const lock = (name: string) => ({ strategy: moduleOf(name), nodes: 1 });
  const cut = [cutLink("W1", "A", { forMs: 3000, how: "lose" })];

  test.each(["signal", "deadline"])(
    "must tell a holder that is cut off through its %s",
    { tags: "extended" },
    async (member) => {
      const correct = await verdictOf(lock(`none+${member}`), cut);

      expect(correct).toHoldMutualExclusion();
      expect(correct).not.toViolate("actual");
      expect(await verdictOf(lock(`none+${member}`), [pause("W1", { forMs: 2500 })])).toHoldMutualExclusion();
      expect(await verdictOf(lock(`error-is-vote+${member}`), cut)).not.toHoldMutualExclusion();
    },
  );

  test("passes with a note if it has neither", { tags: "extended" }, async () => {
    const verdict = await verdictOf(lock("none"), cut);

    expect(verdict).toHoldMutualExclusion();
    expect(verdict.notes?.join()).toContain("has no signal");
  });
});

describe("on real servers", () => {
  /** Stands for real servers, which run each plan a little differently. */
  async function serversThat(change: (plan: RunPlan) => RunPlan) {
    const simulated = await createBackend("simulated", {});
    const plans: RunPlan[] = [];
    const play: Backend["play"] = (plan, options) => (
      plans.push(plan), simulated.play(change(plan), options)
    );
    return { plans, backend: { ...simulated, isDeterministic: false, play } };
  }
  const withEach = (kind: string, fields: object) => (plan: RunPlan) => ({
    ...plan,
    faults: plan.faults.map((one) =>
      one.fault.kind === kind ? { ...one, fault: { ...one.fault, ...fields } } : one,
    ),
  });

  test.each([
    [true, "matched", 2],
    [false, "violated", 3],
  ])(
    "only a workload that failed in simulation is added (guard: %s)",
    async (restartGuard, outcome, runCount) => {
      const { plans, backend } = await serversThat((plan) => plan);

      expect(await verdictOf({ backend, restartGuard }, restarts("A", 300))).toMatchObject({ outcome });
      expect(plans).toHaveLength(runCount);
    },
  );

  test("a violation that three attempts do not reproduce is inconclusive", async () => {
    const { plans, backend } = await serversThat(withEach("slow-link", { nodes: "ABCDE".split("") }));
    const verdict = await verdictOf({ ...UNGUARDED, backend }, restarts("A", 300));

    expect(() => expect(verdict).toHoldMutualExclusion()).toThrow(
      /inconclusive.*no run on real servers.*won the vote/s,
    );
    expect(() => expect(verdict).not.toHoldMutualExclusion()).toThrow("inconclusive");
    expect(plans).toHaveLength(5);
  });

  test("a lock that cannot be simulated gets one split vote, and a note", async () => {
    const { backend } = await serversThat((plan) => ({ ...plan, strategy: "redlock" }));
    const verdict = await verdictOf({ backend, strategy: "./not-for-the-simulator.mjs" }, restarts("A", 300));

    expect(verdict).not.toHoldMutualExclusion();
    expect(verdict.notes?.join()).toContain("cannot simulate");
  });

  test("a long run whose restart came too late does not pass", async () => {
    const { backend } = await serversThat(withEach("crash-node", { downForMs: 1200 }));
    const workers = { W1: {}, W2: { startWhen: at(50) } };

    expect((await verdictOf({ ...UNGUARDED, backend, workers }, restarts("ABC", 500))).reason).toContain(
      "was to last",
    );
  });
});

test("a latency limit is inconclusive if the outage never came", async () => {
  const verdictAt = (atMs: number) => verdictOf({ workload: { grantsMax: 1 } }, restarts("A", 100, atMs));
  const late = await verdictAt(2600);

  expect(() => expect(late).toAcquireWithin({ p99Ms: 5000 })).toThrow("inconclusive");
  expect(await verdictAt(50)).toAcquireWithin({ p99Ms: 5000 });
});

test("a slow recovery gives the times from the lease's end and from the crash", async () => {
  const verdict = await verdictOf({ workers: { W1: {}, W2: { startWhen: at(50), waitMs: 3000 } } }, [
    crashWorker("W1"),
  ]);

  expect(() => expect(verdict).toRecover({ withinMs: 0 })).toThrow(
    /took \d\d?\b.*From W1's crash to the next grant it took 1/,
  );
});

test("a rival that asks throughout a lease and fails after it is contention", async () => {
  const workers = { W1: {}, W2: { startWhen: at(50) } };
  const options = {
    strategy: moduleOf("none"),
    nodes: 1,
    workers,
    workload: { workMs: 500, acquireCount: 1, waitMs: 5000 },
    limitMs: 1000,
  };
  const outcomeIfCutAt = async (atMs: number) =>
    (await verdictOf(options, [cutLink("W2", "A", { when: at(atMs) })])).checkers.find(
      ({ checker }) => checker === "vacuity",
    )?.verdict.kind;

  expect([await outcomeIfCutAt(400), await outcomeIfCutAt(10)]).toEqual(["valid", "unknown"]);
});
