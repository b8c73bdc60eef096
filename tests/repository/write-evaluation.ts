/**
 * Ships the results folder of `evaluate --backend local`: see reports/README.md. Without a folder, it renders the shipped
 * run again, as is needed after a change of the wording or of the example profile.
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { unfinished } from "../../harness/evaluate/render.ts";
import { namedRuns, pricedWithExample, shippedFiles } from "./evaluation-report.ts";

const RUNS = "reports/evaluation-runs";
const [folder] = process.argv.slice(2);
const evaluation = pricedWithExample(folder ?? "reports");
const gaps = unfinished(evaluation);
if (gaps.length > 0) throw new Error(`Complete the run with --resume first. ${gaps.join(" ")}`);

if (folder !== undefined) {
  const schedules = namedRuns(evaluation).map(
    (run) => [run, readFileSync(join(folder, run, "schedule.json"))] as const,
  );
  rmSync(RUNS, { recursive: true, force: true });
  mkdirSync(RUNS);
  for (const [run, schedule] of schedules) writeFileSync(join(RUNS, `${run}.json`), schedule);
}
for (const [path, text] of Object.entries(shippedFiles(evaluation, readFileSync("README.md", "utf8"))))
  writeFileSync(path, text);
