/** The reach of a search on real servers. The simulator runs the plans that the local backend would get. */
import { describe, expect, test } from "vitest";
import { SCENARIOS } from "../../../../scenarios/index.ts";
import type { Backend } from "../../../execution/backends/backend.ts";
import { whyNotOnExternal, whyNotOnLocal } from "../../../execution/backends/capabilities.ts";
import { STRATEGIES } from "../../../execution/clients/strategies/all-strategies.ts";
import { createSimulatedBackend } from "../../../execution/simulation/engine/simulated-run.ts";
import { holdsOf } from "../../../evidence/leases/holds.ts";
import { eventsOf } from "../../../model/history/events-of.ts";
import { ALLOWANCE_NAMES } from "../../../model/plan/allowance.ts";
import { after, granted } from "../../../model/plan/builders.ts";
import { firstOutside } from "../../../model/plan/envelope.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { checkActualOverlap } from "../../../verdict/exclusion/mutual-exclusion.ts";
import { checkSchedule } from "../check-schedule.ts";
import type { GeneratorOptions } from "./generate-schedule.ts";
import { serverSchedules } from "./server-schedules.ts";
import { targetedSchedules } from "./targeted-schedules.ts";

const LOCAL: Backend = {
  ...createSimulatedBackend(),
  name: "local",
  isDeterministic: false,
  whyNot: whyNotOnLocal,
};
const OPTIONS: GeneratorOptions = { seed: "1", allow: [], faultsMax: Infinity, strategy: "redlock" };

const fixedFor = (options: Partial<GeneratorOptions>, backend = LOCAL) =>
  targetedSchedules({ scenarios: SCENARIOS, backend }, { ...OPTIONS, ...options });
const fails = (plan: RunPlan): boolean => checkSchedule(plan).finding !== undefined;

/** The kinds of the faults that were in force during a lease. */
function faultsOnHolders(plan: RunPlan): readonly string[] {
  const { history } = checkSchedule(plan);
  return eventsOf(history, "fault-applied").flatMap(({ fault, atMs }) => {
    const healedMs = eventsOf(history, "fault-healed").find((one) => one.fault === fault)?.atMs ?? Infinity;
    const meets = holdsOf(history).some(
      ({ granted, believedUntil }) => granted.atMs < healedMs && atMs < believedUntil.atMs,
    );
    return plan.faults.filter(({ id }) => meets && id === fault).map((planned) => planned.fault.kind);
  });
}

describe("targetedSchedules", () => {
  test("catches 22 of the 25 mutants", { tags: "extended" }, () => {
    const mutants = STRATEGIES.map(({ name }) => name).filter((name) => name.startsWith("mutant:"));
    const missed = mutants.filter((strategy) => !fixedFor({ strategy }).plans.some(fails));

    expect(mutants).toHaveLength(25);
    expect(missed).toEqual(["mutant:drift-zero", "mutant:undo-without-kill", "mutant:uptime-quarantine"]);
  });

  test.each(["redlock", "single", "replicated", "replicated-wait"])("passes %s", (strategy) => {
    expect(fixedFor({ strategy }).plans.filter(fails)).toEqual([]);
  });

  test.each<[Partial<GeneratorOptions>, number]>([
    [{}, 5],
    [{ strategy: "single" }, 1],
    [{ strategy: "coordinator" }, 5],
    [{ strategy: "redlock@5", nodeCounts: [3] }, 3],
    [{ strategy: "redlock@5", nodeCount: 1, leaseMs: 300 }, 1],
    [{ strategy: "redlock@5", nodeCount: 7, leaseMs: 30_000 }, 7],
  ])("makes the main faults meet a holder of %j on %i nodes", (options, nodeCount) => {
    const { plans, essentialCount } = fixedFor(options);
    const essential = plans.slice(0, essentialCount);
    // The built-in client shows where the faults fall, and needs no library.
    const met = essential.flatMap((plan) => faultsOnHolders({ ...plan, strategy: "redlock" }));
    const restart = essential.flatMap(({ faults }) => faults).find(({ fault }) => "downForMs" in fault);

    expect(met).toEqual(expect.arrayContaining(["slow-link", "crash-node", "skew-clock"]));
    expect(restart?.fault).toMatchObject({ kind: "crash-node" });
    expect(new Set(plans.map(({ nodes }) => nodes.length))).toEqual(new Set([nodeCount]));
    expect(plans.flatMap((plan) => firstOutside(plan, []) ?? [])).toEqual([]);
  });

  test("a holder that is 200 ms late under skewed clocks overlaps nobody", () => {
    const plan = fixedFor({}).plans.find(({ variant }) => variant === "S57")!;
    const fault = { kind: "pause-worker", worker: "W1", forMs: 200 } as const;
    const workMs = plan.workers[0]!.workMs;
    const stall = { id: "stall", when: after(granted("W1"), workMs - 1), fault };
    const { history } = checkSchedule({ ...plan, faults: [...plan.faults, stall] });

    expect(checkActualOverlap(history).kind).toBe("valid");
  });

  test("uses as many nodes as the backend has", () => {
    const whyNot = (plan: RunPlan) => (plan.nodes.length > 3 ? "it has three." : whyNotOnLocal(plan));

    expect(fixedFor({}, { ...LOCAL, whyNot }).plans[0]?.nodes).toHaveLength(3);
  });

  // Real servers cannot suspend a worker or restore an older disk.
  test.each(ALLOWANCE_NAMES.filter((name) => name !== "suspend" && name !== "stale-disk"))(
    "breaks the lifted assumption %s first",
    (name) => {
      expect(
        fixedFor({ allow: [name] })
          .plans.slice(0, 1)
          .map(fails),
      ).toEqual([true]);
    },
  );
});

describe("serverSchedules", () => {
  const targeted = fixedFor({});
  const { plans, essentialCount } = targeted;
  const source = { backend: LOCAL, options: { ...OPTIONS, faultsMax: 6 }, targeted };

  test.each([
    [2, 2],
    [essentialCount + 4, essentialCount],
    [essentialCount + 11, essentialCount + 1],
    [plans.length + 10, plans.length],
    [plans.length + 15, plans.length],
  ])("runs %i schedules in all, of which %i are fixed", (scheduleCount, fixedCount) => {
    const { schedules } = serverSchedules({ ...source, scheduleCount });

    expect(schedules).toHaveLength(scheduleCount);
    expect(schedules.filter(({ plan }) => plans.includes(plan))).toHaveLength(fixedCount);
  });

  test("counts each dropped schedule by what it needs", () => {
    const backend: Backend = { ...LOCAL, name: "external", whyNot: whyNotOnExternal };
    const { schedules, dropped } = serverSchedules({ backend, options: source.options, scheduleCount: 30 });
    const droppedCount = Object.values(dropped).reduce((sum, count) => sum + count);

    expect(Object.keys(dropped)).toEqual(expect.arrayContaining(["crash-node", "lossy-link"]));
    expect(schedules.at(-1)?.index).toBe(30 + droppedCount - 1);
  });
});
