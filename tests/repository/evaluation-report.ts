/** Derives everything that the repository says about the shipped run from that run and the example profile. */
import { readEvaluation } from "../../harness/cli/evaluate/evaluation-files.ts";
import { readProfile } from "../../harness/cli/evaluate/profile-file.ts";
import { decisionOf } from "../../harness/evaluate/decision.ts";
import { type Evaluation, parametersFrom, SET_UP_FIELDS } from "../../harness/evaluate/evaluation.ts";
import { decisionMarkdown, evaluationMarkdown } from "../../harness/evaluate/markdown.ts";
import { evaluationJson } from "../../harness/evaluate/render.ts";
import { resultsOf } from "../../harness/evaluate/results.ts";
import { packageFile } from "../../harness/infra/paths.ts";
import { paragraphs } from "../../harness/report/text.ts";

const README_PART = /(?<=<!-- generated: see reports\/README.md -->\n)[^]*(?=<!-- end -->)/;

export function pricedWithExample(source: string): Evaluation {
  const stored = readEvaluation(source);
  const setUp = Object.fromEntries(SET_UP_FIELDS.map((name) => [name, stored.parameters[name]]));
  const profile = readProfile(packageFile("examples/profile.json"));
  return { ...stored, parameters: parametersFrom({ purpose: "correctness", ...profile, ...setUp }) };
}

/** The text of each file, by its path in the repository. */
export function shippedFiles(evaluation: Evaluation, readme: string): Readonly<Record<string, string>> {
  if (!README_PART.test(readme)) throw new Error("README.md lacks the comments that mark its table.");
  const decision = decisionOf(resultsOf(evaluation).candidates, evaluation.parameters);
  return {
    "reports/evaluation.json": evaluationJson(evaluation),
    "reports/evaluation.md": evaluationMarkdown(evaluation),
    "README.md": readme.replace(README_PART, () => `\n${paragraphs(decisionMarkdown(decision))}\n\n`),
  };
}

/** The runs that evaluation.md names. */
export function namedRuns(evaluation: Evaluation): readonly string[] {
  return resultsOf(evaluation).candidates.flatMap(({ cells }) =>
    cells.flatMap(({ folder, verdict }) => (verdict === "no-damage" ? [] : (folder ?? []))),
  );
}
