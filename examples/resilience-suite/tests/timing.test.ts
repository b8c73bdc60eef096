/** Each fault runs with its defence and without it. A pass means something only if the same fault can break the lock. */
import { at, skewClock, slowLink } from "redlock-lab/vitest";
import { describe, expect, test } from "vitest";
import { NODES, ttlMs, verdictOf } from "./settings.js";

describe("latency: replies take half of the TTL", () => {
  const faults = [
    slowLink("W1", NODES, { direction: "reply", latencyMs: ttlMs / 2, when: at(0), forMs: ttlMs }),
  ];
  const nodeTimeoutMs = 0.8 * ttlMs;

  test("breaks a lock that counts its lease from the replies", async () => {
    const strategy = "mutant:start-after-quorum";
    expect(await verdictOf(faults, { nodeTimeoutMs, strategy })).not.toHoldMutualExclusion();
  });

  test("is safe if the lease counts from the request", async () => {
    expect(await verdictOf(faults, { nodeTimeoutMs })).toHoldMutualExclusion();
  });
});

describe("clock skew: all five clocks run 80% fast", () => {
  const faults = NODES.map((node) => skewClock(node, { rate: 1.8 }));

  test("breaks a lock that reserves 1% of its TTL for drift", async () => {
    expect(await verdictOf(faults, { driftFactor: 0.01 })).not.toHoldMutualExclusion();
  });

  test("is safe if the lock reserves half", async () => {
    expect(await verdictOf(faults, { driftFactor: 0.5 })).toHoldMutualExclusion();
  });
});
