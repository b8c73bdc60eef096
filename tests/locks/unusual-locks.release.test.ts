/** A lock is judged by what it does, whatever its keys and its lease look like. */
import { describe, expect, test } from "vitest";
import { createLocalBackend } from "../../harness/execution/backends/local/local-backend.ts";
import type { ExploreReport } from "../../harness/modes/explore/output/explore-report.ts";
import { checkHistory, checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { exploreBlock } from "../../harness/modes/explore/explore-range.ts";
import { generateSchedule } from "../../harness/modes/explore/schedules/generate-schedule.ts";
import { eventsOf } from "../../harness/model/history/events-of.ts";
import { after, at, granted, planWorker } from "../../harness/model/plan/builders.ts";
import type { RunPlan } from "../../harness/model/plan/run-plan.ts";
import { measureLock } from "../../harness/runner/measure-lock.ts";
import {
  createSimulatedBackend,
  simulateAny,
} from "../../harness/execution/simulation/whole-stack/whole-stack.ts";
import { withoutSymptoms } from "../../harness/verdict/causes/cause.ts";
import { diagnose } from "../../harness/verdict/causes/diagnosis.ts";
import { redlockLab } from "../cli/redlock-lab.fixture.ts";
import { useLockFolder } from "../execution/whole-stack/locks.fixture.ts";
import { type LockName, useLocks } from "./modules.fixture.ts";

const { folder: cwd, lock } = useLockFolder();
const SEARCH = { seed: "1", allow: [], faultsMax: 6 };
const moduleOf = useLocks();

const measure = (name: LockName) =>
  measureLock({
    backend: createSimulatedBackend(),
    strategy: moduleOf(name),
    nodeCount: undefined,
    signal: new AbortController().signal,
  });

describe("in simulation", () => {
  test.each<[LockName, number | undefined, RegExp]>([
    ["database-3", undefined, /key "orders" in database 3.* for one TTL.*does not renew/],
    ["one-key", undefined, /key "leader"/],
    ["encoded-key", undefined, /key "b3JkZXJz"/],
    ["own-keys", undefined, /no single key/],
    ["fixed-ttl", 30_000, /30 s, whatever TTL/],
    ["fixed-semaphore", 20_000, /collection.*20 s, whatever TTL/],
    ["fixed-renewing", 9_000, /A live holder renews/],
    ["minimum-ttl", 4_000, /4 s at a TTL of 1 s, and for 5 s at a TTL of 5 s/],
    ["claims-ttl", undefined, /400 ms, whatever TTL/],
    ["endless-set", undefined, /longer than the lab waits/],
  ])("%s is measured", async (name, leaseMs, facts) => {
    const measured = await measure(name);

    expect([measured.nodeCount, measured.leaseMs]).toEqual([1, leaseMs]);
    expect(measured.sentence).toMatch(facts);
  });

  test("the time as owner value is not blamed on the holder's own delete", () => {
    const strategy = lock({ top: "const crypto = { randomUUID: () => String(Date.now()) };" });
    const { causes = {} } = exploreBlock({ fromIndex: 0, toIndex: 100 }, { ...SEARCH, strategy });
    const seen = Object.entries(causes).map(([code, { severity }]) => ({ code, severity }));

    expect(withoutSymptoms(seen)).toMatchObject([{ code: "constant-value" }]);
  });
});

describe("one schedule", () => {
  function alone(name: LockName): RunPlan {
    const plan = generateSchedule(0, { ...SEARCH, faultsMax: 0, strategy: moduleOf(name), nodeCount: 1 });
    const twice = { startWhen: at(0), workMs: 250, acquireCount: 2, grantsMax: 0 };
    return { ...plan, workers: [planWorker("W1", plan.settings, twice)] };
  }

  test("a lead gives no verdict without a rival", () => {
    const plan = alone("rewriting");

    expect(checkHistory(simulateAny(plan), plan)).toMatchObject({
      finding: { kind: "unchecked" },
      causes: [{ code: "unread-key" }],
    });
  });

  test.each<[LockName, string | undefined]>([
    ["rewriting", undefined],
    ["rewriting-and-deleting", "lease-overlap"],
  ])("a lead of %s is decided by a rival: %s", (name, code) => {
    const { plan, finding } = checkSchedule(alone(name));

    expect(plan.workers.map(({ id }) => id)).toContain("rival");
    expect(finding?.evidence.code).toBe(code);
  });

  test.each([
    ["simulation", createSimulatedBackend],
    ["real servers", createLocalBackend],
  ])("the lab's delete of a key in database 3 is not blamed on the lock on %s", async (_name, create) => {
    const base = alone("database-3");
    const fault = { kind: "delete-key", node: "A", resource: "orders" } as const;
    const plan = {
      ...base,
      workers: [
        planWorker("W1", base.settings, { startWhen: at(0), ttlMs: 10_000, waitMs: 5000, workMs: 1500 }),
      ],
      faults: [{ id: "deleted", when: after(granted("W1")), fault }],
    };
    const history = await (await create()).play(plan, { signal: new AbortController().signal });

    expect(eventsOf(history, "key-deleted")[0]).toMatchObject({ by: { sender: "lab", database: 3 } });
    expect(checkHistory(history, plan, { failOn: "bug" }).finding).toBeUndefined();
    expect(diagnose(history, plan)).toEqual([]);
  });

  test("a start at a time that binary fractions cannot hold is no endless loop", () => {
    const plan = alone("one-key");
    const errors = Array.from({ length: 40 }, (_, step) => {
      const rival = planWorker("W2", plan.settings, { startWhen: after(granted("W1"), 1000 + step / 7) });
      return eventsOf(simulateAny({ ...plan, workers: [...plan.workers, rival] }), "run-ended")[0]?.error;
    });

    expect(errors.filter(Boolean)).toEqual([]);
  });
});

describe("the command line", () => {
  const lab = (name: LockName, ...words: string[]) =>
    redlockLab([...words, "--strategy", moduleOf(name), "--json"], { cwd });

  test("saves the rival with its counterexample, which then replays", async () => {
    const { exitCode, out, err } = await lab(
      "plain-del-of-semaphore",
      "explore",
      "--schedules",
      "30",
      "--threads",
      "1",
    );
    const { found }: ExploreReport = JSON.parse(out);
    const replayed = await redlockLab(found?.replay.split(" ").slice(3) ?? [], { cwd });

    expect(err).toMatch(/^Measured: /m);
    expect([exitCode, replayed.exitCode]).toEqual([1, 1]);
  });

  test.each<LockName>(["fixed-ttl", "semaphore"])("passes %s in every scenario", async (name) => {
    expect(await lab(name, "run", "--fail-on", "bug")).toMatchObject({ exitCode: 0 });
  });

  test.each<[LockName, number, string]>([
    ["plain-del-in-database-3", 1, "unchecked-delete"],
    ["plain-del-of-semaphore", 1, "lease-overlap"],
  ])("gives %s the exit code %i on real servers", async (name, exitCode, text) => {
    const result = await lab(
      name,
      "run",
      "S25",
      "--variant",
      "plain",
      "--fail-on",
      "bug",
      "--backend",
      "local",
    );

    expect(result).toMatchObject({ exitCode, out: expect.stringContaining(text) });
  });
});
