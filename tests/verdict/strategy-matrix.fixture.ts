/** Runs every scenario with every strategy. */
import type { Backend } from "../../harness/execution/backends/backend.ts";
import type { Checkers } from "../../harness/verdict/checker.ts";
import {
  type CheckerName,
  isCheckerName,
  LIVENESS_CHECKERS,
  SAFETY_CHECKERS,
} from "../../harness/model/checker-name.ts";
import type { Scenario } from "../../harness/model/plan/scenario.ts";
import type { MatrixCell, StrategyMatrix } from "./matrix-markdown.fixture.ts";
import type { RunResult } from "../../harness/verdict/run-result.ts";
import type { Strategy } from "../../harness/execution/clients/strategies/strategy.ts";
import { runAll } from "../../harness/runner/run-lab.ts";

export interface MatrixRequest {
  readonly scenarios: readonly Scenario[];
  readonly strategies: readonly Strategy[];
  readonly backend: Backend;
  readonly checkers: Checkers;
  readonly seed: string;
}

/** A scenario catches a strategy if any variant has an unexpected violation. */
export async function runMatrix(request: MatrixRequest): Promise<StrategyMatrix> {
  const { scenarios, strategies, seed } = request;
  const cells: MatrixCell[] = [];
  for (const { name } of strategies) {
    const results = await runWith(request, name);
    for (const { id } of scenarios) {
      const runs = results.filter(({ scenario }) => scenario === id);
      cells.push({ scenario: id, strategy: name, ...standingOf(runs) });
    }
  }
  return { seed, scenarios, strategies, cells };
}

function runWith(
  { scenarios, backend, checkers, seed }: MatrixRequest,
  strategy: string,
): Promise<readonly RunResult[]> {
  return runAll(
    {
      scenarios,
      backend,
      seed,
      strategy,
      named: false,
      variants: [],
      overrides: {},
      repeat: 1,
      concurrency: 1,
      signal: new AbortController().signal,
      onProgress: () => undefined,
    },
    checkers,
  );
}

function standingOf(runs: readonly RunResult[]): Pick<MatrixCell, "standing" | "broken"> {
  const broken = [...new Set(runs.flatMap(brokenIn))];
  if (broken.length > 0) return { standing: "caught", broken };
  if (runs.some(({ outcome }) => outcome === "matched")) return { standing: "held", broken };
  const hasRun = runs.some(({ outcome }) => outcome !== "skipped");
  return { standing: hasRun ? "unclear" : "skipped", broken };
}

/** Ignores allowed violations. */
function brokenIn({ checkers }: RunResult): readonly CheckerName[] {
  return checkers
    .filter(({ verdict, expected }) => verdict.kind === "invalid" && expected !== "any")
    .map(({ checker }) => checker)
    .filter(isCheckerName)
    .filter((checker) => SAFETY_CHECKERS.includes(checker) || LIVENESS_CHECKERS.includes(checker));
}
