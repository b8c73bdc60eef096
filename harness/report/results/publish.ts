/** Prints the final report, and the annotations and step summary for GitHub Actions. */
import { appendFileSync, statSync } from "node:fs";
import { concludeRuns, type Conclusion, conclusionLine } from "../conclusion.ts";
import { EXIT_CODES } from "../exit-code.ts";
import { cutMarkdown, githubAnnotations } from "../ci/github.ts";
import { indexJson } from "./json.ts";
import { summaryMarkdown } from "../ci/summary-markdown.ts";
import type { LabReport } from "../../verdict/run-result.ts";
import { terminalReport, type ReportLayout } from "../terminal/terminal-report.ts";
import { wrapLines } from "../text.ts";
import { thresholdSentence } from "../threshold.ts";
import { type CliContext, type Output, layoutFor } from "../../modes/context.ts";

export interface FinalReport {
  readonly conclusion: Conclusion;
  /** With `--json`, the JSON. Otherwise the text between the two lines of the conclusion. */
  readonly text: string;
  readonly isJson: boolean;
  /** The lines that give the next step and name the written files, each with its line break. */
  readonly footer: string;
  readonly annotations: readonly string[];
  readonly summary: string;
}

/** Every command that has a verdict ends here. A report can fill many screens, so the conclusion is at both ends. */
export function printReport(report: FinalReport, context: CliContext): void {
  const { conclusion, text, isJson, footer } = report;
  const { good, bad } = layoutFor(context).palette;
  const line = (conclusion.exitCode === EXIT_CODES.ok ? good : bad)(conclusionLine(conclusion));
  const body = text === "" ? "" : `\n${text}\n\n`;
  const output = isJson ? context.err : context.out;
  context.out.write(isJson ? text : `${line}\n${body}`);
  reportToGithub(report, { context, output });
  output.write(isJson ? footer : `${footer}${line}\n`);
}

/** `printReport` for runs that have a results folder. */
export function printRuns(
  report: LabReport,
  { footer, json, ...layout }: Partial<ReportLayout> & { readonly footer: string; readonly json?: true },
  context: CliContext,
): void {
  printReport(
    {
      conclusion: concludeRuns(report),
      text: json ? indexJson(report) : runsText(report, layout, context),
      isJson: json === true,
      footer,
      annotations: githubAnnotations(report),
      summary: summaryMarkdown(report),
    },
    context,
  );
}

export function runsText(
  { runs, thresholds }: LabReport,
  options: Partial<ReportLayout>,
  context: CliContext,
): string {
  const { width, palette } = layoutFor(context);
  const text = terminalReport(runs, { width, palette, ascii: false, ...options });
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

/** GitHub drops a larger step summary entirely. */
const SUMMARY_BYTES_MAX = 1024 * 1024;

/** Does nothing outside GitHub Actions. An unwritable summary only produces a warning. */
function reportToGithub(
  { annotations, summary }: { readonly annotations: readonly string[]; readonly summary: string },
  { context: { env, err }, output }: { readonly context: CliContext; readonly output: Output },
): void {
  if (env["GITHUB_ACTIONS"] !== "true") return;
  for (const line of annotations) output.write(`${line}\n`);
  const file = env["GITHUB_STEP_SUMMARY"];
  if (file === undefined || file === "") return;
  try {
    const before = statSync(file, { throwIfNoEntry: false })?.size ?? 0;
    // Without a blank line, this summary would continue the last paragraph of an earlier command.
    appendFileSync(file, cutMarkdown(before === 0 ? summary : `\n${summary}`, SUMMARY_BYTES_MAX - before));
  } catch (cause) {
    err.write(
      `redlock-lab: the step summary cannot be written: ${cause instanceof Error ? cause.message : String(cause)}\n`,
    );
  }
}
