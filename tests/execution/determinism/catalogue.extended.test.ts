/** Every simulated scenario meets its expectations on several seeds and is deterministic. */
import { describe, expect, test } from "vitest";
import { createSimulatedBackend } from "../../../harness/execution/simulation/engine/simulated-run.ts";
import type { RunResult } from "../../../harness/verdict/run-result.ts";
import { runLab } from "../../../harness/runner/run-lab.ts";
import { SCENARIOS } from "../../../scenarios/index.ts";
import { IS_SAMPLED, sample } from "../../sample.ts";

const FIXED_SEEDS = sample(["1", "5"], ["1", "2", "3", "4", "5", "6", "7", "8"]);
const FRESH_SEEDS = Array.from({ length: IS_SAMPLED ? 1 : 4 }, () =>
  String(Math.floor(Math.random() * 2 ** 32)),
);
const SEEDS = [...FIXED_SEEDS, ...FRESH_SEEDS];

function runAll(seed: string): Promise<readonly RunResult[]> {
  return runLab({
    scenarios: SCENARIOS,
    named: true,
    variants: [],
    backend: createSimulatedBackend(),
    overrides: {},
    repeat: 1,
    concurrency: 1,
    seed,
    signal: new AbortController().signal,
    onProgress: () => undefined,
  });
}

const unmatched = (results: readonly RunResult[]): readonly string[] =>
  results
    .filter(({ outcome }) => outcome !== "matched" && outcome !== "skipped")
    .map(({ replay, outcome, reason }) => `${replay}: ${outcome}: ${reason}`);

const digests = (results: readonly RunResult[]): readonly string[] =>
  results.map(({ scenario, variant, digest }) => `${scenario} ${variant} ${digest}`);

const VARIANT_COUNT = SCENARIOS.flatMap(({ variants }) => variants).length;

describe(`the catalogue in simulation, seeds ${SEEDS.join(", ")}`, () => {
  test.each(SEEDS)("seed %s meets all expectations", async (seed) => {
    const results = await runAll(seed);

    expect(results).toHaveLength(VARIANT_COUNT);
    expect(results.filter(({ outcome }) => outcome === "skipped")).toEqual([]);
    expect(unmatched(results)).toEqual([]);
  });

  test.each(FRESH_SEEDS)("seed %s gives the same history twice", async (seed) => {
    expect(digests(await runAll(seed))).toEqual(digests(await runAll(seed)));
  });

  test("a different seed gives a different history", async () => {
    const [one, other] = [digests(await runAll("1")), digests(await runAll("2"))];

    expect(one.filter((digest) => other.includes(digest))).toEqual([]);
  });
});
