/** With custom settings, each variant must either meet its expectations or be skipped with a reason. */
import { describe, expect, test } from "vitest";
import { facts } from "../../../src/message-facts.fixture.ts";
import { createSimulatedBackend } from "../../../harness/execution/simulation/engine/simulated-run.ts";
import type { LabSettings } from "../../../harness/model/plan/lab-settings.ts";
import { exitCodeFor } from "../../../harness/report/exit-code.ts";
import type { RunResult } from "../../../harness/verdict/run-result.ts";
import { runLab } from "../../../harness/runner/run-lab.ts";
import { SCENARIOS } from "../../../scenarios/index.ts";

const FITTING: readonly Partial<LabSettings>[] = [
  ...[1, 3, 4, 5, 7].map((nodeCount) => ({ nodeCount })),
  { quorum: 4 },
  ...[500, 6000, 10_000].map((ttlMs) => ({ ttlMs })),
  ...[20, 200].map((nodeTimeoutMs) => ({ nodeTimeoutMs })),
  { nodeTimeoutMs: 100, ttlMs: 2000 },
  { driftFactor: 0.05 },
];

function runWith(overrides: Partial<LabSettings>): Promise<readonly RunResult[]> {
  return runLab({
    scenarios: SCENARIOS,
    named: false,
    variants: [],
    overrides,
    repeat: 1,
    concurrency: 1,
    seed: "1",
    backend: createSimulatedBackend(),
    signal: new AbortController().signal,
    onProgress: () => undefined,
  });
}

const unexpected = (runs: readonly RunResult[], ...but: readonly RunResult["outcome"][]): readonly string[] =>
  runs
    .filter(({ outcome }) => !but.includes(outcome))
    .map(({ scenario, variant, outcome, reason }) => `${scenario} ${variant} ${outcome}: ${reason}`);

describe("the catalogue with custom settings", () => {
  test.each(FITTING)("%j: nothing is blamed on the coordinator", async (overrides) => {
    const runs = await runWith(overrides);

    expect(unexpected(runs, "matched", "skipped")).toEqual([]);
    expect(exitCodeFor(runs, { interrupted: false })).toBe(0);
    expect(runs.filter(({ outcome }) => outcome === "matched").length).toBeGreaterThan(runs.length / 2);
    for (const { scenario, reason } of runs.filter(({ outcome }) => outcome === "skipped")) {
      expect(reason).toMatch(new RegExp(`^(Scenario )?${scenario}\\b[^\\n]*\\.$`));
      expect(reason).not.toContain("its timeline:");
    }
  });

  test("a drift factor of 0 breaks the lock, and the report names that setting", async () => {
    const runs = await runWith({ driftFactor: 0 });
    const broken = unexpected(runs, "matched", "skipped");

    expect(broken.map((line) => line.split(":")[0])).toEqual([
      "S10 within-drift violated",
      "S11 plain violated",
    ]);
    for (const line of broken) {
      expect(line).toMatch(facts("without --drift-factor 0", "as expected"));
    }
    expect(exitCodeFor(runs, { interrupted: false })).toBe(1);
  });
});
