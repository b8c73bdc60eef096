/**
 * The decision on the shipped run. That run is measured anew from time to time, so these tests rest on what the designs
 * do and on arithmetic, never on its timings.
 */
import { fc, test } from "@fast-check/vitest";
import { describe, expect } from "vitest";
import { wrapLines } from "../../../report/text.ts";
import { answerOf } from "./answers.ts";
import { withIncidentRate } from "../pricing/break-evens.ts";
import { riskyFaults } from "../pricing/cell.ts";
import { estimate, unpricedFaults } from "../pricing/costs.ts";
import { decisionOf } from "./decision.ts";
import type { OwnSearch } from "../evaluation.ts";
import { FAULT_NAMES } from "../fault-list.ts";
import { payOffPrice } from "./masters.ts";
import { amountText, priceText, roughly } from "./phrases.ts";
import { anyCase, anyProfile, magnitude } from "../profiles.fixture.ts";
import { type Assessed, bestOf, CASES, fieldOf, isWasteful, meets } from "../pricing/ranking.ts";
import { evaluationText } from "../output/render.ts";
import { asked, candidates, choiceOf, EXAMPLE, resultOf, SET_UP, SHIPPED } from "../shipped-run.fixture.ts";
import { proportion } from "../pricing/statistics.ts";

describe("for any profile", () => {
  test.prop([anyCase, anyProfile], { numRuns: 300 })(
    "the choice never costs over 1% more than an eligible option",
    (forCase, parameters) => {
      const options = fieldOf(candidates, forCase, parameters)
        .pool.filter((own) => meets(own) && !isWasteful(own))
        .filter(({ failsOpen }) => failsOpen !== true || parameters.costPerIncident !== undefined);
      const risksOf = (own: Assessed) =>
        parameters.costPerIncident === undefined ? own.risks : unpricedFaults(own, parameters).length;
      const fewestRisks = Math.min(...options.map(risksOf));
      const eligible = options.filter((own) => forCase !== "neither" || risksOf(own) === fewestRisks);
      const lowest = Math.min(...eligible.map(({ perYear }) => perYear.totalCost ?? Infinity));

      expect(choiceOf(forCase, parameters)!.perYear.totalCost ?? Infinity).toBeLessThanOrEqual(
        1.010001 * lowest,
      );
    },
  );

  test.prop([anyCase, anyProfile, magnitude(1.001, 1e4)], { numRuns: 300 })(
    "a dearer second holder never moves the choice to an option with more of them",
    (forCase, parameters, factor) => {
      const { costPerIncident: price = 0 } = parameters;
      const [before, after] = [price, factor * (price || 1)].map(
        (costPerIncident) => choiceOf(forCase, { ...parameters, costPerIncident })!.perYear.incidents!.high,
      );

      expect(after).toBeLessThanOrEqual(before!);
    },
  );

  test.prop([anyCase, anyProfile], { numRuns: 100 })(
    "each break-even is printed, and is where the choice flips",
    (forCase, numbers) => {
      const parameters = asked(forCase, numbers);
      const { change } = decisionOf(candidates, parameters);
      for (const { of, side, value, rounded, choice } of answerOf(candidates, forCase, parameters)
        .breakEvens) {
        const at = (own: number) =>
          of === "incidentsPerYear"
            ? bestOf(withIncidentRate(fieldOf(candidates, forCase, parameters), choice, own))[0]!.name
            : choiceOf(forCase, { ...parameters, [of]: own })!.name;
        const step = side === "over" ? 1.00001 : 0.99999;

        expect(at(value * step)).toBe(choice);
        expect(at(value / step)).not.toBe(choice);
        expect(at(rounded * step)).toBe(choice);
        // The team has its database already, so that answer prints no price.
        if (of !== "incidentsPerYear" && forCase !== "transactional")
          expect(change).toContain(`costs ${side} ${priceText(rounded)}`);
      }
    },
  );

  test.prop([anyCase, anyProfile], { numRuns: 100 })(
    "no price is given as two break-evens",
    (forCase, parameters) => {
      const prices = answerOf(candidates, forCase, parameters).breakEvens.map(
        ({ of, value }) => `${of} ${roughly(value)}`,
      );

      expect(prices).toEqual([...new Set(prices)]);
    },
  );

  test.prop([anyCase, anyProfile, fc.constantFrom(3, 5)], { numRuns: 100 })(
    "Redlock pays off where it becomes the choice",
    (forCase, numbers, servers) => {
      const parameters = asked(forCase, numbers);
      const price = payOffPrice(candidates, servers, parameters);
      const wins = (costPerMinuteDown: number) =>
        choiceOf(forCase, { ...parameters, costPerMinuteDown })!.name.startsWith(`redlock-${servers}`);

      if (price !== undefined)
        expect([0.99999 * price.value, 1.00001 * price.value, 1.00001 * price.rounded].map(wins)).toEqual([
          false,
          true,
          true,
        ]);
    },
  );

  test.prop([fc.constantFrom(...candidates), fc.constantFrom(...FAULT_NAMES.slice(1))], { numRuns: 300 })(
    "a fault has second holders if it can break the candidate, and is unpriced without a rate",
    (result, fault) => {
      const { verdict, isUnsupported } = result.cells.find((cell) => cell.fault === fault)!;
      fc.pre(isUnsupported || !verdict.startsWith("not-"));
      const canBreak = riskyFaults(result).includes(fault);

      expect(estimate(result, { ...SET_UP, faultsPerYear: { [fault]: 1 } }).incidents!.high > 0).toBe(
        canBreak,
      );
      expect(unpricedFaults(result, SET_UP).includes(fault)).toBe(canBreak);
    },
  );
});

describe("second holders", () => {
  test("a crash that can give a replica two holders is not free", () => {
    const parameters = { ...EXAMPLE, purpose: "efficiency", failoverMs: 1000, costPerIncident: 1e6 } as const;
    const { choice, breakEvens, unpriced } = answerOf(candidates, "efficiency", parameters);

    expect(choice).not.toBe("replicated");
    expect(estimate(resultOf("replicated"), parameters).incidents).toEqual({ low: 0, expected: 4, high: 4 });
    expect(breakEvens).toContainEqual(
      expect.objectContaining({ of: "incidentsPerYear", choice: "replicated" }),
    );
    expect(unpriced).toContain("holder-paused");
    expect(decisionOf(candidates, parameters).notes[0]).toMatch(/^Unpriced.*a paused holder/);
  });

  test("a rate's break-even names the rate that it assumes for the choice, and an alternative its unpriced risks", () => {
    const two = candidates.filter(({ name }) => ["single", "redlock-3"].includes(name));
    // Only ZooKeeper survives a clock jump. Among all candidates, measured stops would decide whether it is the choice.
    const unlike = candidates.filter(({ name }) => ["replicated", "zookeeper-guarded"].includes(name));
    const prices = { purpose: "efficiency", costPerMinuteDown: 0.01, costPerIncident: 10_000 } as const;
    const jumps = { ...EXAMPLE, ...prices, faultsPerServerPerYear: 0.01, faultsPerYear: { "clock-jump": 2 } };
    const dear = { ...EXAMPLE, purpose: "efficiency", failoverMs: 1000, costPerIncident: 1e6 } as const;

    expect(JSON.stringify(decisionOf(two, jumps))).toMatch(/less than [^"]*, while one Redis has them/);
    expect(JSON.stringify(decisionOf(unlike, dear))).toMatch(/unpriced: two holders after [^"]*a clock jump/);
  });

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

  test("the crashes that Redlock survives add none", () => {
    expect(estimate(resultOf("redlock-5"), EXAMPLE).incidents).toEqual({ low: 0, expected: 0, high: 0 });
  });
});

test("the break-even of three servers is against the replica, not against one Redis", () => {
  // One more server costs 600, and saves four failovers of 30 s.
  const three = ["single", "replicated", "redlock-3"].map(resultOf);

  expect(payOffPrice(three, 3, EXAMPLE)!.value).toBeGreaterThan(250);
});

test("a team with one database needs no lock for efficiency either", () => {
  expect(choiceOf("efficiency", { ...EXAMPLE, resource: "transactional" })!.design).toBe("database");
});

test.each([
  ["redlock-5", 50, /\? Only if you would run them anyway.*replica would save 1,\d{3} a year\.$/],
  ["redlock-3", 50, /\? It is worth three servers, but only if .*replica would save \d{3} a year\.$/],
  ["redlock-5", 5e7, /\? Yes/],
])(
  "a team that runs %s, at %d a minute, learns whether to keep the servers",
  (name, costPerMinuteDown, headline) => {
    expect(decisionOf(candidates, { ...EXAMPLE, alreadyRuns: [name], costPerMinuteDown }).headline).toMatch(
      headline,
    );
  },
);

test("a choice of Redlock names its guard, and what another client must do", () => {
  const { choices, guard } = decisionOf(["single", "redlock-3"].map(resultOf), EXAMPLE);

  expect(choices[1]).toContain("Redlock on three servers");
  expect(guard).toMatch(/coordinator has it by default.*another client, delay each restart/);
});

test("the first screen says which price of a second holder would change the choice, if it has none", () => {
  const { payOff } = decisionOf(candidates, { ...EXAMPLE, faultsPerYear: { "power-loss": 2 } });

  expect(payOff).toContain("if a second holder costs over");
});

test("the headline names a winner that the opening table lacks", () => {
  expect(decisionOf(candidates, { ...EXAMPLE, alreadyRuns: ["etcd"] }).headline).toContain(
    "etcd is the better lock",
  );
});

test("money is whole, or has cents", () => {
  expect([0.0013, 0.784, 5.1, 9.999, 1300.6].map(amountText)).toEqual(["0", "0.78", "5.10", "10", "1,301"]);
});

test("a partial run says what it left out", () => {
  const redis = candidates.filter(({ system }) => system === "redis");
  const faults = FAULT_NAMES.filter((fault) => fault !== "power-loss");

  expect(decisionOf(redis, { ...SET_UP, faults }).doubts[0]).toMatch(
    /^This run compared only Redis.*ZooKeeper.*not try a power loss/,
  );
});

test.each([undefined, ...CASES])("the terminal's answer for %s is short, and has no ids", (forCase) => {
  const parameters = forCase === undefined ? EXAMPLE : asked(forCase, EXAMPLE);
  const text = evaluationText({ ...SHIPPED, parameters });
  const lines = text.split("\n");
  // How much is in doubt depends on the run.
  const doubts = wrapLines(decisionOf(candidates, parameters).doubts.join(" "), 80);

  expect(lines.length - doubts.length).toBeLessThanOrEqual(32);
  expect(lines.filter(({ length }) => length > 80)).toEqual([]);
  expect(text).not.toMatch(/single|replicated|redlock-|postgres-|zookeeper/);
});

describe("the user's lock", () => {
  const textWith = (ownSearch: OwnSearch | undefined) => {
    const own = SHIPPED.trials
      .filter(({ candidate }) => candidate === "redlock-5")
      .map((trial) => ({ ...trial, candidate: "your-lock" }));
    return evaluationText({
      ...SHIPPED,
      parameters: {
        ...asked("efficiency", EXAMPLE),
        costPerMinuteDown: 1e6,
        candidates: ["single", "redlock-5"],
        own: { strategy: "./lock.mjs", servers: 5, canExtend: false },
      },
      trials: [...SHIPPED.trials, ...own],
      ownSearch,
    }).replaceAll(/\s+/g, " ");
  };

  test("can be the choice if the search found no bug", () => {
    expect(textWith({ schedules: 200, bugs: [] })).toMatch(/use your lock.*found no bug/);
  });

  test("is not the choice if it has a bug, and the bug comes first", () => {
    const bug = { code: "minority-grant", cause: "W1 had 2 votes", fix: "Count", replay: "replay it" };

    expect(textWith({ schedules: 200, bugs: [bug] })).toMatch(
      /^Your lock has a bug.*W1 had 2 votes.*use Redlock/,
    );
  });

  test("does not pass a search that an earlier version never ran", () => {
    expect(textWith(undefined)).toContain("No search for bugs has run");
  });
});
