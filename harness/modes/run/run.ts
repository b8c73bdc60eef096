/** Shared by `run` and `replay`: executes the runs, prints the report and writes the results. */
import type { ArticleCase } from "../../../scenarios/kleppmann.ts";
import { type Adapter, withAdapter } from "../../execution/adapter.ts";
import { EXIT_CODES, exitCodeFor } from "../../report/exit-code.ts";
import type { LabReport, RunResult, Threshold } from "../../verdict/run-result.ts";
import { countText, plainText } from "../../report/text.ts";
import { checkThresholds } from "../../report/threshold.ts";
import type { LabRequest } from "../../runner/lab-request.ts";
import { replayArguments, externalOptionsFrom } from "../../cli/options/backend-options.ts";
import type { OutputOptions } from "../../cli/options/shared-options.ts";
import { type CliContext, paletteFor } from "../context.ts";
import { listenForInterruption, unlessInterrupted } from "../interruption.ts";
import { printRuns } from "../../report/results/publish.ts";
import { ProgressLines } from "./progress-lines.ts";
import {
  defaultResultsPath,
  openResultsFolder,
  type ResultsFolder,
} from "../../report/results/results-folder.ts";

export interface JobOutput {
  readonly folder: string;
  readonly say: (sentence: string) => void;
}

export interface RunJob {
  readonly request: Omit<LabRequest, "backend" | "backendWords" | "signal" | "onProgress">;
  readonly options: OutputOptions;
  readonly adapter?: Adapter | undefined;
  readonly cases?: readonly ArticleCase[];
  readonly thresholds?: readonly Threshold[];
  /** The command line as it was typed, for the report. */
  readonly command: string;
  /** Replaces the scenario runner. It may print progress and write further files into the results folder. */
  readonly execute?: (request: LabRequest, output: JobOutput) => Promise<readonly RunResult[]>;
  /** Completes a result before it is shown and written. */
  readonly finish: (run: RunResult) => RunResult;
  readonly adviseAfterPass?: () => string | undefined;
}

/** Returns the exit code. */
export async function runAndReport(job: RunJob, context: CliContext): Promise<number> {
  const { options, command } = job;
  const startedMs = context.nowMs();
  const startedAt = new Date(startedMs).toISOString();
  const folder = openResultsFolder(options.out ?? defaultResultsPath(startedAt), {
    junitFile: options.junit,
    labVersion: context.version,
  });

  const { runs, interrupted } = await execute(job, folder, context);
  const thresholds = checkThresholds(job.thresholds ?? [], runs);
  const finished: LabReport = {
    version: 1,
    command,
    startedAt,
    durationMs: Math.round(context.nowMs() - startedMs),
    exitCode: exitCodeFor(runs, { interrupted, thresholds }),
    interrupted,
    runs,
    thresholds,
  };
  folder.writeReport(finished);
  const report = { ...finished, exitCode: folder.settle(finished.exitCode, context.err) };
  const advice = report.exitCode === EXIT_CODES.ok ? job.adviseAfterPass?.() : undefined;
  const footer = [
    advice === undefined ? "" : `${plainText(advice)}\n`,
    `Results: ${plainText(folder.path)}${besideOlder(folder.olderRunCount())}\n`,
    folder.pageLine(),
  ].join("");
  // A blank line ends the progress lines.
  if (!options.json) context.out.write("\n");
  printRuns(report, { ...options, cases: job.cases ?? [], footer }, context);
  return report.exitCode;
}

async function execute(
  { request, options, finish, adapter, execute: custom }: RunJob,
  folder: ResultsFolder,
  context: CliContext,
): Promise<{ readonly runs: readonly RunResult[]; readonly interrupted: boolean }> {
  const output = options.json ? context.err : context.out;
  const progress = new ProgressLines(output, paletteFor(output, context.env), options.verbose === true);
  const interruption = listenForInterruption(context);
  const { signal } = interruption;
  const say = (sentence: string): void => progress.say(sentence);
  const run = (lab: LabRequest): Promise<readonly RunResult[]> =>
    custom?.(lab, { folder: folder.path, say }) ?? context.lab.runLab(lab);
  try {
    const { backend, portBase, redisImage, toxiproxyImage } = options;
    const results = await run({
      ...request,
      // Concurrent runs would need the same ports.
      concurrency: portBase === undefined ? request.concurrency : 1,
      backendWords: replayArguments(options),
      backend: await unlessInterrupted(
        signal,
        context.lab
          .createBackend(backend, {
            portBase,
            redisImage,
            toxiproxyImage,
            external: externalOptionsFrom(backend, options),
            notify: say,
          })
          .then((created) => withAdapter(created, adapter)),
      ),
      signal,
      onPlanned: (total) => progress.start(total, backend),
      onProgress: (event) => {
        if (event.kind === "run-finished") {
          const result = finish(event.result);
          folder.writeRun(result);
          progress.show({ kind: "run-finished", result });
        } else progress.show(event);
      },
    });
    return { runs: results.map(finish), interrupted: signal.aborted };
  } catch (cause) {
    folder.abandon();
    throw cause;
  } finally {
    interruption.stopListening();
    progress.finish();
  }
}

function besideOlder(count: number): string {
  return count === 0 ? "" : ` (also contains ${countText(count, "earlier run")})`;
}
