/** The matchers' results and messages. tests/package/resilience-suite.release.test.ts shows that they fail a real test. */
import { beforeAll, describe, expect, test } from "vitest";
import { facts } from "../../../src/message-facts.fixture.ts";
import { createSimulatedBackend } from "../../execution/simulation/engine/simulated-run.ts";
import { at } from "../../model/plan/builders.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import {
  crashNode,
  crashWorker,
  deleteKey,
  evictKey,
  type Injection,
  jumpClock,
  pause,
} from "../lab/fault-functions.ts";
import { TestLab } from "../lab/lab.ts";
import type { LabOptions } from "../lab/plan-lab.ts";
import { evaluate, failureText } from "./expectations.ts";
import { folderName, LAB_MATCHERS } from "./matchers.ts";

async function verdictOf(options: LabOptions, ...injections: readonly Injection[]): Promise<RunResult> {
  const lab = new TestLab({ options, backend: createSimulatedBackend(), title: "a test" });
  lab.inject(...injections);
  return await lab.verdict();
}

const runs = {} as Record<"calm" | "paused" | "fenced" | "jumped" | "lonely" | "alone" | "died", RunResult>;

beforeAll(async () => {
  runs.calm = await verdictOf({});
  runs.paused = await verdictOf({}, pause("W1", { forMs: 1500 }));
  runs.fenced = await verdictOf({ fencing: true }, pause("W1", { forMs: 1500 }));
  runs.jumped = await verdictOf({}, jumpClock("A", { byMs: 5000 }));
  runs.lonely = await verdictOf({ workers: { W1: {}, W2: { resource: "invoices" } } });
  runs.alone = await verdictOf({ workers: 1 }, crashNode("A", { downForMs: 500 }));
  runs.died = await verdictOf({}, crashWorker("W2"));
});

type Ask = (this: { readonly isNot?: boolean }) => { readonly pass: boolean };

/** Vitest omits `isNot` without `.not`, and negates the result with it. */
const passes = (ask: Ask) => ask.call({}).pass;
const passesWithNot = (ask: Ask) => !ask.call({ isNot: true }).pass;

describe("toHoldMutualExclusion", () => {
  const ask = (run: RunResult): Ask =>
    function () {
      return LAB_MATCHERS.toHoldMutualExclusion.call(this, run);
    };

  test("checks leases, so a paused holder that resumes is not a violation", () => {
    expect(passes(ask(runs.paused))).toBe(true);
    expect(passesWithNot(ask(runs.paused))).toBe(false);
  });

  test("fails for overlapping leases", () => {
    expect(passes(ask(runs.jumped))).toBe(false);
    expect(passesWithNot(ask(runs.jumped))).toBe(true);
  });

  test("a run without contention proves neither result", () => {
    expect(passes(ask(runs.lonely))).toBe(false);
    expect(passesWithNot(ask(runs.lonely))).toBe(false);
  });

  test("a single worker proves neither result", () => {
    expect(passes(ask(runs.alone))).toBe(false);
    expect(passesWithNot(ask(runs.alone))).toBe(false);
  });
});

describe("toViolate", () => {
  const ask = (run: RunResult, checker: "stale" | "actual" | "hygiene"): Ask =>
    function () {
      return LAB_MATCHERS.toViolate.call(this, run, checker);
    };

  test("distinguishes a resource that accepts stale writes from one that rejects them", () => {
    expect(passes(ask(runs.paused, "stale"))).toBe(true);
    expect(passes(ask(runs.fenced, "stale"))).toBe(false);
    expect(passesWithNot(ask(runs.fenced, "stale"))).toBe(true);
  });

  test("the negated matcher needs a conclusive run", () => {
    expect(passesWithNot(ask(runs.lonely, "actual"))).toBe(false);
    expect(passesWithNot(ask(runs.alone, "actual"))).toBe(false);
    expect(passesWithNot(ask(runs.alone, "hygiene"))).toBe(true);
  });

  test("rejects an unknown checker", () => {
    expect(() => passes(ask(runs.calm, "old" as never))).toThrow(
      facts('"old"', "declared, actual, danger, stale"),
    );
  });
});

describe("toRecover", () => {
  const ask = (run: RunResult, limit?: { readonly withinMs: number }): Ask =>
    function () {
      return LAB_MATCHERS.toRecover.call(this, run, limit);
    };

  test("passes if a worker acquires after a holder has died", () => {
    expect(passes(ask(runs.died))).toBe(true);
    expect(passes(ask(runs.died, { withinMs: 500 }))).toBe(true);
    expect(passesWithNot(ask(runs.died))).toBe(false);
  });

  test("a limit can be too tight", async () => {
    const down = ["A", "B", "C"].map((node) => crashNode(node, { downForMs: 500 }));
    const run = await verdictOf({}, ...down);

    expect(passes(ask(run, { withinMs: 0 }))).toBe(false);
    expect(passesWithNot(ask(run, { withinMs: 0 }))).toBe(true);
  });

  test("is inconclusive if there was nothing to recover from", () => {
    expect(passes(ask(runs.calm))).toBe(false);
    expect(passesWithNot(ask(runs.calm))).toBe(false);
  });
});

describe("toAcquireWithin", () => {
  const ask = (p99Ms: number): Ask =>
    function () {
      return LAB_MATCHERS.toAcquireWithin.call(this, runs.calm, { p99Ms });
    };

  test("compares all acquires with a limit", () => {
    expect(passes(ask(5000))).toBe(true);
    expect(passesWithNot(ask(5000))).toBe(false);
    expect(passes(ask(1))).toBe(false);
    expect(passesWithNot(ask(1))).toBe(true);
  });

  const within = (run: RunResult): Ask =>
    function () {
      return LAB_MATCHERS.toAcquireWithin.call(this, run, { p99Ms: 5000 });
    };

  test.each([{}, { waitMs: 0 }])("fails an outage after the first grant (%j)", async (workload) => {
    const run = await verdictOf({ workload }, ...["A", "B", "C"].map((node) => crashNode(node)));

    expect(passes(within(run))).toBe(false);
    expect(passesWithNot(within(run))).toBe(true);
  });

  test("passes if a try-lock is refused only because the lock is held", async () => {
    const workers = { W1: { grantsMax: 1 }, W2: { waitMs: 0, acquireCount: 1, startWhen: at(50) } };

    expect(passes(within(await verdictOf({ workers }, crashNode("A"))))).toBe(true);
  });

  test("rejects an invalid limit", () => {
    expect(() => passes(ask(-1))).toThrow(facts("limit", "non-negative", "milliseconds", "toAcquireWithin"));
    expect(() => passes(ask("5" as never))).toThrow("non-negative number");
  });
});

describe("every matcher", () => {
  test.each([deleteKey, evictKey])(
    "is inconclusive if %o names a resource that nobody locks",
    async (remove) => {
      const run = await verdictOf({}, remove("A", { resource: "order" }));

      expect(run.reason).toMatch(/"order".*"orders"/);
      for (const isNot of [false, true]) {
        const outcomes = [
          LAB_MATCHERS.toHoldMutualExclusion.call({ isNot }, run),
          LAB_MATCHERS.toHaveNoBug.call({ isNot }, run),
          LAB_MATCHERS.toAcquireWithin.call({ isNot }, run, { p99Ms: 5000 }),
        ];
        expect(outcomes.map(({ pass }) => pass)).toEqual([isNot, isNot, isNot]);
      }
    },
  );

  test("names the expected argument if given another", () => {
    const given = (value: unknown) => () => LAB_MATCHERS.toHoldMutualExclusion.call({}, value);

    expect(given(Promise.resolve(runs.calm))).toThrow("Await the verdict: expect(await lab.verdict()).");
    expect(given(true)).toThrow(/matcher takes.*expect\(await lab\.verdict\(\)\)/);
  });
});

describe("failureText", () => {
  test("gives the expectation, the cause, the results folder and the replay command", () => {
    const answer = evaluate(
      { goal: "keep mutual exclusion", required: { declared: "valid" }, requiredIfNegated: {} },
      runs.jumped,
      false,
    );
    const text = failureText("to keep mutual exclusion", answer, "Replay: …");

    expect(text).toMatch(
      /^Expected the run to keep mutual exclusion, but W\d and W\d both believed they held orders from/,
    );
    expect(text).toMatch(/^- W1 was granted orders by /m);
    expect(text).toMatch(/^- A lost the key at .+ because the node's clock jumped by 5000 ms\.$/m);
    expect(text).toMatch(/^two leases +!+$/m);
    expect(text).toMatch(/^Seed 1, simulated\. Replay: …$/m);
  });
});

describe("folderName", () => {
  test("is one word, whatever the test is called", () => {
    const file = "/home/somebody/lock.test.ts";

    expect(folderName({ file, name: 'Locks > "orders" outlive a pause' })).toMatch(
      /^locks-orders-outlive-a-pause-[0-9a-f]{6}$/,
    );
    expect(folderName({ file, name: "锁" })).toMatch(/^test-[0-9a-f]{6}$/);
    expect(folderName({ file, name: "a ".repeat(200) }).length).toBeLessThan(60);
  });

  test("differs for tests of one name in two files", () => {
    expect(folderName({ file: "a.test.ts", name: "holds" })).not.toBe(
      folderName({ file: "b.test.ts", name: "holds" }),
    );
  });
});
