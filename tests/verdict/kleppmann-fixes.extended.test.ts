/** A fix that holds only at its scenario's timing is no fix. So each case's fault is moved across the run. */
import { expect, test } from "vitest";
import { simulate } from "../../harness/execution/simulation/engine/simulated-run.ts";
import { at } from "../../harness/model/plan/builders.ts";
import { planRun, resolveSettings } from "../../harness/model/plan/resolve-plan.ts";
import type { RunPlan } from "../../harness/model/plan/run-plan.ts";
import { checkRun } from "../../harness/verdict/check-run.ts";
import { SCENARIOS } from "../../scenarios/index.ts";
import { type ArticleCase, KLEPPMANN_CASES } from "../../scenarios/kleppmann.ts";

const steps = (count: number, stepMs: number) => Array.from({ length: count }, (_, index) => index * stepMs);
/** Small steps during the acquire, then larger ones for two TTLs. */
const TIMES_MS = [...steps(40, 0.25), ...steps(80, 25).slice(1)];

function planOf(id: string, name: string): RunPlan {
  const scenario = SCENARIOS.find((one) => one.id === id)!;
  const variant = scenario.variants.find((one) => one.name === name)!;
  const request = { scenario, variant, overrides: {}, seed: "1" };
  const plan = planRun(request, resolveSettings(request));
  // W1 must not wait for the fault, or it would move with it.
  const workers = plan.workers.map((one) => (one.id === "W1" ? { ...one, startWhen: at(1) } : one));
  return { ...plan, workers };
}

/** The times at which the case's fault, which is the last of its plan, does the harm that its fix must prevent. */
function harmfulTimes({ scenario, remedy }: ArticleCase, variant: string): readonly number[] {
  const plan = planOf(scenario, variant);
  const others = plan.faults.slice(0, -1);
  const grant = simulate({ ...plan, faults: others }).events.find(({ kind }) => kind === "acquire-granted")!;
  // A pause after the check of the elapsed time is case 1.
  const times = TIMES_MS.filter((atMs) => remedy !== "time-check" || atMs < grant.atMs);
  return times.filter((atMs) => {
    const history = simulate({
      ...plan,
      faults: [...others, { ...plan.faults.at(-1)!, when: at(atMs) }],
    });
    return checkRun({ history, demands: plan.demands }).checkers.some(
      ({ checker, verdict }) =>
        checker === (remedy === "fencing" ? "stale" : "declared") && verdict.kind === "invalid",
    );
  });
}

test.each(KLEPPMANN_CASES)("$name: the fix holds whenever the fault comes", (one) => {
  expect(harmfulTimes(one, one.failingVariant).length).toBeGreaterThan(1);
  expect(harmfulTimes(one, one.mitigatedVariant)).toEqual([]);
});

test("the restart guard does not fix case 5", () => {
  expect(harmfulTimes(KLEPPMANN_CASES[4]!, "guarded")).toContain(275);
});
