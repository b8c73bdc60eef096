/** `redlock-lab check`: checks captures, the logs of a user's service, and stored histories from any backend. */
import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { writePage } from "../../report/results/html-report.ts";
import { UsageError } from "../../model/errors.ts";
import type { LogFile } from "../logs/reading/log-file.ts";
import { type Log, noteUnmerged, readLog } from "../logs/history/read-log.ts";
import {
  auditAsRun,
  type AuditReport,
  captureMarkdown,
  captureText,
  captureView,
  distinctAudits,
} from "../capture/capture-report.ts";
import { concludedMarkdown, concludeRuns, type Conclusion } from "../../report/conclusion.ts";
import { EXIT_CODES, exitCodeFor, exitText } from "../../report/exit-code.ts";
import { githubAnnotations } from "../../report/ci/github.ts";
import { conclusionHeadline, type Page, runsPage } from "../../report/html/page.ts";
import { checkJson } from "../../report/results/json.ts";
import { junitXml } from "../../report/ci/junit.ts";
import { type LabReport, RUN_FILES, type RunResult } from "../../verdict/run-result.ts";
import { runsMarkdown } from "../../report/ci/summary-markdown.ts";
import { paragraphs, plainText } from "../../report/text.ts";
import { checkLog, isChaosHistory } from "../logs/check-log.ts";
import { shellWord } from "../../runner/replay-command.ts";
import { readAll } from "../capture/audit-captures.ts";
import type { CheckOptions } from "../../cli/options/shared-options.ts";
import { type CliContext, type Invocation, layoutFor } from "../context.ts";
import { findInputs, isMissing } from "./log-input.ts";
import { printReport, runsText } from "../../report/results/publish.ts";
import { isSamePlace } from "../../report/results/read-file.ts";
import { readRecordedRun, type RecordedRun } from "../../report/results/recorded-run.ts";
import { writeJunit } from "../../report/results/results-folder.ts";
import { orProblem, readStoredResult } from "../../report/results/stored-results.ts";

/** Returns the exit code. Reads every file before printing anything. */
export async function checkCommand(
  paths: readonly string[],
  { options, command }: Invocation<CheckOptions>,
  context: CliContext,
): Promise<number> {
  const startedMs = context.nowMs();
  const inputs = findInputs(paths);
  const missing = inputs
    .filter(isMissing)
    .map(({ path }) => `${path} contains no ${RUN_FILES.history}, so it cannot be checked.`);
  if (missing.length === inputs.length) throw new UsageError(missing.join(" "));
  const { junit } = options;
  if (junit !== undefined && inputs.some(({ file }) => isSamePlace(junit, file)))
    throw new UsageError(`${junit} is an input file; name another file with --junit.`);
  const present = inputs.filter((input) => !isMissing(input));
  const { parts, audits, skipped } = await readAll(present, options);
  const logs = (options.merge && parts.length > 0 ? [parts] : groupsOf(parts)).map((group) =>
    readLog(group, options),
  );
  noteUnmerged(logs);
  const runs = logs.map((log, index) => ({ ...checkOne(log, options), repetition: index + 1 }));
  const unchecked = missing.map(() => ({ outcome: "inconclusive" }) as const);
  for (const text of missing) context.err.write(`redlock-lab: ${plainText(text)}\n`);
  for (const file of skipped)
    context.err.write(
      `redlock-lab: ${plainText(file)} was not checked, because it is no capture and has no lock records.\n`,
    );
  const files = logs.map((log) => inputs.find(({ file }) => file === log.files[0])?.path ?? "");
  const report: LabReport = {
    version: 1,
    command,
    startedAt: new Date(startedMs).toISOString(),
    durationMs: Math.round(context.nowMs() - startedMs),
    exitCode: exitCodeFor([...runs, ...audits, ...unchecked], { interrupted: false }),
    interrupted: false,
    runs,
    thresholds: [],
  };
  const json = options.json && checkJson(report, files, audits);
  return publish({ report, audits: distinctAudits(audits), missing, json }, options, context);
}

interface Results {
  readonly report: LabReport;
  readonly audits: readonly AuditReport[];
  /** A sentence for each run of a results folder that has no history. */
  readonly missing: readonly string[];
  readonly json: string | undefined;
}

/** Returns the exit code. The files are written first, because a write error changes the conclusion. */
function publish(results: Results, options: CheckOptions, context: CliContext): number {
  const { report, audits, missing, json } = results;
  const { command } = report;
  const ofLogs = { ...report, runs: [...report.runs, ...lostRuns(missing, command)] };
  const whole = { ...report, runs: [...ofLogs.runs, ...audits.map((audit) => auditAsRun(audit, command))] };
  const written = orProblem(() => writeFiles(results, whole, options));
  const isUnwritten = typeof written === "string";
  if (isUnwritten) context.err.write(`redlock-lab: ${plainText(written)}\n`);
  const exitCode = isUnwritten ? EXIT_CODES.usage : report.exitCode;
  const conclusion = concludeRuns({ ...whole, exitCode }, "check");
  const summaries = [
    ...(ofLogs.runs.length > 0 ? [runsMarkdown(ofLogs)] : []),
    ...audits.map(captureMarkdown),
  ];
  const text =
    json ??
    paragraphs([
      report.runs.length > 0 ? [runsText(report, options, context)] : [],
      audits.length > 0 ? [captureText(audits, layoutFor(context))] : [],
    ]);
  printReport(
    {
      conclusion,
      text,
      isJson: json !== undefined,
      footer: isUnwritten ? "" : written.pageLine,
      annotations: githubAnnotations(whole),
      summary: concludedMarkdown(conclusion, summaries.join("\n")),
    },
    context,
  );
  return exitCode;
}

/** @param whole has a run for each log, lost history and audit. */
function writeFiles(
  results: Results,
  whole: LabReport,
  { junit, out }: CheckOptions,
): { readonly pageLine: string } {
  // A log may span days, which is not the time that its check took.
  const runs = whole.runs.map((run) => ({ ...run, durationMs: whole.durationMs / whole.runs.length }));
  if (junit !== undefined) writeJunit(junit, junitXml({ ...whole, runs }, {}));
  if (out === undefined) return { pageLine: "" };
  const file = writePage(out, pageOf(results, concludeRuns(whole, "check")));
  return { pageLine: `Report: ${plainText(file)}\n` };
}

function pageOf({ report, audits, missing }: Results, conclusion: Conclusion): Page {
  const page = runsPage(report);
  const verdicts = [
    conclusionHeadline(conclusion),
    ...missing.map((text) => ({ status: "unknown", text }) as const),
  ];
  if (audits.length === 0) return { ...page, verdicts };
  const captures = audits.map(captureView);
  if (report.runs.length > 0) return { ...page, verdicts, captures };
  // Each capture opens with its own verdict.
  const facts = [exitText(report.exitCode)];
  return { ...page, title: "Audit of your locks", verdicts: [], facts, captures };
}

/** A lost history appears as an inconclusive run. */
function lostRuns(missing: readonly string[], command: string): readonly RunResult[] {
  return missing.map((reason, index) => ({
    version: 1,
    scenario: "missing",
    title: "Stored history",
    variant: "history",
    summary: reason,
    backend: "unknown",
    seed: "",
    repetition: index + 1,
    outcome: "inconclusive",
    reason,
    checkers: [],
    stagings: [],
    durationMs: 0,
    replay: command,
    events: [],
    plan: undefined,
    digest: undefined,
    header: undefined,
  }));
}

/** Each history is a run. Enter and leave lines name no run, so all their files form one. */
function groupsOf(parts: readonly LogFile[]): readonly (readonly LogFile[])[] {
  const isHistory = ({ segments, marks }: LogFile): boolean => segments.length > 0 && marks.length === 0;
  const groups = [...parts.filter(isHistory).map((part) => [part]), parts.filter((part) => !isHistory(part))];
  return groups.filter(({ length }) => length > 0);
}

function checkOne(log: Log, options: CheckOptions): RunResult {
  const { only, failOn } = options;
  const [file = "", ...others] = log.files;
  const recorded = others.length === 0 ? recordedRunBeside(file) : undefined;
  const isChaosFolder = isChaosHistory(log.history) && basename(file).startsWith(RUN_FILES.history);
  const chaos = isChaosFolder ? readStoredResult(dirname(file)) : undefined;
  const run = checkLog(log, {
    only,
    failOn: failOn ?? chaos?.failOn,
    recorded,
    chaosResults: chaos?.checkers,
  });
  return {
    ...run,
    // What the chaos run did not test is not in its history.
    notes: [...new Set([...(run.notes ?? []), ...(chaos?.notes ?? [])])],
    title: recorded?.title ?? run.title,
    summary: recorded?.summary ?? run.summary,
    replay: [run.replay, ...readingFlags(options).map(shellWord)].join(" "),
  };
}

function readingFlags({ clockUncertainty, timeField, hostField, timezone }: CheckOptions): readonly string[] {
  const flags = {
    "--clock-uncertainty": clockUncertainty,
    "--time-field": timeField,
    "--host-field": hostField,
    "--timezone": timezone,
  };
  return Object.entries(flags).flatMap(([flag, value]) => (value === undefined ? [] : [flag, String(value)]));
}

/** Reads the neighbouring schedule and result, unless the history was renamed. */
function recordedRunBeside(historyFile: string): RecordedRun | undefined {
  if (basename(historyFile) !== RUN_FILES.history) return undefined;
  const schedule = join(dirname(historyFile), RUN_FILES.schedule);
  return existsSync(schedule) ? readRecordedRun(schedule) : undefined;
}
