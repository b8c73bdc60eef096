/** How a run against a published program is counted. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { type Case, CASES, nameOf } from "../../bench/track-record/cases.ts";
import { scoreOf, totalsOf } from "../../bench/track-record/score.ts";
import { packageFile } from "../../harness/execution/infra/paths.ts";

const correct: Case = { program: "queue", version: "1.0.0", service: "queue.mjs", faults: "pause", bugs: [] };
const faulty: Case = { ...correct, bugs: [{ name: "stops", codes: ["stopped-renewal"] }] };

const score = (one: Case, exitCode: number, ...codes: string[]) =>
  scoreOf(one, { exitCode, codes, durationMs: 0 });

test("a bug is found only by a failure that names its cause", () => {
  expect(score(faulty, 1, "stopped-renewal")).toMatchObject({ found: ["stops"], missed: [], wrong: [] });
  expect(score(faulty, 1, "overwrite")).toMatchObject({ found: [], missed: ["stops"], wrong: ["overwrite"] });
  expect(score(faulty, 2, "stopped-renewal")).toMatchObject({ found: [], missed: ["stops"], wrong: [] });
  expect(score(faulty, 0)).toMatchObject({ found: [], missed: ["stops"], wrong: [] });
});

test("an inconclusive run is neither a pass nor an accusation", () => {
  const totals = totalsOf([
    score(faulty, 1, "stopped-renewal"),
    score(faulty, 0),
    score(correct, 0),
    score(correct, 2),
    score(correct, 1, "overwrite"),
  ]);

  expect(totals.match(/\d+ of \d+/g)).toEqual(["1 of 2", "1 of 3", "1 of 5"]);
});

test("the report has a result for each case", () => {
  const report = readFileSync(packageFile("reports/published-programs.md"), "utf8");

  const rows = report.match(/(?<=^\| )[^|]+(?= \|[^|]+\| \d \|)/gm);

  expect(rows).toEqual(CASES.map(nameOf));
});
