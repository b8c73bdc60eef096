/**
 * `npm run scorecard`: runs the lab against every library and writes a report. The report is not published, because it
 * changes with the checkers. docs/track-record.md#the-scorecard has the limits of the results.
 *
 * Every library runs the scenarios of suite.ts. The npm libraries run in simulation, and also get a search with
 * `explore`. The other libraries run on real servers, through their adapters.
 *
 * - Every Redis client gets the node timeout of the scenario, and sends no command twice. node-mutex has no timeout to
 *   set. The settings are in corpus/setup.mjs and examples/adapters/README.md.
 * - Slow calls are not scored, because their duration depends on those settings.
 * - Harm counts for a cause only if the run has no other bug, because the other bug could have done the harm.
 *
 * corpus.ts has three kinds of data to compare the lab with:
 *
 * - Pairs of versions, before and after the fix of a reported bug. The lab must name the bug in the old version only.
 *   `npm run test:release` runs the pairs that the lab can tell apart.
 * - The bugs that a language model predicted from a library's source. If the lab and such a model-labelled prediction
 *   differ, the command exits with 2 until a review of the histories is recorded.
 * - The first result for each library that was kept out of the lab's tuning. Only that first try is a blind test.
 */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { dirname, join } from "node:path";
import { Command } from "commander";
import pLimit from "p-limit";
import { packageRoot, packageVersion } from "../../harness/execution/infra/paths.ts";
import { EXIT_CODES } from "../../harness/report/exit-code.ts";
import { jsonText } from "../../harness/report/text.ts";
import { openQuestions, scorecardPage } from "./page.ts";
import { SCORES_SCHEMA } from "./results.ts";
import { LIBRARIES, type Library, runLibrary } from "./run-library.ts";

const REPORT = join(packageRoot(), "redlock-lab-results", "scorecard");
const CONCURRENCY = 3;
const COMMIT = execFileSync("git", ["rev-parse", "--short", "HEAD"], {
  cwd: packageRoot(),
  encoding: "utf8",
}).trim();
const MACHINE = `redlock-lab ${packageVersion()} (commit ${COMMIT}) on ${process.platform} ${process.arch}, ${availableParallelism()} cores, Node.js ${process.versions.node}`;

const program = new Command("npm run scorecard --")
  .description(
    "Runs the lab against each lock library, and writes redlock-lab-results/scorecard.md and scorecard.json.",
  )
  .option("--only <names>", "run only these libraries, comma-separated, and keep the other results")
  .option("--page", "only write the report from stored results")
  .parse();
const options = program.opts<{ only?: string; page?: true }>();
const libraries = options.only?.split(",").map(libraryNamed) ?? LIBRARIES;
const scores = SCORES_SCHEMA.parse(
  existsSync(`${REPORT}.json`) ? JSON.parse(readFileSync(`${REPORT}.json`, "utf8")) : {},
);
mkdirSync(dirname(REPORT), { recursive: true });
const ending = new AbortController();
for (const name of ["SIGINT", "SIGTERM"] as const) process.once(name, () => ending.abort());

try {
  await pLimit(CONCURRENCY).map(options.page === true ? [] : libraries, async (library) => {
    scores[library.name] = { machine: MACHINE, ...(await runLibrary(library, ending.signal)) };
    process.stderr.write(`${library.name} is done.\n`);
  });
} catch (error) {
  if (!ending.signal.aborted) throw error;
} finally {
  ending.abort();
  writeFileSync(
    `${REPORT}.json`,
    jsonText(Object.fromEntries(LIBRARIES.map(({ name }) => [name, scores[name]]))),
  );
  writeFileSync(`${REPORT}.md`, scorecardPage(scores));
}
for (const question of openQuestions(scores, libraries)) {
  process.stderr.write(`${question}\n`);
  process.exitCode = EXIT_CODES.inconclusive;
}

function libraryNamed(wanted: string): Library {
  const names = LIBRARIES.map(({ name }) => name).join(", ");
  return (
    LIBRARIES.find(({ name }) => name === wanted) ??
    program.error(`${wanted} is not on the scorecard. Choose from ${names}.`, { exitCode: EXIT_CODES.usage })
  );
}
