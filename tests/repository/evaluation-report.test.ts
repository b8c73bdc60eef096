import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { readEvaluation } from "../../harness/modes/evaluate/output/evaluation-files.ts";
import { SHIPPED_RUNS, shippedRunFiles } from "../../harness/modes/evaluate/output/shipped-runs.ts";
import { CANDIDATES } from "../../harness/modes/evaluate/candidates.ts";
import { resultOf } from "../../harness/modes/evaluate/shipped-run.fixture.ts";
import { settingsOf } from "../../harness/modes/evaluate/settings.ts";
import { packageFile } from "../../harness/execution/infra/paths.ts";
import { namedRuns, pricedWithExample, shippedFiles } from "./evaluation-report.ts";

const read = (path: string) => readFileSync(packageFile(path), "utf8");
const evaluation = pricedWithExample(readEvaluation(packageFile("reports")));
const files = shippedFiles(evaluation, read("README.md"));

test.each(Object.keys(files))("%s is current; otherwise see reports/README.md", (path) => {
  expect(read(path).split("\n")).toEqual(files[path]!.split("\n"));
});

test("every run that shows a finding ships whole, and no other does", () => {
  const named = namedRuns(evaluation).flatMap((run) =>
    ["history.jsonl", "result.json", "schedule.json"].map((file) => `${run}/${file}`),
  );

  expect(Object.keys(shippedRunFiles()).toSorted()).toEqual(named.toSorted());
  expect(readFileSync(packageFile(SHIPPED_RUNS)).length).toBeLessThan(2_000_000);
});

test("the report has only the answer, the measurements and what they rest on", () => {
  expect(read("reports/evaluation.md").match(/^#.*/gm)).toEqual([
    "# Lock evaluation",
    "## Operation and risks",
    "## Can two workers hold the lock?",
    "## All locks",
    "## Databases without a separate lock",
    "## Assumptions",
    "## The run",
  ]);
});

test("the reference lists every candidate", () => {
  const rows = CANDIDATES.map(({ name, servers, summary }) => `| \`${name}\` | ${servers} | ${summary} |`);

  expect(read("docs/reference/profiles.md")).toContain(rows.join("\n"));
});

test.each([...settingsOf("single"), ...settingsOf("replicated"), "redlock-3", "redlock-5"])(
  "%s has the ten random trials for each fault that the manual claims",
  (name) => {
    expect(resultOf(name).cells.filter(({ damaged }) => damaged.of < 10)).toEqual([]);
  },
);

test("each trial is one line", () => {
  const lines = read("reports/evaluation.json").split("\n");

  expect(lines.filter((line) => line.startsWith('    {"candidate":'))).toHaveLength(evaluation.trials.length);
  expect(lines.length).toBeLessThan(evaluation.trials.length + 100);
});
