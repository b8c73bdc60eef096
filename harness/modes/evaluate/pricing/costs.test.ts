/** The pricing of the shipped run. These tests rest on the designs and on arithmetic, never on measured timings. */
import { fc, test } from "@fast-check/vitest";
import { describe, expect } from "vitest";
import { CANDIDATE_NAMES } from "../candidates.ts";
import { estimate } from "./costs.ts";
import type { Parameters } from "../evaluation.ts";
import type { FaultName } from "../fault-list.ts";
import { anyCase, anyProfile, magnitude } from "../profiles.fixture.ts";
import { missesRecoveryLimit } from "./ranking.ts";
import { candidates, choiceOf, EXAMPLE, resultOf, SET_UP } from "../shipped-run.fixture.ts";
import { planTrial } from "../trials/trial-plans.ts";

const anyServers = fc.subarray([...CANDIDATE_NAMES], { maxLength: 2 });
const lease = (ttlMs: number, holdMs = 100) => ({ pricedFor: { ttlMs, holdMs } });
const incidents = (name: string, changes: Partial<Parameters>) =>
  estimate(resultOf(name), { ...EXAMPLE, ...changes }).incidents!.high;

describe("for any profile", () => {
  test.prop([anyCase, anyProfile, anyServers, fc.integer({ min: -10, max: 10 })])(
    "scaling all prices changes no winner",
    (forCase, numbers, alreadyRuns, power) => {
      const parameters = { ...numbers, alreadyRuns };
      const scaled = Object.entries(parameters)
        .filter(([name, price]) => name.startsWith("costPer") && price !== undefined)
        .map(([name, price]) => [name, Number(price) * 2 ** power] as const);

      expect(choiceOf(forCase, { ...parameters, ...Object.fromEntries(scaled) })!.name).toBe(
        choiceOf(forCase, parameters)!.name,
      );
    },
  );

  test.prop([anyProfile, magnitude(200, 600_000), magnitude(1, 1e6), magnitude(1, 1000)])(
    "equal occupancy at an equal TTL gives an equal risk of a lost key",
    (parameters, ttlMs, locksPerDay, factor) => {
      for (const { name } of candidates.filter(({ failsOpen }) => failsOpen !== true)) {
        const long = incidents(name, { ...parameters, ...lease(ttlMs, 100 * factor), locksPerDay });
        const frequent = incidents(name, {
          ...parameters,
          ...lease(ttlMs),
          locksPerDay: factor * locksPerDay,
        });

        expect(long).toBeCloseTo(frequent, 8);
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
  ["planned failovers", { faultsPerYear: { "empty-restart": 3 } }, 3],
  ["isolation", { faultsPerYear: { "isolated-leader": 2 } }, 2],
])("the second holders of a replica: %s", (_, changes, perYear) => {
  expect(incidents("replicated", changes)).toBe(perYear);
});
