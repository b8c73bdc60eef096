/** No setting of the trials may silently take the place of a team's number. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fc, test } from "@fast-check/vitest";
import { afterAll, describe, expect } from "vitest";
import { type Parameters, PROFILE_FIELDS } from "../evaluation.ts";
import { evaluationText } from "../output/render.ts";
import { estimate } from "../pricing/costs.ts";
import { missesRecoveryLimit } from "../pricing/ranking.ts";
import { candidates, choiceOf, resultOf, SHIPPED } from "../shipped-run.fixture.ts";
import { repriced } from "../stored-prices.ts";
import { answerOf } from "./answers.ts";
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
const SAAS = {
  faultsPerServerPerYear: 3,
  repairMs: "15m",
  failoverMs: "35s",
  costPerServerPerYear: 1400,
  costPerMinuteDown: 200,
  costPerIncident: 500,
  locksPerDay: 20_000,
  alreadyRuns: ["replicated", "postgres-row-sync"],
};
const PAYOUTS = {
  ...TEAM,
  faultsPerYear: { "restart-empty": 6, pause: 3, "clock-jump": 0.2, "two-servers-lost": 0.2 },
  costPerIncident: 8000,
  costPerNewSystemPerYear: 30_000,
  alreadyRuns: ["replicated"],
  resource: "neither",
};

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
    holdMs: ["3m", but("etcd")],
    workers: [100, ["single-fail-open"]],
    repairMs: ["1h", NAMES],
    failoverMs: ["50s", ["replicated", "sentinel"]],
    faultsPerServerPerYear: [8, NAMES],
    faultsPerYear: [{ "clock-jump": 1, kill: 1 }, NAMES],
    locksPerDay: [2000, but("etcd")],
    costPerServerPerYear: [1, NAMES],
    costPerMinuteDown: [1, but("single-fail-open")],
    costPerIncident: [20, but("etcd")],
    costPerNewSystemPerYear: [1, NAMES],
    alreadyRuns: [["single"], but("etcd")],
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
    ];

    expect([...Object.keys(CHANGES), ...others].toSorted()).toEqual(PROFILE_FIELDS.toSorted());
  });
});

describe("a number that the profile lacks", () => {
  const teams = fc.record({
    ttlMs: fc.constantFrom("5s", "30s", "90s", "10m"),
    holdMs: fc.constantFrom(150, "1s", "4s"),
    locksPerDay: fc.constantFrom(100, 20_000, 1e6),
    costPerNewSystemPerYear: fc.constantFrom(3000, 30_000),
    faultsPerServerPerYear: fc.constantFrom(1, 4, 12),
    repairMs: fc.constantFrom("45s", "30m"),
    failoverMs: fc.constantFrom("10s", "35s"),
    costPerServerPerYear: fc.constantFrom(300, 1500),
    costPerMinuteDown: fc.constantFrom(1, 50, 5000),
    costPerIncident: fc.constantFrom(20, 500, 8000),
    alreadyRuns: fc.constantFrom(["single"], ["replicated"], ["sentinel"]),
    resource: fc.constantFrom("fenceable" as const, "neither" as const),
  });
  const fields = fc.constantFrom("ttlMs", "holdMs", "locksPerDay", "costPerNewSystemPerYear");

  test.prop([teams, fields], { numRuns: 60, seed: 1 })("is named if it decides the winner", (team, field) => {
    const without = priced({ ...team, [field]: undefined });
    const { choice, tiedWith } = answerOf(candidates, team.resource, without);

    if (![choice, tiedWith].includes(choiceOf(team.resource, priced(team))!.name))
      expect(decisionOf(candidates, without).doubts.join(" ")).toContain(field);
  });

  test("is named if it alone makes a crash safe, and not once it is given", () => {
    expect(textOf({ ...SAAS, holdMs: 100 })).toMatch(/Without ttlMs, we assume 2\.0 s.*two holders/);
    expect(textOf({ ...SAAS, holdMs: 100, ttlMs: "2s" })).not.toContain("ttlMs");
  });

  test("is named if it is a rate", () => {
    expect(textOf(SAAS)).toContain("A rate for maintenance (restart-empty) can change");
  });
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

  test("is marked where it is still ours", () => {
    const onSentinel = { ...TEAM, candidates: ["sentinel"], resource: "fenceable" };

    expect(textOf({ ...onSentinel, failoverMs: undefined })).toContain("time of Redis Sentinel is ours");
    expect(textOf(onSentinel)).not.toContain("is ours");
  });
});

test.each([
  { holdMs: "3m", ttlMs: "10m" },
  { holdMs: "2h", ttlMs: "3h" },
  { holdMs: 2, ttlMs: 100 },
])("%j is priced, although no trial could run it", (lease) => {
  expect(choiceOf("fenceable", priced({ ...TEAM, ...lease }))!.perYear.totalCost).toBeGreaterThan(0);
});

describe("the advice", () => {
  test.each([{}, { purpose: "efficiency" }, { maxRecoveryMs: 1 }])(
    "for one database is a transaction, and has no price (%j)",
    (numbers) => {
      const parameters = priced({ ...TEAM, resource: "transactional", ...numbers });
      const { headline, lead, choices, rows, change } = decisionOf(candidates, parameters);

      expect(headline).toMatch(/use a transaction, with no extra server.*synchronously/);
      expect(JSON.stringify([lead, choices, rows, change])).not.toContain("a year");
    },
  );

  test("follows the total cost if a risk has a price, and names the safer lock with its extra cost", () => {
    const parameters = priced(PAYOUTS);
    const costOf = (name: string) => Math.round(estimate(resultOf(name), parameters).totalCost!);

    expect(choiceOf("neither", parameters)!.name).toBe("redlock-3");
    expect(textOf(PAYOUTS).replaceAll(",", "")).toContain(
      `etcd if its safety under a clock jump (by design not measured) is worth ${costOf("etcd") - costOf("redlock-3")} a year more`,
    );
  });

  test.each([{ costPerIncident: undefined }, { faultsPerYear: { pause: 3 } }])(
    "takes the safer lock if that risk has no price (%j)",
    (numbers) => {
      expect(choiceOf("neither", priced({ ...PAYOUTS, ...numbers }))!.design).toBe("consensus");
    },
  );

  test.each([
    [["sentinel"], "no extra server if you dismantle Sentinel"],
    [["replicated"], "1 extra server if you dismantle your replica"],
    [["sentinel", "redlock-3"], "no extra server,"],
  ])("for a team that runs %j says: %s", (alreadyRuns, text) => {
    const numbers = { ...TEAM, costPerMinuteDown: 2000, alreadyRuns, resource: "fenceable" };

    expect(textOf(numbers)).toContain(`Redlock on three servers (${text}`);
  });

  test.each([
    [["sentinel", "etcd"], /If you dismantle nothing, use etcd, for /],
    [["replicated"], /If you dismantle nothing, use new servers, for 4,[5-9]\d\d/],
  ])("prices the best choice that leaves %j as it is", (alreadyRuns, text) => {
    const numbers = { ...TEAM, costPerMinuteDown: 2000, alreadyRuns, resource: "fenceable" };

    expect(textOf(numbers)).toMatch(text);
  });

  test("names a fault that the cost omits for lack of a rate", () => {
    expect(textOf({ ...TEAM, costPerIncident: 5000, resource: "neither" })).toContain(
      "omit faults without a rate, such as a paused holder",
    );
  });

  test.each([SAAS, PAYOUTS, TEAM])("fits on one screen (%#)", (numbers) => {
    expect(screenOf(numbers).split("\n").length).toBeLessThanOrEqual(40);
  });
});
