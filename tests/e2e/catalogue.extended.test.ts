/** Runs enough scenarios on real servers to use each fault and each system. `npm run lab` runs them all. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { whyNotOnLocal } from "../../harness/execution/backends/capabilities.ts";
import { parseHistory } from "../../harness/model/history/jsonl.ts";
import { resolvePlan } from "../../harness/model/plan/resolve-plan.ts";
import { onRealServers } from "../../harness/runner/run-list.ts";
import { SCENARIOS } from "../../scenarios/index.ts";
import { type LabProcess, startLab } from "../cli/redlock-lab.fixture.ts";
import { IS_SAMPLED } from "../sample.ts";

const LIMIT_MS = 900_000;

let lab: LabProcess;
let exitCode = -1;

beforeAll(async () => {
  lab = startLab([
    "run",
    ...chosen,
    ...(names ?? []).flatMap((name) => ["--variant", name]),
    "--backend",
    "local",
  ]);
  exitCode = await lab.ended;
}, LIMIT_MS);

afterAll(() => lab.remove());

const all = SCENARIOS.flatMap((scenario) =>
  scenario.variants.map((variant) => {
    const plan = resolvePlan({
      scenario,
      variant: onRealServers(variant),
      usual: { ...scenario.realSettings },
      overrides: {},
      seed: "1",
    });
    return {
      id: scenario.id,
      name: variant.name,
      folder: `${scenario.id}-${variant.name}-1`,
      whyNot: whyNotOnLocal(plan),
      uses: [plan.system ?? "redis", ...plan.faults.map(({ fault }) => fault.kind)],
    };
  }),
);
const runnable = all.filter(({ whyNot }) => whyNot === undefined);
const firsts = runnable
  .flatMap(({ uses }) => uses)
  .filter((use) => use !== "skew-clock")
  .map((use) => runnable.find(({ uses }) => uses.includes(use))!);
const chosen = [...new Set(firsts.map(({ id }) => id))];
const names = IS_SAMPLED ? [...new Set(firsts.map(({ name }) => name))] : undefined;
const variants = all.filter(({ id, name }) => chosen.includes(id) && (names?.includes(name) ?? true));
const supported = variants.filter(({ whyNot }) => whyNot === undefined).map(({ folder }) => folder);
const skipped = variants.filter(({ whyNot }) => whyNot !== undefined).map(({ folder }) => folder);

function resultOf(folder: string): { reason: string } {
  return JSON.parse(readFileSync(join(lab.out, folder, "result.json"), "utf8")) as { reason: string };
}

describe("redlock-lab run", () => {
  test("every variant of those scenarios meets its expectations", () => {
    expect(exitCode, lab.text()).toBe(0);
    expect(readdirSync(lab.out).toSorted()).toEqual(
      [
        ...variants.map(({ folder }) => folder),
        "index.html",
        "junit.xml",
        "result.json",
        "summary.md",
      ].toSorted(),
    );
  });

  // At the usual TTL, the second worker has 100 ms to acquire and write. One retry on a busy machine takes longer.
  test("fast node clocks give two holders", async () => {
    const variant = IS_SAMPLED ? ["--variant=plain"] : [];
    const skewed = startLab(["run", "S10", ...variant, "--backend=local", "--ttl-ms=12000"]);
    onTestFinished(() => skewed.remove());
    expect(await skewed.ended, skewed.text()).toBe(0);
    expect(skewed.text()).toContain("two clients held the lock");
  });

  test("only 26 variants need the simulator", () => {
    expect(all.length - runnable.length).toBe(26);
  });

  test.each(supported)("%s leaves a result, a schedule and a whole history", (folder) => {
    const result = resultOf(folder);
    expect(result, result.reason).toMatchObject({ outcome: "matched", backend: "local" });
    expect(existsSync(join(lab.out, folder, "schedule.json"))).toBe(true);
    const parsed = parseHistory(readFileSync(join(lab.out, folder, "history.jsonl"), "utf8"));
    expect(JSON.stringify(parsed).length).toBeGreaterThan(1000);
  });

  test.each(skipped)("%s is skipped with a reason", (folder) => {
    expect(resultOf(folder)).toMatchObject({
      outcome: "skipped",
      reason: expect.stringContaining("it needs"),
    });
  });
});
