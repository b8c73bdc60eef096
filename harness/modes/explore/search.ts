/** `redlock-lab explore`: searches fault schedules for violations and shrinks what it finds. */
import { checkSchedule } from "./check-schedule.ts";
import { counterexampleFrom } from "./shrinking/counterexample.ts";
import { blocksOf, findsEveryCause, hasSettled, type Tally } from "./explore-range.ts";
import { failingSchedule } from "./schedules/search-schedule.ts";
import { explorePool } from "./threads/thread-pool.ts";
import { countText } from "../../report/text.ts";
import { WHOLE } from "../../runner/lab-request.ts";
import { createSimulatedBackend } from "../../execution/simulation/whole-stack/whole-stack.ts";
import { type CliContext, type Invocation } from "../context.ts";
import { listenForInterruption } from "../interruption.ts";
import { openSearchFolder } from "../../report/results/results-folder.ts";
import { type Searched, showEveryCause } from "./shrinking/every-cause.ts";
import { type ExploreOptions, parametersOf, threadCountOf } from "../../cli/commands/explore.ts";
import {
  EXPLORE_SCHEMA,
  exploreExitCode,
  type ExploreParameters,
  exploreReason,
  type ExploreReport,
  exploreText,
  findingsIn,
} from "./output/explore-report.ts";
import { withMeasuredLock } from "./measured-lock.ts";
import { showFound, reportSearch, type SearchPlace } from "./shrinking/save-counterexample.ts";
import { SearchClock } from "./search-clock.ts";

export const EXPLORE_FILE = "explore.json";

export async function exploreCommand(
  { options, command }: Invocation<ExploreOptions>,
  context: CliContext,
): Promise<number> {
  const startedMs = context.nowMs();
  const clock = new SearchClock(options, context);
  const folder = openSearchFolder(options.out, context, options.junit);
  const question = await withMeasuredLock(parametersOf(options, context), {
    backend: createSimulatedBackend(),
    signal: new AbortController().signal,
    options,
    context,
  });
  const { tally, ...ending } = await search(question, { options, context, clock });
  const durationMs = Math.round(context.nowMs() - startedMs);
  const show = { options: { ...options, isOverdue: clock.isOverdue }, folder };
  const probes = !ending.interrupted && ending.timedOut !== true && (options.shard?.number ?? 1) === 1;
  const { failedIndex: index } = tally;
  const shown = findsEveryCause(question)
    ? await showEveryCause(simulated(question, tally, { probes, clock }), show)
    : {
        found: index === undefined ? null : showFound(failingSchedule(index, question), { ...show, index }),
      };
  const report: ExploreReport = {
    schema: EXPLORE_SCHEMA,
    command,
    question,
    durationMs,
    ...ending,
    tally,
    ...shown,
    shards: [options.shard ?? WHOLE],
    exitCode: exploreExitCode({ tally, ...shown, ...ending }),
  };
  return reportExploration(report, { folder, options, context });
}

/** There may be many causes, so each gets fewer attempts than a single finding. */
const TRIES_MAX = 200;

function simulated(
  question: ExploreParameters,
  tally: Tally,
  { probes, clock: { isOverdue } }: { readonly probes: boolean; readonly clock: SearchClock },
): Searched {
  return {
    question,
    tally,
    planOf: (index, code) => failingSchedule(index, question, code),
    shrink: (plan, _index, code) =>
      Promise.resolve(counterexampleFrom(plan, { ...question, code, isOverdue }, TRIES_MAX)),
    probe: (plan) => Promise.resolve(probes ? checkSchedule(plan, "safeguard") : undefined),
  };
}

async function search(
  question: ExploreParameters,
  {
    options,
    context,
    clock,
  }: { readonly options: ExploreOptions; readonly context: CliContext; readonly clock: SearchClock },
): Promise<Pick<ExploreReport, "tally" | "interrupted" | "timedOut" | "stoppedEarly">> {
  const interruption = listenForInterruption(context);
  const blocks = blocksOf(question.schedules, options.shard ?? WHOLE);
  const planned = blocks.reduce((sum, { fromIndex, toIndex }) => sum + toIndex - fromIndex, 0);
  const stopsWhenSettled = options.schedules === undefined && findsEveryCause(question);
  try {
    const { result: tally, isCut } = await clock.limit(interruption.signal, (signal) =>
      explorePool({
        options: question,
        blocks,
        threadCount: threadCountOf(options, planned),
        stopsWhenSettled,
        signal,
        onProgress: (count) => clock.showProgress(count, planned),
      }),
    );
    const ending = { tally, interrupted: interruption.signal.aborted };
    if (ending.interrupted || tally.scheduleCount === planned) return ending;
    if (isCut) return { ...ending, timedOut: true };
    return stopsWhenSettled && hasSettled(tally, question.schedules)
      ? { ...ending, stoppedEarly: true }
      : ending;
  } finally {
    interruption.stopListening();
  }
}

/** Writes and prints the report. Returns the exit code. */
export function reportExploration(report: ExploreReport, place: Omit<SearchPlace, "fileName">): number {
  const { command, durationMs, exitCode, found, question, tally } = report;
  const startedAt = new Date(place.context.nowMs() - durationMs).toISOString();
  const name = `${countText(tally.scheduleCount, "schedule")} of ${question.strategy}, seed ${question.seed}`;
  return reportSearch(
    {
      name,
      command,
      reason: exploreReason(report),
      text: exploreText(report, true),
      brief: exploreText(report, false),
      startedAt,
      durationMs,
      exitCode,
      found,
      findings: findingsIn(report),
    },
    report,
    { ...place, fileName: EXPLORE_FILE },
  );
}
