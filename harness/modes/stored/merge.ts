/** `redlock-lab merge`: combines the reports of a sharded run, exploration or evaluation. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import type { CommandResult } from "../../report/results/publish.ts";
import { UsageError } from "../../model/errors.ts";
import { RUN_FILES } from "../../verdict/run-result.ts";
import type { CommandContext, Invocation } from "../context.ts";
import { EVALUATION_FILE, mergeEvaluations } from "../evaluate/output/evaluation-files.ts";
import { mergeSearches } from "../explore/merge-searches.ts";
import { EXPLORE_FILE } from "../explore/output/search-result.ts";
import type { ResultFlags } from "../flags.ts";
import { mergeRuns } from "../run/merge-runs.ts";
import { fileKind, isSamePlace } from "../../report/results/read-file.ts";

export function merge(
  paths: readonly string[],
  { options, command }: Invocation<ResultFlags>,
  context: CommandContext,
): CommandResult {
  const { out } = options;
  const [first = "", ...others] = paths;
  const isEvaluation = existsSync(join(first, EVALUATION_FILE)) || fileKind(first) === "evaluation";
  // One whole evaluation keeps all its trials, so its reports can be written beside them.
  const mayWriteInPlace = isEvaluation && others.length === 0;
  if (!mayWriteInPlace && out !== undefined && paths.some((path) => isSamePlace(out, path))) {
    throw new UsageError(`${out} is one of the shards; name another folder with --out.`);
  }
  if (isEvaluation) return mergeEvaluations([first, ...others], options, context);
  const folderOf = (path: string): string => (fileKind(path) === "index" ? dirname(path) : path);
  const isRun = !existsSync(join(first, EXPLORE_FILE)) && existsSync(join(folderOf(first), RUN_FILES.result));
  if (isRun) return mergeRuns(paths.map(folderOf), { options, command }, context);
  return mergeSearches(paths, { options, command }, context);
}
