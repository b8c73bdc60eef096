/** A team that does what the answer says must find that the table agrees. */
import { candidates, lockStepOf, remedyOf, choiceOf, EXAMPLE, SHIPPED } from "../shipped-run.fixture.ts";
import { fc, test } from "@fast-check/vitest";
import { describe, expect } from "vitest";
import { type Parameters, parametersFrom } from "../evaluation.ts";
import { evaluationMarkdown } from "../output/markdown.ts";
import { resultsOf } from "../pricing/results.ts";
import { anyProfile } from "../profiles.fixture.ts";
import { repriced } from "../stored-prices.ts";
import { decisionOf } from "./decision.ts";
import { capital } from "./phrases.ts";

const decide = (changes: Partial<Parameters>) => decisionOf(candidates, { ...EXAMPLE, ...changes });
const breakEvenOf = (changes: Partial<Parameters>) => decide(changes).breakEven;
const numberOf = (text: string) => Number(text.replaceAll(",", ""));
const anyTeam = fc
  .tuple(
    anyProfile,
    fc.subarray(["single", "replicated", "sentinel", "redlock-3", "zookeeper"], { maxLength: 2 }),
  )
  .map(
    ([numbers, alreadyRuns]): Parameters => ({
      ...numbers,
      failoverMs: numbers.failoverMs ?? 30_000,
      alreadyRuns,
      resource: "neither",
    }),
  );

test.prop([anyTeam], { seed: 1, numRuns: 100 })(
  "the plan's cost is the total of its lock's column, and what the team runs has a column",
  (team) => {
    const decision = decide(team);
    const { figures, headings, comparison } = decision;
    const [, ...totals] = figures.at(-1)!;
    const running = candidates.filter(({ name }) => team.alreadyRuns!.includes(name));

    expect(lockStepOf(decision)).toContain(
      `costs ${totals[comparison.columns.indexOf(comparison.choice!)]!} a year`,
    );
    const titles = headings.map((text) => text.replace(" (today)", ""));
    expect(titles).toEqual(expect.arrayContaining(running.map(({ title }) => capital(title))));
  },
);

describe("a team whose Redis often loses its keys", () => {
  const team: Partial<Parameters> = {
    resource: "neither",
    costPerIncident: 5000,
    faultsPerYear: { "empty-restart": 6 },
  };

  test("reads every condition of the guard", () => {
    const decision = decide({ ...team, alreadyRuns: ["replicated"] });

    expect(lockStepOf(decision)).toMatch(/^Use our client's restart guard.*Today .* costs 251 to 30,251\./);
    expect(decision.plan.needs.map(({ need }) => need).join()).toMatch(/Node.js.*old primary.*No eviction/);
    expect(remedyOf(decision, /Node.js/)).toContain("cannotUseNode");
  });

  test("gets a plan without our client if it cannot use that, and reads which risk stays", () => {
    const decision = decide({ ...team, alreadyRuns: ["replicated"], cannotUseNode: true });

    expect(JSON.stringify(decision.plan)).not.toMatch(/Node.js|guard|coordinator/);
    expect(lockStepOf(decision)).toMatch(/It can have two holders after .*a clock jump/);
  });
});

describe("a team that names its three Redlock servers", () => {
  const decideWith = (changes: Partial<Parameters>) =>
    decide(parametersFrom({ ...EXAMPLE, resource: "neither", alreadyRuns: ["redlock-3"], ...changes }));
  const restarts = { costPerIncident: 2000, faultsPerYear: { "empty-restart": 12 }, costPerMinuteDown: 1000 };

  test("has an ordinary client, unless it says otherwise", () => {
    expect(decideWith(restarts).headings).toContain("Unprotected Redlock on three servers (today)");
    const jumps = { ...restarts, faultsPerYear: { "empty-restart": 12, "clock-jump": 2 } };
    expect(decideWith(jumps).headline).toContain("keep your servers, and use our coordinator");
    expect(decideWith({ ...restarts, usesCoordinator: true }).headline).toContain("keep Redlock on three");
  });

  test("needs no more servers to withstand restarts without Node.js", () => {
    expect(decideWith({ ...restarts, cannotUseNode: true }).highlighted!.name).toBe("redlock-3-fsync");
  });

  test("pays for them, unless they have another job", () => {
    const alreadyRuns = ["redlock-3", "PostgreSQL"];
    const cheap = { alreadyRuns, costPerMinuteDown: 1 };

    expect(decideWith(cheap).headline).toContain("leave Redlock for a PostgreSQL advisory lock");
    expect(decideWith({ ...cheap, serversHaveOtherJob: true }).headline).toContain(
      "keep unprotected Redlock",
    );
  });
});

test.prop([anyTeam, fc.constantFrom({}, { usesCoordinator: true }, { cannotUseNode: true })], {
  seed: 1,
  numRuns: 100,
})("no answer credits a defence that its plan does not include", (numbers, client) => {
  const team = parametersFrom({ ...numbers, ...client });
  const { highlighted, plan, comparison } = decide(team);
  const { settings, delaysEmptyRestart } = highlighted!;
  const needs = plan.needs.map(({ need }) => need).join();
  const guarded = comparison.columns.filter((lock) => lock.settings.restartGuard === true);

  expect(needs.includes("Our Node.js client")).toBe(settings.restartGuard === true);
  expect(needs.includes("appendfsync always")).toBe(settings.persistence === "aof-always");
  if (settings.restartGuard === true && !highlighted!.name.startsWith("redlock"))
    expect(needs).toContain("No proxy");
  if (delaysEmptyRestart === true) expect(needs).toContain("Empty servers wait");
  if (team.usesCoordinator !== true) expect(guarded.filter(({ isRunning }) => isRunning)).toEqual([]);
  if (team.cannotUseNode === true) expect(guarded).toEqual([]);
});

describe("if three servers win", () => {
  const winnerAt = (rate: number, team: Parameters) =>
    choiceOf("neither", { ...team, faultsPerYear: { ...team.faultsPerYear, "two-servers-lost": rate } })!
      .name;
  const rateIn = (text: string) => {
    const months = /once in (\d+) months/.exec(text)?.[1];
    if (months !== undefined) return 12 / Number(months);
    const [, years, times = ""] = /at least (?:once in (\S+) years|(\S+) (?:times )?a year)/.exec(text)!;
    return years === undefined ? ({ once: 1, twice: 2 }[times] ?? numberOf(times)) : 1 / numberOf(years);
  };

  test.prop(
    [
      anyTeam
        .map((team) => decide(team).comparison.parameters)
        .filter(
          (team) => choiceOf("neither", team)!.name === "redlock-3" && !decide(team).headline.includes("TTL"),
        ),
    ],
    { numRuns: 40 },
  )("five win from the printed rate of double failures, and not one digit below it", (team) => {
    const text = /Five servers.*/.exec(breakEvenOf(team))![0];
    const rate = text.includes("do not pay") ? undefined : rateIn(text);
    const inPairs = 1.5 * team.faultsPerServerPerYear! + (team.faultsPerYear?.["two-servers-lost"] ?? 0);
    const losing = rate ?? (text.includes("in pairs") ? inPairs : 396);

    expect(winnerAt(losing / 1.101, team)).not.toMatch(/^redlock-5/);
    for (const above of rate === undefined ? [] : [rate, 1.01 * rate])
      expect(winnerAt(above, team)).toMatch(/^redlock-5/);
  });

  test("the rate is where the saved downtime pays for two servers", () => {
    const team = { ...EXAMPLE, costPerMinuteDown: 1000 };
    const rate = rateIn(breakEvenOf(team));

    // Two servers cost 1,200. They save 87 for overlapping crashes, and 30.5 minutes for each double failure.
    expect(1 / rate).toBeCloseTo(Math.floor(30_500 / (1200 - 87)));
    expect(winnerAt(0.95 * rate, team)).toBe("redlock-3");
  });

  test("only at another price, or for a team that has five, the rate is given too", () => {
    expect(breakEvenOf({})).toMatch(/Five servers beat three if/);
    expect(decide({ alreadyRuns: ["redlock-5"], costPerMinuteDown: 1000 }).breakEven).toContain(
      "Five servers beat three if",
    );
  });

  test("no rate is given without the trials for it", () => {
    const parameters: Parameters = { ...EXAMPLE, costPerMinuteDown: 1000, faults: ["server-killed"] };
    const { breakEven } = decisionOf(resultsOf({ ...SHIPPED, parameters }).candidates, parameters);

    expect(breakEven).toContain("measure the fault two-servers-lost");
    expect(breakEvenOf({ candidates: ["single", "redlock-3"] })).toContain("add redlock-5");
  });
});

test("clients are never told to skip the lock until the data is protected", () => {
  const numbers = { costPerIncident: 0.001, costPerMinuteDown: 1 };

  expect(
    JSON.stringify(
      decide({ ...numbers, resource: "fenceable", candidates: ["single-fail-open", "redlock-3"] }).plan,
    ),
  ).toMatch(/issue fencing tokens.*Use one Redis that clients skip.*Harmless duplicates/);
});

describe("a team that runs ZooKeeper", () => {
  const parameters: Parameters = {
    ...EXAMPLE,
    resource: "neither",
    costPerIncident: 20_000,
    alreadyRuns: ["single", "zookeeper"],
    faultsPerYear: { "holder-paused": 2, "clock-jump": 0.5, "empty-restart": 2 },
  };

  test("keeps it, and reads what makes its restarts safe", () => {
    const { plan, risks, headings } = decide(parameters);

    expect(JSON.stringify(plan)).toMatch(/Keep your servers, and use ZooKeeper.*autocreate=false/);
    expect(headings).toEqual(expect.arrayContaining(["One Redis (today)", "ZooKeeper (today)"]));
    expect(risks[0]!.cells.at(-1)!.risk).toBe("needs-setting");
  });

  test("gets no credit for a guard that was not measured", () => {
    const { risks, headings } = decisionOf(
      candidates.filter(({ name }) => name !== "zookeeper-guarded"),
      parameters,
    );

    expect([headings.at(-1), risks[0]!.cells.at(-1)!.risk]).toEqual(["ZooKeeper (today)", "yes"]);
  });

  test("gets no guard that it left out when it names the candidates", () => {
    const named = repriced(SHIPPED.parameters, { candidates: ["redlock-3", "zookeeper"] }, () => undefined);

    expect(decide(named).comparison.columns.map(({ name }) => name)).toEqual(["redlock-3", "zookeeper"]);
  });
});

test("a forwarded report names no file of the manual", () => {
  expect(evaluationMarkdown(SHIPPED)).not.toContain("docs/");
});
