/** `summary.md`: the conclusion, a table of variants, the skipped runs, and collapsible details of the runs. */
import { concludedMarkdown, concludeRuns } from "../conclusion.ts";
import { diagnosisLines, explainRun } from "../explain.ts";
import { unexpectedFindings } from "../../verdict/violations.ts";
import {
  checkerGlossary,
  headlineOf,
  isFailed,
  notableVerdicts,
  summariseVariants,
  VARIANT_HEADINGS,
  variantRow,
} from "../headline.ts";
import type { LabReport, RunResult, ThresholdResult } from "../../verdict/run-result.ts";
import { markdownTable } from "../table.ts";
import { countText, markdownCode, markdownText, paragraphs, plainText } from "../text.ts";
import { thresholdSentence } from "../threshold.ts";

/** CI systems cut summaries at 1 MiB; the table has to survive. */
const DETAILS_MAX = 200;
/** Among more runs, only those that did not pass get details. */
const FEW_RUNS = 20;

const SIGNS: Readonly<Record<ThresholdResult["outcome"], string>> = {
  kept: "✅",
  breached: "❌",
  unmeasured: "❔",
};

export function summaryMarkdown(report: LabReport): string {
  return concludedMarkdown(concludeRuns(report), runsMarkdown(report));
}

export function runsMarkdown(report: LabReport): string {
  const { command, startedAt, durationMs } = report;
  const runs = report.runs.filter(({ outcome }) => outcome !== "skipped");
  const rows = summariseVariants(runs).map((variant) =>
    variantRow(variant).map((cell) =>
      isFailed(variant.run) ? `**${markdownText(cell)}**` : markdownText(cell),
    ),
  );
  const passed = runs.length > FEW_RUNS ? [] : runs.filter((run) => !isFailed(run));
  const detailed = [...runs.filter(isFailed), ...passed].slice(0, DETAILS_MAX);
  const omitted = runs.length - detailed.length;
  const glossary = checkerGlossary(detailed.flatMap(notableVerdicts).map(([checker]) => checker));
  return `${paragraphs([
    [`${markdownCode(command)}, started ${startedAt}, took ${(durationMs / 1000).toFixed(1)} s.`],
    report.thresholds.map(
      (result) => `- ${SIGNS[result.outcome]} ${markdownText(thresholdSentence(result))}`,
    ),
    rows.length === 0 ? [] : markdownTable(VARIANT_HEADINGS, rows),
    ...skippedDetail(report.runs.filter(({ outcome }) => outcome === "skipped")),
    glossary.length === 0 ? [] : markdownTable(["checker", "requires that"], glossary),
    ...detailed.flatMap(detailOf),
    omitted > 0
      ? [`The details of ${countText(omitted, "run")} are only in index.html and result.json.`]
      : [],
  ])}\n`;
}

function skippedDetail(runs: readonly RunResult[]): readonly (readonly string[])[] {
  if (runs.length === 0) return [];
  const rows = summariseVariants(runs).map(({ run }) =>
    [run.scenario, run.variant, run.reason].map(markdownText),
  );
  return [
    ["<details>", `<summary>${countText(runs.length, "skipped run")}</summary>`],
    markdownTable(["scenario", "variant", "why it was skipped"], rows),
    ["</details>"],
  ];
}

function detailOf(run: RunResult): readonly (readonly string[])[] {
  const explanation = explainRun(run);
  const name = `${run.scenario} ${run.variant} #${run.repetition}: ${headlineOf(run).text} (${run.title})`;
  return [
    [isFailed(run) ? "<details open>" : "<details>", `<summary>${markdownText(name)}</summary>`],
    [`    ${plainText(run.replay)}`],
    [markdownText(run.reason)],
    explanation === undefined ? [] : [markdownText(explanation)],
    ...diagnosisLines(run).map((line) => [markdownText(line)]),
    [
      ...notableVerdicts(run).map((words) => words.join(" ")),
      ...unexpectedFindings(run).map(({ checker, evidence }) => `${checker}: ${evidence[0].sentence}`),
      ...(run.notes ?? []),
    ].map((text) => `- ${markdownText(text)}`),
    ["</details>"],
  ];
}
