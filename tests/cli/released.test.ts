/** Files written by earlier releases must keep working. Never regenerate the copies in `released/`. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { type ExploreReport, reportFromJson } from "../../harness/modes/explore/output/explore-report.ts";
import type { LabReport, RunResult } from "../../harness/verdict/run-result.ts";
import { inProcess } from "./in-process.fixture.ts";
import { faultCells } from "../../harness/report/summary/summary.ts";
import { searchSummary } from "../../harness/modes/explore/output/search-summary.ts";

const UNGUARDED_RUNS = ["S01-fenced-1", "S14-plain-1", "S35-replicated-1"];
/** The guard's own messages change between versions. */
const GUARDED_RUNS = ["S14-guarded-1", "3ac8e8d/S66-guarded-1", "3ac8e8d/S67-guarded-1"];
const RUNS = [...UNGUARDED_RUNS, ...GUARDED_RUNS];
/** It ran the public class, whose commands change between versions. */
const COORDINATOR_RUN = "3ac8e8d/S25-coordinator-1";
const cwd = mkdtempSync(join(tmpdir(), "redlock-lab-released-"));
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

const pathOf = (name: string) => join(import.meta.dirname, "released", name);
const read = (name: string): unknown => JSON.parse(readFileSync(pathOf(name), "utf8"));
const recorded = (name: string) => read(`${name}/result.json`) as RunResult;
const verdictsOf = ({ checkers }: RunResult) =>
  Object.fromEntries(checkers.map(({ checker, expected, verdict }) => [checker, [expected, verdict.kind]]));

async function lab(command: string, names: readonly string[], expected = 0): Promise<unknown> {
  const { exitCode, out, err } = await inProcess([command, ...names.map(pathOf), "--json"], { cwd });
  expect(exitCode, err).toBe(expected);
  return JSON.parse(out);
}

test.each(UNGUARDED_RUNS)("%s replays with the same digest and verdicts", async (name) => {
  const { runs } = (await lab("replay", [name])) as LabReport;

  expect(runs.map(({ digest }) => digest)).toEqual([recorded(name).digest]);
  expect(runs.map(verdictsOf)).toMatchObject([verdictsOf(recorded(name))]);
});

test.each(GUARDED_RUNS)("%s replays with the same verdicts, and says that its history differs", async (name) => {
  const { runs } = (await lab("replay", [name])) as LabReport;

  expect(runs.map(verdictsOf)).toMatchObject([verdictsOf(recorded(name))]);
  expect(runs[0]!.notes).toEqual([expect.stringContaining("recorded another history")]);
});

test("a run of an earlier coordinator replays with the same verdicts, and says that its history differs", { tags: "extended" }, async () => {
  const { runs } = (await lab("replay", [COORDINATOR_RUN])) as LabReport;

  expect(runs.map(verdictsOf)).toMatchObject([verdictsOf(recorded(COORDINATOR_RUN))]);
  expect(runs[0]!.notes).toEqual([expect.stringContaining("0.1.0 recorded another history")]);
});

test("histories check with the same verdicts", async () => {
  const names = [...RUNS, COORDINATOR_RUN, "edc0cdc/S14-guarded-1"];
  const { runs } = (await lab("check", names)) as LabReport;

  expect(runs.map(verdictsOf)).toMatchObject(names.map(recorded).map(verdictsOf));
});

test("a clock jump that gave the coordinator of then two holders passes now, after other timings were tried", { tags: "extended" }, async () => {
  const { exitCode, out } = await inProcess(["replay", pathOf("3ac8e8d/explore-clock-jump-1")], { cwd });

  expect(exitCode, out).toBe(0);
  expect(out).toMatch(/different\s+timings/);
});

test.each([
  ["check", "3ac8e8d/explore-clock-jump-1"],
  ["check", "edc0cdc/explore-clock-jump-1"],
  ["replay", "edc0cdc/explore-clock-jump-1"],
])("%s of the counterexample %s gives the same verdicts", async (command, name) => {
  const { runs } = (await lab(command, [name], 1)) as LabReport;

  expect(runs.map(verdictsOf)).toMatchObject([verdictsOf(recorded(name))]);
  expect(runs[0]).toMatchObject({ diagnoses: [{ code: "clock-jump", kind: "limit", severity: "limit" }] });
});

test("shards merge into the whole exploration", async () => {
  const { question } = read("part-1/explore.json") as ExploreReport;

  expect(await lab("merge", ["part-1", "part-2"])).toMatchObject({
    question,
    tally: { scheduleCount: question.schedules },
    found: null,
  });
});

test("check prints the line and the skipped experiment that a run of 0.14.0 stored", async () => {
  const printed = async (name: string) => (await inProcess(["check", pathOf(`30f7e8d9/${name}`)], { cwd })).out;

  expect(await printed("explore-envelope-1")).toContain("bare-del.mjs:11");
  expect(await printed("chaos-service-1")).toMatch(/^Passed.*The lab did not test stepping down/);
});

test("a search of 0.14.0 keeps the rows of its probes", () => {
  const report = reportFromJson(read("30f7e8d9/search-table/explore.json"), "explore.json");

  expect(faultCells(searchSummary(report)).map(([, , advice]) => advice)).toEqual(
    expect.arrayContaining(["Missing safeguard: use appendfsync always", "Missing safeguard: renew at TTL/3 + retry"]),
  );
});
