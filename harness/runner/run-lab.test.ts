import { describe, expect, test } from "vitest";
import type { Backend } from "../execution/backends/backend.ts";
import { InfrastructureError, UsageError } from "../model/errors.ts";
import type { RunPlan, Precondition } from "../model/plan/run-plan.ts";
import type { Variant } from "../model/plan/scenario.ts";
import type { LabRequest, Progress } from "./lab-request.ts";
import { runAll } from "./run-lab.ts";
import {
  checkersThatSay,
  eventsOf,
  fakeBackend,
  grantedBy,
  HEADER,
  invalid,
  scenarioWith,
  timelineWith,
} from "./runner.fixture.ts";

const BY_ABC: Precondition = { kind: "granted-by", worker: "W1", nodes: ["A", "B", "C"] };
const PRECONDITION_MET = eventsOf(grantedBy("W1", "A", "B", "C"), { kind: "run-ended" });
const PRECONDITION_UNMET = eventsOf(grantedBy("W1", "A", "B"), { kind: "run-ended" });

const withPrecondition = scenarioWith({ story: () => timelineWith([BY_ABC]) });
const variant = (name: string): Variant => ({ name, summary: name, expect: {} });

function requestWith(change: Partial<LabRequest> = {}): LabRequest {
  return {
    scenarios: [scenarioWith()],
    named: true,
    variants: [],
    backend: fakeBackend(() => PRECONDITION_MET),
    overrides: {},
    repeat: 1,
    concurrency: 1,
    seed: "1",
    signal: new AbortController().signal,
    onProgress: () => {},
    ...change,
  };
}

describe("runAll", () => {
  test("returns the run's inputs with its verdict", async () => {
    const [result] = await runAll(requestWith(), checkersThatSay());

    expect(result).toMatchObject({
      version: 1,
      scenario: "S01",
      title: "A title",
      variant: "plain",
      summary: "As it is told.",
      backend: "fake",
      seed: "1",
      repetition: 1,
      outcome: "matched",
      stagings: ["Preconditions met."],
      durationMs: 10,
      replay: "npx --no-install redlock-lab run S01 --variant plain --backend fake --seed 1",
      header: HEADER,
      events: PRECONDITION_MET,
    });
    expect(result?.plan?.nodes).toEqual(["A", "B", "C", "D", "E"]);
  });

  test("returns results in the requested order, whichever run ends first", async () => {
    const scenarios = [
      scenarioWith({ variants: [variant("slow"), variant("quick")] }),
      scenarioWith({ id: "S02" }),
    ];
    let letGo = () => {};
    const held = new Promise<void>((resolve) => {
      letGo = resolve;
    });
    const backend = fakeBackend(async (plan) => {
      if (plan.variant === "slow") await held;
      if (plan.scenario === "S02") letGo();
      return PRECONDITION_MET;
    });

    const results = await runAll(requestWith({ scenarios, backend, concurrency: 3 }), checkersThatSay());

    expect(results.map(({ scenario, variant: name }) => `${scenario} ${name}`)).toEqual([
      "S01 slow",
      "S01 quick",
      "S02 plain",
    ]);
  });

  test("respects the concurrency limit", async () => {
    let running = 0;
    let most = 0;
    const backend = fakeBackend(async () => {
      running += 1;
      most = Math.max(most, running);
      await Promise.resolve();
      running -= 1;
      return PRECONDITION_MET;
    });

    await runAll(requestWith({ backend, repeat: 8, concurrency: 2 }), checkersThatSay());

    expect(most).toBe(2);
  });

  test("each repetition has its own seed, and can be rerun alone", async () => {
    const results = await runAll(requestWith({ repeat: 3, seed: "7" }), checkersThatSay());

    expect(results.map(({ seed }) => seed)).toEqual(["7", "7-2", "7-3"]);
    expect(results.map(({ repetition }) => repetition)).toEqual([1, 2, 3]);
    expect(results[2]?.replay).toContain("--seed 7-3");
  });

  test("runs the variants that were picked", async () => {
    const scenarios = [
      scenarioWith({ variants: [variant("plain"), variant("fenced")] }),
      scenarioWith({ id: "S02" }),
    ];

    const results = await runAll(requestWith({ scenarios, variants: ["fenced"] }), checkersThatSay());

    expect(results.map(({ variant: name }) => name)).toEqual(["fenced"]);
  });

  test("uses the backend's default settings", async () => {
    const backend = { ...fakeBackend(() => PRECONDITION_MET), settings: { ttlMs: 2000, nodeTimeoutMs: 80 } };
    await runAll(requestWith({ backend, overrides: { nodeTimeoutMs: 60 } }), checkersThatSay());

    expect(backend.executed[0]?.settings).toMatchObject({ ttlMs: 2000, nodeTimeoutMs: 60 });
  });

  test("a variant that no scenario has is refused before anything starts", async () => {
    const backend = fakeBackend(() => PRECONDITION_MET);

    await expect(runAll(requestWith({ backend, variants: ["fenecd"] }), checkersThatSay())).rejects.toThrow(
      expect.objectContaining({
        name: "UsageError",
        message: expect.stringMatching(/no variant fenecd.*S01 has plain/),
      }),
    );
    expect(backend.executed).toEqual([]);
  });

  test("settings that cannot work are refused before anything starts", async () => {
    await expect(runAll(requestWith({ overrides: { quorum: 2 } }), checkersThatSay())).rejects.toThrow(
      UsageError,
    );
  });

  test("with a strategy, expected violations are allowed and the other checkers still apply", async () => {
    const broken: Variant = { ...variant("broken"), expect: { declared: "invalid" } };
    const scenarios = [scenarioWith({ variants: [broken] })];
    const request = requestWith({ scenarios, strategy: "mutant:plain-del" });

    const [held] = await runAll(request, checkersThatSay());
    const [violated] = await runAll(request, checkersThatSay({ hygiene: invalid("W1 deleted W2's key.") }));

    expect(held).toMatchObject({ outcome: "matched", plan: { strategy: "mutant:plain-del" } });
    expect(held?.replay).toContain(" --strategy mutant:plain-del");
    expect(violated).toMatchObject({ outcome: "violated" });
  });

  test("omits variants written for another strategy", async () => {
    const withStrategy = { ...variant("told"), strategy: "mutant:no-undo" };
    const scenarios = [scenarioWith({ variants: [variant("plain"), withStrategy] })];
    const tried = async (strategy: string) =>
      (await runAll(requestWith({ scenarios, strategy }), checkersThatSay())).map((run) => run.variant);

    expect(await tried("mutant:no-undo")).toEqual(["plain", "told"]);
    expect(await tried("mutant:plain-del")).toEqual(["plain"]);
    await expect(
      runAll(requestWith({ scenarios, strategy: "redlock", variants: ["told"] }), checkersThatSay()),
    ).rejects.toThrow(/variant.*strategy other than redlock/);
  });

  test("a single-master lock runs on one master", async () => {
    const backend = fakeBackend(() => PRECONDITION_MET);
    const scenarios = [scenarioWith({ story: () => ({ ...timelineWith(), faults: [] }) })];

    await runAll(requestWith({ backend, scenarios, strategy: "replicated-wait" }), checkersThatSay());

    expect(backend.executed[0]).toMatchObject({
      nodes: ["A"],
      settings: { nodeCount: 1, quorum: 1, replicaCount: 1 },
    });
  });

  test("rejects an unknown strategy before starting", async () => {
    const backend = fakeBackend(() => PRECONDITION_MET);

    await expect(
      runAll(requestWith({ backend, strategy: "mutant:none" }), checkersThatSay()),
    ).rejects.toThrow(/^There is no strategy "mutant:none"\. There are: redlock, /);
    expect(backend.executed).toEqual([]);
  });

  test("treats a variant with an unknown strategy as invalid", async () => {
    const scenarios = [scenarioWith({ variants: [{ ...variant("own"), strategy: "paxos" }] })];

    await expect(runAll(requestWith({ scenarios }), checkersThatSay())).rejects.toThrow(UsageError);
    const [skipped] = await runAll(requestWith({ scenarios, named: false }), checkersThatSay());
    expect(skipped).toMatchObject({ outcome: "skipped", plan: undefined });
  });

  test("reports progress", async () => {
    const withStrategy: string[] = [];
    const onProgress = (progress: Progress) => withStrategy.push(progress.kind);
    const backend = fakeBackend((_, count) => (count === 1 ? PRECONDITION_UNMET : PRECONDITION_MET));

    await runAll(requestWith({ scenarios: [withPrecondition], backend, onProgress }), checkersThatSay());

    expect(withStrategy).toEqual(["run-started", "run-staged-again", "run-finished"]);
  });
});

describe("unsupported runs", () => {
  const whyNot: Backend["whyNot"] = () => "clocks cannot be moved here.";

  test.each([
    [true, "inconclusive"],
    [false, "skipped"],
  ])("named %s: is %s, with the reason", async (named, outcome) => {
    const backend = fakeBackend(() => PRECONDITION_MET, whyNot);

    const [result] = await runAll(requestWith({ backend, named }), checkersThatSay());

    expect(backend.executed).toEqual([]);
    expect(result).toMatchObject({
      outcome,
      reason: expect.stringMatching(/fake backend cannot.*clocks cannot be moved here/),
      stagings: [],
    });
  });

  test("a named scenario needs one supported variant, unless another was requested", async () => {
    const scenarios = [scenarioWith({ variants: [variant("refused"), variant("killed")] })];
    const kills: Backend["whyNot"] = (plan) =>
      plan.variant === "killed" ? "nobody is killed here." : undefined;
    const backend = { ...fakeBackend(() => PRECONDITION_MET), whyNot: kills };

    const all = await runAll(requestWith({ scenarios, backend }), checkersThatSay());
    const one = await runAll(requestWith({ scenarios, backend, variants: ["killed"] }), checkersThatSay());

    expect(all.map(({ outcome }) => outcome)).toEqual(["matched", "skipped"]);
    expect(one.map(({ outcome }) => outcome)).toEqual(["inconclusive"]);
  });

  const withoutStrategy = scenarioWith({
    story: (): never => {
      throw new UsageError("S01 needs more nodes.");
    },
  });

  test("rejects a named scenario that does not fit the settings", async () => {
    await expect(runAll(requestWith({ scenarios: [withoutStrategy] }), checkersThatSay())).rejects.toThrow(
      new UsageError("S01 needs more nodes."),
    );
  });

  test("a named scenario needs one variant that fits the settings, unless another was requested", async () => {
    const scenarios = [
      scenarioWith({ variants: [variant("plain"), { ...variant("quorum-4"), settings: { quorum: 4 } }] }),
    ];
    const request = requestWith({ scenarios, overrides: { quorum: 3 } });

    const results = await runAll(request, checkersThatSay());

    expect(results.map(({ outcome }) => outcome)).toEqual(["matched", "skipped"]);
    expect(results[1]?.reason).toMatch(/^S01 quorum-4 .*quorum of 4, not 3\b/);
    await expect(runAll({ ...request, variants: ["quorum-4"] }, checkersThatSay())).rejects.toThrow(
      expect.objectContaining({
        name: "UsageError",
        message: expect.stringMatching(/^S01 quorum-4 .*quorum of 4, not 3\b/),
      }),
    );
  });

  test("a raised quorum scales with the node count and needs enough nodes", async () => {
    const scenarios = [scenarioWith({ variants: [{ ...variant("quorum-4"), settings: { quorum: 4 } }] })];
    const reasonWith = async (nodeCount: number) => {
      const results = await runAll(requestWith({ scenarios, overrides: { nodeCount } }), checkersThatSay());
      return results[0]?.reason;
    };

    expect(await reasonWith(5)).toBe("All required properties held.");
    expect(await reasonWith(7)).toMatch(/quorum is 5 of 7.*not 4\..*properties held/);
    await expect(reasonWith(3)).rejects.toThrow(
      expect.objectContaining({
        name: "UsageError",
        message: expect.stringMatching(/^S01 quorum-4 .*quorum of 4,.*only 3 nodes/),
      }),
    );
  });

  test("skips only the variant that has fewer nodes than the requested quorum", async () => {
    const few = scenarioWith({ variants: [{ ...variant("one"), settings: { nodeCount: 1, quorum: 1 } }] });
    const scenarios = [few, scenarioWith({ id: "S02" })];

    const results = await runAll(
      requestWith({ scenarios, named: false, overrides: { quorum: 4 } }),
      checkersThatSay(),
    );

    expect(results.map(({ outcome }) => outcome)).toEqual(["skipped", "matched"]);
    expect(results[0]?.reason).toMatch(/^S01 one: A quorum of 4 exceeds the number of nodes/);
  });

  test("a variant can declare itself unfit", async () => {
    const scenarios = [scenarioWith({ unfit: (_, { name }) => `of ${name} needs more.` })];

    await expect(runAll(requestWith({ scenarios }), checkersThatSay())).rejects.toThrow(
      new UsageError("S01 plain of plain needs more."),
    );
  });

  test("a full run skips an unfit scenario", async () => {
    const scenarios = [withoutStrategy, scenarioWith({ id: "S02" })];

    const results = await runAll(requestWith({ scenarios, named: false }), checkersThatSay());

    expect(results.map(({ outcome }) => outcome)).toEqual(["skipped", "matched"]);
    expect(results[0]).toMatchObject({ reason: "S01 needs more nodes.", plan: undefined });
  });
});

describe("a run that fails", () => {
  const failing = (cause: unknown) =>
    fakeBackend((plan: RunPlan) => {
      if (plan.scenario === "S01") throw cause;
      return PRECONDITION_MET;
    });
  const scenarios = [scenarioWith(), scenarioWith({ id: "S02" })];

  test.each([
    [new InfrastructureError("Port 20000 is taken."), "Port 20000 is taken."],
    [new TypeError("x is not a function"), "x is not a function"],
    ["something else", "something else"],
  ])("gives the reason and does not stop the others", async (cause, reason) => {
    const results = await runAll(requestWith({ scenarios, backend: failing(cause) }), checkersThatSay());

    expect(results.map(({ outcome }) => outcome)).toEqual(["infrastructure", "matched"]);
    expect(results[0]?.reason).toBe(reason);
  });

  test("a listener's error is thrown after all runs have ended", async () => {
    const backend = fakeBackend(() => PRECONDITION_MET);
    const onProgress = ({ kind }: Progress) => {
      if (kind === "run-finished") throw new Error("closed pipe");
    };

    await expect(runAll(requestWith({ scenarios, backend, onProgress }), checkersThatSay())).rejects.toThrow(
      "closed pipe",
    );
    expect(backend.executed).toHaveLength(2);
  });
});

describe("the signal", () => {
  test("keeps finished results and starts no more runs", async () => {
    const controller = new AbortController();
    const backend = fakeBackend((_, count) => {
      if (count === 2) controller.abort();
      return PRECONDITION_MET;
    });

    const results = await runAll(
      requestWith({ backend, repeat: 4, signal: controller.signal }),
      checkersThatSay(),
    );

    expect(backend.executed).toHaveLength(2);
    expect(results.map(({ repetition }) => repetition)).toEqual([1]);
  });

  test("an aborted run is not a failure", async () => {
    const controller = new AbortController();
    const backend = fakeBackend(() => {
      controller.abort();
      throw new InfrastructureError("The server is gone.");
    });

    expect(await runAll(requestWith({ backend, signal: controller.signal }), checkersThatSay())).toEqual([]);
  });
});
