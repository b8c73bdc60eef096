/** The result of a command whose report is a list of runs: `run`, `replay`, `chaos`, and `merge` for their shards. */
import { acceptedIn } from "../accepted-text.ts";
import { type LabReport, RUN_FILES } from "../../verdict/run-result.ts";
import { articleSummary, lockConclusion, noVerdictText } from "../article/article-report.ts";
import { coversCases, fixesHeadline } from "../article/fix-results.ts";
import { caseBlocks, caseView } from "../article/saved-cases.ts";
import { runCases } from "../ci/run-cases.ts";
import { summaryBlocks } from "../ci/summary-markdown.ts";
import { concludeRuns } from "../conclusion.ts";
import { EXIT_CODES } from "../exit-code.ts";
import { conclusionHeadline, type Page, runsPage, summaryView } from "../html/page.ts";
import { withNamesake } from "../summary/namesake.ts";
import { runSummary, soleStrategyOf } from "../summary/run-summary.ts";
import { reportHint, type ReportLayout, terminalReport } from "../terminal/terminal-report.ts";
import { type Layout, wrapLines } from "../text.ts";
import { thresholdSentence } from "../threshold.ts";
import { indexJson } from "./json.ts";
import type { CommandResult } from "./publish.ts";
import type { ResultsFolder } from "./results-folder.ts";
import { DEFAULT_STRATEGY } from "../../model/plan/resolve-plan.ts";

export function runsResult(
  report: LabReport,
  folder: ResultsFolder,
  options: Partial<ReportLayout>,
): CommandResult {
  const { exitCode, startedAt, runs } = report;
  const hasCases = options.article === "lock";
  return {
    exitCode,
    destination: folder,
    json: { file: RUN_FILES.result, text: (settled) => indexJson({ ...report, exitCode: settled }) },
    text: (layout) => runsText(report, { ...layout, ...options }),
    page: () => (hasCases ? casesPage(report) : runsPage(report)),
    verdict: {
      reason: reasonOf(report, options.article),
      startedAt,
      summary: withNamesake(
        options.article === undefined ? runSummary(runs) : articleSummary(runs, options.article),
        options.article === "fixes" ? DEFAULT_STRATEGY : soleStrategyOf(runs),
      ),
      hint: reportHint(runs, options),
      details: [
        ...(options.article === undefined ? [] : caseBlocks(runs, options.article)),
        ...summaryBlocks(report),
      ],
      cases: runCases(report, folder.path),
    },
  };
}

/** Like the terminal, this page concludes by cases, and not by runs. */
export function casesPage(report: LabReport): Page {
  const { exitCode, runs } = report;
  const page = runsPage(report);
  const [, ...limits] = page.verdicts;
  const verdicts = [conclusionHeadline({ exitCode, reason: reasonOf(report, "lock") }), ...limits];
  return { ...page, ...summaryView(articleSummary(runs, "lock")), verdicts, cases: caseView(runs, "lock") };
}

function reasonOf(report: LabReport, article: ReportLayout["article"]): string {
  const hasAccepted = report.exitCode === EXIT_CODES.ok && acceptedIn(report.runs).length > 0;
  if (hasAccepted) return concludeRuns(report).reason;
  const noVerdict = article && noVerdictText(report, article);
  if (noVerdict !== undefined) return noVerdict;
  if (article === "lock") return lockConclusion(report);
  const isTold = article === "fixes" && report.exitCode === EXIT_CODES.ok && coversCases(report.runs);
  return isTold ? fixesHeadline(report.runs) : concludeRuns(report).reason;
}

export function runsText({ runs, thresholds }: LabReport, layout: Layout & Partial<ReportLayout>): string {
  const { width, palette } = layout;
  const text = terminalReport(runs, { ascii: false, ...layout });
  return [
    ...(text === "" ? [] : [text]),
    ...holdLegend(text).flatMap((sentence) => wrapLines(sentence, width)),
    ...thresholds.flatMap((result) =>
      wrapLines(`Limit ${result.outcome}: ${thresholdSentence(result)}`, width).map(
        result.outcome === "kept" ? palette.good : palette.bad,
      ),
    ),
  ].join("\n");
}

/** Evidence names a hold as in "W3 (W3/4)". Explains the first such name, if the report shows one. */
function holdLegend(report: string): readonly string[] {
  const [, worker, number] = /\(([^\s()]+)\/(\d+)\)(?<=\1\s+\(\1\/\2\))/.exec(report) ?? [];
  if (worker === undefined || number === undefined) return [];
  return [`${worker}/${number} means hold number ${number} of ${worker}. A hold is one use of the lock.`];
}
