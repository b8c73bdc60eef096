/** The pricing of the shipped run. These tests rest on the designs and on arithmetic, never on measured timings. */
import { fc, test } from "@fast-check/vitest";
import { describe, expect } from "vitest";
import { cellOf, riskyFaults } from "./cell.ts";
import { proportion } from "./statistics.ts";
import { estimate } from "./costs.ts";
import type { Parameters } from "../evaluation.ts";
import { FAULT_NAMES, type FaultName } from "../fault-list.ts";
import { anyProfile, magnitude } from "../profiles.fixture.ts";
import { missesRecoveryLimit } from "./assessment.ts";
import { REPLICA_LAG_MS } from "./team-faults.ts";
import { candidates, EXAMPLE, resultOf, SET_UP } from "../shipped-run.fixture.ts";
import { planTrial } from "../trials/trial-plans.ts";

const lease = (ttlMs: number, holdMs = 100) => ({ pricedFor: { ttlMs, holdMs } });
const incidents = (name: string, changes: Partial<Parameters>) =>
  estimate(resultOf(name), { ...EXAMPLE, ...changes }).incidents!.high;

describe("for any profile", () => {
  test.prop([anyProfile, magnitude(200, 600_000), magnitude(1, 1e6), magnitude(1, 1000)])(
    "equal occupancy at an equal TTL gives an equal risk of a lost key, if the work fits into the TTL",
    (parameters, ttlMs, locksPerDay, factor) => {
      fc.pre(100 * factor <= 0.8 * ttlMs);
      for (const { name, design } of candidates.filter(({ failsOpen }) => failsOpen !== true)) {
        const long = incidents(name, { ...parameters, ...lease(ttlMs, 100 * factor), locksPerDay });
        const frequent = incidents(name, {
          ...parameters,
          ...lease(ttlMs),
          locksPerDay: factor * locksPerDay,
        });

        // A replica has every key that is older than its lag.
        const isOnReplica = design === "primary-replica" && 100 * factor > REPLICA_LAG_MS;
        expect(isOnReplica ? Math.max(long, frequent) : long).toBeCloseTo(frequent, 8);
      }
    },
  );

  test.prop([anyProfile, magnitude(1, 1e6)])("only a new system pays for its operation", (numbers, price) => {
    const added = (name: string) => {
      const at = (costPerNewSystemPerYear: number) =>
        estimate(resultOf(name), {
          ...numbers,
          faultsPerYear: {},
          alreadyRuns: ["single"],
          costPerNewSystemPerYear,
        }).totalCost!;
      return at(price) - at(0);
    };

    expect(["redlock-5", "sentinel", "etcd"].map(added)).toEqual([0, 0, expect.closeTo(price)]);
  });
});

test.prop([anyProfile, fc.constantFrom(...FAULT_NAMES.slice(1)), magnitude(0.01, 50)], {
  seed: 1,
  numRuns: 100,
})("a higher rate of any fault never lowers a candidate's damage", (numbers, fault, added) => {
  // Without a rate, one empty restart is assumed.
  const team: Parameters = { ...numbers, faultsPerYear: { "empty-restart": 0, ...numbers.faultsPerYear } };
  const faultsPerYear = { ...team.faultsPerYear, [fault]: (team.faultsPerYear?.[fault] ?? 0) + added };
  for (const result of candidates) {
    const before = estimate(result, team).incidents!;
    for (const raised of [
      { faultsPerYear },
      { faultsPerServerPerYear: team.faultsPerServerPerYear! + added },
    ]) {
      const after = estimate(result, { ...team, ...raised }).incidents!;

      expect(Math.min(after.low - before.low, after.high - before.high), result.name).toBeGreaterThanOrEqual(
        0,
      );
    }
  }
});

test.each<[string, FaultName, number, Partial<Parameters>?]>([
  ["replicated-guarded", "empty-restart", 1, { failoverMs: 1000 }],
  ["single-guarded", "power-loss", 1],
  ["single-fsync", "empty-restart", 1],
  ["single-fsync", "power-loss", 1],
  ["single-fsync", "power-loss", 0, { repairMs: 5000 }],
  ["single-fsync", "server-killed", 1],
  ["single-fsync", "server-killed", 0, { repairMs: 5000 }],
  ["replicated", "server-killed", 0.5, { failoverMs: 60_000 }],
  ["redlock-3", "empty-restart", 0],
  ["redlock-3", "two-servers-lost", 1],
  ["redlock-5", "two-servers-lost", 0],
  ["redlock-5", "holder-killed", 0],
  ["etcd", "server-killed", 0],
  ["etcd", "minority-partition", 1],
  ["etcd", "minority-partition", 0, { repairMs: 5000 }],
])("%s under %s loses %d locks of a long job, and none of a short one", (name, fault, high, changes = {}) => {
  const team = { ...EXAMPLE, faultsPerServerPerYear: 0, faultsPerYear: { [fault]: 1 }, ...changes };
  const rangeAt = (holdMs: number) =>
    estimate(resultOf(name), { ...team, ...lease(30_000, holdMs) }).incidents;

  expect([1_200_000, 20_000].map(rangeAt)).toMatchObject([
    { low: 0, high },
    { low: 0, high: 0 },
  ]);
});

test.each(["replicated", "replicated-guarded", "sentinel", "sentinel-wait", "postgres-row-async"])(
  "%s has not held under a partition, which is priced as an isolated primary",
  (name) => {
    const under = (fault: FaultName) =>
      estimate(resultOf(name), { ...EXAMPLE, faultsPerServerPerYear: 0, faultsPerYear: { [fault]: 1 } });

    expect(cellOf(resultOf(name), "minority-partition")!.safety).toBe("undecided");
    expect(under("minority-partition")).toEqual(under("isolated-leader"));
    expect(under("minority-partition").incidents!.high).toBe(1);
  },
);

describe("the team's TTL and hold", () => {
  const addedSeconds = (name: string, fault: FaultName, ttlMs: number) => {
    const parameters = { ...SET_UP, faultsPerYear: { [fault]: 1 } };
    const [before, after] = [parameters, { ...parameters, ...lease(ttlMs) }].map(
      (own) => estimate(resultOf(name), own).downtimeSeconds!,
    );
    return after! - before!;
  };

  test.each([
    ["single-guarded", "server-killed", 30],
    ["redlock-5", "server-killed", 0],
    ["redlock-5-unguarded", "power-loss", 0],
    ["single-fsync", "empty-restart", 58],
    ["etcd", "holder-killed", 58],
    ["single", "holder-paused", 58],
  ] as const)("a TTL of 60 s stops %s under %s for %d s longer", (name, fault, seconds) => {
    expect(addedSeconds(name, fault, 60_000)).toBeCloseTo(seconds);
  });

  test.each([500, 20_000, 45_000])(
    "the guard waits as long as a trial with a TTL of %d ms would",
    (ttlMs) => {
      const spec = {
        candidate: resultOf("redlock-5"),
        fault: "power-loss",
        timing: "random",
        number: 1,
      } as const;
      const waitMs = (parameters: Parameters) => planTrial({ ...spec, parameters }).deployment!.maxTtlMs!;

      expect(1000 * addedSeconds("redlock-5", "power-loss", ttlMs)).toBeCloseTo(
        waitMs({ ...SET_UP, ttlMs }) - waitMs(SET_UP),
      );
    },
  );

  test("the guard's wait counts against the recovery limit", () => {
    const misses = (ttlMs: number) =>
      missesRecoveryLimit(resultOf("single-guarded"), {
        ...SET_UP,
        ...lease(ttlMs),
        repairMs: 1000,
        maxRecoveryMs: 60_000,
      });

    expect([2000, 60_000].map(misses)).toEqual([false, true]);
  });

  test("clients without a lock repeat fewer jobs if each job is longer", () => {
    expect(10 * incidents("single-fail-open", lease(2000, 1000))).toBeCloseTo(
      incidents("single-fail-open", {}),
    );
  });

  test("a server that returns within the TTL gives a second holder, unless it has a guard or its data", () => {
    const quick = { ...lease(60_000), repairMs: 10_000 };

    expect(["single", "single-guarded", "single-fsync"].map((name) => incidents(name, quick))).toEqual([
      4, 0, 0,
    ]);
  });
});

test.each<[string, Partial<Parameters>, number]>([
  ["a crash with a slow failover", {}, 0],
  ["a failover as long as the TTL", lease(30_000), 4],
  ["a failover of unknown length", { failoverMs: undefined }, 4],
  ["a primary that restarts within the TTL", { repairMs: 1000 }, 4],
  ["both servers restart within the TTL", { repairMs: 1000, faultsPerYear: { "two-servers-lost": 2 } }, 6],
  ["both servers stay down for longer", { faultsPerYear: { "two-servers-lost": 2 } }, 0],
  ["planned failovers", { faultsPerYear: { "empty-restart": 3 } }, 3],
  ["isolation", { faultsPerYear: { "isolated-leader": 2 } }, 2],
])("the second holders of a replica: %s", (_, changes, perYear) => {
  expect(incidents("replicated", changes)).toBeCloseTo(perYear, 4);
});

test.prop([fc.constantFrom(...candidates), fc.constantFrom(...FAULT_NAMES.slice(1))], { numRuns: 300 })(
  "a fault has second holders if it can break the candidate",
  (result, fault) => {
    const { verdict, isUnsupported } = result.cells.find((cell) => cell.fault === fault)!;
    fc.pre(isUnsupported || !verdict.startsWith("not-"));
    const canBreak = riskyFaults(result).includes(fault);

    expect(estimate(result, { ...SET_UP, faultsPerYear: { [fault]: 1 } }).incidents!.high > 0).toBe(canBreak);
  },
);

test("a few trials give the same range, whichever of them hit, and many narrow it if all candidates had them", () => {
  const rangeWith = (count: number, of: number, trials = of) => {
    const seen = proportion(count, of);
    const cells = resultOf("single").cells.map((cell) => ({ ...cell, damaged: seen, doubleHolders: seen }));
    return estimate(
      { ...resultOf("single"), cells },
      { ...SET_UP, trials, faultsPerYear: { "clock-jump": 2 } },
    ).incidents;
  };

  expect([rangeWith(0, 1), rangeWith(3, 3)]).toMatchObject([
    { low: 0, high: 2 },
    { low: 0, high: 2 },
  ]);
  expect(rangeWith(5, 10, 1)).toMatchObject({ low: 0, high: 2 });
  expect(rangeWith(5, 10)).toMatchObject({ low: expect.closeTo(0.374), high: expect.closeTo(1.626) });
});

test("one partition that stopped nothing does not show that none will", () => {
  const redlock = resultOf("redlock-5");
  const unstopped = { needsRepair: false, stoppedMs: 0, downtimeMs: 0 };
  const cells = redlock.cells.map((cell) => ({
    ...cell,
    availability: { ...cell.availability!, ...unstopped, trials: [unstopped] },
  }));
  const rangeUnder = (fault: string) =>
    estimate({ ...redlock, cells }, { ...SET_UP, faultsPerYear: { [fault]: 10 } }).downtimeRange;

  expect(["minority-partition", "isolated-leader"].map(rangeUnder)).toEqual([
    { low: 0, high: 20 },
    { low: 0, high: 0 },
  ]);
});

test("trials with a short hold do not lower the damage of a team with a long one", () => {
  const team = { trials: 10, faultsPerYear: { "empty-restart": 1 } };

  expect(incidents("single", team)).toBeLessThan(0.5);
  expect(incidents("single", { ...team, ...lease(30_000, 20_000) })).toBe(1);
});

test.each([
  [["single"], { "single-guarded": 0, replicated: 1, sentinel: 2, "redlock-5": 4, etcd: 3 }],
  [["replicated"], { single: 1, replicated: 0, "redlock-3": 3 }],
  [["sentinel"], { replicated: 2, "sentinel-wait": 0, "redlock-3": 3 }],
  [["redlock-3"], { single: 0, replicated: 1, sentinel: 2, "redlock-5": 2 }],
  [["redlock-5-unguarded"], { "redlock-3": 0, "redlock-5": 0, etcd: 3 }],
  [["postgres-row-sync"], { "postgres-advisory": 0, "postgres-row-quorum": 1, single: 1 }],
])("a team that runs %j dismantles nothing, and pays for %j servers", (alreadyRuns, servers) => {
  for (const [name, count] of Object.entries(servers))
    expect(estimate(resultOf(name), { ...EXAMPLE, alreadyRuns, serversHaveOtherJob: true }).cost, name).toBe(
      600 * count,
    );
});
