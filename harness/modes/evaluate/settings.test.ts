/** The decision tries the team's present servers before it advises new ones. */
import { describe, expect, test } from "vitest";
import { textOf } from "./answer/answer.fixture.ts";
import { decisionOf } from "./answer/decision.ts";
import type { Parameters } from "./evaluation.ts";
import { unsafeFaults } from "./pricing/cell.ts";
import { estimate } from "./pricing/costs.ts";
import { resultsOf } from "./pricing/results.ts";
import { candidates, EXAMPLE, resultOf, SHIPPED } from "./shipped-run.fixture.ts";

function answerFor(changes: Partial<Parameters>) {
  const decision = decisionOf(candidates, { ...EXAMPLE, ...changes });
  return { ...decision, choice: decision.highlighted!.name, text: textOf(decision) };
}

describe("a nightly job on one Redis that often restarts empty", () => {
  const team: Partial<Parameters> = {
    purpose: "efficiency",
    alreadyRuns: ["single"],
    faultsPerServerPerYear: 1,
    costPerMinuteDown: 0.2,
    costPerIncident: 1500,
    faultsPerYear: { "empty-restart": 12 },
  };

  test("keeps its server, and reads the setting's condition and the range of today's cost", () => {
    const { text, headings } = answerFor(team);

    expect(text).toMatch(/^Turn on fsync.*Empty servers wait one TTL/);
    expect(text).toContain("Today one Redis costs 6 to 18,006");
    expect(headings.slice(0, 2)).toEqual(["One Redis (today)", "One Redis with fsync"]);
  });

  test("changes nothing if a second holder has no price", () => {
    expect(answerFor({ ...team, costPerIncident: undefined }).choice).toBe("single");
  });

  test("buys servers if downtime is costly, but not five", () => {
    const { text, headline } = answerFor({ ...team, costPerMinuteDown: 100 });

    expect(text).toMatch(/^Use Redlock on three/);
    expect(headline).toContain("servers? No");
  });

  test("buys no server if downtime has no price, and is asked for it", () => {
    const { text } = answerFor({ ...team, costPerMinuteDown: undefined });

    expect(text).toMatch(/^For now, turn on fsync.*give costPerMinuteDown/);
  });

  test("gets only a lock that it listed, and no rate for five servers that its own rates rule out", () => {
    expect(answerFor({ ...team, candidates: ["single", "redlock-3", "redlock-5"] }).text).toMatch(
      /^Use Redlock on three.*Five servers do not pay/,
    );
  });
});

describe("the restart guard on managed Redis", () => {
  const guarded = resultOf("replicated-guarded");
  const team: Parameters = {
    ...EXAMPLE,
    resource: "neither",
    alreadyRuns: ["replicated"],
    costPerIncident: 20_000,
    faultsPerYear: { "empty-restart": 6 },
  };

  test("protects payments until they have an idempotency key", () => {
    expect(answerFor(team).text).toMatch(/idempotency key.*Use our client's restart guard.*Node.js client/);
  });

  test("pays for the failover and for its own wait", () => {
    const pricedFor = { ttlMs: 60_000, holdMs: 100 };

    expect(estimate(guarded, { ...team, pricedFor }).downtimeSeconds).toBeCloseTo((4 + 6) * (30 + 60), -1);
  });

  test("gets no credit for an isolated primary, although its trials held", () => {
    expect(unsafeFaults(guarded)).toEqual(["clock-jump", "holder-paused"]);
    expect(answerFor({ ...team, faultsPerYear: { "isolated-leader": 1 } }).choice).toBe("redlock-3");
  });

  test("is not needed in a stored evaluation, which keeps its four columns", () => {
    const parameters = { ...team, candidates: team.candidates.filter((name) => name !== guarded.name) };
    const { headings, comparison } = decisionOf(resultsOf({ ...SHIPPED, parameters }).candidates, parameters);

    expect([headings.length, comparison.choice!.name]).toEqual([4, "redlock-3"]);
  });
});

test("a team that does not need its five servers is told to leave them", () => {
  const { text, headline } = answerFor({ alreadyRuns: ["redlock-5", "replicated"] });

  expect(text).toMatch(
    /Use managed Redis with a replica. The lock then costs 701 a year: 101 for downtime and 600 for the change/,
  );
  expect(headline).toContain("servers? No: leave Redlock for managed Redis");
});

describe("a team whose servers restart empty", () => {
  const team: Partial<Parameters> = { resource: "neither", faultsPerYear: { "empty-restart": 6 } };

  test("reads the guard's condition with the advice to retire its Redlock servers", () => {
    const { text, risks } = answerFor({
      ...team,
      alreadyRuns: ["redlock-5", "replicated"],
      costPerIncident: 20_000,
    });

    expect(text).toContain("Use our client's restart guard, which makes failovers safe");
    expect(JSON.stringify(risks)).toContain("if the old primary stops");
  });

  test("hears of ZooKeeper's guard although damage has no price", () => {
    expect(answerFor({ ...team, alreadyRuns: ["zookeeper"] }).text).toContain("autocreate=false");
  });
});
