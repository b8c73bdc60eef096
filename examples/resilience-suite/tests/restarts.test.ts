/** Each fault runs with its defence and without it. A pass means something only if the same fault can break the lock. */
import { crashNode } from "redlock-lab/vitest";
import { describe, expect, test } from "vitest";
import { NODES, ttlMs, verdictOf } from "./settings.js";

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
