import { describe, expect, test } from "vitest";
import type { Backend } from "../../execution/backends/backend.ts";
import { whyNotOnLocal } from "../../execution/backends/capabilities.ts";
import { createSimulatedBackend } from "../../execution/simulation/engine/simulated-run.ts";
import { UnsupportedError, UsageError } from "../../model/errors.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { counterexampleOnServers, exploreOnServers, type ServerFindings } from "./explore-on-servers.ts";
import { generateSchedule, type GeneratorOptions } from "./schedules/generate-schedule.ts";

const OPTIONS: GeneratorOptions = { seed: "1", allow: ["clock-jump"], faultsMax: 4, strategy: "redlock" };

/** So many schedules show that a clock has jumped. */
const ENOUGH = 500;

/** A fake real backend that runs instantly and counts its runs. It also refuses the plans that `also` selects. */
function servers(also: (plan: RunPlan) => boolean = () => false) {
  const executed: RunPlan[] = [];
  const simulated = createSimulatedBackend();
  const backend: Backend = {
    ...simulated,
    name: "local",
    isDeterministic: false,
    whyNot: (plan) => whyNotOnLocal(plan) ?? (also(plan) ? "not today." : undefined),
    play: async (plan, context) => {
      executed.push(plan);
      return await simulated.play(plan, context);
    },
  };
  return { backend, executed };
}

const search = (
  backend: Backend,
  { options = OPTIONS, scheduleCount = 30, concurrency = 1 } = {},
): Promise<ServerFindings> =>
  exploreOnServers({
    backend,
    options,
    scheduleCount,
    concurrency,
    signal: new AbortController().signal,
    onProgress: () => undefined,
  });

describe("exploreOnServers", () => {
  test("runs the requested number of schedules that the backend supports", async () => {
    const { backend, executed } = servers();
    const { tally, failed } = await search(backend, { options: { ...OPTIONS, allow: [] } });

    expect(executed.map(whyNotOnLocal).filter((reason) => reason !== undefined)).toEqual([]);
    expect(tally.scheduleCount).toBe(30);
    expect(failed).toEqual([]);
  });

  test("the lowest failing index wins at any concurrency", { tags: "extended" }, async () => {
    const one = await search(servers().backend, { scheduleCount: ENOUGH });
    const four = await search(servers().backend, { scheduleCount: ENOUGH, concurrency: 4 });

    expect(one.failed[0]?.checked.finding?.kind).toBe("unsafe");
    expect(four.failed).toEqual(one.failed);
    expect(four.tally).toEqual(one.tally);
  });

  test("an error ends the search, but keeps a finding that came before it", {
    tags: "extended",
  }, async () => {
    const { backend } = servers();
    const slowed = Promise.withResolvers<undefined>();
    const errors: unknown[] = [];
    let callCount = 0;
    const play: Backend["play"] = async (plan, context) => {
      if (++callCount > 1) return await backend.play(plan, context);
      await slowed.promise;
      throw new UsageError("several keys could be its lock");
    };
    const found = await exploreOnServers({
      backend: { ...backend, play },
      options: OPTIONS,
      scheduleCount: ENOUGH,
      concurrency: 2,
      signal: new AbortController().signal,
      onProgress: (_, { finding }) => finding && slowed.resolve(undefined),
      onLateError: (error) => errors.push(error),
    });

    expect(found.failed.map(({ checked }) => checked.finding?.kind)).toEqual(["unsafe"]);
    expect(errors).toMatchObject([{ message: "several keys could be its lock" }]);
  });

  test("ends even if the backend supports no schedule", async () => {
    const { tally } = await search(servers(() => true).backend, { scheduleCount: 2 });

    expect(tally.scheduleCount).toBe(0);
  });

  test("an interruption starts nothing more", async () => {
    const controller = new AbortController();
    const { backend, executed } = servers();
    await exploreOnServers({
      backend,
      options: { ...OPTIONS, allow: [] },
      scheduleCount: 10,
      concurrency: 1,
      signal: controller.signal,
      onProgress: (count) => {
        if (count === 3) controller.abort();
      },
    });

    expect(executed).toHaveLength(3);
  });
});

test("a scenario that ran without its extension is not tested", async () => {
  const { backend } = servers();
  const options = { ...OPTIONS, allow: [] };
  const plan = generateSchedule(0, options);
  const planWith = (variant: string, extendMs: number): RunPlan => ({
    ...plan,
    variant,
    workers: plan.workers.map((worker) => ({ ...worker, extendMs })),
  });
  const play: Backend["play"] = (one, context) =>
    one.workers.some(({ extendMs }) => extendMs > 0)
      ? Promise.reject(new UnsupportedError("The lock cannot extend."))
      : backend.play(one, context);
  const { untried } = await exploreOnServers({
    backend: { ...backend, play },
    options,
    scheduleCount: 2,
    concurrency: 1,
    targeted: { plans: [planWith("S25", 0), planWith("S58", 1000)], essentialCount: 2 },
    signal: new AbortController().signal,
    onProgress: () => undefined,
  });

  expect(untried).toEqual(["S58"]);
});

describe("counterexampleOnServers", () => {
  const failedOf = async (backend: Backend) => {
    const { failed } = await search(backend, { scheduleCount: ENOUGH });
    return failed[0]!;
  };
  const shrink = async (
    backend: Backend,
    failed: Awaited<ReturnType<typeof failedOf>>,
    isOverdue = () => false,
  ) =>
    (await counterexampleOnServers(failed, {
      backend,
      isOverdue,
      allow: OPTIONS.allow,
      signal: new AbortController().signal,
    }))!;

  test("shrinks in simulation if the failure reproduces there, without rerunning on servers", async () => {
    const { backend, executed } = servers();
    const failed = await failedOf(backend);
    const executedBefore = executed.length;
    const { plan, isDeterministic } = await shrink(backend, failed);

    expect(executed).toHaveLength(executedBefore);
    expect(isDeterministic).toBe(true);
    expect(plan.faults.length).toBeLessThanOrEqual(3);
  });

  test("shrinks on servers, with few attempts, if the failure occurs only there", async () => {
    const { backend, executed } = servers();
    const failed = await failedOf(backend);
    const executedBefore = executed.length;
    // The failure does not reproduce in simulation, where the clock never jumps.
    const onlyThere = { ...failed, plan: { ...failed.plan, faults: failed.plan.faults.map(harmless) } };
    const breaking: Backend = {
      ...backend,
      play: (plan, context) => backend.play({ ...plan, faults: plan.faults.map(harmful) }, context),
    };
    const { plan, isDeterministic, triesCount } = await shrink(breaking, onlyThere);

    expect(isDeterministic).toBeNull();
    expect(triesCount).toBe(executed.length - executedBefore);
    expect(triesCount).toBeLessThanOrEqual(30);
    expect(plan.workers.length + plan.faults.length).toBeLessThan(
      failed.plan.workers.length + failed.plan.faults.length,
    );
  });

  test("keeps the finding of an adapter if shrinking is interrupted", async () => {
    const { backend } = servers();
    const failed = await failedOf(backend);
    const controller = new AbortController();
    const play = async (): Promise<never> => {
      controller.abort();
      throw new Error("interrupted");
    };
    const found = await counterexampleOnServers(
      { ...failed, plan: { ...failed.plan, strategy: "exec" } },
      {
        backend: { ...backend, play, whyNot: () => undefined },
        allow: OPTIONS.allow,
        isOverdue: () => false,
        signal: controller.signal,
      },
    );

    expect(found).toMatchObject({ finding: failed.checked.finding, triesCount: 1 });
  });

  test("stops trying when the time is up", async () => {
    const { backend, executed } = servers();
    const failed = await failedOf(backend);
    const executedBefore = executed.length;
    const harmlessPlan = { ...failed.plan, faults: failed.plan.faults.map(harmless) };
    let nowMs = 0;
    const { triesCount } = await shrink(backend, { ...failed, plan: harmlessPlan }, () => {
      nowMs += 50_000;
      return nowMs > 120_000;
    });

    expect(executed.length - executedBefore).toBe(triesCount);
    expect(triesCount).toBeLessThanOrEqual(2);
  });
});

type Planned = RunPlan["faults"][number];

const harmless = (planned: Planned): Planned =>
  planned.fault.kind === "jump-clock" ? { ...planned, fault: { ...planned.fault, byMs: 0 } } : planned;
const harmful = (planned: Planned): Planned =>
  planned.fault.kind === "jump-clock" ? { ...planned, fault: { ...planned.fault, byMs: 5_000 } } : planned;
