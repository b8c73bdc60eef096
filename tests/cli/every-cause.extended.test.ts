/** `explore` and `run` report each cause in a user's lock once. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import type { ExploreReport } from "../../harness/modes/explore/output/explore-report.ts";
import { type LockName, useLocks } from "../locks/modules.fixture.ts";
import { redlockLab, withoutCode } from "./redlock-lab.fixture.ts";
import { releaseTest, sample } from "../sample.ts";

const cwd = mkdtempSync(join(tmpdir(), "redlock-lab-causes-"));
afterAll(() => rmSync(cwd, { recursive: true, force: true }));
const moduleOf = useLocks();

async function reportOf(...argv: string[]) {
  const { exitCode, out, err } = await redlockLab([...argv, "--json"], { cwd });
  const report: ExploreReport = JSON.parse(out);
  const codes = (found: ExploreReport["findings"]) => found?.map(({ cause }) => cause?.code);
  return { exitCode, err, report, findings: codes(report.findings), safeguards: codes(report.safeguards) };
}

const explore = (name: LockName, ...more: string[]) =>
  reportOf("explore", "--strategy", moduleOf(name), "--schedules", "20", "--threads", "1", ...more);

test("explore detects one server, and reports two bugs with a schedule for each", async () => {
  const { exitCode, report, findings } = await explore("two-bugs");

  expect({ exitCode, findings: findings?.toSorted() }).toEqual({
    exitCode: 1,
    findings: ["unchecked-delete", "wrong-expiry"],
  });
  expect(report.question.nodeCount).toBe(1);
  expect(report.found).toEqual(report.findings?.[0]);
  for (const { replay, cause } of report.findings ?? []) {
    const replayed = await redlockLab([...replay.split(" ").slice(3), "--json"], { cwd });
    expect(replayed.exitCode).toBe(1);
    expect(JSON.parse(replayed.out)).toMatchObject({
      runs: [{ diagnoses: expect.arrayContaining([expect.objectContaining({ code: cause?.code })]) }],
    });
  }
});

releaseTest("--first stops at the first finding", async () => {
  const { exitCode, report } = await explore("two-bugs", "--nodes", "1", "--first");

  expect({ exitCode, count: report.tally.scheduleCount }).toEqual({
    exitCode: 1,
    count: report.found!.index + 1,
  });
});

releaseTest("missing safeguards fail the search only with --fail-on safeguard", async () => {
  const lenient = await explore("plain", "--nodes", "1");
  const strict = await explore("plain", "--nodes", "1", "--schedules", "1", "--fail-on", "safeguard");

  expect(lenient).toMatchObject({
    exitCode: 0,
    findings: [],
    safeguards: expect.arrayContaining(["restarted-empty"]),
  });
  expect(strict).toMatchObject({
    exitCode: 1,
    findings: expect.arrayContaining(lenient.safeguards!),
    safeguards: [],
  });
});

releaseTest("merge keeps one finding for each cause of all shards", async () => {
  for (const number of [1, 2])
    await explore(
      "two-bugs",
      "--nodes",
      "1",
      "--schedules",
      "115",
      "--shard",
      `${number}/2`,
      "--out",
      `part-${number}`,
    );
  const { exitCode, findings, report } = await reportOf("merge", "part-1", "part-2");

  expect({ exitCode, findings: findings?.toSorted() }).toEqual({
    exitCode: 1,
    findings: ["unchecked-delete", "wrong-expiry"],
  });
  expect(new Set(report.findings?.map(({ folder }) => folder)).size).toBe(2);
});

test.each<[LockName, number]>(
  sample(
    ["shared-owner"],
    [
      ["shared-owner", 1],
      ["quorum", 0],
      ["watchdog", 0],
      ["plain", 0],
    ],
  ),
)("run --fail-on bug of %s exits %i and fits on one screen", async (name, code) => {
  const { exitCode, out } = await redlockLab(
    ["run", "--strategy", moduleOf(name), "--fail-on", "bug", "--quiet"],
    { cwd },
  );

  expect(exitCode, out).toBe(code);
  expect(withoutCode(out).split("\n").length).toBeLessThan(40);
  expect(out.match(/^Bug: .*\(shared-owner\)$/gm) ?? []).toHaveLength(code);
});
