/** Every part of an answer comes from one comparison. These tests change the profile as a sentence says, and choose again. */
import { fc, test } from "@fast-check/vitest";
import { expect } from "vitest";
import { CANDIDATE_NAMES } from "../candidates.ts";
import type { Parameters } from "../evaluation.ts";
import { evaluationJson } from "../output/render.ts";
import { compare, hasTotal, lockCaseOf, qualifies } from "../pricing/comparison.ts";
import { teamLease, withLease } from "../pricing/team-lease.ts";
import { resolveProducts } from "../products.ts";
import { anyCase, anyProfile, magnitude } from "../profiles.fixture.ts";
import { candidates, EXAMPLE, highOf, lockStepOf, SHIPPED } from "../shipped-run.fixture.ts";
import { asked, textOf } from "./answer.fixture.ts";
import { conclusionsOf } from "./answers.ts";
import { decisionOf } from "./decision.ts";
import { totalText } from "./figures.ts";
import { capital } from "./phrases.ts";

const SEEDED = { seed: 1, numRuns: 200 };
const PRICES = { "a minute down": "costPerMinuteDown", "a second holder": "costPerIncident" } as const;
const PRODUCTS = ["Redis", "ElastiCache", "Upstash", "Redis Cluster", "Postgres", "DynamoDB", "Kubernetes"];
const anyNames = fc.shuffledSubarray([...PRODUCTS, ...CANDIDATE_NAMES], { maxLength: 3 });
const withNames = (team: Parameters, alreadyRuns: string[]) => ({
  ...team,
  ...resolveProducts({ alreadyRuns }),
});
const anyNumbers = fc.tuple(anyCase, anyProfile).map(([forCase, numbers]) => asked(forCase, numbers));
const anyTeam = fc.tuple(anyNumbers, anyNames).map(([team, names]) => withNames(team, names));

/** The TTL decides only if it is long or near the failover time, and a second holder is costly. */
const longLease = fc
  .record({
    ttlMs: magnitude(10_000, 3_600_000),
    holdMs: magnitude(100, 600_000),
    costPerIncident: magnitude(1000, 1e6),
  })
  .map(({ costPerIncident, ...pricedFor }) =>
    withNames({ ...EXAMPLE, pricedFor, costPerIncident }, ["replicated"]),
  );

const winnerOf = (team: Parameters) => compare(candidates, lockCaseOf(team), team).choice!;

test.prop([fc.oneof(anyNumbers, longLease), anyNames], SEEDED)(
  "the advised lock is the cheapest that may win, everywhere, and the order of names never matters",
  (numbers, names) => {
    const team = withNames(numbers, names);
    const decision = decisionOf(candidates, team);
    const { headline, highlighted, figures, comparison } = decision;
    const { columns, parameters } = comparison;
    const lock = highlighted!;
    const rows = figures.slice(2).map(([, ...cells]) => cells.map(highOf));
    const totals = rows.pop()!;
    const own = totals[columns.indexOf(lock)]!;
    const { plan, answers } = conclusionsOf(candidates, team);

    expect(textOf(decisionOf(candidates, withNames(numbers, names.toReversed())))).toBe(textOf(decision));
    expect(plan.lock).toBe(lock.name);
    if (team.resource === "transactional") return;
    expect(answers).toContainEqual({ case: lockCaseOf(team), choice: lock.name, ttlMs: plan.ttlMs });
    expect(headline).toMatch(
      new RegExp(
        `Buy no server yet|use our coordinator|(use|keep|leave Redlock for) ${lock.title.replace(/ with .*/, "")}`,
      ),
    );
    if (!hasTotal(lock, parameters)) {
      expect([lock.newServers, comparison.isOpen]).toEqual([0, true]);
      return;
    }
    expect(columns.filter((other, at) => qualifies(other) && totals[at]! < own)).toEqual([]);
    expect(rows.reduce((sum, row) => sum + row[columns.indexOf(lock)]!, 0)).toBeCloseTo(own, 1);
    expect(plan.costPerYear!.high).toBeCloseTo(own, 1);
  },
);

test("the JSON prices each candidate as the table does", () => {
  const parameters = { ...EXAMPLE, costPerIncident: 10_000, costPerMinuteDown: 200 };
  const { columns } = decisionOf(candidates, parameters).comparison;
  const stored = JSON.parse(evaluationJson({ ...SHIPPED, parameters })) as { candidates: typeof candidates };

  for (const { name, perYear } of columns)
    expect(stored.candidates.find((own) => own.name === name)!.perYear.totalCost).toBe(perYear.totalCost);
  expect(stored).toMatchObject({ recommendation: { redlock: "use" } });
  expect(JSON.stringify(stored)).not.toContain('"faultsPerYear"');
});

test("each printed threshold gives the lock that it names", async () => {
  const seen = new Set<string>();
  const property = fc.property(fc.oneof(anyTeam, longLease), (team) => {
    const { breakEven, comparison } = decisionOf(candidates, team);
    for (const [, title, what, side, price] of breakEven.matchAll(
      /(?:^|\. )([^.]*) wins if (.*?) costs (over|under) ([\d,.]*\d)/g,
    )) {
      const inside = Number(price!.replaceAll(",", "")) * (side === "over" ? 1.01 : 0.99);
      seen.add(what!);

      expect(
        capital(winnerOf({ ...comparison.parameters, [PRICES[what as "a minute down"]]: inside }).title),
      ).toBe(title);
    }
  });

  await fc.assert(property, SEEDED);
  expect(seen).toEqual(new Set(Object.keys(PRICES)));
});

test("the profile, changed as the plan says, gives the plan's lock at its price, without more servers", async () => {
  const teams = (await fc.sample(fc.oneof(anyTeam, longLease), SEEDED)).filter(
    ({ resource }) => resource !== "transactional",
  );
  const changes = new Set<boolean>();

  for (const team of teams) {
    const decision = decisionOf(candidates, team);
    const step = lockStepOf(decision);
    const changesTtl = step.includes("TTL to 10 s");
    const changed = changesTtl ? { ...withLease(team, { ttlMs: 10_000 }), changesTtl } : team;
    const winner = winnerOf(changed);
    changes.add(changesTtl);

    expect(teamLease(decision.comparison.parameters).ttlMs).toBe(teamLease(changed).ttlMs);
    expect(winner.name, step).toBe(decision.highlighted!.name);
    if (!decision.comparison.isOpen) expect(step).toContain(`costs ${totalText(winner, changed)} a year`);
    expect(winner.newServers).toBeLessThanOrEqual(winnerOf(team).newServers);
  }
  expect(changes).toEqual(new Set([true, false]));
});
