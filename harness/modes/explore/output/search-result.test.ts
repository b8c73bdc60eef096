import type { Summary } from "../../../report/summary/summary.ts";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { githubAnnotations } from "../../../report/ci/github.ts";
import { junitXml } from "../../../report/ci/junit.ts";
import { concludedMarkdown } from "../../../report/conclusion.ts";
import { ResultsFolder } from "../../../report/results/results-folder.ts";
import { EXPLORE_SCHEMA, type ExploreReport } from "./explore-report.ts";
import { exploreResult } from "./search-result.ts";

const CLEAN: ExploreReport = {
  schema: EXPLORE_SCHEMA,
  command: "redlock-lab explore --schedules 100",
  question: { labVersion: "1", seed: "1", schedules: 100, allow: [], strategy: "redlock", faultsMax: 3 },
  shards: [{ number: 1, count: 1 }],
  durationMs: 1500,
  interrupted: false,
  tally: { scheduleCount: 100, vacuousCount: 0, faults: {}, failedIndex: undefined },
  found: null,
  exitCode: 0,
};
const FOUND: ExploreReport = {
  ...CLEAN,
  exitCode: 1,
  found: {
    index: 7,
    kind: "unsafe",
    checker: "declared",
    digest: "0",
    isDeterministic: true,
    faults: { before: 3, after: 1 },
    triesCount: 9,
    story: ["C forgot the key at 100 because its clock jumped", "W2 took C, D, E at 115"],
    folder: "found-1",
    replay: "redlock-lab replay out/found-1 --backend simulated",
  },
};

const out = mkdtempSync(join(tmpdir(), "redlock-lab-search-"));
afterAll(() => rmSync(out, { recursive: true }));

function verdictOf(report: ExploreReport) {
  const folder = new ResultsFolder({ out }, { version: "1", nowMs: () => 0 });
  return exploreResult(report, { folder, options: {}, nowMs: 1500 }).verdict!;
}

const searchJunit = (report: ExploreReport) => junitXml(verdictOf(report).cases, verdictOf(report).startedAt);
const searchAnnotations = (report: ExploreReport) => githubAnnotations(verdictOf(report).cases);
const searchSummary = (report: ExploreReport) =>
  concludedMarkdown({ ...verdictOf(report), exitCode: report.exitCode }, verdictOf(report).details);

const resultsIn = ({ faults = [] }: Summary) =>
  Object.fromEntries(faults.map(({ fault, result, advice }) => [fault, `${result}: ${advice}`]));

describe("a search that found nothing", () => {
  test("has survived only the situations that met a lock, and says when holders overlapped", () => {
    const situations = {
      "cut-link": { met: 9, harmed: 2, harms: { "long-pause": 2 } },
      "server-crash": { met: 4, harmed: 0 },
      "long-pause": { met: 5, harmed: 4, harms: { alone: 4 } },
      "empty-restart": { met: 3, harmed: 1 },
    };
    const exposure = { situations, overlapCount: 6, nodeCounts: [3, 5], ttlsMs: [1000, 1000] } as const;
    const { summary } = verdictOf({ ...CLEAN, tally: { ...CLEAN.tally, exposure } });

    expect(summary.tested.join()).toContain("100 schedules of faults on 3 to 5 simulated Redis servers");
    expect(resultsIn(summary)).toMatchObject({
      "Pause or work over 1 s": "two holders: Limit of every lease: use fencing tokens",
      "Connection is cut": "no new harm: Harmless without a late holder",
      "Redis is down": "safe: ",
      // Up to 0.13.0, a result does not say how a fault took part in the harm.
      "Redis restarts empty": "check fails: For the evidence, open the report",
      Failover: "not tested: Add --allow failover",
    });
    expect(summary.open.join()).toContain("seen in 6 schedules");
    expect(summary.faults?.map(({ result }) => result).join()).toMatch(/^two holders,check.*safe,not tested/);
  });

  test("names a fault of --allow that no schedule tested in its verdict", () => {
    const situations = { "clock-jump": { met: 1, harmed: 0 } };
    const exposure = { situations, overlapCount: 0, nodeCounts: [3, 3], ttlsMs: [1000, 1000] } as const;
    const question = { ...CLEAN.question, allow: ["clock-jump", "fail-over"] } as const;

    expect(verdictOf({ ...CLEAN, question, tally: { ...CLEAN.tally, exposure } }).reason).toMatch(
      /^No bug found .* No schedule tested --allow failover\.$/,
    );
  });

  test.each([
    ["missing-undo", 0, "Scripts are flushed", "a failed acquire leaves a key"],
    ["unbounded-wait", 0, "Scripts are flushed", "a call waits"],
    ["missing-release", 1, "Redis is slow", "releases fail after Redis has lost its scripts"],
  ])("has not survived the fault that showed %s", (code, harmed, survived, open) => {
    const situations = { "slow-link": { met: 1, harmed: 0 }, "lost-scripts": { met: 1, harmed } };
    const probed = { situations, overlapCount: 0, nodeCounts: [1, 1], ttlsMs: [1000, 1000] } as const;
    const { summary } = verdictOf({
      ...CLEAN,
      tally: { ...CLEAN.tally, exposure: { ...probed, situations: {} } },
      probed,
      safeguards: [{ ...FOUND.found!, cause: { code, cause: "", fix: "", severity: "safeguard" } }],
    });

    expect(summary.faults?.filter(({ result }) => result === "safe")).toMatchObject([{ fault: survived }]);
    expect(summary.open.join()).toContain(open);
  });

  test("says in plain words what real servers left out", () => {
    const { summary } = verdictOf({
      ...CLEAN,
      question: { ...CLEAN.question, backend: "local" },
      targeted: { scenarios: [], untried: ["S58", "S01"], generatedCount: 2 },
      dropped: { "back-up-node": 1, "deployment.behind": 1 },
    });

    expect(summary.untested.join()).toMatch(/S01 and S58.*restored backups and servers behind Sentinels/);
  });

  test("is a passed JUnit test case, without an annotation", () => {
    expect(searchJunit(CLEAN)).toContain('tests="1" failures="0" errors="0"');
    expect(searchAnnotations(CLEAN)).toEqual([]);
    expect(searchSummary(CLEAN)).toMatch(/^\*\*Passed .*No bug found[^]*^ {4}100 schedules/m);
  });
});

describe("a search that found something", () => {
  test("is a failure with the checker, the causes and the replay command", () => {
    const xml = searchJunit(FOUND);
    expect(xml).toContain(
      '<failure message="C forgot the key at 100 because its clock jumped" type="declared">',
    );
    expect(xml).toContain("W2 took C, D, E at 115\nredlock-lab replay out/found-1 --backend simulated");
  });

  test("is one error annotation", () => {
    expect(searchAnnotations(FOUND)).toEqual([
      "::error title=redlock-lab%3A declared broken by a schedule::C forgot the key at 100 because its clock jumped" +
        "%0AW2 took C, D, E at 115%0Aredlock-lab replay out/found-1 --backend simulated",
    ]);
  });
});

test("an inconclusive search is a JUnit error and a warning", () => {
  const vacuous = { ...CLEAN, exitCode: 2 };
  expect(searchJunit(vacuous)).toContain('failures="0" errors="1"');
  expect(searchAnnotations(vacuous)).toHaveLength(1);
  expect(searchAnnotations(vacuous)[0]).toMatch(/^::warning title=redlock-lab%3A 100 schedules/);
});
