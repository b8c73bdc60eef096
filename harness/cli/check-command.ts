/** `redlock-lab check`: checks stored histories from any backend or from a user's service. */
import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { writePage } from "../host/html-report.ts";
import { UsageError } from "../model/errors.ts";
import type { LogFile } from "../model/logs/log-file.ts";
import { type Log, noteUnmerged, readLog } from "../model/logs/read-log.ts";
import { exitCodeFor } from "../report/exit-code.ts";
import { runsPage } from "../report/html/page.ts";
import { checkJson } from "../report/json.ts";
import { type LabReport, RUN_FILES, type RunResult } from "../report/run-result.ts";
import { plainText } from "../report/text.ts";
import { checkLog, isChaosHistory } from "../runner/check-log.ts";
import type { CheckOptions } from "./command-options.ts";
import type { CliContext, Invocation } from "./context.ts";
import { findInputs, isMissing, readInputs } from "./log-input.ts";
import { printReport } from "./print-report.ts";
import { readRecordedRun, type RecordedRun } from "./recorded-run.ts";
import { readStoredResult } from "./stored-results.ts";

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
  const parts = await readInputs(inputs.filter((input) => !isMissing(input)));
  const logs = (options.merge ? [parts] : groupsOf(parts)).map((group) => readLog(group, options));
  noteUnmerged(logs);
  const runs = logs.map((log, index) => ({ ...checkOne(log, options), repetition: index + 1 }));
  const unchecked = missing.map(() => ({ outcome: "inconclusive" }) as const);
  for (const text of missing) context.err.write(`redlock-lab: ${plainText(text)}\n`);
  const files = logs.map((log) => inputs.find(({ file }) => file === log.files[0])?.path ?? "");
  const report: LabReport = {
    version: 1,
    command,
    startedAt: new Date(startedMs).toISOString(),
    durationMs: Math.round(context.nowMs() - startedMs),
    exitCode: exitCodeFor([...runs, ...unchecked], { interrupted: false }),
    interrupted: false,
    runs,
    thresholds: [],
  };
  if (options.json) context.out.write(checkJson(report, files));
  else printReport(report, options, context);
  if (options.out === undefined) return report.exitCode;
  const page = runsPage(report);
  const verdicts = [...page.verdicts, ...missing.map((text) => ({ status: "unknown", text }) as const)];
  const file = writePage(options.out, { ...page, verdicts });
  (options.json ? context.err : context.out).write(`Report: ${plainText(file)}\n`);
  return report.exitCode;
}

/** Each history is a run. Enter and leave lines name no run, so all their files form one. */
function groupsOf(parts: readonly LogFile[]): readonly (readonly LogFile[])[] {
  const isHistory = ({ segments, marks }: LogFile): boolean => segments.length > 0 && marks.length === 0;
  const groups = [...parts.filter(isHistory).map((part) => [part]), parts.filter((part) => !isHistory(part))];
  return groups.filter(({ length }) => length > 0);
}

function checkOne(log: Log, { only, failOn, clockUncertainty }: CheckOptions): RunResult {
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
    title: recorded?.title ?? run.title,
    summary: recorded?.summary ?? run.summary,
    replay:
      clockUncertainty === undefined ? run.replay : `${run.replay} --clock-uncertainty ${clockUncertainty}`,
  };
}

/** Reads the neighbouring schedule and result, unless the history was renamed. */
function recordedRunBeside(historyFile: string): RecordedRun | undefined {
  if (basename(historyFile) !== RUN_FILES.history) return undefined;
  const schedule = join(dirname(historyFile), RUN_FILES.schedule);
  return existsSync(schedule) ? readRecordedRun(schedule) : undefined;
}
