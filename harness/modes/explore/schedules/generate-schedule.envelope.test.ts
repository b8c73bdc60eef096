import { describe, expect, test } from "vitest";
import type { Fault } from "../../../model/faults/fault.ts";
import { after, applied } from "../../../model/plan/builders.ts";
import type { LabSettings } from "../../../model/plan/lab-settings.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import type { Allowance } from "../../../model/plan/allowance.ts";
import { firstOutside } from "../../../model/plan/envelope.ts";
import { generateSchedule } from "./generate-schedule.ts";

const TTL_MS = 1_000;

/** Workers that ask for a second, and these faults. */
function planWith(faults: readonly Fault[], settings: Partial<LabSettings> = {}): RunPlan {
  const generated = generateSchedule(0, { seed: "1", allow: [], faultsMax: 0, strategy: "redlock" });
  return {
    ...generated,
    settings: { ...generated.settings, driftFactor: 0.01, persistence: "none", ...settings },
    workers: generated.workers.map((worker) => ({ ...worker, ttlMs: TTL_MS, extendMs: 0 })),
    faults: faults.map((fault, at) => ({ id: `f${at}`, when: { kind: "at", atMs: 0 }, fault })),
  };
}

const crash = (downForMs?: number): Fault => ({
  kind: "crash-node",
  node: "A",
  ...(downForMs === undefined ? {} : { downForMs }),
});
const powerLoss = (downForMs: number): Fault => ({ kind: "lose-power", node: "A", downForMs });
const nodeAt = (rate: number): Fault => ({ kind: "skew-clock", node: "A", rate });
const workerAt = (rate: number): Fault => ({ kind: "skew-worker-clock", worker: "W1", rate });

/** The assumption that has to be lifted for a plan. */
function needed(plan: RunPlan): Allowance | undefined {
  if (firstOutside(plan, []) === undefined) return undefined;
  const all: readonly Allowance[] = ["clock-jump", "drift", "suspend", "restart-empty", "power-loss"];
  const more: readonly Allowance[] = ["fail-over", "exchange", "eviction", "flush", "stale-disk"];
  const enough = [...all, ...more].filter((one) => firstOutside(plan, [one]) === undefined);
  expect(enough).toHaveLength(1);
  return enough[0];
}

describe("firstOutside", () => {
  test.each<readonly [string, Fault, Allowance]>([
    ["a clock that steps forward", { kind: "jump-clock", node: "A", byMs: 1 }, "clock-jump"],
    ["a clock that stops undetected", { kind: "suspend-worker", worker: "W1", forMs: 1 }, "suspend"],
    ["a failover to a replica", { kind: "fail-over", node: "A" }, "fail-over"],
    ["a replaced server", { kind: "exchange-node", node: "A" }, "exchange"],
    ["an evicted key", { kind: "evict-key", node: "A", resource: "orders" }, "eviction"],
    ["a flushed node", { kind: "flush-node", node: "A" }, "flush"],
    ["a manually deleted key", { kind: "delete-key", node: "A", resource: "orders" }, "flush"],
  ])("%s is outside the assumptions", (_what, fault, allowance) => {
    expect(needed(planWith([fault]))).toBe(allowance);
  });

  test("a suspension that workers detect is within the assumptions", () => {
    const plan = planWith([{ kind: "suspend-worker", worker: "W1", forMs: 5000 }]);
    const noticing = { ...plan, settings: { ...plan.settings, noticesSuspension: true } };
    expect(firstOutside(noticing, [])).toBeUndefined();
  });

  test.each<readonly [string, Fault]>([
    ["a clock that steps back", { kind: "jump-clock", node: "A", byMs: -5_000 }],
    ["a long worker pause", { kind: "pause-worker", worker: "W1", forMs: 60_000 }],
    ["a step of a worker's wall clock", { kind: "jump-worker-clock", worker: "W1", byMs: 60_000 }],
    ["a worker that dies", { kind: "crash-worker", worker: "W1" }],
    ["a flushed script cache", { kind: "flush-scripts", node: "A" }],
  ])("%s is within the assumptions", (_what, fault) => {
    expect(needed(planWith([fault]))).toBeUndefined();
  });

  test("a node that loses data must stay down for one TTL or forever", () => {
    expect(needed(planWith([crash(TTL_MS)]))).toBeUndefined();
    expect(needed(planWith([crash()]))).toBeUndefined();
    expect(needed(planWith([crash(TTL_MS - 1)]))).toBe("restart-empty");
    expect(needed(planWith([powerLoss(TTL_MS - 1)]))).toBe("power-loss");
  });

  test("uses the maximum TTL, including that of extensions", () => {
    const plan = planWith([crash(TTL_MS)]);
    const longer = plan.workers.map((worker, at) =>
      at === 0 ? { ...worker, extendMs: TTL_MS + 1 } : worker,
    );

    expect(needed({ ...plan, workers: longer })).toBe("restart-empty");
  });

  test("a node keeps its synced data", () => {
    expect(needed(planWith([crash(1)], { persistence: "aof-everysec" }))).toBeUndefined();
    expect(needed(planWith([powerLoss(1)], { persistence: "aof-everysec" }))).toBe("power-loss");
    expect(needed(planWith([powerLoss(1)], { persistence: "aof-always" }))).toBeUndefined();
  });

  test("older data is safe with the restart guard, unless a client declares the node durable", () => {
    const restore: Fault = { kind: "crash-node", node: "A", downForMs: 1, snapshotAgeMs: 100 };
    const guarded = planWith([restore], { restartGuard: true, persistence: "aof-always" });
    const workers = guarded.workers.map((worker) => ({ ...worker, client: { durable: true } }));

    expect(needed(guarded)).toBeUndefined();
    expect(needed({ ...guarded, workers })).toBe("stale-disk");
    expect(needed(planWith([restore], { restartGuard: false, persistence: "aof-always" }))).toBe(
      "stale-disk",
    );
  });

  test("clients that trust new nodes survive one empty restart, if they use scripts", () => {
    const guarded = (faults: readonly Fault[]) => planWith(faults, { restartGuard: true });
    const deployment = { firstUse: "trust" } as const;

    expect(needed({ ...guarded([crash(1)]), deployment })).toBeUndefined();
    expect(needed({ ...guarded([crash(1), crash(1)]), deployment })).toBe("restart-empty");
    expect(needed({ ...guarded([crash(1)]), deployment: { ...deployment, scripts: "never" } })).toBe(
      "restart-empty",
    );
  });

  test("a restart that switches persistence off loses data", () => {
    const fault: Fault = { kind: "crash-node", node: "A", downForMs: 1, persistence: "none" };

    expect(needed(planWith([fault], { restartGuard: false, persistence: "aof-always" }))).toBe(
      "restart-empty",
    );
  });

  test.each([
    [100, "fail-over"],
    [300, undefined],
  ])("a failback %i ms after the first replica attached needs %s", (delayMs, allowance) => {
    const plan = planWith([{ kind: "back-up-node", node: "A" }], { restartGuard: true });
    const failback = {
      id: "back",
      when: after(applied("f0"), delayMs),
      fault: { kind: "fail-back", node: "A", snapshotAgeMs: 50 },
    } as const;

    expect(needed({ ...plan, faults: [...plan.faults, failback] })).toBe(allowance);
  });

  test("a node's clock may run faster than a holder's by the ratio of TTL to validity", () => {
    // 1000 / (1000 - 12) is a little above 1.0121.
    expect(needed(planWith([nodeAt(1.012)]))).toBeUndefined();
    expect(needed(planWith([nodeAt(1.013)]))).toBe("drift");
    expect(needed(planWith([workerAt(0.989)]))).toBeUndefined();
    expect(needed(planWith([workerAt(0.987)]))).toBe("drift");
    expect(needed(planWith([nodeAt(1.008), workerAt(0.992)]))).toBe("drift");
    expect(needed(planWith([nodeAt(0.5), workerAt(2)]))).toBeUndefined();
  });
});
