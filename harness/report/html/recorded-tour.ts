/** The data of the page that shows recorded runs of Kleppmann's cases as the playground's tour does. */
import { KLEPPMANN_CASES } from "../../../scenarios/kleppmann.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { type ComparisonTable, comparisonTable } from "../article/article-report.ts";
import { coversCases, fixesHeadline, fixResults, withoutCoordinatorColumn } from "../article/fix-results.ts";
import { soleStrategyOf } from "../summary/run-summary.ts";

export interface RecordedTour {
  readonly headline: string;
  readonly overview: ComparisonTable;
  /** The page tells the story of a failure or a fix only if the runs show it. */
  readonly cases: readonly { readonly isReproduced: boolean; readonly isSaved: boolean }[];
}

/** The tour's text describes textbook Redlock, with three votes of five and a TTL of 1 s. Other runs get no tour. */
export function recordedTourOf(runs: readonly RunResult[]): RecordedTour | undefined {
  const told = withoutCoordinatorColumn(runs);
  if (!coversCases(told) || !runs.every(fitsTour) || soleStrategyOf(told) !== "redlock") return undefined;
  return {
    headline: fixesHeadline(runs),
    overview: comparisonTable(runs, runs.find(({ backend }) => backend !== "simulated")?.backend),
    cases: fixResults(runs).map(({ isReproduced, isSaved }) => ({ isReproduced, isSaved })),
  };
}

const fitsTour = ({ scenario, header }: RunResult): boolean =>
  KLEPPMANN_CASES.some((one) => one.scenario === scenario) &&
  (header === undefined || (header.nodes.length === 5 && header.quorum === 3 && header.ttlMs === 1000));
