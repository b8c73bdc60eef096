/** `redlock-lab explore --backend local`, or docker: the same search on real servers. */
import type { Backend } from "../../backends/backend.ts";
import {
  counterexampleOnServers,
  exploreOnServers,
  type ServerFindings,
} from "../../explore/explore-on-servers.ts";
import { EMPTY_TALLY } from "../../explore/explore-range.ts";
import { type Adapter, probeAdapter, withAdapter } from "../../host/adapter.ts";
import { InterruptedError, UsageError } from "../../model/errors.ts";
import { plainText } from "../../report/text.ts";
import { WHOLE } from "../../runner/lab-request.ts";
import { slowAdapterNotes } from "../../runner/run-one.ts";
import { externalOptionsFrom } from "../backend-options.ts";
import { type CliContext, liveLine, type Invocation } from "../context.ts";
import { listenForInterruption } from "../interruption.ts";
import { type ResultsFolder, openSearchFolder } from "../results-folder.ts";
import { reportExploration } from "./explore-command.ts";
import { type ExploreOptions, parametersOf } from "./explore-options.ts";
import { EXPLORE_SCHEMA, exploreExitCode, type ExploreParameters, type Found } from "./explore-report.ts";
import { showCounterexample } from "./print-search.ts";

export async function exploreServersCommand(
  { options, command }: Invocation<ExploreOptions>,
  context: CliContext,
): Promise<number> {
  if (options.shard !== undefined) throw new UsageError("--shard requires --backend simulated.");
  const startedMs = context.nowMs();
  const adapter = await probeAdapter(options.exec);
  const servers = await context.lab.createBackend(options.backend, {
    ...{ redisImage: options.redisImage, toxiproxyImage: options.toxiproxyImage },
    external: externalOptionsFrom(options.backend, options),
    tell: (sentence) => context.err.write(`${sentence}\n`),
  });
  const backend = withAdapter(servers, adapter);
  const folder = openSearchFolder(options.out, context);
  const question = parametersOf({ ...options, strategy: adapter?.strategy ?? options.strategy }, context);
  const interruption = listenForInterruption(context);
  const { signal } = interruption;
  try {
    const findings = await searched(question, { options, backend, signal, context }, adapter);
    const found = await shown(findings, { options, backend, signal, folder, context });
    const { tally } = findings;
    const report = {
      schema: EXPLORE_SCHEMA,
      ...{ command, question, tally, found },
      interrupted: signal.aborted,
      durationMs: Math.round(context.nowMs() - startedMs),
      shards: [WHOLE],
      exitCode: exploreExitCode({ tally, found, interrupted: signal.aborted }),
    } as const;
    return reportExploration(report, { folder, json: options.json === true, context });
  } finally {
    interruption.stopListening();
  }
}

interface Running {
  readonly options: ExploreOptions;
  readonly backend: Backend;
  readonly signal: AbortSignal;
  readonly context: CliContext;
}

async function searched(
  question: ExploreParameters,
  { options, backend, signal, context }: Running,
  adapter: Adapter | undefined,
): Promise<ServerFindings> {
  const output = options.json === true ? context.err : context.out;
  try {
    return await exploreOnServers({
      ...{ backend, signal, options: question, scheduleCount: question.schedules },
      adapter: adapter?.hello,
      concurrency: options.concurrency,
      onProgress: (count) => {
        liveLine(output, `${count} of ${question.schedules} schedules`);
      },
    });
  } catch (cause) {
    if (cause instanceof InterruptedError) return { tally: EMPTY_TALLY, failed: undefined };
    throw cause;
  } finally {
    liveLine(output, "");
  }
}

async function shown(
  { failed }: ServerFindings,
  { options, backend, signal, folder, context }: Running & { readonly folder: ResultsFolder },
): Promise<Found | null> {
  const finding = failed?.checked.finding;
  if (failed === undefined || finding === undefined) return null;
  for (const note of slowAdapterNotes(failed.checked.history)) context.err.write(`${plainText(note)}\n`);
  context.err.write(`Schedule ${failed.index} failed. Shrinking it, which can take two minutes.\n`);
  const counterexample = await counterexampleOnServers(
    { ...failed, checked: { ...failed.checked, finding } },
    { backend, signal, allow: options.allow, failOn: options.failOn, nowMs: context.nowMs },
  );
  return showCounterexample(counterexample, { index: failed.index, options, folder, context });
}
