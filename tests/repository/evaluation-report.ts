/** Derives everything that the repository says about the shipped run from that run and the example profile. */
import { QUESTION, decisionOf } from "../../harness/modes/evaluate/answer/decision.ts";
import { repriced } from "../../harness/modes/evaluate/stored-prices.ts";
import type { Evaluation } from "../../harness/modes/evaluate/evaluation.ts";
import {
  answerMarkdown,
  checklistMarkdown,
  evaluationMarkdown,
} from "../../harness/modes/evaluate/output/markdown.ts";
import { shownRun } from "../../harness/modes/evaluate/output/page.ts";
import { evaluationJson } from "../../harness/modes/evaluate/output/render.ts";
import { resultsOf } from "../../harness/modes/evaluate/pricing/results.ts";
import { packageFile } from "../../harness/execution/infra/paths.ts";
import { paragraphs } from "../../harness/report/text.ts";

const README_PART = /(?<=<!-- generated: see reports\/README.md -->\n)[^]*(?=<!-- end -->)/;

export function pricedWithExample(stored: Evaluation): Evaluation {
  const options = { profile: packageFile("examples/profile.json") };
  const refuse = (line: string): never => {
    throw new Error(line);
  };
  return {
    ...stored,
    parameters: repriced(
      { ...stored.parameters, purpose: "correctness", hasNamedCandidates: false },
      options,
      refuse,
    ),
  };
}

/** The text of each file, by its path in the repository. */
export function shippedFiles(evaluation: Evaluation, readme: string): Readonly<Record<string, string>> {
  if (!README_PART.test(readme)) throw new Error("README.md lacks the comments that mark its answer.");
  const decision = decisionOf(resultsOf(evaluation).candidates, evaluation.parameters);
  // The heading of the section asks the question.
  const headline = decision.headline.replace(`${QUESTION} `, "");
  const answer = paragraphs([...answerMarkdown({ ...decision, headline }), ...checklistMarkdown(decision)]);
  return {
    "reports/evaluation.json": evaluationJson(evaluation),
    "reports/evaluation.md": evaluationMarkdown(evaluation),
    "README.md": readme.replace(README_PART, () => `${answer}\n\n`),
  };
}

/** The runs that show the findings of the matrix. */
export function namedRuns(evaluation: Evaluation): readonly string[] {
  return resultsOf(evaluation).candidates.flatMap(({ name, cells }) =>
    cells.flatMap((cell) =>
      cell.verdict === "no-damage" && (cell.safety === "held" || cell.isUnsupported)
        ? []
        : (shownRun(name, cell, evaluation.trials) ?? []),
    ),
  );
}
