import { expect, test } from "vitest";
import { LAB_MATCHERS } from "../../harness/testkit/vitest/matchers.ts";
import { at, crashNode, holdSync, pause, slowLink } from "../../harness/testkit/vitest.ts";
import { verdictOf } from "./fault-table.fixture.ts";

const LOCK = { strategy: `${import.meta.dirname}/late-grant-lock.fixture.ts`, nodes: 1 };

test("a late grant on live keys is a bug, but keeps mutual exclusion", async () => {
  const verdict = await verdictOf(LOCK, [holdSync("A", { forMs: 1000 })]);

  expect(verdict).toHoldMutualExclusion();
  expect(LAB_MATCHERS.toHoldMutualExclusion.call({ isNot: true }, verdict).pass).toBe(true);
  expect(verdict).not.toHaveNoBug();
});

test("a late grant on expired keys breaks mutual exclusion", async () => {
  const slow = slowLink("W1", "A", { direction: "reply", latencyMs: 1500, when: at(0) });

  expect(await verdictOf(LOCK, [slow])).not.toHoldMutualExclusion();
});

test("a late grant on live keys does not spare a fault its run", async () => {
  const faults = [pause("W1", { forMs: 10 }), crashNode("A", { downForMs: 700, when: at(1850) })];

  expect(await verdictOf(LOCK, faults)).not.toHoldMutualExclusion();
});
