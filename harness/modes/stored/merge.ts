/** `redlock-lab merge`: combines the reports of a sharded run, exploration or evaluation. */
import { cpSync, existsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { addTallies, EMPTY_TALLY } from "../explore/explore-range.ts";
import { attempt } from "../../report/results/run-files.ts";
import { UsageError } from "../../model/errors.ts";
import { PLAIN_ERRORS } from "../../model/schema-errors.ts";
import { RUN_FILES } from "../../verdict/run-result.ts";
import { assertAllShards } from "../../runner/lab-request.ts";
import { replayOf } from "../../runner/replay-command.ts";
import type { CliContext, Invocation } from "../context.ts";
import { EVALUATION_FILE, mergeEvaluations } from "../evaluate/output/evaluation-files.ts";
import { EXPLORE_FILE, reportExploration } from "../explore/search.ts";
import {
  EXPLORE_REPORT,
  EXPLORE_SCHEMA,
  exploreExitCode,
  type ExploreReport,
  findingsIn,
  type Found,
  rankFindings,
} from "../explore/output/explore-report.ts";
import { mergeRuns } from "../run/merge-runs.ts";
import { fileAt, fileKind, isSamePlace, readJson, refuseOtherFile } from "../../report/results/read-file.ts";
import { openSearchFolder } from "../../report/results/results-folder.ts";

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
  const folderOf = (path: string): string => (fileKind(path) === "index" ? dirname(path) : path);
  const isRun = !existsSync(join(first, EXPLORE_FILE)) && existsSync(join(folderOf(first), RUN_FILES.result));
  if (isRun) return mergeRuns(paths.map(folderOf), { options, command }, context);
  const shards = paths.map(readShard);
  const report = mergeReports(shards, command);
  const folder = openSearchFolder(options.out, context);
  const copy = (one: Found, place: number): Found =>
    copyCounterexample(one, shards, { folder: folder.path, place });
  const findings = findingsIn(report).map(copy);
  const listed = report.findings && {
    findings,
    safeguards: (report.safeguards ?? []).map((one) => copy(one, 0)),
  };
  const merged = { ...report, found: findings[0] ?? null, ...listed };
  return reportExploration(merged, { folder, options, context });
}

/** Copies a counterexample, so that the merged report is self-contained. The shards may use one name for different ones. */
function copyCounterexample(
  found: Found,
  shards: readonly ShardReport[],
  { folder, place }: { readonly folder: string; readonly place: number },
): Found {
  const shard = shards.find(({ report }) =>
    [...findingsIn(report), ...(report.safeguards ?? [])].includes(found),
  );
  if (shard === undefined) return found;
  const renamed = (name: string): string => (place === 0 ? name : `${name}-${place + 1}`);
  const from = join(
    statSync(shard.source).isDirectory() ? shard.source : dirname(shard.source),
    found.folder,
  );
  if (!existsSync(from))
    throw new UsageError(
      `${from} is missing: copy the whole folder of shard ${shard.source}, including its counterexample.`,
    );
  const to = join(folder, renamed(found.folder));
  attempt(to, () => cpSync(from, to, { recursive: true }));
  const { folderForServers = found.folder } = found;
  const real = join(folder, renamed(folderForServers));
  if (real !== to)
    attempt(real, () => cpSync(join(dirname(from), folderForServers), real, { recursive: true }));
  const onServers = found.replayOnServers === undefined ? {} : { replayOnServers: replayOf(real, ["local"]) };
  const folders = {
    folder: renamed(found.folder),
    ...(real !== to && { folderForServers: renamed(folderForServers) }),
  };
  return {
    ...found,
    ...folders,
    ...onServers,
    replay: replayOf(to, [shard.report.question.backend ?? "simulated"]),
  };
}

/** A folder of results, or the file in it. */
function readShard(path: string): ShardReport {
  const hint =
    "merge reads the output of `explore --shard i/n --out <folder>`, or of `run` or `evaluate` likewise";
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
  const findings = rankFindings(all.flatMap(findingsIn));
  const [found = null] = findings;
  const others = first.report.findings && {
    findings,
    safeguards: all.flatMap(({ safeguards = [] }) => safeguards),
  };
  const sum = all.reduce((total, report) => addTallies(total, report.tally), EMPTY_TALLY);
  const tally = { ...sum, failedIndex: found?.index ?? sum.failedIndex };
  const ending = {
    interrupted: all.some(({ interrupted }) => interrupted),
    ...(all.some(({ timedOut }) => timedOut) && { timedOut: true as const }),
    ...(all.some(({ stoppedEarly }) => stoppedEarly) && { stoppedEarly: true as const }),
  };
  return {
    schema: EXPLORE_SCHEMA,
    command,
    question: first.report.question,
    shards: [{ number: 1, count: 1 }],
    // Shards run in parallel.
    durationMs: Math.max(...all.map(({ durationMs }) => durationMs)),
    ...ending,
    tally,
    found,
    ...others,
    exitCode: exploreExitCode({ tally, found, ...others, ...ending }),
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
