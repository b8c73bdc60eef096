/**
 * Runs a short `explore` on the user's lock. The trials of an evaluation attack a design, not its code: a lock that wins
 * with two votes of five passes most of them, and even looks more available than a correct one.
 */
import { join } from "node:path";
import { Command } from "commander";
import type { OwnSearch, Parameters } from "../evaluation.ts";
import { NODES_MAX } from "../../explore/schedules/generate-schedule.ts";
import { InfrastructureError, UnsupportedError, UsageError } from "../../../model/errors.ts";
import { EXIT_CODES } from "../../../report/exit-code.ts";
import type { CliContext } from "../../context.ts";
import { EXPLORE_FILE, exploreCommand } from "../../explore/search.ts";
import { addExploreOptions, type ExploreOptions } from "../../../cli/commands/explore.ts";
import { EXPLORE_REPORT, findingsIn } from "../../explore/output/explore-report.ts";
import { exploreServersCommand } from "../../explore/search-servers.ts";
import { oneLine } from "../../../report/failure.ts";
import { readJson } from "../../../report/results/read-file.ts";
import type { ResultsFolder } from "../../../report/results/results-folder.ts";
import type { EvaluateOptions } from "../../../cli/commands/evaluate.ts";
import { SEARCH_FOLDER } from "../output/evaluation-files.ts";

/** A fifth of the default of `explore`, which takes seconds. An adapter gets the default for real servers. */
const SIMULATED_SCHEDULES = 200;

interface Place {
  readonly options: EvaluateOptions;
  readonly folder: ResultsFolder;
  readonly context: CliContext;
}

/** Undefined without a lock of the user's. A search that cannot run does not end the evaluation. */
export async function searchOwnLock(
  { own, seed }: Parameters,
  { options, folder, context }: Place,
): Promise<OwnSearch | undefined> {
  if (own === undefined) return undefined;
  const { exec, backend, redisImage, toxiproxyImage } = options;
  const out = join(folder.path, SEARCH_FOLDER);
  const args = [
    ...(exec === undefined
      ? ["--strategy", own.strategy, "--schedules", String(SIMULATED_SCHEDULES)]
      : ["--backend", backend, "--exec", exec]),
    ...(own.servers <= NODES_MAX ? ["--nodes", String(own.servers)] : []),
    ...["--fail-on", "bug", "--seed", seed, "--out", out],
  ];
  const parsed = addExploreOptions(new Command()).parse(args, { from: "user" }).opts<ExploreOptions>();
  const explore = exec === undefined ? exploreCommand : exploreServersCommand;
  const silent = { write: () => undefined, isTerminal: false, columns: undefined };
  context.err.write("Searching your lock for bugs.\n");
  try {
    await explore(
      {
        options: { ...parsed, redisImage, toxiproxyImage },
        command: `redlock-lab explore ${args.join(" ")}`,
      },
      { ...context, out: silent, err: silent },
    );
    return searchIn(join(out, EXPLORE_FILE));
  } catch (cause) {
    if (
      !(
        cause instanceof UsageError ||
        cause instanceof UnsupportedError ||
        cause instanceof InfrastructureError
      )
    )
      throw cause;
    return { schedules: 0, bugs: [], whyUndecided: `The search failed: ${oneLine(cause.message)}` };
  }
}

function searchIn(file: string): OwnSearch {
  const report = EXPLORE_REPORT.parse(readJson(file));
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
