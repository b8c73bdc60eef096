/** `redlock-lab explore --backend local`, or docker: the same search on real servers. */
import pLimit from "p-limit";
import type { Backend } from "../../execution/backends/backend.ts";
import { isForeignLock } from "../../model/locks/libraries.ts";
import { type CheckedSchedule, checkHistory } from "./check-schedule.ts";
import { type Counterexample, describeFailure } from "./shrinking/counterexample.ts";
import { counterexampleOnServers, exploreOnServers, type ServerFindings } from "./explore-on-servers.ts";
import { findsEveryCause } from "./explore-range.ts";
import { targetedSchedules } from "./schedules/targeted-schedules.ts";
import { type Adapter, probeAdapter, withAdapter } from "../../execution/adapter.ts";
import { UsageError } from "../../model/errors.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { plainText } from "../../report/text.ts";
import { repeatNotes } from "../../runner/attempts.ts";
import { WHOLE } from "../../runner/lab-request.ts";
import { slowAdapterNotes } from "../../runner/run-one.ts";
import { externalOptionsFrom } from "../../cli/options/backend-options.ts";
import { type CliContext, liveLine, type Invocation } from "../context.ts";
import { listenForInterruption } from "../interruption.ts";
import { type ResultsFolder, openSearchFolder } from "../../report/results/results-folder.ts";
import { showEveryCause } from "./shrinking/every-cause.ts";
import { reportExploration } from "./search.ts";
import { concurrencyOf, type ExploreOptions, parametersOf } from "../../cli/commands/explore.ts";
import {
  EXPLORE_SCHEMA,
  exploreExitCode,
  type ExploreParameters,
  type ExploreReport,
} from "./output/explore-report.ts";
import { withMeasuredLock } from "./measured-lock.ts";
import { showCounterexample } from "./shrinking/save-counterexample.ts";
import { SearchClock } from "./search-clock.ts";

export async function exploreServersCommand(
  { options, command }: Invocation<ExploreOptions>,
  context: CliContext,
): Promise<number> {
  if (options.shard !== undefined) throw new UsageError("--shard requires --backend simulated.");
  const startedMs = context.nowMs();
  const clock = new SearchClock(options, context);
  const adapter = await probeAdapter(options.exec);
  const backend = withAdapter(await openBackend(options, context), adapter);
  const folder = openSearchFolder(options.out, context, options.junit);
  const asked = parametersOf({ ...options, strategy: adapter?.strategy ?? options.strategy }, context);
  const interruption = listenForInterruption(context);
  const { signal } = interruption;
  try {
    const question = await withMeasuredLock(asked, { backend, signal, options, context });
    const targeted = isForeignLock(question.strategy)
      ? targetedSchedules(await context.lab.loadScenarios(), backend, question)
      : [];
    const running = { options, backend, signal, context, targeted, clock, folder };
    const { result: findings, isCut } = await clock.limit(signal, (stop) =>
      searched(question, { ...running, signal: stop }, adapter),
    );
    const found = await shown(findings, question, { ...running, isCut });
    const { tally, untried } = findings;
    const isShort = isCut && tally.scheduleCount < question.schedules;
    const ending = { interrupted: signal.aborted, ...(isShort && { timedOut: true as const }) };
    const report = {
      schema: EXPLORE_SCHEMA,
      command,
      question,
      tally,
      ...found,
      ...(targeted.length > 0 && {
        targeted: { scenarios: targeted.map(({ variant }) => variant), untried },
      }),
      ...ending,
      durationMs: Math.round(context.nowMs() - startedMs),
      shards: [WHOLE],
      exitCode: exploreExitCode({ tally, ...found, ...ending }),
    } as const;
    return reportExploration(report, { folder, options, context });
  } finally {
    interruption.stopListening();
  }
}

function openBackend(options: ExploreOptions, context: CliContext): Promise<Backend> {
  return context.lab.createBackend(options.backend, {
    redisImage: options.redisImage,
    toxiproxyImage: options.toxiproxyImage,
    external: externalOptionsFrom(options.backend, options),
    notify: (sentence) => context.err.write(`${sentence}\n`),
  });
}

interface Running {
  readonly options: ExploreOptions;
  readonly backend: Backend;
  readonly signal: AbortSignal;
  readonly context: CliContext;
  readonly targeted: readonly RunPlan[];
  readonly clock: SearchClock;
  readonly folder: ResultsFolder;
}

async function searched(
  question: ExploreParameters,
  { options, backend, signal, context, targeted, clock, folder }: Running,
  adapter: Adapter | undefined,
): Promise<ServerFindings> {
  const output = options.json === true ? context.err : context.out;
  const named = new Set<string>();
  const startedMs = context.nowMs();
  return await exploreOnServers({
    backend,
    signal,
    options: question,
    scheduleCount: question.schedules,
    adapter: adapter?.hello,
    targeted,
    concurrency: concurrencyOf(options),
    onRepeated: (index, earlier) => {
      liveLine(output, "");
      folder.writeAttempts(`schedule-${index}`, earlier);
      for (const note of repeatNotes(`schedule ${index}`, earlier)) context.err.write(`${plainText(note)}\n`);
    },
    onProgress: (count, { causes }) => {
      liveLine(output, "");
      for (const { code } of causes.filter((cause) => !named.has(cause.code))) {
        named.add(code);
        context.err.write(`Seen after ${Math.ceil((context.nowMs() - startedMs) / 1000)} s: ${code}\n`);
      }
      clock.showProgress(count, question.schedules);
    },
  });
}

/** For all findings together. */
const SHRINKING_MAX_MS = 120_000;

async function shown(
  { tally, failed }: ServerFindings,
  question: ExploreParameters,
  {
    options,
    backend,
    signal,
    folder,
    context,
    targeted,
    clock,
    isCut,
  }: Running & { readonly isCut: boolean },
): Promise<Pick<ExploreReport, "found" | "findings" | "safeguards">> {
  const endMs = context.nowMs() + SHRINKING_MAX_MS;
  const rules = {
    backend,
    signal,
    allow: options.allow,
    failOn: options.failOn,
    isOverdue: () => context.nowMs() >= endMs || clock.isOverdue(),
  };
  const planOf = (index: number | undefined): RunPlan | undefined =>
    failed.find((one) => one.index === index)?.plan;
  const shrink = async (plan: RunPlan, index: number, code?: string): Promise<Counterexample | undefined> => {
    const checked = failed.find((one) => one.index === index)?.checked;
    if (checked?.finding === undefined) return undefined;
    for (const note of slowAdapterNotes(checked.history)) context.err.write(`${plainText(note)}\n`);
    // A targeted schedule is as small as it can be.
    if (index < targeted.length)
      return describeFailure({ plan, checked, triesCount: 0 }, checked.finding, { ...rules, code });
    context.err.write(`Schedule ${index} failed. Shrinking it, which can take two minutes.\n`);
    return await counterexampleOnServers({ plan, index, checked }, { ...rules, code });
  };
  const limit = pLimit(concurrencyOf(options));
  const probe = (plan: RunPlan): Promise<CheckedSchedule | undefined> =>
    limit(async () => {
      if (signal.aborted || isCut || backend.whyNot(plan) !== undefined) return undefined;
      return checkHistory(await backend.play(plan, { signal }), plan, "safeguard");
    });
  const show = { options, folder };
  if (findsEveryCause(question))
    return await showEveryCause({ question, tally, planOf, shrink, probe }, show);
  const { failedIndex: index = 0 } = tally;
  const plan = planOf(tally.failedIndex);
  const counterexample = plan && (await shrink(plan, index));
  return {
    found: counterexample === undefined ? null : showCounterexample(counterexample, { ...show, index }),
  };
}
