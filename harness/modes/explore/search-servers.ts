/** Runs the schedules of a search on real servers. A fixed set comes first, and random schedules follow. */
import pLimit from "p-limit";
import type { Backend } from "../../execution/backends/backend.ts";
import { InterruptedError, messageOf } from "../../model/errors.ts";
import { repeatNotes } from "../../runner/attempts.ts";
import { conduct } from "../../runner/experiment.ts";
import { judging } from "../../runner/judge-plan.ts";
import { slowAdapterNotes } from "../../runner/run-one.ts";
import { checkedSchedule, failingOn, searchStandard } from "./check-schedule.ts";
import {
  counterexampleOnServers,
  exploreOnServers,
  type ServerFindings,
  type ScheduleRunner,
} from "./explore-on-servers.ts";
import { concurrencyOf } from "./options.ts";
import type { ExploreParameters } from "./output/explore-report.ts";
import { type TargetedSchedules, targetedSchedules } from "./schedules/targeted-schedules.ts";
import type { Searched, Searching } from "./searcher.ts";
import { describeFailure } from "./shrinking/counterexample.ts";
import { type AdapterSearch, prepareAdapterSearch } from "./adapters/adapter-search.ts";
import { withoutAbsent } from "../../model/without-absent.ts";

/** For all findings together. */
const SHRINKING_MAX_MS = 120_000;

/** An error after a finding. No further run starts, because the lab may have stopped the lock to protect a user's server. */
class LateError {
  hasCome = false;
  readonly #listener: Searching["listener"];

  constructor(listener: Searching["listener"]) {
    this.#listener = listener;
  }

  readonly note = (error: unknown): void => {
    if (!this.hasCome)
      this.#listener.note(`The search ended early, and reports what it had found. ${messageOf(error)}`);
    this.hasCome = true;
  };
}

export async function searchServers(asked: ExploreParameters, searching: Searching): Promise<Searched> {
  const { options, signal, context, listener } = searching;
  const planned = await planSearch(asked, searching);
  const { backend, question, targeted, omitted, probesAtOnce } = planned;
  const scenarios = targeted.plans.map(({ variant }) => variant);
  const late = new LateError(listener);
  const { tally, failed, untried, generatedCount, dropped } = await runSchedules(
    planned,
    searching,
    late.note,
  );
  const endMs = context.nowMs() + SHRINKING_MAX_MS;
  const isOverdue = (): boolean => late.hasCome || context.nowMs() >= endMs || searching.isOverdue();
  const { allow, failOn, accept } = options;
  const rules = { backend, signal, allow, failOn, accept, isOverdue, onLateError: late.note };
  const limit = pLimit(options.concurrency ?? probesAtOnce ?? concurrencyOf(options));
  return {
    tally,
    plannedCount: question.schedules,
    isSettled: false,
    ...(scenarios.length > 0 && { targeted: withoutAbsent({ scenarios, untried, generatedCount, omitted }) }),
    ...(Object.keys(dropped).length > 0 && { dropped }),
    planOf: (index) => failed.find((one) => one.index === index)?.plan,
    shrink: async (plan, index, code) => {
      const executed = failed.find((one) => one.index === index);
      const checked = executed && failingOn(executed.checked, code);
      if (checked?.finding === undefined) return undefined;
      for (const note of slowAdapterNotes(checked.history)) listener.note(note);
      // A targeted schedule is as small as it can be.
      if (index < scenarios.length)
        return describeFailure({ plan, checked, triesCount: 0 }, checked.finding, { ...rules, code });
      listener.note(`Schedule ${index} failed. Shrinking it, which can take two minutes.`);
      return await counterexampleOnServers({ plan, index, checked }, { ...rules, code });
    },
    probe: (plan) =>
      limit(async () => {
        if (signal.aborted || late.hasCome || backend.whyNot(plan) !== undefined) return undefined;
        const experiment = judging(plan, { standard: searchStandard("safeguard", options.accept), backend });
        return await conduct(experiment, { backend, signal }).then(checkedSchedule, (error: unknown) => {
          // A search that is stopped must still report what it has found.
          if (error instanceof InterruptedError) return undefined;
          if (tally.failedIndex === undefined) throw error;
          late.note(error);
          return undefined;
        });
      }),
  };
}

interface PlannedSearch extends Partial<Pick<AdapterSearch, "omitted" | "probesAtOnce">> {
  readonly backend: Backend;
  readonly question: ExploreParameters;
  readonly targeted: TargetedSchedules;
  readonly runner?: ScheduleRunner | undefined;
}

async function planSearch(asked: ExploreParameters, searching: Searching): Promise<PlannedSearch> {
  const { options, backend, context } = searching;
  // A fault on each of seven nodes exceeds the default limit, which is meant for random schedules.
  const forFixed = { ...asked, faultsMax: options.faultsMax ?? Infinity };
  const usual = targetedSchedules({ scenarios: await context.lab.loadScenarios(), backend }, forFixed);
  const ofAdapter = await prepareAdapterSearch(usual, forFixed, searching);
  const targeted = ofAdapter?.targeted ?? usual;
  const randomCount = ofAdapter !== undefined && asked.allow.length === 0 ? 0 : asked.schedules;
  const question = { ...asked, schedules: options.schedules ?? targeted.plans.length + randomCount };
  return { backend, ...ofAdapter, question, targeted };
}

function runSchedules(
  { backend, question, targeted, runner }: PlannedSearch,
  { options, adapter, stop, context, folder, listener }: Searching,
  onLateError: (error: unknown) => void,
): Promise<ServerFindings> {
  const named = new Set<string>();
  const startedMs = context.nowMs();
  listener.onProgress(0, question.schedules);
  return exploreOnServers({
    backend,
    signal: stop,
    options: question,
    scheduleCount: question.schedules,
    adapter: adapter?.hello,
    targeted,
    runner,
    onLateError,
    concurrency: concurrencyOf(options),
    onRepeated: (index, earlier) => {
      folder.writeAttempts(`schedule-${index}`, earlier);
      for (const note of repeatNotes(`schedule ${index}`, earlier)) listener.note(note);
    },
    onProgress: (count, { causes }) => {
      for (const { code } of causes.filter((cause) => !named.has(cause.code))) {
        named.add(code);
        listener.note(`Seen after ${Math.ceil((context.nowMs() - startedMs) / 1000)} s: ${code}`);
      }
      listener.onProgress(count, question.schedules);
    },
  });
}
