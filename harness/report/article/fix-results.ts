/** How textbook Redlock did in Kleppmann's cases, without and with each fix, and how our coordinator did. */
import { type ArticleCase, COORDINATOR_VARIANTS, KLEPPMANN_CASES } from "../../../scenarios/kleppmann.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { casesText, isSafe, type Seen, seenIn } from "./case-results.ts";

export interface FixResult extends ArticleCase {
  readonly number: number;
  readonly bare: Seen;
  readonly fixed: Seen;
  /** Each lock as it is. */
  readonly textbook: Seen;
  readonly coordinator: Seen;
  readonly isReproduced: boolean;
  /** Whether the data was safe with the fix. */
  readonly isSaved: boolean;
}

export function fixResults(runs: readonly RunResult[]): readonly FixResult[] {
  return KLEPPMANN_CASES.map((one, index) => {
    const [bare, fixed] = [seenIn(runs, one, one.failingVariant), seenIn(runs, one, one.mitigatedVariant)];
    return {
      ...one,
      number: index + 1,
      bare,
      fixed,
      textbook: seenIn(runs, one, one.textbookVariant),
      coordinator: seenIn(runs, one, COORDINATOR_VARIANTS.plain),
      isReproduced: bare.standing === "harmed",
      isSaved: isSafe(fixed),
    };
  });
}

/** The runs of `run kleppmann` without those that it adds for our coordinator's column. */
export function withoutCoordinatorColumn(runs: readonly RunResult[]): readonly RunResult[] {
  return coversCases(runs) ? runs.filter(({ variant }) => variant !== COORDINATOR_VARIANTS.plain) : runs;
}

/** Whether each case has both of its runs. `--variant` and `--shard` leave some out. */
export function coversCases(runs: readonly RunResult[]): boolean {
  return KLEPPMANN_CASES.every(({ scenario, failingVariant, mitigatedVariant }) =>
    [failingVariant, mitigatedVariant].every((variant) =>
      runs.some((run) => run.scenario === scenario && run.variant === variant),
    ),
  );
}

/** Which failures were reproduced and where, and what their fixes saved. */
export function fixesHeadline(runs: readonly RunResult[]): string {
  const results = fixResults(runs);
  const reproduced = results.filter(({ isReproduced }) => isReproduced);
  const missed = results.filter(({ isReproduced }) => !isReproduced);
  const unsaved = reproduced.filter(({ isSaved }) => !isSaved);
  if (reproduced.length === 0) return "None of the seven failures was reproduced.";
  const failures =
    missed.length === 0
      ? `All seven failures were reproduced${placeText(runs)}.`
      : `The lab reproduced ${casesText(reproduced)}${placeText(runs)}, but not ${casesText(missed)}.`;
  if (unsaved.length > 0) return `${failures} The fix was not shown to work in ${casesText(unsaved)}.`;
  return `${failures} ${missed.length === 0 ? "Each fix" : "In each reproduced case, the fix"} kept the data safe.`;
}

function placeText(runs: readonly RunResult[]): string {
  const simulated = runs.filter(({ backend }) => backend === "simulated");
  if (simulated.length === 0) return " on real servers";
  return simulated.length === runs.length ? " in simulation" : ", partly in simulation";
}
