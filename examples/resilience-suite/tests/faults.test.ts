/** Each fault runs with its defence and without it. A pass means something only if the same fault can break the lock. */
import {
  at,
  crashNode,
  type Injection,
  type LabOptions,
  skewClock,
  slowLink,
  useLab,
} from "redlock-lab/vitest";
import { describe, expect, test } from "vitest";
import { settings, ttlMs } from "./settings.js";

const NODES = ["A", "B", "C", "D", "E"];

async function verdictOf(faults: Injection[], options: LabOptions) {
  const lab = await useLab({ ...settings, ...options });
  lab.inject(...faults);
  return await lab.verdict();
}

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

describe("node kills: all five masters restart empty", () => {
  const faults = NODES.map((node) => crashNode(node, { downForMs: 100 }));

  test("breaks a lock without the restart guard", async () => {
    expect(await verdictOf(faults, { restartGuard: false })).not.toHoldMutualExclusion();
  });

  test("is safe with the guard, and the lock recovers", async () => {
    const verdict = await verdictOf(faults, { restartGuard: true });
    expect(verdict).toHoldMutualExclusion();
    expect(verdict).toRecover({ withinMs: 3 * ttlMs });
  });
});

describe("delayed restarts: three masters crash, and the lock has no guard", () => {
  const downFor = (downForMs: number) => ["A", "B", "C"].map((node) => crashNode(node, { downForMs }));

  test("breaks the lock if they restart at once", async () => {
    expect(await verdictOf(downFor(100), { restartGuard: false })).not.toHoldMutualExclusion();
  });

  test("is safe if they stay down for longer than the TTL", async () => {
    expect(await verdictOf(downFor(ttlMs + 100), { restartGuard: false })).toHoldMutualExclusion();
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
