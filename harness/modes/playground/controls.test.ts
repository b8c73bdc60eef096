import { describe, expect, it } from "vitest";
import { SCENARIOS } from "../../../scenarios/index.ts";
import { planFromJson } from "../../model/plan/plan-from-json.ts";
import { CONTROLS, setUp, type Values, whyNoCoordinator } from "./controls.ts";
import { runJob } from "./jobs.ts";
import { select, withLock } from "./route.ts";
import { TOUR, tourVariant } from "./tour.ts";

async function run(id: string, changes: Partial<Values>, variant?: string) {
  const result = await runJob(setUp({ ...select(id, variant), changes }).experiment!);
  if ("error" in result) throw new Error(result.error);
  return { status: result.view.headline.status, ...result.recording };
}

describe("playground controls", () => {
  it.each<[string, Partial<Values>, string]>([
    ["S07", {}, "broken"],
    ["S07", { quorum: 4 }, "held"],
    ["S07", { quorum: 4, nodes: 7 }, "broken"],
    ["S07", { jump: 100 }, "held"],
    ["S07", { jump: 2000, ttl: 10_000 }, "held"],
    ["S07", { fencing: true }, "contained"],
    ["S01", { pause: 0 }, "held"],
    ["S01", { pause: 600_000 }, "broken"],
    ["S05", { delay: 60_000 }, "broken"],
    ["S14", { restart: "guarded" }, "held"],
    ["S14", { restart: "delayed" }, "held"],
  ])("%s with %j is %s", async (id, changes, status) => {
    expect(await run(id, changes)).toMatchObject({ status, isUnaffected: false });
  });

  it("reports a change that no event depends on", async () => {
    expect(await run("S12", { jump: 123 })).toMatchObject({ isUnaffected: true });
  });

  it.each<[Partial<Values>, string]>([
    [{ quorum: 2, ttl: 2000, fencing: true }, "quorum"],
    [{ quorum: 4, nodes: 3 }, "quorum"],
    [{ ttl: 100, quorum: 4 }, "ttl"],
    [{ nodes: 10, seed: 0 }, "nodes"],
    [{ jump: 1.5 }, "jump"],
  ])("attributes the impossible %j to %s", (changes, control) => {
    const setup = setUp({ ...select("S07"), changes });
    expect(setup).toMatchObject({ problem: { control }, values: changes });
    expect(setup.experiment).toBeUndefined();
  });

  it.each(SCENARIOS)("each enabled control of $id gives a new replayable plan or a reason", ({ id }) => {
    const { values, disabled, experiment } = setUp(select(id));
    expect(experiment!.original).toBeUndefined();
    for (const control of CONTROLS.filter((name) => !(name in disabled))) {
      const old = values[control];
      const policy = old === "guarded" ? "unguarded" : "guarded";
      const value = typeof old === "number" ? Math.round(old) + 1 : typeof old === "boolean" ? !old : policy;
      const setup = setUp({ ...select(id), changes: { [control]: value } });
      expect(setup, `${id} ${control}`).toMatchObject({ values: { [control]: value } });
      const plan = setup.experiment?.plan;
      expect(plan).not.toEqual(experiment!.plan);
      if (plan === undefined) expect(setup.problem?.control).toBe(control);
      else expect(planFromJson(JSON.parse(JSON.stringify(plan)), id)).toEqual(plan);
    }
  });

  it.each(TOUR)("the tour's $name fails until it is fixed", async (step) => {
    const { scenario, failingVariant, mitigatedVariant, changes } = step;
    expect((await run(scenario, {}, failingVariant)).status).toBe("broken");
    expect(["held", "contained"]).toContain((await run(scenario, {}, mitigatedVariant)).status);
    expect((await run(scenario, changes, failingVariant)).status).toBe(
      "nodes" in changes ? "broken" : "held",
    );
  });
});

describe("the playground's coordinator", () => {
  async function statusOf(id: string, variant: string) {
    const result = await runJob(setUp({ ...select(id, variant), lock: "coordinator" }).experiment!);
    return "error" in result ? result.error : result.view.headline.status;
  }

  it("needs fencing only in the tour's first two cases", async () => {
    const statuses = (isFixed: boolean) =>
      Promise.all(TOUR.map((step) => statusOf(step.scenario, tourVariant(step, "coordinator", isFixed))));
    const others = ["held", "held", "held", "held", "held"];

    expect(await statuses(false)).toEqual(["broken", "broken", ...others]);
    expect(await statuses(true)).toEqual(["contained", "contained", ...others]);
  });

  it("has its guard on, whatever the restart policy was", () => {
    const { experiment } = setUp(
      withLock({ ...select("S14"), changes: { restart: "delayed" } }, "coordinator"),
    );

    expect(experiment!.plan).toMatchObject({
      strategy: "coordinator",
      settings: { restartGuard: true, delayedRestart: false },
    });
  });

  it.each(SCENARIOS)("is offered for the variants of $id in which it gets a verdict", async (scenario) => {
    for (const { name, strategy = "redlock" } of scenario.variants) {
      const hasVerdict =
        strategy === "redlock" && ["held", "contained", "broken"].includes(await statusOf(scenario.id, name));
      expect(whyNoCoordinator(select(scenario.id, name)) === undefined, name).toBe(hasVerdict);
    }
  });
});
