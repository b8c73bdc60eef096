/**
 * Runs a short `explore` on the user's lock. The trials of an evaluation attack a design, not its code: a lock that wins
 * with two votes of five passes most of them, and even looks more available than a correct one.
 */
import { join } from "node:path";
import { writeFiles } from "../../../report/results/publish.ts";
import { allowServerWords, lockKeyWords, shellWord } from "../../../runner/replay-command.ts";
import type { ExploreOptions } from "../../explore/options.ts";
import { EXPLORE_CONTENTS, exploreResult } from "../../explore/output/search-result.ts";
import { search } from "../../explore/search.ts";
import type { SearchListener, SearchPlace } from "../../explore/searcher.ts";
import type { OwnSearch, Parameters } from "../evaluation.ts";
import { NODES_MAX } from "../../explore/schedules/generate-schedule.ts";
import {
  InfrastructureError,
  InterruptedError,
  StoppedCodeError,
  UnsupportedError,
  UsageError,
} from "../../../model/errors.ts";
import { EXIT_CODES } from "../../../report/exit-code.ts";
import type { CommandContext } from "../../context.ts";
import { type ExploreReport, findingsIn } from "../../explore/output/explore-report.ts";
import { oneLine } from "../../../report/failure.ts";
import { ResultsFolder } from "../../../report/results/results-folder.ts";
import type { EvaluateOptions } from "../options.ts";
import { SEARCH_FOLDER } from "../output/evaluation-files.ts";

/** A fifth of the default of `explore`, which takes seconds. An adapter gets the default for real servers. */
const SIMULATED_SCHEDULES = 200;

const EXPECTED_ERRORS = [UsageError, UnsupportedError, InfrastructureError, InterruptedError];

interface Place extends Pick<SearchPlace, "backend" | "adapter" | "signal"> {
  readonly options: EvaluateOptions;
  readonly folder: ResultsFolder;
  readonly context: CommandContext;
}

const SILENT: SearchListener = {
  say: () => undefined,
  note: () => undefined,
  onProgress: () => undefined,
  onStage: () => undefined,
};

/** Undefined without a lock of the user's. A search that cannot run does not end the evaluation. */
export async function searchOwnLock({ own, seed }: Parameters, place: Place): Promise<OwnSearch | undefined> {
  if (own === undefined) return undefined;
  const {
    adapter,
    context,
    options: { exec, backend, allowServers },
  } = place;
  const options: ExploreOptions = {
    ...(exec === undefined
      ? { backend: "simulated", schedules: SIMULATED_SCHEDULES }
      : { backend, exec, allowServers }),
    ...(own.servers <= NODES_MAX && { nodes: own.servers }),
    strategy: own.strategy,
    ...(own.lockKey && { lockKey: own.lockKey }),
    allow: [],
    failOn: "bug",
    seed,
  };
  context.err.write("Searching your lock for bugs.\n");
  const folder = new ResultsFolder(
    { out: join(place.folder.path, SEARCH_FOLDER) },
    context,
    EXPLORE_CONTENTS,
  );
  try {
    const report = await search(options, {
      ...place,
      command: commandOf(options, folder.path),
      backend: adapter === undefined ? await context.lab.createBackend("simulated", {}) : place.backend,
      folder,
      listener: SILENT,
    });
    writeFiles(exploreResult(report, { folder, options, nowMs: context.nowMs() }));
    return summaryOf(report);
  } catch (cause) {
    if (cause instanceof StoppedCodeError) throw cause;
    if (!(cause instanceof Error && EXPECTED_ERRORS.some((kind) => cause instanceof kind))) throw cause;
    return { schedules: 0, bugs: [], whyUndecided: `The search failed: ${oneLine(cause.message)}` };
  }
}

/** The command that repeats the search. */
function commandOf(
  { exec, backend, strategy, nodes, seed, allowServers, lockKey }: ExploreOptions,
  out: string,
): string {
  const words = [
    ...(exec === undefined
      ? ["--strategy", strategy, "--schedules", String(SIMULATED_SCHEDULES)]
      : ["--backend", backend, "--exec", exec, ...allowServerWords(allowServers)]),
    ...(nodes === undefined ? [] : ["--nodes", String(nodes)]),
    ...lockKeyWords(lockKey),
    ...["--fail-on", "bug", "--seed", seed, "--out", out],
  ];
  return `redlock-lab explore ${words.map(shellWord).join(" ")}`;
}

function summaryOf(report: ExploreReport): OwnSearch {
  const bugs = findingsIn(report)
    .filter(({ kind }) => kind !== "unchecked")
    .map(({ cause, checker, headline, replay }) => ({
      code: cause?.code ?? checker,
      cause: cause?.cause ?? headline ?? `"${checker}" was violated`,
      fix: cause?.fix ?? "Replay the schedule to find the cause",
      replay,
    }));
  const isDecided = bugs.length > 0 || report.exitCode === EXIT_CODES.ok;
  return {
    schedules: report.tally.scheduleCount,
    bugs,
    whyUndecided: isDecided ? undefined : "The short search gave no verdict.",
  };
}
