/** A team's set-up changes only for a saving that pays for the change. */
import { fc, test } from "@fast-check/vitest";
import { describe, expect } from "vitest";
import { asked, textOf } from "../answer/answer.fixture.ts";
import { decisionOf } from "../answer/decision.ts";
import { capital } from "../answer/phrases.ts";
import type { Parameters } from "../evaluation.ts";
import { resolveProducts } from "../products.ts";
import { anyProfile } from "../profiles.fixture.ts";
import { candidates, EXAMPLE, lockStepOf, resultOf } from "../shipped-run.fixture.ts";
import { changesOf } from "./changes.ts";
import { type Column, compare, costOf, hasTotal, lockCaseOf, qualifies, totalOf } from "./comparison.ts";
import { estimate } from "./costs.ts";

const SEEDED = { seed: 1, numRuns: 200 };

const teamWith = (alreadyRuns: string[], numbers: Partial<Parameters> = {}): Parameters => ({
  ...EXAMPLE,
  ...numbers,
  ...resolveProducts({ alreadyRuns }),
});
const decide = (names: string[], numbers?: Partial<Parameters>) =>
  decisionOf(candidates, teamWith(names, numbers));

const anyTeam = fc
  .tuple(
    fc.constantFrom(...(["efficiency", "fenceable", "neither"] as const)),
    anyProfile,
    fc.constantFrom(
      "Redis",
      "ElastiCache",
      "Redis with a replica",
      "Redis Sentinel",
      "Postgres",
      "redlock-5",
    ),
  )
  .map(([forCase, numbers, name]) => teamWith([name], asked(forCase, numbers)));

test.each([
  [["redlock-3", "Redis"], "redlock-3-unguarded", 0],
  [["redlock-3", "Redis"], "single", 1],
  [["Redis"], "single", 0],
  [["Redis"], "single-fsync", 1],
  [["Redis"], "single-guarded", 1],
  [["Redis"], "replicated", 1],
  [["Redis"], "replicated-guarded", 2],
  [["Redis"], "redlock-5-fsync", 3],
  [["single-fsync"], "single", 0],
  [["redlock-5"], "redlock-3-unguarded", 1],
  [["redlock-5"], "redlock-3", 2],
  [["Redis with a replica"], "sentinel", 1],
  [["Postgres"], "postgres-advisory", 0],
  [["postgres-row-sync"], "postgres-advisory", 0],
  [["Postgres", "Redis"], "postgres-advisory", 1],
  [["postgres-advisory", "Redis"], "postgres-advisory", 0],
  [["DynamoDB"], "redlock-5-fsync", 0],
  [[], "redlock-5-fsync", 0],
])("from %j, %s takes %d changes", (names, lock, changes) => {
  expect(changesOf(resultOf(lock), teamWith(names))).toBe(changes);
});

test("no plan asks for a change that saves less than its price", async () => {
  const outcomes = new Set<string>();

  for (const team of await fc.sample(anyTeam, SEEDED)) {
    const { highlighted, headline } = decisionOf(candidates, team);
    const today = compare(candidates, lockCaseOf(team), team).columns.find(({ isRunning }) => isRunning)!;
    if (!qualifies(today) || !hasTotal(today, team)) continue;
    const runningCost = (lock: Column) => totalOf(lock, team) - costOf(lock, "costPerChange", team);
    const changesLock = highlighted!.name !== today.name;
    const changesTtl = headline.includes("TTL");
    // Another client and another TTL are one change.
    const changes = Math.max(changesOf(highlighted!, team), Number(changesLock || changesTtl));
    const price = changes * team.costPerServerPerYear!;
    if (changesTtl) expect(costOf(highlighted!, "costPerChange", team)).toBeGreaterThan(price - 1);
    outcomes.add(changesTtl ? "ttl" : changesLock ? "lock" : "nothing");

    // The table rounds each cost.
    expect(runningCost(today) - runningCost(highlighted!), headline).toBeGreaterThanOrEqual(price - 1);
  }
  expect(outcomes).toEqual(new Set(["nothing", "lock", "ttl"]));
});

test.prop([anyTeam], { ...SEEDED, numRuns: 60 })('a lock that a "wins if" names has a row', (team) => {
  const { breakEven, headings } = decisionOf(candidates, team);

  for (const [, title] of breakEven.matchAll(/(?:^|\. )([^.]*) wins if/g))
    expect(headings.map((text) => text.replace(" (today)", ""))).toContain(capital(title!));
});

test("the price of a change is printed, unless the team has no lock", () => {
  expect(textOf(decide(["Redis"]))).toContain("assumed to cost as much as one server: 600 a year");
  expect(textOf(decide([]))).not.toContain("Each change");
});

describe("advice to change a setting", () => {
  test("says what fsync does to other writes", () => {
    const step = lockStepOf(
      decide(["Redis"], { costPerMinuteDown: 0, costPerIncident: 900, failoverMs: 1000 }),
    );

    expect(step).toMatch(/^Turn on fsync\. .*every write to Redis is slower.*for the change/);
  });

  test("says that our client is for Node.js", () => {
    const step = lockStepOf(decide(["ElastiCache"], { costPerIncident: 5000 }));

    expect(step).toMatch(/^Use our client's.*for Node\.js/);
  });
});

test.each([
  ["single", true],
  ["replicated", true],
  ["single-fsync", false],
  ["sentinel", true],
  ["postgres-advisory", true],
  ["zookeeper", false],
])("an empty restart of %s is assumed: %s", (name, isAssumed) => {
  const team = teamWith([], { costPerIncident: 100 });
  const rated = { ...team, faultsPerYear: { "empty-restart": Number(isAssumed) } };

  expect(estimate(resultOf(name), team)).toEqual(estimate(resultOf(name), rated));
});

test("a new Sentinel that is safe only by its slow failover says so", () => {
  const numbers = {
    failoverMs: 600_000,
    costPerMinuteDown: 200,
    costPerIncident: 200,
    pricedFor: { ttlMs: 20_000, holdMs: 2000 },
  };
  const decision = decide(["Redis with a replica"], numbers);

  expect(decision.highlighted!.name).toBe("sentinel");
  expect(textOf(decision)).toContain("Failovers outlast the TTL");
});

test("a team whose clocks jump is not offered a delayed restart in place of our client", () => {
  const decision = decide(["Redis"], { costPerIncident: 5000, faultsPerYear: { "clock-jump": 2 } });

  expect(decision.highlighted!.name).toBe("redlock-3");
  expect(textOf(decision)).not.toMatch(/delay each restart/i);
  expect(decision.plan.needs.find(({ need }) => need.includes("Node.js"))?.ifNot).toContain("cannotUseNode");
});

test("a team that names two locks is told that a move between them has no price", () => {
  expect(textOf(decide(["Redis", "etcd"]))).toContain("prices no move between one Redis and etcd");
  expect(textOf(decide(["Redis", "Postgres"]))).not.toContain("prices no move");
});

test("a team's own replica is not called managed, and Sentinel fails over in its own time", () => {
  const byHand = { failoverMs: 600_000, costPerIncident: 200 };
  const decision = decide(["Redis with a replica"], byHand);
  const costly = decide(["Redis with a replica"], { ...byHand, costPerMinuteDown: 100 });

  expect([decision.headline, textOf(decision), ...decision.headings].join()).not.toMatch(/managed|provider/i);
  expect(decision.comparison.columns.find(({ name }) => name === "sentinel")!.amounts).toMatchObject({
    costPerServerPerYear: 1,
  });
  expect(costly.highlighted!.name).toBe("sentinel");
  expect(textOf(costly)).toContain("Sentinel is assumed to fail over in 30 s");
  expect(decide(["ElastiCache"], byHand).headings).not.toContain("Redis Sentinel");
});
