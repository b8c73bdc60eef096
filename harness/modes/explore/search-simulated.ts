/** Runs the schedules of a search in simulation, on a pool of threads. */
import { failingSchedule } from "./schedules/search-schedule.ts";
import { withoutSymptoms } from "../../verdict/causes/cause.ts";
import { setImmediate as nextTurn } from "node:timers/promises";
import { WHOLE } from "../../runner/lab-request.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { minorityTrials } from "./schedules/minority-trials.ts";
import { type CheckedSchedule, checkSchedule } from "./check-schedule.ts";
import { blocksOf, findsEveryCause, hasSettled } from "./explore-range.ts";
import { threadsOf } from "./options.ts";
import type { ExploreParameters } from "./output/explore-report.ts";
import type { Searched, Searching } from "./searcher.ts";
import { counterexampleSteps } from "./shrinking/counterexample.ts";
import { explorePool } from "./threads/thread-pool.ts";

/** There may be many causes, so each gets fewer attempts than a single finding. */
const TRIES_PER_CAUSE = 200;

export async function searchSimulated(
  question: ExploreParameters,
  { options, stop, listener, isOverdue }: Searching,
): Promise<Searched> {
  const blocks = blocksOf(question.schedules, options.shard ?? WHOLE);
  const plannedCount = blocks.scheduleCount;
  const stopsWhenSettled = options.schedules === undefined && findsEveryCause(question);
  const probe = (plan: RunPlan): CheckedSchedule => checkSchedule(plan, "safeguard", question.accept);
  const trials: CheckedSchedule[] = [];
  // They come first, so that a search that is cut short has them.
  for (const plan of minorityTrials(question)) {
    await nextTurn();
    if (!stop.aborted) trials.push(probe(plan));
  }
  const tally = await explorePool({
    options: question,
    blocks,
    threads: threadsOf(options, plannedCount),
    stopsWhenSettled,
    signal: stop,
    onProgress: (count, hasFailed) => listener.onProgress(count, plannedCount, stopsWhenSettled && hasFailed),
    onCauses: (causes) => {
      const seen = withoutSymptoms(Object.entries(causes).map(([code, one]) => ({ code, ...one })));
      const bug = seen.find(({ severity, isUndecided }) => severity === "bug" && isUndecided !== true);
      if (bug !== undefined) listener.onBug?.(bug.code);
    },
  });
  return {
    tally,
    minorityRuns: trials,
    plannedCount,
    isSettled: stopsWhenSettled && hasSettled(tally, tally.scheduleCount * (options.shard ?? WHOLE).count),
    planOf: (index, code) => failingSchedule(index, question, code),
    shrink: async (plan, _index, code) => {
      const triesMax = code === undefined ? undefined : TRIES_PER_CAUSE;
      const steps = counterexampleSteps(plan, { ...question, code, isOverdue }, triesMax);
      for (let step = steps.next(); ; step = steps.next()) {
        if (step.done === true) return step.value;
        // Node.js handles Ctrl-C only between two turns of the event loop.
        await nextTurn();
      }
    },
    probe: (plan) => Promise.resolve(probe(plan)),
  };
}
