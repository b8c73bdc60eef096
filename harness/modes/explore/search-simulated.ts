/** Runs the schedules of a search in simulation, on a pool of threads. */
import { WHOLE } from "../../runner/lab-request.ts";
import { checkSchedule } from "./check-schedule.ts";
import { blocksOf, findsEveryCause, hasSettled } from "./explore-range.ts";
import { threadsOf } from "./options.ts";
import type { ExploreParameters } from "./output/explore-report.ts";
import { failingSchedule } from "./schedules/search-schedule.ts";
import type { Searched, Searching } from "./searcher.ts";
import { counterexampleFrom } from "./shrinking/counterexample.ts";
import { explorePool } from "./threads/thread-pool.ts";

/** There may be many causes, so each gets fewer attempts than a single finding. */
const TRIES_PER_CAUSE = 200;

export async function searchSimulated(
  question: ExploreParameters,
  { options, stop, listener, isOverdue }: Searching,
): Promise<Searched> {
  const blocks = blocksOf(question.schedules, options.shard ?? WHOLE);
  const plannedCount = blocks.reduce((sum, { fromIndex, toIndex }) => sum + toIndex - fromIndex, 0);
  const stopsWhenSettled = options.schedules === undefined && findsEveryCause(question);
  const tally = await explorePool({
    options: question,
    blocks,
    threads: threadsOf(options, plannedCount),
    stopsWhenSettled,
    signal: stop,
    onProgress: (count, hasFailed) => listener.onProgress(count, plannedCount, stopsWhenSettled && hasFailed),
  });
  return {
    tally,
    plannedCount,
    isSettled: stopsWhenSettled && hasSettled(tally, question.schedules),
    planOf: (index, code) => failingSchedule(index, question, code),
    shrink: (plan, _index, code) =>
      Promise.resolve(
        counterexampleFrom(
          plan,
          { ...question, code, isOverdue },
          code === undefined ? undefined : TRIES_PER_CAUSE,
        ),
      ),
    probe: (plan) => Promise.resolve(checkSchedule(plan, "safeguard")),
  };
}
