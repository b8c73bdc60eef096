/** Locks that ignore the lab's TTL, in tests that set no `ttlMs`. */
import { expect, test } from "vitest";
import { crashNode, pause, skewClock } from "../../harness/testkit/vitest.ts";
import { verdictOf } from "./fault-table.fixture.ts";

const lock = (resource: "short" | "long") => ({
  strategy: `${import.meta.dirname}/fixed-ttl-lock.fixture.ts`,
  nodes: 1,
  workload: { resource },
});

test.each([skewClock("A", { rate: 2 }), crashNode("A", { downForMs: 1500 })])(
  "$fault.kind harms a lease that is longer than the lab's TTL",
  async (fault) => {
    expect(await verdictOf(lock("long"), [fault])).not.toHoldMutualExclusion();
  },
);

test.each(["short", "long"] as const)("a holder stays within a %s lease", async (resource) => {
  const verdict = await verdictOf(lock(resource), [pause("W1", { forMs: 50 })]);

  expect(verdict).toHoldMutualExclusion();
  expect(verdict).not.toViolate("actual");
});
