/** `redlock-lab merge`: combines the reports of a sharded exploration or evaluation. */
import { cpSync, existsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { addTallies, EMPTY_TALLY } from "../explore/explore-range.ts";
import { attempt } from "../host/run-files.ts";
import { UsageError } from "../model/errors.ts";
import { PLAIN_ERRORS } from "../model/schema-errors.ts";
import { assertAllShards } from "../runner/lab-request.ts";
import { replayOf } from "../runner/replay-command.ts";
import type { CliContext, Invocation } from "./context.ts";
import { EVALUATION_FILE, mergeEvaluations } from "./evaluate/evaluation-files.ts";
import { EXPLORE_FILE, reportExploration } from "./explore/explore-command.ts";
import {
  EXPLORE_REPORT,
  EXPLORE_SCHEMA,
  exploreExitCode,
  type ExploreReport,
  type Found,
} from "./explore/explore-report.ts";
import { fileAt, fileKind, isSamePlace, readJson, refuseOtherFile } from "./read-file.ts";
import { openSearchFolder } from "./results-folder.ts";

export interface MergeOptions {
  readonly out?: string;
  readonly json?: true;
}

export function mergeCommand(
  paths: readonly string[],
  { options, command }: Invocation<MergeOptions>,
  context: CliContext,
): number {
  const { out } = options;
  if (out !== undefined && paths.some((path) => isSamePlace(out, path))) {
    throw new UsageError(`${out} is one of the shards; name another folder with --out.`);
  }
  const [first = "", ...others] = paths;
  if (existsSync(join(first, EVALUATION_FILE)) || fileKind(first) === "evaluation") {
    return mergeEvaluations([first, ...others], options, context);
  }
  const shards = paths.map(readShard);
  const report = mergeReports(shards, command);
  const folder = openSearchFolder(options.out, context);
  const found = copyCounterexample(report.found, shards, folder.path);
  return reportExploration({ ...report, found }, { folder, json: options.json === true, context });
}

/** Copies the counterexample, so that the merged report is self-contained. */
function copyCounterexample(
  found: Found | null,
  shards: readonly ShardReport[],
  folder: string,
): Found | null {
  const shard = shards.find(({ report }) => found !== null && report.found?.index === found.index);
  if (found === null || shard === undefined) return null;
  const from = join(
    statSync(shard.source).isDirectory() ? shard.source : dirname(shard.source),
    found.folder,
  );
  if (!existsSync(from))
    throw new UsageError(
      `${from} is missing: copy the whole folder of shard ${shard.source}, including its counterexample.`,
    );
  const to = join(folder, found.folder);
  attempt(to, () => cpSync(from, to, { recursive: true }));
  const { folderForServers = found.folder } = found;
  const real = join(folder, folderForServers);
  if (real !== to)
    attempt(real, () => cpSync(join(dirname(from), folderForServers), real, { recursive: true }));
  const onServers = found.replayOnServers === undefined ? {} : { replayOnServers: replayOf(real, ["local"]) };
  return { ...found, ...onServers, replay: replayOf(to, [shard.report.question.backend ?? "simulated"]) };
}

/** A folder of results, or the file in it. */
function readShard(path: string): ShardReport {
  const hint = "merge reads the output of `explore --shard i/n --out <folder>`";
  const file = fileAt(path, EXPLORE_FILE, hint);
  refuseOtherFile(file, "explore");
  return { source: path, report: reportFromJson(readJson(file), path) };
}

interface ShardReport {
  /** The path, for error messages. */
  readonly source: string;
  readonly report: ExploreReport;
}

function reportFromJson(json: unknown, source: string): ExploreReport {
  const { success, data, error } = EXPLORE_REPORT.safeParse(json, PLAIN_ERRORS);
  if (!success) {
    const [issue] = error.issues;
    throw new UsageError(
      `${source} is not an exploration report: ${issue?.path.join(".") ?? ""} ${issue?.message ?? ""}.`,
    );
  }
  const { tally, ...rest } = data;
  return { ...rest, tally: { ...tally, failedIndex: tally.failedIndex } };
}

/** Sums the counts and keeps the first failure, safety before liveness. Rejects foreign, missing and duplicate shards. */
function mergeReports(reports: readonly ShardReport[], command: string): ExploreReport {
  const [first] = reports;
  if (first === undefined) throw new UsageError("Name the folders of all shards.");
  for (const other of reports) checkSameParameters(first, other);
  assertAllShards(reports.flatMap(({ source, report }) => report.shards.map((shard) => ({ source, shard }))));
  const all = reports.map(({ report }) => report);
  const isLate = ({ kind }: Found): number => Number(kind === "late");
  const [found = null] = all
    .flatMap((report) => report.found ?? [])
    .toSorted((left, right) => isLate(left) - isLate(right) || left.index - right.index);
  const sum = all.reduce((total, report) => addTallies(total, report.tally), EMPTY_TALLY);
  const tally = { ...sum, failedIndex: found?.index ?? sum.failedIndex };
  const interrupted = all.some((report) => report.interrupted);
  return {
    schema: EXPLORE_SCHEMA,
    command,
    question: first.report.question,
    shards: [{ number: 1, count: 1 }],
    // Shards run in parallel.
    durationMs: Math.max(...all.map(({ durationMs }) => durationMs)),
    ...{ interrupted, tally, found },
    exitCode: exploreExitCode({ tally, found, interrupted }),
  };
}

function checkSameParameters(first: ShardReport, other: ShardReport): void {
  for (const name of Object.keys({ ...first.report.question, ...other.report.question })) {
    const value: unknown = Reflect.get(first.report.question, name);
    const its: unknown = Reflect.get(other.report.question, name);
    if (JSON.stringify(its) === JSON.stringify(value)) continue;
    throw new UsageError(
      `${other.source} is from a different exploration than ${first.source}: its ${name} is ${JSON.stringify(its)}, not ${JSON.stringify(value)}.`,
    );
  }
}
