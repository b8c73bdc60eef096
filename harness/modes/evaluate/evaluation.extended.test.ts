import { beforeAll, describe, expect, test } from "vitest";
import { mentioning } from "../../../src/message-facts.fixture.ts";
import type { Backend } from "../../execution/backends/backend.ts";
import { createSimulatedBackend } from "../../execution/simulation/whole-stack/whole-stack.ts";
import type { HistoryEvent } from "../../model/history/event.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { shopTotals } from "../../model/workload/shop.ts";
import { answerOf } from "./answer/answer.fixture.ts";
import { conclusionsOf } from "./answer/answers.ts";
import { CANDIDATE_NAMES } from "./candidates.ts";
import { unsafeFaults } from "./pricing/cell.ts";
import { METHOD, type Parameters, parametersFrom, type Trial } from "./evaluation.ts";
import { FAULT_NAMES } from "./fault-list.ts";
import type { Case } from "./pricing/assessment.ts";
import { resultsOf } from "./pricing/results.ts";
import { runTrials } from "./trials/run-trials.ts";
import { proportion } from "./pricing/statistics.ts";
import { listTrials, planTrial } from "./trials/trial-plans.ts";

const SIMULATOR = createSimulatedBackend();
const MASTERS = ["single", "single-guarded", "redlock-3", "redlock-5"];
const PARAMETERS = parametersFrom({
  labVersion: "0",
  method: METHOD,
  backend: "simulated",
  seed: "1",
  purpose: "correctness",
  ttlMs: 2000,
  holdMs: 300,
  workers: 2,
  rttMs: 0,
  trials: 1,
  candidates: [...MASTERS, "single-fsync", "redlock-5-unguarded", "redlock-5-fsync"],
  faults: FAULT_NAMES,
});
const NUMBERS = { repairMs: 1_800_000, faultsPerServerPerYear: 4, costPerServerPerYear: 600 };

async function run(parameters: Parameters, backend = SIMULATOR, whyNot?: string): Promise<Trial[]> {
  const finished: Trial[] = [];
  const specs = listTrials(parameters).filter(({ timing }) => timing !== "latency");
  const { signal } = new AbortController();
  await runTrials(specs, {
    backend,
    concurrency: 1,
    signal,
    whyNot: () => whyNot,
    onFinished: ({ trial }) => finished.push(trial),
  });
  return finished;
}

let trials: Trial[];
beforeAll(async () => {
  trials = await run(PARAMETERS);
}, 180_000);

const candidatesOf = (own = trials, parameters = PARAMETERS) =>
  resultsOf({ parameters, trials: own }).candidates;
const resultOf = (name: string, own = trials, parameters = PARAMETERS) =>
  candidatesOf(own, parameters).find((result) => result.name === name)!;
const cellOf = (name: string, fault: string, own = trials) =>
  resultOf(name, own).cells.find((cell) => cell.fault === fault)!;
const answer = (forCase: Case, changes: Partial<Parameters> = {}, own = trials) =>
  answerOf(candidatesOf(own, { ...PARAMETERS, ...changes }), forCase, { ...PARAMETERS, ...changes });

test.each([
  [0, 10, 0, 0.3085],
  [5, 10, 0.1871, 0.8129],
  [10, 10, 0.6915, 1],
  [5000, 10_000, 0.4902, 0.5098],
  [0, 0, 0, 1],
])("the exact interval of %i in %i", (count, of, low, high) => {
  expect(proportion(count, of)).toMatchObject({ low: expect.closeTo(low, 3), high: expect.closeTo(high, 3) });
});

test("every candidate gets the same seeds and a valid plan for every fault", () => {
  const plans = listTrials({ ...PARAMETERS, candidates: [...CANDIDATE_NAMES], rttMs: 5 }).map(planTrial);
  expect(plans).toHaveLength(24 * 26 + 10 + 11);
  expect(new Set(plans.map(({ seed }) => seed)).size).toBe(12);
});

test("the largest parameters give valid plans", () => {
  const largest = { ...PARAMETERS, ttlMs: 600_000, holdMs: 120_000, workers: 32, contenders: 32, rttMs: 200 };
  expect(listTrials({ ...largest, candidates: ["redlock-5"] }).map(planTrial)).toHaveLength(36);
});

const LEASE = ["clock-jump", "holder-paused"];
/** On several masters, the guard withstands one jump. It promises nothing for jumps, because it can miss several. */
const GUARDED = ["holder-paused"];
const RESTARTS = ["empty-restart", "power-loss", "majority-lost"];

test.each([
  ["single", [...RESTARTS, ...LEASE]],
  ["single-guarded", LEASE],
  ["single-fsync", LEASE],
  ["redlock-3", GUARDED],
  ["redlock-5", GUARDED],
  ["redlock-5-unguarded", [...RESTARTS, ...LEASE]],
  ["redlock-5-fsync", LEASE],
])(
  "worst-case timing finds exactly the known failures of %s, all outside its assumptions",
  (name, faults) => {
    const result = resultOf(
      name,
      trials.filter(({ timing }) => timing !== "random"),
    );
    expect(unsafeFaults(result)).toEqual(faults);
    expect(result.cells.filter(({ safety }) => safety === "undecided" || safety === "damage")).toEqual([]);
    expect(result.cells.filter((cell) => !cell.isWithinAssumptions).map(({ fault }) => fault)).toEqual(
      faults === GUARDED ? LEASE : faults,
    );
  },
);

test("the database's tokens prevent the damage that a lock's own tokens allow", () => {
  const { measurement } = trials.find(
    (own) => own.candidate === "single" && own.fault === "empty-restart" && own.timing === "worst",
  )!;
  expect(measurement).toMatchObject({
    fenced: { stock: { lostUpdates: 1 } },
    databaseFenced: { stock: { sales: 1, lostUpdates: 0 } },
  });
});

test("the coordinator has its shipped quarantine of 30 s", () => {
  expect(cellOf("redlock-5", "power-loss").availability!.stoppedMs / 1000).toBeCloseTo(30.5, 0);
});

test("one master waits for any repair, three for two, and five for a majority", () => {
  const waits = (name: string) =>
    ["server-killed", "two-servers-lost", "majority-lost"].map(
      (fault) => cellOf(name, fault).availability!.needsRepair,
    );
  expect(["single", "redlock-3", "redlock-5"].map(waits)).toEqual([
    [true, true, true],
    [false, true, true],
    [false, false, true],
  ]);
});

describe("the answer", () => {
  const choices = (own: Trial[], parameters: Parameters) =>
    [{}, { maxRecoveryMs: 5000 }, { ...NUMBERS, costPerMinuteDown: 50 }].map((numbers) =>
      conclusionsOf(candidatesOf(own, parameters), { ...parameters, ...numbers }).answers.map(
        ({ choice }) => choice,
      ),
    );

  test.each([{ seed: "2" }, { ttlMs: 4000 }, { ttlMs: 60_000 }])(
    "does not change with %j",
    async (changes) => {
      const parameters: Parameters = {
        ...PARAMETERS,
        ...changes,
        candidates: [...MASTERS.slice(0, 3), "single-fsync"],
        contenders: 2,
        faults: ["server-killed", "empty-restart", "clock-jump"],
      };
      const expected = [
        [undefined, "single", "single", "single"],
        [undefined, "redlock-3", "redlock-3", "redlock-3"],
        [undefined, "redlock-3", "redlock-3", "redlock-3"],
      ];
      expect(choices(trials, PARAMETERS)).toEqual(expected);
      expect(choices(await run(parameters), parameters)).toEqual(expected);
    },
    180_000,
  );

  test("follows the cost of downtime and the repair time", () => {
    const choice = (changes: Partial<Parameters>) =>
      answer("fenceable", { ...NUMBERS, hasNamedCandidates: false, ...changes }).choice;
    expect([1, 50, 1e5].map((costPerMinuteDown) => choice({ costPerMinuteDown }))).toEqual([
      "single",
      "redlock-3",
      "redlock-5",
    ]);
    expect(choice({ costPerMinuteDown: 50, repairMs: 60_000 })).toBe("single");
    expect(choice({ maxRecoveryMs: 120_000, repairMs: 60_000 })).toBe("single");
    expect(choice({ maxRecoveryMs: 120_000, repairMs: 600_000 })).toBe("redlock-3");
  });

  test("names the break-even, which needs the team's numbers", () => {
    // Two more servers cost 1200, and save four repairs of 30 minutes.
    expect(answer("fenceable", NUMBERS).breakEven).toMatch(
      /^Redlock on three servers wins if .* over 1[01]\./,
    );
    expect(answer("fenceable").breakEven).toBe("");
    expect(resultOf("single").perYear).toEqual({});
  });

  test("recommends nothing for correctness without a fault", () => {
    expect(answer("fenceable", { faults: ["none"] })).toMatchObject({
      choice: undefined,
      headline: expect.stringMatching(/Undecided\.$/),
    });
    expect(answer("efficiency", { faults: ["none"] }).choice).toBe("single");
  });

  test.each(["worst", "random"])("treats a missing %s trial as undecided, and says so", (missing) => {
    const partial = trials.filter(
      (own) => own.candidate !== "single" || own.fault !== "slow-network" || own.timing !== missing,
    );
    const { choice, caveats } = answer("fenceable", {}, partial);
    expect(choice).toBe("single-guarded");
    expect(caveats).toContainEqual(mentioning("Ruled out: one Redis.", "a slow network undecided"));
  });

  test("a pass does not count without its control trial", () => {
    const partial = trials.filter(({ fault, timing }) => fault !== "holder-killed" || timing !== "control");
    expect(cellOf("redlock-5", "holder-killed", partial).safety).toBe("undecided");
    expect(answer("fenceable", {}, partial).choice).toBeUndefined();
  });

  test("gives a verdict on Redlock only if downtime was weighed", () => {
    const verdict = (changes: Partial<Parameters>) =>
      conclusionsOf(candidatesOf(), { ...PARAMETERS, ...changes }).recommendation.redlock;
    expect(verdict({})).toBe("undecided");
    expect(verdict({ ...NUMBERS, costPerMinuteDown: 1 })).toBe("do-not-use");
    expect(verdict({ ...NUMBERS, costPerMinuteDown: 1, maxRecoveryMs: 1000 })).toBe("use");
    expect(answer("efficiency", { maxRecoveryMs: 1000 }).text).toMatch(
      /one Redis with fsync.* longer than your limit/,
    );
  });
});

test("incidents come only from the user's rates", () => {
  const parameters = { ...PARAMETERS, faultsPerYear: { "holder-paused": 10 }, costPerServerPerYear: 7 };
  expect(resultOf("redlock-5", trials, parameters).perYear).toMatchObject({
    incidents: { expected: 10 },
    cost: 35,
  });
  expect(resultOf("redlock-5", [], parameters).perYear).toEqual({ cost: 35 });
});

describe("evidence", () => {
  const ONE_CELL: Parameters = {
    ...PARAMETERS,
    candidates: ["single"],
    faults: ["clock-jump"],
    contenders: 2,
  };
  const statuses = async (backend: Backend, parameters = ONE_CELL) =>
    (await run(parameters, backend)).flatMap(({ timing, status }) =>
      timing === "worst" || timing === "random" ? [status] : [],
    );
  const altered = (change: (plan: RunPlan) => Partial<RunPlan>): Backend => ({
    ...SIMULATOR,
    play: (plan, context) => SIMULATOR.play({ ...plan, ...change(plan) }, context),
  });
  const immune = altered(({ faults }) => ({
    faults: faults.map((own) =>
      own.fault.kind === "jump-clock" ? { ...own, fault: { ...own.fault, byMs: 0 } } : own,
    ),
  }));
  const withRows = (count: typeof shopTotals, inner = SIMULATOR): Backend => ({
    ...inner,
    isDeterministic: false,
    play: async (plan, context) => {
      const { header, events } = await inner.play(plan, context);
      const last = events.at(-1)!;
      const rows: HistoryEvent = { kind: "rows-counted", seq: last.seq, atMs: last.atMs, ...count(events) };
      return {
        header: { ...header, backend: "local" },
        events: [...events.slice(0, -1), rows, { ...last, seq: last.seq + 1 }],
      };
    },
  });

  test("a trial without its fault, or without contention, is discarded", async () => {
    expect(await statuses(altered(() => ({ faults: [] })))).toEqual(["discarded", "discarded"]);
    const alone = altered(({ workers }) => ({
      workers: [workers[0]!, { ...workers[1]!, startWhen: { kind: "at", atMs: 1e6 } }],
    }));
    expect(await statuses(alone)).toEqual(["discarded", "discarded"]);
  });

  test("a lock that grants nothing after the fault does not pass", async () => {
    const impatient = altered(() => ({ limitMs: 20_000 }));
    const own = await run({ ...ONE_CELL, candidates: ["single-guarded"], faults: ["power-loss"] }, impatient);
    expect(own.find(({ timing }) => timing === "worst")).toMatchObject({
      status: "discarded",
      reason: expect.stringMatching(/granted the lock .* after the fault/),
    });
  });

  test("a fault without an effect fails its control", async () => {
    expect((await run(ONE_CELL, immune))[0]).toMatchObject({ timing: "control", status: "discarded" });
  });

  test("rows must agree with the history", async () => {
    expect(await statuses(withRows(shopTotals))).toEqual(["counted", "counted"]);
    expect(await statuses(withRows(() => shopTotals([])))).toEqual(["failed", "failed"]);
  });

  test("a failed trial is retried and does not end the evaluation", async () => {
    let calls = 0;
    const flaky = altered(() => {
      if (++calls <= 4) throw new Error("no port");
      return {};
    });
    expect((await run(ONE_CELL, withRows(shopTotals, flaky))).slice(0, 2)).toMatchObject([
      { status: "failed", reason: "no port" },
      { status: "counted", retriedBecause: "no port" },
    ]);
  });

  test.each([
    { candidate: "redlock-3", retriedBecause: mentioning("ran again alone") },
    { candidate: "single", retriedBecause: undefined },
  ])(
    "a stop until the repair is tried alone only if others should take over: $candidate",
    async (expected) => {
      const parameters: Parameters = {
        ...ONE_CELL,
        candidates: [expected.candidate],
        faults: ["server-killed"],
      };
      const allDown = altered(({ faults }) => ({
        faults: faults.flatMap((own) =>
          own.fault.kind === "crash-node" && expected.candidate !== "single"
            ? (["A", "B", "C"] as const).map((node) => ({ ...own, fault: { ...own.fault, node } }))
            : own,
        ),
      }));
      const own: Trial[] = [];
      await runTrials(
        listTrials(parameters).filter(({ timing }) => timing === "random"),
        {
          backend: withRows(shopTotals, allDown),
          concurrency: 2,
          signal: new AbortController().signal,
          whyNot: () => undefined,
          onFinished: ({ trial }) => own.push(trial),
        },
      );

      expect(own).toMatchObject([{ status: "counted", retriedBecause: expected.retriedBecause }]);
    },
  );

  test.each([
    { concurrency: 2, backMs: expect.any(Number), retriedBecause: mentioning("ran again alone") },
    { concurrency: 1, backMs: null, retriedBecause: undefined },
  ])("a trial that did not resume counts only if it ran alone ($concurrency at a time)", async (expected) => {
    const parameters: Parameters = { ...ONE_CELL, faults: ["server-killed"] };
    let plays = 0;
    const slowOnce = altered(({ faults }) => {
      const downForMs = ++plays === 1 ? 17_990 : 10_000;
      return {
        faults: faults.map((own) =>
          own.fault.kind === "crash-node" ? { ...own, fault: { ...own.fault, downForMs } } : own,
        ),
      };
    });
    const own: Trial[] = [];
    await runTrials(
      listTrials(parameters).filter(({ timing }) => timing === "random"),
      {
        backend: withRows(shopTotals, slowOnce),
        concurrency: expected.concurrency,
        signal: new AbortController().signal,
        whyNot: () => undefined,
        onFinished: ({ trial }) => own.push(trial),
      },
    );

    expect(own.map(({ retriedBecause }) => retriedBecause)).toEqual([expected.retriedBecause]);
    expect(resultOf("single", own, parameters).cells[0]!.availability!.recoveryMs).toEqual(expected.backMs);
  });

  test("a missing server leaves its candidate unmeasured", async () => {
    const own = await run(ONE_CELL, SIMULATOR, "install it");
    expect(resultOf("single", own, ONE_CELL)).toMatchObject({
      notMeasured: "install it",
      cells: [{ verdict: "not-measured" }],
    });
  });

  test("servers that differ from the simulator are reported", async () => {
    const disagreements = async (inner: Backend) =>
      resultOf("single", await run(ONE_CELL, withRows(shopTotals, inner)), ONE_CELL).cells[0]!.disagreements;
    expect(await disagreements(SIMULATOR)).toEqual([]);
    expect(await disagreements(immune)).not.toEqual([]);
  });
});
