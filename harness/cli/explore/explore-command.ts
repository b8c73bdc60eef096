/** `redlock-lab explore`: searches fault schedules for a violation and shrinks the first one found. */
import { blocksOf, type Tally } from "../../explore/explore-range.ts";
import { generateSchedule } from "../../explore/generate-schedule.ts";
import { explorePool } from "../../host/thread-pool.ts";
import { countText } from "../../report/text.ts";
import { WHOLE } from "../../runner/lab-request.ts";
import { type CliContext, liveLine, type Invocation } from "../context.ts";
import { listenForInterruption } from "../interruption.ts";
import { openSearchFolder } from "../results-folder.ts";
import { type ExploreOptions, parametersOf } from "./explore-options.ts";
import {
  EXPLORE_SCHEMA,
  exploreExitCode,
  type ExploreParameters,
  type ExploreReport,
  exploreText,
} from "./explore-report.ts";
import { showFound, reportSearch, type SearchPlace } from "./print-search.ts";

export const EXPLORE_FILE = "explore.json";

export async function exploreCommand(
  { options, command }: Invocation<ExploreOptions>,
  context: CliContext,
): Promise<number> {
  const startedMs = context.nowMs();
  const folder = openSearchFolder(options.out, context);
  const question = parametersOf(options, context);
  const { tally, interrupted } = await search(options, question, context);
  const durationMs = Math.round(context.nowMs() - startedMs);
  const found =
    tally.failedIndex === undefined
      ? null
      : showFound(generateSchedule(tally.failedIndex, question), {
          index: tally.failedIndex,
          options,
          folder,
          context,
        });
  const report: ExploreReport = {
    schema: EXPLORE_SCHEMA,
    ...{ command, question, durationMs, interrupted, tally, found },
    shards: [options.shard ?? WHOLE],
    exitCode: exploreExitCode({ tally, found, interrupted }),
  };
  return reportExploration(report, { folder, json: options.json === true, context });
}

async function search(
  { shard = WHOLE, threads, json }: ExploreOptions,
  question: ExploreParameters,
  context: CliContext,
): Promise<{ readonly tally: Tally; readonly interrupted: boolean }> {
  const output = json ? context.err : context.out;
  const interruption = listenForInterruption(context);
  const { signal } = interruption;
  const blocks = blocksOf(question.schedules, shard);
  const planned = blocks.reduce((sum, { fromIndex, toIndex }) => sum + toIndex - fromIndex, 0);
  try {
    const tally = await explorePool({
      options: question,
      blocks,
      threadCount: threads,
      signal,
      onProgress: (count) => {
        liveLine(output, `${count} of ${planned} schedules`);
      },
    });
    return { tally, interrupted: signal.aborted };
  } finally {
    interruption.stopListening();
    liveLine(output, "");
  }
}

/** Writes and prints the report. Returns the exit code. */
export function reportExploration(
  report: ExploreReport,
  { folder, json, context }: Omit<SearchPlace, "fileName">,
): number {
  const { command, durationMs, exitCode, found, question, tally } = report;
  const startedAt = new Date(context.nowMs() - durationMs).toISOString();
  const name = `${countText(tally.scheduleCount, "schedule")} of ${question.strategy}, seed ${question.seed}`;
  return reportSearch(
    { name, command, text: exploreText(report), startedAt, durationMs, exitCode, found },
    report,
    { folder, fileName: EXPLORE_FILE, json, context },
  );
}
