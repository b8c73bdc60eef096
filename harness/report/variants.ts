/** The rows that all reports show for the variants of a scenario, and for the checkers of a run. */
import { lowerFirst } from "../model/letter-case.ts";
import { type Headline, headlineOf, resultOf } from "../verdict/headline.ts";
import type { CheckerResult, RunOutcome, RunResult } from "../verdict/run-result.ts";
import { outcomeWord } from "./exit-code.ts";
import { workloadViewOf } from "./views.ts";
import { variantText } from "../model/locks/lock-names.ts";

/** Rows of checker name and verdict, leaving out the checkers that passed as expected. */
export function notableVerdicts({ checkers, header }: RunResult): readonly (readonly [string, string])[] {
  return checkers
    .filter(workloadViewOf(header).listsChecker)
    .filter(({ verdict, met }) => !met || verdict.kind !== "valid")
    .map((result) => [result.checker, verdictText(result)]);
}

export function verdictText({ expected, verdict }: CheckerResult): string {
  if (verdict.kind === "valid") return "held, but a violation was expected";
  if (verdict.kind !== "invalid") return verdict.kind.replace("-", " ");
  return { valid: "violated", invalid: "violated (expected)", any: "violated (allowed)" }[expected];
}

export interface VariantSummary {
  /** The first repetition with the most severe result. */
  readonly run: RunResult;
  readonly headline: Headline;
  readonly matched: number;
  readonly total: number;
}

/** Most severe first. */
export const SEVERITY: readonly RunOutcome[] = [
  "violated",
  "infrastructure",
  "non-deterministic",
  "late",
  "not-reproduced",
  "inconclusive",
  "matched",
  "skipped",
];
const STATUS_SEVERITY: readonly Headline["status"][] = ["broken", "unknown", "contained", "held"];

/** Combines the repetitions of each variant, in order of first appearance. */
export function summariseVariants(runs: readonly RunResult[]): readonly VariantSummary[] {
  const rank = ({ run, headline }: Pick<VariantSummary, "run" | "headline">): number =>
    SEVERITY.indexOf(run.outcome) * STATUS_SEVERITY.length + STATUS_SEVERITY.indexOf(headline.status);
  const summaries = new Map<string, VariantSummary>();
  for (const run of runs) {
    const key = `${run.scenario} ${run.variant}`;
    const own = { run, headline: headlineOf(run) };
    const before = summaries.get(key) ?? { ...own, matched: 0, total: 0 };
    summaries.set(key, {
      ...(rank(own) < rank(before) ? own : before),
      matched: before.matched + Number(run.outcome === "matched"),
      total: before.total + 1,
    });
  }
  return [...summaries.values()];
}

export const VARIANT_HEADINGS: readonly string[] = ["scenario", "variant", "passed", "result", "outcome"];

export function variantRow({ run, headline, matched, total }: VariantSummary): readonly string[] {
  const { text, passedAs } = resultOf(run);
  const isAllowed = passedAs === "allowed";
  const share = run.outcome === "skipped" ? "-" : `${matched} of ${total}`;
  return [
    run.scenario,
    variantText(run),
    share,
    isAllowed ? `Allowed: ${lowerFirst(text)}` : headline.text,
    outcomeWord(run),
  ];
}
