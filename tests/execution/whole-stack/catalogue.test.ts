/** The catalogue reaches the coordinator's Lua only through the strategy `coordinator`. */
import { afterAll, expect, test } from "vitest";
import { MutantRunner } from "../../../bench/reach/mutant-runner.ts";
import { plantBugs } from "../../../bench/reach/mutants.ts";
import { packageFile } from "../../../harness/execution/infra/paths.ts";
import { resolvePlan } from "../../../harness/model/plan/resolve-plan.ts";
import { SCENARIOS } from "../../../scenarios/index.ts";

const planted = plantBugs(packageFile("bench/reach/known-bugs.json"));
const runner = new MutantRunner(planted);
afterAll(() => runner.close());

test("S25 catches a Lua delete without its owner check", () => {
  const scenario = SCENARIOS.find(({ id }) => id === "S25")!;
  const variant = scenario.variants.find(({ name }) => name === "plain")!;
  const plan = resolvePlan({ scenario, variant, overrides: {}, seed: "1", strategy: "coordinator" });
  const bug = planted.mutants.filter(({ id }) => id === "delete-does-not-compare");

  expect(runner.run(plan, [])).toBeUndefined();
  expect(runner.run(plan, bug)?.by).toMatch(/^(declared|danger|hygiene)$/);
});
