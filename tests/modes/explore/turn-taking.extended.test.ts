/** One process loops over a lock while another waits for it: the public coordinator in seeded simulation. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { checkSchedule } from "../../../harness/modes/explore/check-schedule.ts";
import { acquiresOf } from "../../../harness/evidence/leases/calls.ts";
import type { History } from "../../../harness/model/history/history.ts";
import { holdsOf } from "../../../harness/evidence/leases/holds.ts";
import { planFromJson } from "../../../harness/model/plan/plan-from-json.ts";
import type { RunPlan } from "../../../harness/model/plan/run-plan.ts";
import {
  type ClientUsage,
  WORKER_DEFAULTS,
  type WorkerPlan,
} from "../../../harness/model/workload/worker-plan.ts";
import { IS_SAMPLED } from "../../sample.ts";

const BASE = new URL("coordinator-regressions/extension-before-guard-check.json", import.meta.url);
const JOB_MS = 200;
const WAIT_MS = 5000;
const SEEDS = Array.from({ length: IS_SAMPLED ? 8 : 24 }, (_, seed) => seed);

function looping(client: ClientUsage, changes: Partial<WorkerPlan> = {}): WorkerPlan {
  const loop = { acquireCount: 32, grantsMax: 0, idleMs: 0, workMs: JOB_MS, waitMs: WAIT_MS, ...changes };
  const startWhen = { kind: "at", atMs: 0 } as const;
  return {
    ...WORKER_DEFAULTS,
    id: "W1",
    ttlMs: 1000,
    startWhen,
    client: { call: "using", ...client },
    ...loop,
  };
}

function run(seed: number, workers: readonly WorkerPlan[], faults: RunPlan["faults"] = []): History {
  const base = planFromJson(JSON.parse(readFileSync(BASE, "utf8")), "base");
  // The lab's own cap is shorter than the coordinator's default.
  const plan = { ...base, seed: `turns ${seed}`, deployment: { retryCapMs: 200 }, faults, workers };
  const { history, finding } = checkSchedule(plan);
  expect(finding).toBeUndefined();
  return history;
}

/** The wait of a process that starts at a different phase of the loop for each seed; `Infinity` if it fails. */
function waitsBeside(loop: WorkerPlan, faults?: RunPlan["faults"]): number[] {
  return SEEDS.map((seed) => {
    const startWhen = { kind: "at", atMs: 100 + 37 * seed } as const;
    const client = { turnTaking: loop.client?.turnTaking ?? false };
    const waiter = { ...WORKER_DEFAULTS, id: "W2", ttlMs: 1000, startWhen, waitMs: WAIT_MS, client };
    const call = acquiresOf(run(seed, [loop, waiter], faults)).find(({ worker }) => worker === "W2");
    const isGranted = call?.returned !== undefined && call.returned.code === undefined;
    return isGranted ? call.returned.moment.atMs - call.invoked.atMs : Infinity;
  });
}

describe("a waiter beside a loop of 200 ms jobs", () => {
  test("can wait for ten holds and more without turn-taking", () => {
    const waits = waitsBeside(looping({ turnTaking: false }, { acquireCount: 16 }));
    expect(waits.filter((waitMs) => waitMs > 10 * JOB_MS).length).toBeGreaterThan(SEEDS.length / 4);
  });

  test.each<[string, ClientUsage, Partial<WorkerPlan>]>([
    ["that waits", {}, {}],
    ["that makes one attempt each", {}, { waitMs: 0 }],
    ["with local hand-offs", { callers: [{ delayMs: 5, resources: ["orders"] }] }, { acquireCount: 6 }],
  ])("gets its turn within five holds of a loop %s", (_, client, changes) => {
    const waits = waitsBeside(looping({ ...client, turnTaking: true }, { acquireCount: 12, ...changes }));
    expect(Math.max(...waits)).toBeLessThan(5 * JOB_MS);
  });

  test.each([40, 80])("gets its turn with a round trip of %i ms", (latencyMs) => {
    const link = {
      workers: ["W2"],
      nodes: ["A", "B", "C"],
      direction: "reply",
      latencyMs,
      forMs: 10_000,
    } as const;
    const slow = { id: "far", when: { kind: "at", atMs: 0 }, fault: { kind: "slow-link", ...link } } as const;
    expect(Math.max(...waitsBeside(looping({ turnTaking: true }), [slow]))).toBeLessThan(WAIT_MS);
  });
});

test.each([5, 200, 750])("an uncontended loop of %i ms jobs loses at most seven percent", (workMs) => {
  const [off = 0, on = 0] = [false, true].map((turnTaking) => {
    const loop = looping({ turnTaking }, { workMs, acquireCount: Math.min(400, Math.ceil(8000 / workMs)) });
    return holdsOf(run(1, [loop])).at(-1)?.granted.atMs;
  });
  expect(on).toBeGreaterThan(off);
  expect(off / on).toBeGreaterThan(0.93);
});
