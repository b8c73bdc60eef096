/** The answer on the shipped run. The tests rest on the designs and on arithmetic, never on timings. */
import {
  candidates,
  lockStepOf,
  remedyOf,
  EXAMPLE,
  resultOf,
  SET_UP,
  SHIPPED,
} from "../shipped-run.fixture.ts";
import { protectionText } from "./plan.ts";
import { describe, expect, test } from "vitest";
import { type OwnSearch, type Parameters, profileFromJson, type Trial } from "../evaluation.ts";
import { evaluationText } from "../output/render.ts";
import { unsafeFaults } from "../pricing/cell.ts";
import { resultsOf } from "../pricing/results.ts";
import { answerOf, asked } from "./answer.fixture.ts";
import { conclusionsOf } from "./answers.ts";
import { decisionOf } from "./decision.ts";
import { duration, figure, priceText } from "./phrases.ts";

const decide = (changes: Partial<Parameters>) => decisionOf(candidates, { ...EXAMPLE, ...changes });

test.each<[Partial<Parameters>, string, boolean]>([
  [{ costPerMinuteDown: undefined }, "single", true],
  [{ costPerMinuteDown: undefined, alreadyRuns: ["sentinel"] }, "sentinel", true],
  [{ costPerServerPerYear: undefined }, "single", true],
  [{ repairMs: undefined, alreadyRuns: ["replicated"] }, "replicated", true],
  [{ failoverMs: undefined }, "redlock-3", true],
  [{ failoverMs: undefined, alreadyRuns: ["replicated"] }, "replicated", true],
  [{ failoverMs: undefined, costPerMinuteDown: 1 }, "single", false],
  [{ repairMs: undefined, costPerMinuteDown: 0 }, "single", false],
])("a missing number is not zero, and is named if it could decide: %o", (changes, name, isOpen) => {
  const { comparison, plan } = decide(changes);

  expect(comparison).toMatchObject({ choice: { name }, isOpen });
  expect(plan.steps.join().includes(Object.keys(changes)[0]!)).toBe(isOpen);
  expect(conclusionsOf(candidates, comparison.parameters).recommendation.redlock).toBe(
    isOpen ? "undecided" : "do-not-use",
  );
});

test("no server is bought while a missing number could make it needless", () => {
  expect(decide({ failoverMs: undefined }).headline).toMatch(/Buy no server yet\.$/);
  expect(decide({ failoverMs: undefined, costPerMinuteDown: 1 }).headline).toMatch(/use one Redis\.$/);
});

test("at the same cost, restart protection wins over the Redlock that the team runs", () => {
  const team = { alreadyRuns: ["redlock-5-unguarded"], costPerServerPerYear: 0 };

  expect(decide(team).comparison.choice!.name).toBe("redlock-5");
});

describe("the answer opens", () => {
  test.each<[Partial<Parameters>, string]>([
    [{ resource: "transactional" }, protectionText({ ...EXAMPLE, resource: "transactional" })],
    [{ resource: "fenceable" }, protectionText({ ...EXAMPLE, resource: "fenceable" })],
    [
      { resource: "neither", costPerIncident: 250_000, hasNamedPurpose: true },
      protectionText({ ...EXAMPLE, resource: "neither" }),
    ],
    [{ hasNamedPurpose: true }, protectionText({ ...EXAMPLE, hasNamedPurpose: true })],
  ])("with what protects the data, and names the cheapest lock second: %o", (changes, protection) => {
    const { plan, comparison } = decide(changes);

    expect(plan.steps[0]).toBe(protection);
    expect(plan.steps[1]?.includes(comparison.choice!.title)).toBe(
      protection === protectionText({ ...EXAMPLE, resource: "transactional" }) ? undefined : true,
    );
  });

  test.each([undefined, "neither", "transactional"] as const)(
    "with the cheapest lock if it is for efficiency (resource: %s)",
    (resource) => {
      const decision = decide({ purpose: "efficiency", resource });

      expect(lockStepOf(decision)).toMatch(/^Use managed Redis with a replica\./);
      expect(decision.plan.steps[0]!.includes("transaction")).toBe(resource === "transactional");
    },
  );

  test.each<Partial<Parameters>>([{}, { repairMs: undefined }, { alreadyRuns: ["redlock-5"] }])(
    "with what protects important data if nobody said what it is for: %o",
    (changes) => {
      expect(decide(changes).plan.steps[0]).toBe(protectionText(EXAMPLE));
    },
  );
});

test("a run that was interrupted before five servers is not told to name them", () => {
  const finished = candidates.filter(({ name }) => ["single", "redlock-3"].includes(name));
  const { headline, breakEven } = decisionOf(finished, EXAMPLE);

  expect(headline).toContain("no trial of redlock-5 has finished");
  expect(headline + breakEven).not.toContain("--candidates");
});

test("two times that round to the same value have the same unit", () => {
  expect([119_400, 119_900, 120_100].map(duration)).toEqual(["119 s", "2 min", "2 min"]);
});

test("for one database, the JSON names the cheapest technique that lost no commit", () => {
  const { plan } = conclusionsOf(candidates, { ...EXAMPLE, resource: "transactional" });

  expect(plan.lock).toBe("postgres-row-quorum");
});

describe("locks that are no columns", () => {
  test("only a team that does not run managed Redis yet needs a provider", () => {
    const otherwise = (changes: Partial<Parameters>) => remedyOf(decide(changes), /managed/);

    expect(otherwise({})).toBe("Use Redis Sentinel");
    expect(otherwise({ alreadyRuns: ["replicated"] })).toBeUndefined();
    expect(otherwise({ costPerMinuteDown: 1 })).toBeUndefined();
  });

  test("a setting is not chosen if its saving is within the spread of the trials", () => {
    const team = {
      alreadyRuns: ["redlock-5"],
      costPerServerPerYear: 0,
      costPerMinuteDown: 2000,
      faultsPerYear: { "holder-paused": 2 },
    };
    const fsync = decide({ ...team, candidates: ["redlock-5", "redlock-5-fsync"], hasNamedCandidates: true });

    expect(fsync.comparison.choice!.name).toBe("redlock-5-fsync");
    expect(decide(team).comparison.choice!.name).toBe("redlock-5");
  });
});

test.each([
  { failoverMs: 31_000, holdMs: 100, costPerIncident: 1000, row: "Failovers outlast the TTL" },
  { failoverMs: 30_000, holdMs: 100, costPerIncident: 1, row: undefined },
  { failoverMs: 31_000, holdMs: 100, costPerIncident: undefined, row: undefined },
  { failoverMs: 15_000, holdMs: 600_000, costPerIncident: 100, row: "Failovers end within 19 s" },
  { failoverMs: 25_000, holdMs: 600_000, costPerIncident: 1, row: undefined },
])("the plan needs a failover time only if its safety rests on that: %o", ({ row, holdMs, ...numbers }) => {
  const { comparison, plan } = decide({
    ...numbers,
    pricedFor: { ttlMs: 30_000, holdMs },
    faultsPerYear: { "empty-restart": 0 },
    locksPerDay: 1e8 / holdMs,
  });

  expect(comparison.choice!.name).toBe("replicated");
  expect(plan.needs.find(({ need }) => need.startsWith("Failovers"))?.need).toBe(row);
});

test("the example's answer says what its price consists of, and when its lock has two holders", () => {
  expect(lockStepOf(decide({}))).toMatch(
    /1,200 for servers and 101 for downtime\. .*two holders after .*a failover/,
  );
  expect(lockStepOf(decide({ costPerMinuteDown: 1000 }))).not.toContain("failover");
});

test("a huge figure keeps its digits", () => {
  expect([priceText(1e30), figure(1e21)].map((text) => text.replaceAll(",", "").length)).toEqual([31, 22]);
  expect([0.001, 1200, 2.5].map(priceText)).toEqual(["0.001", "1,200", "2.50"]);
});

test.each([
  { ttlMs: 5000, wait: "30 s", restarts: ["90 s", "2.5 min"] },
  { ttlMs: 60_000, wait: "60 s", restarts: ["3 min", "5 min"] },
])("with a TTL of $ttlMs ms, each restarted Redlock server waits $wait", ({ ttlMs, wait, restarts }) => {
  const { operations, risks } = decide({ pricedFor: { ttlMs, holdMs: 100 } });
  const [acquire, restart, locking] = operations.map(([, ...cells]) => cells);

  expect(parseFloat(acquire![3]!)).toBeCloseTo(resultOf("redlock-5").performance!.p50Ms, 1);
  expect(restart).toEqual(["0 s", "30 s (failover)", ...restarts]);
  expect(locking).toEqual(["yes", "until failover", "no", "no"]);
  expect(risks[0]!.cells[3]!.text).toContain(wait);
});

test("the recommendation in the JSON follows the headline", () => {
  const costly = { ...EXAMPLE, costPerMinuteDown: 1000 };

  expect(conclusionsOf(candidates, costly)).toMatchObject({
    recommendation: { redlock: "use" },
    plan: { lock: "redlock-3" },
  });
  expect(conclusionsOf(candidates, { ...costly, resource: "transactional" }).recommendation.redlock).toBe(
    "do-not-use",
  );
});

test.each(["costPerMinuteDown", "costPerServerPerYear", "failoverMs"])(
  "a team with Redlock hears that its saving needs %s",
  (field) => {
    expect(decide({ alreadyRuns: ["redlock-5"], [field]: undefined }).plan.steps.join()).toContain(field);
  },
);

test("without prices, the headline and the table say that a limit ruled out the smaller locks", () => {
  const { plan, figures } = decisionOf(candidates, { ...SET_UP, maxRecoveryMs: 10_000 });

  expect(lockStepOf({ plan })).toMatch(/^For now, use Redlock on three/);
  expect(figures.at(-1)).toEqual(["Ruled out", "yes", "yes", "no", "no"]);
});

test("the answer names the costs that its table leaves out", () => {
  const faultsPerYear = { "holder-paused": 2, "clock-jump": 0, "empty-restart": 0 };
  const damageOf = (changes: Partial<Parameters>) =>
    decide({ costPerIncident: 80, ...changes }).caveats.join();

  expect(damageOf({})).toContain("The damage counts only crashes and empty restarts.");
  expect(damageOf({ faultsPerYear })).toContain("The damage counts only crashes and paused holders.");
});

describe("the safety rows", () => {
  const rowsOf = (changes: Partial<Parameters>, trials = SHIPPED.trials) => {
    const parameters = { ...SET_UP, ...changes };
    const { risks } = decisionOf(resultsOf({ parameters, trials }).candidates, parameters);
    return Object.fromEntries(
      risks.map(({ mechanism, cells }) => [mechanism, cells.map(({ risk }) => risk)]),
    );
  };

  test.each([
    ["single-guarded", "new-client"],
    ["redlock-5-unguarded", "bare-majority"],
  ])("say when a clock jump gives %s two holders", (name, risk) => {
    expect(rowsOf({ alreadyRuns: [name] })["clock-jump"]).toContain(risk);
  });

  test("do not depend on how many random trials broke", () => {
    expect(rowsOf({})).toEqual({
      "lost-data": ["yes", "yes", "needs-delay", "needs-delay"],
      failover: ["no-failover", "unreplicated", "no-failover", "no-failover"],
      "clock-jump": ["yes", "yes", "no", "no"],
      "holder-paused": ["yes", "yes", "yes", "yes"],
    });
    expect(
      rowsOf(
        {},
        SHIPPED.trials.filter(({ timing }) => timing !== "random"),
      ),
    ).toEqual(rowsOf({}));
  });

  test("say no only if the same fault broke another lock", () => {
    const unbroken = SHIPPED.trials.map((trial) =>
      trial.timing === "control" ? { ...trial, measurement: { unfenced: {} } } : trial,
    );

    expect(rowsOf({ candidates: ["redlock-3"] })["lost-data"]).toEqual(["needs-delay"]);
    expect(rowsOf({ candidates: ["redlock-3"] }, unbroken)["lost-data"]).toEqual(["unknown"]);
  });

  test("show a crash under its own name if it breaks a lock that has no failover", () => {
    expect(rowsOf({ candidates: ["single-fail-open", "replicated", "etcd"] })).toMatchObject({
      failover: ["no-failover", "unreplicated", "no"],
      "server-killed": ["yes", "yes", "no"],
    });
  });

  test("give no credit for a fault that was not measured, and add any fault that broke a column", () => {
    expect(rowsOf({ candidates: ["postgres-advisory", "etcd"] })).toMatchObject({
      "clock-jump": ["yes", "unknown"],
      "minority-partition": ["yes", "no"],
    });
  });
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

    expect(answerOf(installed, "neither", { ...EXAMPLE, alreadyRuns: ["etcd"] }).choice).toBe("replicated");
  });
});

test.each(["", "<b>", "US dollars", 5])("a profile cannot have the currency %j", (currency) => {
  expect(() => profileFromJson({ currency }, "p.json")).toThrow("currency");
});

describe("the team's own lock", () => {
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
    expect(textWith({ schedules: 200, bugs: [] })).toMatch(/Use your lock.*found no bug/);
  });

  test("is not the choice if it has a bug, and the bug comes first", () => {
    const bug = { code: "minority-grant", cause: "W1 had 2 votes", fix: "Count", replay: "replay it" };

    expect(textWith({ schedules: 200, bugs: [bug] })).toMatch(
      /^Your lock has a bug.*W1 had 2 votes.*Use Redlock/,
    );
  });

  test("does not pass a search that an earlier version never ran", () => {
    expect(textWith(undefined)).toContain("No search for bugs has run");
  });
});
