/** The advice for three teams, on the shipped run. The tests rest on the designs and on arithmetic, never on timings. */
import { describe, expect, test } from "vitest";
import { answerOf, answersOf } from "./answers.ts";
import { unsafeFaults } from "../pricing/cell.ts";
import { estimate } from "../pricing/costs.ts";
import { decisionOf } from "./decision.ts";
import { type Parameters, profileFromJson, type Trial } from "../evaluation.ts";
import { evaluationMarkdown } from "../output/markdown.ts";
import { CASES } from "../pricing/ranking.ts";
import { evaluationText } from "../output/render.ts";
import { resultsOf } from "../pricing/results.ts";
import { asked, candidates, choiceOf, EXAMPLE, resultOf, SET_UP, SHIPPED } from "../shipped-run.fixture.ts";

const BANK: Parameters = {
  ...EXAMPLE,
  faultsPerServerPerYear: 12,
  repairMs: 300_000,
  costPerServerPerYear: 6000,
  costPerMinuteDown: 10_000,
  costPerIncident: 250_000,
};
const CRON: Parameters = {
  ...EXAMPLE,
  faultsPerServerPerYear: 2,
  repairMs: 600_000,
  failoverMs: 60_000,
  costPerServerPerYear: 180,
  costPerMinuteDown: 0.1,
};

const textOf = (parameters: Parameters) => evaluationText({ ...SHIPPED, parameters }).replaceAll(/\s+/g, " ");

describe("a resource that cannot check a token", () => {
  test.each([EXAMPLE, SET_UP, asked("neither", BANK), { ...SET_UP, faults: ["none" as const] }])(
    "gets an idempotency key as the first choice (%#)",
    (parameters) => {
      const opening = /payment API\)[:| *]+no lease is safe, so use an idempotency key\./i;

      expect(textOf(parameters)).toMatch(opening);
      expect(evaluationMarkdown({ ...SHIPPED, parameters })).toMatch(opening);
    },
  );

  test.each([{}, { "clock-jump": 5 }])(
    "does not pay for the clock that the lab cannot move, at rates %j",
    (faultsPerYear) => {
      const parameters = { ...BANK, faultsPerYear };
      const rivals = candidates.filter(({ name }) => ["etcd", "redlock-3", "zookeeper"].includes(name));
      const { choice, reasons } = answerOf(rivals, "neither", parameters);

      expect(choice).toBe("etcd");
      expect(reasons.join(" ")).toContain("etcd was not measured under a clock jump");
      expect(resultOf("etcd").cells.find(({ fault }) => fault === "clock-jump")!.safety).toBe("undecided");
      expect(evaluationMarkdown({ ...SHIPPED, parameters })).toMatch(/^\| etcd \|.*\| not measured \|/m);
    },
  );
});

describe("a fault that the lab cannot inject", () => {
  const without = (isLost: (trial: Trial) => boolean) =>
    resultsOf({
      ...SHIPPED,
      trials: SHIPPED.trials.map((trial) =>
        isLost(trial) ? { ...trial, status: "unsupported", measurement: undefined } : trial,
      ),
    }).candidates;

  test("is safe by design for no candidate that it broke in the shipped run", () => {
    const broken = without(() => true).flatMap(({ name, cells }) =>
      cells
        .filter(({ fault, isSafeByDesign }) => isSafeByDesign && unsafeFaults(resultOf(name)).includes(fault))
        .map(({ fault }) => `${name}: ${fault}`),
    );

    expect(broken).toEqual([]);
  });

  test("does not let a candidate win whose server is not installed", () => {
    const installed = without(({ candidate }) => candidate === "etcd");

    expect(answerOf(installed, "neither", BANK).choice).toBe("zookeeper-guarded");
  });
});

describe("alreadyRuns", () => {
  const serverCosts = (alreadyRuns: string[], names: string[]) =>
    names.map((name) => estimate(resultOf(name), { ...EXAMPLE, alreadyRuns }).cost);

  test("makes those servers free, and a larger set-up of the same system pays the difference", () => {
    expect(serverCosts(["replicated"], ["single", "replicated", "sentinel", "redlock-5", "etcd"])).toEqual([
      0, 0, 600, 1800, 1800,
    ]);
    expect(serverCosts(["single", "sentinel", "etcd"], ["redlock-5", "etcd", "zookeeper"])).toEqual([
      1200, 0, 1800,
    ]);
  });

  test.each([CRON, SET_UP])("lets a team use its own etcd, with prices and without (%#)", (numbers) => {
    const parameters = { ...numbers, alreadyRuns: ["etcd"] };

    expect(choiceOf("fenceable", numbers)!.name).toBe("single");
    expect(decisionOf(candidates, parameters).rows[1]!.cells.slice(0, 2)).toEqual(["etcd", "0"]);
    expect(textOf(parameters)).toContain("Use etcd (no extra server,");
  });

  test("keeps the set-up that the team runs, if another one on the same servers costs about the same", () => {
    const five = candidates.filter(({ name }) => name.startsWith("redlock-5"));

    for (const { name } of five)
      expect(answerOf(five, "fenceable", { ...EXAMPLE, alreadyRuns: [name] }).choice).toBe(name);
  });

  test("lists the candidates if a name is unknown", () => {
    expect(() => profileFromJson({ alreadyRuns: ["redis"] }, "p.json")).toThrow(/alreadyRuns.*replicated/);
  });
});

test("the headline does not say no above a table that recommends three servers", () => {
  const redis = candidates.filter(({ system }) => system === "redis");
  const { headline, rows } = decisionOf(redis, BANK);

  expect(rows[1]!.cells[0]).toBe("Redlock on three servers");
  expect(headline).toMatch(/\? Three servers are enough\.$/);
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

describe("a cost", () => {
  test.each([undefined, ...CASES])("has the currency everywhere, for %s", (forCase) => {
    const numbers = { ...BANK, currency: "EUR" };
    const parameters = forCase === undefined ? numbers : asked(forCase, numbers);
    const { rows, ...decision } = decisionOf(candidates, parameters);
    const prose = JSON.stringify([decision, answersOf(candidates, parameters)]);
    const costs = prose.match(/costs? (under |over |up to )?\d[\d,.]*( to [\d,.]+)?.{4}/g)!;

    expect(
      [...costs, ...rows.flatMap(({ cells }) => cells[3] ?? [])].filter((text) => !text.endsWith(" EUR")),
    ).toEqual([]);
  });

  test.each(["", "<b>", "US dollars", 5])("cannot have the currency %j", (currency) => {
    expect(() => profileFromJson({ currency }, "p.json")).toThrow("currency");
  });

  test("is one break-even only, if the choice wins at no price of a second holder", () => {
    const { breakEvens } = answerOf(candidates, "efficiency", CRON);

    expect(breakEvens.filter(({ of }) => of === "costPerIncident")).toMatchObject([
      { side: "under", choice: "single-fail-open" },
    ]);
  });

  test.each(CASES.slice(1))("names its candidate, for %s", (forCase) => {
    const { reasons } = answerOf(candidates, forCase, EXAMPLE);

    expect(reasons.find((text) => text.includes(" a year, with "))!.toLowerCase()).toContain(
      `${choiceOf(forCase, EXAMPLE)!.title.toLowerCase()} costs `,
    );
  });
});
