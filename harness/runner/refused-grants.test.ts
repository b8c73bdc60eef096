import { expect, test } from "vitest";
import type { Backend } from "../execution/backends/backend.ts";
import { simulate } from "../execution/simulation/engine/simulated-run.ts";
import type { PlannedFault } from "../model/faults/fault.ts";
import { after, at, granted } from "../model/plan/builders.ts";
import type { RunPlan } from "../model/plan/run-plan.ts";
import { ALL_CHECKERS } from "../verdict/all-checkers.ts";
import { type Execution, runOne } from "./run-one.ts";
import { HEADER, planWith } from "./runner.fixture.ts";

const { nodes } = HEADER;
const slow = (latencyMs: number): PlannedFault => ({
  id: "slow",
  when: at(0),
  fault: { kind: "slow-link", workers: ["W1"], nodes, direction: "reply", latencyMs, forMs: 20_000 },
});

/** @param hidden faults that the plan does not know. They stand for a lock that refuses for its own reasons. */
function replay(faults: readonly PlannedFault[], hidden: readonly PlannedFault[] = []): Promise<Execution> {
  const plan: RunPlan = { ...planWith(), faults, limitMs: 30_000, promises: [] };
  const backend: Backend = {
    name: "simulated",
    isDeterministic: true,
    whyNot: () => undefined,
    play: (next) => Promise.resolve(simulate({ ...next, faults: [...next.faults, ...hidden] })),
  };
  const { signal } = new AbortController();
  return runOne({ plan, expect: {}, backend, checkers: ALL_CHECKERS, signal, onRetry: () => undefined });
}

test("a lock that refuses its only late grant passes, because a last caller gets it", async () => {
  const { outcome, events } = await replay([slow(1500)]);

  expect(outcome).toBe("matched");
  expect(events.filter(({ kind }) => kind === "acquire-granted")).toMatchObject([{ worker: "probe" }]);
});

test("a lock that never grants does not pass", async () => {
  const down = nodes.map(
    (node): PlannedFault => ({ id: node, when: at(0), fault: { kind: "crash-node", node } }),
  );

  expect(await replay([slow(1500)], down)).toMatchObject({ outcome: "inconclusive" });
});

test("a refusal of a grant that would have come in time does not pass", async () => {
  expect(await replay([slow(200)])).toMatchObject({ outcome: "inconclusive" });
});

test("a schedule with a fault that waits for the refused grant does not pass", async () => {
  const fault = { kind: "pause-worker", worker: "W1", forMs: 1500 } as const;

  expect(await replay([slow(1500), { id: "pause", when: after(granted("W1")), fault }])).toMatchObject({
    outcome: "inconclusive",
  });
});
