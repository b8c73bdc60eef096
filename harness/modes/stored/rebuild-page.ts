/** `redlock-lab report`: builds the HTML report of stored results. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { writePage } from "../../report/results/html-report.ts";
import { UsageError } from "../../model/errors.ts";
import { listText } from "../../model/list-text.ts";
import { type Page, runsPage } from "../../report/html/page.ts";
import { RUN_FILES } from "../../verdict/run-result.ts";
import { plainText } from "../../report/text.ts";
import type { CommandContext } from "../context.ts";
import {
  EVALUATION_FILE,
  readEvaluation,
  storedEvaluationPage,
} from "../evaluate/output/evaluation-files.ts";
import { EXHAUSTIVE_REPORT, reportFromJson } from "../explore/output/explore-report.ts";
import { searchPage } from "../explore/output/search-page.ts";
import { reading, readJson } from "../../report/results/read-file.ts";
import { orProblem, parseResult, readRunsPage, readStoredRun } from "../../report/results/stored-results.ts";
import { EXHAUSTIVE_FILE, EXPLORE_FILE } from "../explore/output/search-result.ts";

const MAIN_FILES = [RUN_FILES.result, EVALUATION_FILE, EXPLORE_FILE, EXHAUSTIVE_FILE];
const REMEDY = "give the results folder of a command, or the folder of one run";

export function rebuildPage(
  folder: string,
  { out = folder }: { readonly out?: string },
  context: CommandContext,
): void {
  if (!existsSync(folder) || !statSync(folder).isDirectory())
    throw new UsageError(`${folder} is not a folder; ${REMEDY}.`);
  const warn = (text: string): void => context.err.write(`redlock-lab: ${plainText(text)}\n`);
  const page = reading(folder, () => pageOf(folder) ?? looseRunsPage(folder, warn));
  const [notice, ...others] = page.runs.flatMap((run) => run.notice ?? []);
  if (notice !== undefined)
    warn(others.length === 0 ? notice : `${notice} ${others.length} more are shown only in part.`);
  context.out.write(`Report: ${plainText(writePage(out, page))}\n`);
}

/** If several commands wrote into the folder, the last one counts. */
function mainFileOf(folder: string): string | undefined {
  const writtenMs = (name: string): number => statSync(join(folder, name)).mtimeMs;
  return MAIN_FILES.filter((name) => existsSync(join(folder, name))).toSorted(
    (left, right) => writtenMs(right) - writtenMs(left),
  )[0];
}

function pageOf(folder: string): Page | undefined {
  const name = mainFileOf(folder);
  if (name === undefined) return undefined;
  if (name === RUN_FILES.result) return readRunsPage(folder);
  if (name === EVALUATION_FILE) return storedEvaluationPage(readEvaluation(folder), folder);
  const file = join(folder, name);
  const json = readJson(file);
  return searchPage(
    name === EXPLORE_FILE ? reportFromJson(json, file) : parseResult(EXHAUSTIVE_REPORT, json, file),
    folder,
  );
}

/** Run folders without an index, as Vitest or a killed command leaves them. */
function looseRunsPage(folder: string, warn: (text: string) => void): Page {
  const children = readdirSync(folder)
    .toSorted()
    .map((name) => join(folder, name))
    .filter((path) => mainFileOf(path) !== undefined)
    .map((path) => ({ path, run: orProblem(() => readStoredRun(path)) }));
  const runs = children.flatMap(({ run }) => (typeof run === "object" ? [run] : []));
  const problems = children.flatMap(({ run }) => (typeof run === "string" ? [run] : []));
  const others = children.flatMap(({ path, run }) => (run === undefined ? [path] : []));
  if (runs.length === 0) {
    if (problems[0] !== undefined) throw new UsageError(problems[0]);
    const example = others.at(-1);
    throw new UsageError(
      `${folder} contains none of ${listText(MAIN_FILES)}; ${REMEDY}${example === undefined ? "" : `, such as ${example}`}.`,
    );
  }
  if (others.length > 0) warn(`Left out, because each needs its own report: ${listText(others)}.`);
  const verdicts = problems.map(
    (text) => ({ status: "unknown", text: `A run is left out: ${text}` }) as const,
  );
  for (const { text } of verdicts) warn(text);
  return { ...runsPage({ runs }), verdicts };
}
