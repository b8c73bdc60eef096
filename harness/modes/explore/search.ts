/**
 * Start here to read `modes/explore`, which searches for faults that break a lock. A *schedule* is a generated plan: some
 * workers, and some faults with their times. It depends only on the seed and its index. A search has four steps:
 *
 * 1. Measure the lock, if it is the user's, so that the schedules fit its TTL and its servers (measured-lock.ts).
 * 2. Run the schedules (schedules/), and judge each of them (check-schedule.ts).
 * 3. *Shrink* a failing schedule: remove faults and workers for as long as it still fails in the same way (shrinking/).
 * 4. Return a report (output/). For a pass, experiments first show what each fault does alone (fault-experiments.ts).
 *
 * For example, schedule 12 has five faults and three workers, and one of them deletes another's key. Shrinking leaves a
 * pause and two workers. That *counterexample* is stored, with the command that replays it.
 *
 * Steps 2 and 3 differ between the simulator and real servers: see search-simulated.ts and search-servers.ts.
 */
import type { Renewing } from "../call-sites.ts";
import { isRenewing } from "../../model/locks/renewal.ts";
import { conduct } from "../../runner/experiment.ts";
import { WHOLE } from "../../runner/lab-request.ts";
import { EMPTY_TALLY } from "./explore-range.ts";
import { measuringForSearch } from "./measured-lock.ts";
import { type ExploreOptions, parametersOf } from "./options.ts";
import { EXPLORE_SCHEMA, exploreExitCode, type ExploreReport } from "./output/explore-report.ts";
import { SearchClock } from "./search-clock.ts";
import { searchServers } from "./search-servers.ts";
import { searchSimulated } from "./search-simulated.ts";
import type { SearchPlace } from "./searcher.ts";
import { showFindings } from "./shrinking/every-cause.ts";

const STILL_MEASURING =
  "The time of --seconds ended while the lab measured the lock, so no schedule has run.";

export async function search(options: ExploreOptions, place: SearchPlace): Promise<ExploreReport> {
  const { backend, signal, context, command, folder } = place;
  const startedMs = context.nowMs();
  const clock = new SearchClock(options.seconds, context.nowMs);
  const asked = parametersOf(options, context);
  place.listener.onStage("the runs that measure the lock");
  const measuring = measuringForSearch(asked, backend, place.listener.say);
  const lock = await clock.measure(signal, (stop) =>
    conduct(measuring, { backend, signal: stop, concurrency: 2 }),
  );
  if (lock === undefined) return reportWithoutSchedules(options, place, startedMs);
  const { crashedPlan, ...facts } = lock;
  const measured = { ...asked, ...facts };
  const searchOn = backend.isDeterministic ? searchSimulated : searchServers;
  const { result: searched, isCut } = await clock.limit(signal, (stop) =>
    searchOn(measured, { ...place, options, stop, isOverdue: clock.isOverdue }),
  );
  place.listener.onStage("the last runs, which shrink each finding and look for missing safeguards");
  const searchedMs = context.nowMs();
  const { tally, plannedCount, isSettled, targeted, dropped } = searched;
  // On real servers, the default number depends on how many fixed schedules fit the lock.
  const question = backend.isDeterministic ? measured : { ...measured, schedules: plannedCount };
  const isIncomplete = !signal.aborted && tally.scheduleCount < plannedCount;
  const hasTimedOut = isIncomplete && isCut;
  // A search for every cause goes on after a finding, unless its schedules keep running away (explore-range.ts).
  const hasGivenUp = backend.isDeterministic && tally.causes !== undefined;
  const isFirstShard = (options.shard?.number ?? 1) === 1;
  const isComplete = !signal.aborted && !hasTimedOut;
  const shown = await showFindings(
    { ...searched, question, crashedPlan, isComplete, probes: isFirstShard && isComplete },
    { options, folder, renewing: renewingOf(question) },
  );
  const ending = {
    interrupted: signal.aborted,
    ...(hasTimedOut && { timedOut: true as const }),
    ...(isIncomplete && !hasTimedOut && isSettled && { stoppedEarly: true as const }),
    ...(isIncomplete && !hasTimedOut && !isSettled && hasGivenUp && { gaveUp: true as const }),
  };
  return {
    schema: EXPLORE_SCHEMA,
    command,
    question,
    // In simulation, the report gives the schedules per second, so the shrinking does not count.
    durationMs: Math.round((backend.isDeterministic ? searchedMs : context.nowMs()) - startedMs),
    ...ending,
    tally,
    ...shown,
    ...(targeted && { targeted }),
    ...(dropped && { dropped }),
    shards: [options.shard ?? WHOLE],
    exitCode: exploreExitCode({ tally, ...shown, ...ending }),
  };
}

function reportWithoutSchedules(
  options: ExploreOptions,
  place: SearchPlace,
  startedMs: number,
): ExploreReport {
  const { command, context, listener } = place;
  listener.note(STILL_MEASURING);
  const nothing = { tally: EMPTY_TALLY, found: null, interrupted: false, timedOut: true } as const;
  return {
    schema: EXPLORE_SCHEMA,
    command,
    question: parametersOf(options, context),
    durationMs: Math.round(context.nowMs() - startedMs),
    ...nothing,
    shards: [options.shard ?? WHOLE],
    exitCode: exploreExitCode(nothing),
  };
}

const renewingOf = ({ renewal, heartbeatMs, renewalMs }: ExploreReport["question"]): Renewing => ({
  renews: isRenewing(renewal),
  renewalMs: heartbeatMs ?? renewalMs,
});
