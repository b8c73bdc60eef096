import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { packageFile } from "../../harness/infra/paths.ts";
import { namedRuns, pricedWithExample, shippedFiles } from "./evaluation-report.ts";

const read = (path: string) => readFileSync(packageFile(path), "utf8");
const evaluation = pricedWithExample(packageFile("reports"));
const files = shippedFiles(evaluation, read("README.md"));

test.each(Object.keys(files))("%s is current; otherwise see reports/README.md", (path) => {
  expect(read(path).split("\n")).toEqual(files[path]!.split("\n"));
});

test("every run that the report names has its schedule, and no other has", () => {
  const named = namedRuns(evaluation).map((run) => `${run}.json`);

  expect(readdirSync(packageFile("reports/evaluation-runs")).toSorted()).toEqual(named.toSorted());
});

test("each trial is one line", () => {
  const lines = read("reports/evaluation.json").split("\n");

  expect(lines.filter((line) => line.startsWith('    {"candidate":'))).toHaveLength(evaluation.trials.length);
  expect(lines.length).toBeLessThan(evaluation.trials.length + 100);
});
