/** No setting of the trials may silently take the place of a team's number. */
import { candidates, choiceOf, resultOf, SHIPPED } from "../shipped-run.fixture.ts";
import { textOf as decisionText } from "./answer.fixture.ts";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { type Parameters, PROFILE_FIELDS } from "../evaluation.ts";
import { evaluationMarkdown } from "../output/markdown.ts";
import { evaluationText } from "../output/render.ts";
import { estimate } from "../pricing/costs.ts";
import { missesRecoveryLimit } from "../pricing/assessment.ts";
import { repriced } from "../stored-prices.ts";
import { decisionOf } from "./decision.ts";

const folder = mkdtempSync(join(tmpdir(), "redlock-lab-profiles-"));
afterAll(() => rmSync(folder, { recursive: true }));

function priced(numbers: object): Parameters {
  const profile = join(folder, "profile.json");
  writeFileSync(profile, JSON.stringify(numbers));
  return repriced(SHIPPED.parameters, { profile }, () => undefined);
}

const screenOf = (numbers: object) => evaluationText({ ...SHIPPED, parameters: priced(numbers) });
const textOf = (numbers: object) => screenOf(numbers).replaceAll(/\s+/g, " ");

const TEAM = {
  ttlMs: "10s",
  holdMs: 200,
  faultsPerServerPerYear: 4,
  repairMs: "30m",
  failoverMs: "35s",
  costPerServerPerYear: 1500,
  costPerMinuteDown: 300,
};

test.each(["redlock-3", "redlock-5-unguarded", "redlock-5-fsync", "etcd"])(
  "a partition stops %s until its TTL or the partition ends, whether or not its trials met a holder",
  (name) => {
    const stopOf = (ttlMs: string) => {
      const team = priced({ ...TEAM, ttlMs, faultsPerServerPerYear: 0, faultsPerYear: { partition: 1 } });
      return estimate(resultOf(name), team).downtimeSeconds;
    };

    expect(stopOf("10m")).toBeCloseTo(600, -1);
    expect(stopOf("1h")).toBe(1800);
  },
);

describe("each field of a profile", () => {
  const base = { ...TEAM, costPerIncident: 10, locksPerDay: 1000, faultsPerYear: { "clock-jump": 1 } };
  const NAMES = [
    "single",
    "single-guarded",
    "single-fail-open",
    "replicated",
    "sentinel",
    "redlock-3",
    "etcd",
  ];
  const but = (...names: string[]) => NAMES.filter((name) => !names.includes(name));
  /** A new value, and the candidates whose yearly cost depends on it. */
  const CHANGES: Record<string, readonly [unknown, string[]]> = {
    ttlMs: ["20m", ["single-guarded", "replicated", "sentinel", "redlock-3"]],
    holdMs: ["3m", NAMES],
    workers: [100, ["single-fail-open"]],
    repairMs: ["1h", NAMES],
    failoverMs: ["50s", ["replicated", "sentinel"]],
    faultsPerServerPerYear: [8, NAMES],
    faultsPerYear: [{ "clock-jump": 1, kill: 1 }, NAMES],
    locksPerDay: [2000, but("redlock-3", "etcd")],
    costPerServerPerYear: [1, NAMES],
    costPerMinuteDown: [1, but("single-fail-open")],
    costPerIncident: [20, but("redlock-3", "etcd")],
    costPerNewSystemPerYear: [1, NAMES],
    // For the others, one change costs what the team's server saves.
    alreadyRuns: [["single"], ["single", "redlock-3", "etcd"]],
  };

  test.each(Object.entries(CHANGES))("%s moves the costs that depend on it", (field, [value, moved]) => {
    const [before, after] = [priced(base), priced({ ...base, [field]: value })];
    const costOf = (name: string, parameters: Parameters) => estimate(resultOf(name), parameters).totalCost;

    expect(NAMES.filter((name) => costOf(name, before) !== costOf(name, after))).toEqual(moved);
  });

  test("is in that list, unless it selects, labels or needs new trials", () => {
    const others = [
      "candidates",
      "faults",
      "rttMs",
      "trials",
      "purpose",
      "resource",
      "maxRecoveryMs",
      "currency",
      "usesCoordinator",
      "cannotUseNode",
      "serversHaveOtherJob",
    ];

    expect([...Object.keys(CHANGES), ...others].toSorted()).toEqual(PROFILE_FIELDS.toSorted());
  });
});

test.each<[string, object, object]>([
  ["ttlMs", { ttlMs: undefined }, { ttlMs: "10s" }],
  ["holdMs", { holdMs: undefined }, { holdMs: 200 }],
  ["locksPerDay", { costPerIncident: 5000 }, { locksPerDay: 100 }],
  ["restart-empty", { costPerIncident: 5000 }, { faultsPerYear: { "restart-empty": 0 } }],
  ["costPerIncident", {}, { resource: "fenceable" }],
])("the answer says what it assumes for %s", (field, lacking, settling) => {
  expect(textOf({ ...TEAM, ...lacking })).toContain(field);
  expect(textOf({ ...TEAM, ...lacking, ...settling })).not.toContain(field);
});

test("the stored parameters say whether the purpose was given, and a new profile replaces that", () => {
  const given = priced({ purpose: "correctness" });
  const again = (options: object) => repriced(given, { from: "folder", ...options }, () => undefined);

  expect([given, priced({})].map(({ hasNamedPurpose }) => hasNamedPurpose)).toEqual([true, false]);
  expect(again({}).hasNamedPurpose).toBe(true);
  expect(again({ profile: join(folder, "profile.json") }).hasNamedPurpose).toBe(false);
});

test("the Markdown report states its inputs before its table of costs", () => {
  const parameters = priced({ ...TEAM, resource: "neither", alreadyRuns: ["single"] });
  const [opening] = evaluationMarkdown({ ...SHIPPED, parameters }).split("| Extra servers");

  expect(opening).toMatch(/cannot check a token.*TTL is 10 s.*repair takes 30 min.*already run one Redis/s);
});

test("named candidates replace the four, and a lock that the team runs stays", () => {
  const parameters = priced({ candidates: ["etcd", "postgres-row"], alreadyRuns: ["sentinel"] });

  expect(decisionOf(candidates, parameters).comparison.columns.map(({ name }) => name)).toEqual([
    "sentinel",
    "etcd",
  ]);
});

describe("the team's failover time", () => {
  const seconds = (name: string, numbers: object) =>
    estimate(resultOf(name), priced({ ...TEAM, repairMs: "1m", ...numbers })).downtimeSeconds!;

  test("replaces the tuned one of Sentinel, in the cost and against the recovery limit", () => {
    expect(seconds("sentinel", {})).toBeCloseTo(4 * 35, 0);
    expect(missesRecoveryLimit(resultOf("sentinel"), priced({ ...TEAM, maxRecoveryMs: "20s" }))).toBe(true);
  });

  test("is that of PostgreSQL only if no Redis of the team fails over", () => {
    expect(seconds("postgres-row-quorum", { alreadyRuns: ["postgres-row-sync"] })).toBeCloseTo(4 * 35, 0);
    expect(seconds("postgres-row-quorum", { alreadyRuns: ["postgres-row-sync", "sentinel"] })).toBeLessThan(
      20,
    );
  });
});

test.each([
  { holdMs: "3m", ttlMs: "10m" },
  { holdMs: "2h", ttlMs: "3h" },
  { holdMs: 2, ttlMs: 100 },
])("%j is priced, although no trial could run it", (lease) => {
  expect(choiceOf("fenceable", priced({ ...TEAM, ...lease }))!.perYear.totalCost).toBeGreaterThan(0);
});

test.each([
  {
    team: "newsletter",
    choice: "single",
    says: "Keep one Redis",
    numbers: {
      ttlMs: "30m",
      holdMs: "12m",
      locksPerDay: 1,
      faultsPerServerPerYear: 2,
      repairMs: "10m",
      failoverMs: "30s",
      costPerServerPerYear: 360,
      costPerMinuteDown: 0,
      costPerIncident: 2000,
      currency: "USD",
      alreadyRuns: ["single"],
      resource: "neither",
    },
  },
  {
    team: "transcode",
    choice: "replicated",
    says: "costs 5 USD",
    numbers: {
      ttlMs: "30s",
      holdMs: "20m",
      faultsPerServerPerYear: 2,
      repairMs: "15m",
      failoverMs: "30s",
      costPerServerPerYear: 900,
      costPerMinuteDown: 5,
      currency: "USD",
      alreadyRuns: ["replicated"],
    },
  },
  {
    team: "has-redlock",
    choice: "replicated",
    says: "Use managed Redis with a replica",
    numbers: {
      ttlMs: "15s",
      holdMs: 500,
      faultsPerServerPerYear: 3,
      repairMs: "20m",
      failoverMs: "30s",
      costPerServerPerYear: 1500,
      costPerMinuteDown: 40,
      currency: "USD",
      alreadyRuns: ["redlock-5"],
    },
  },
  {
    team: "checkout",
    choice: "replicated",
    says: "Redlock on three servers wins if a minute down costs over",
    numbers: {
      ttlMs: "10s",
      holdMs: 250,
      faultsPerServerPerYear: 3,
      repairMs: "15m",
      failoverMs: "30s",
      costPerServerPerYear: 2400,
      costPerMinuteDown: 8000,
      currency: "USD",
      alreadyRuns: ["replicated"],
    },
  },
  {
    team: "factory",
    choice: "sentinel",
    says: "Keep Redis Sentinel",
    numbers: {
      ttlMs: "20s",
      holdMs: "1s",
      locksPerDay: 20000,
      faultsPerServerPerYear: 1,
      repairMs: "24h",
      failoverMs: "15s",
      faultsPerYear: { "restart-empty": 12, "clock-jump": 1 },
      costPerServerPerYear: 3000,
      costPerMinuteDown: 400,
      currency: "EUR",
      alreadyRuns: ["sentinel"],
      resource: "fenceable",
    },
  },
  {
    team: "token-refresh",
    choice: "replicated",
    says: "The lock costs 80 to 117",
    numbers: {
      ttlMs: "30s",
      holdMs: 800,
      locksPerDay: 40000,
      faultsPerServerPerYear: 2,
      repairMs: "10m",
      failoverMs: "30s",
      faultsPerYear: { "restart-empty": 2, pause: 2, "clock-jump": 0 },
      costPerServerPerYear: 1200,
      costPerMinuteDown: 10,
      costPerIncident: 25,
      costPerNewSystemPerYear: 15000,
      currency: "USD",
      alreadyRuns: ["replicated"],
      resource: "neither",
    },
  },
])("the $team team gets $choice, within 80 columns", { tags: "extended" }, ({ choice, says, numbers }) => {
  const decision = decisionOf(candidates, priced(numbers));
  const lines = screenOf(numbers).split("\n");

  expect(decision.highlighted!.name).toBe(choice);
  expect(decisionText(decision)).toContain(says);
  expect(lines.filter(({ length }) => length > 80)).toEqual([]);
});
