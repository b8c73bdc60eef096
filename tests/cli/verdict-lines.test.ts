/** The first and the last line of each command's report, and of its summary for CI. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { A, B, hold, LATE, QUIET_START } from "../../harness/modes/capture/capture.fixture.ts";
import type { Finding } from "../../harness/verdict/findings.ts";
import { inProcess } from "./in-process.fixture.ts";

const cwd = mkdtempSync(join(tmpdir(), "redlock-lab-verdict-"));
const mark = (atMs: number, lock: string, host: string): string =>
  `${JSON.stringify({ time: 1_800_000_000_000 + atMs, lock, resource: "orders", host })}\n`;

beforeAll(async () => {
  const files = {
    "good.txt": QUIET_START + hold(0, A, "a") + hold(100, B, "b"),
    "late.txt": QUIET_START + LATE,
    "idle.txt": QUIET_START,
    "app.log":
      mark(0, "enter", "a") + mark(1000, "enter", "b") + mark(5000, "leave", "a") + mark(6000, "leave", "b"),
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
  await inProcess("run S01 --out stored".split(" "), { cwd });
});
afterAll(() => rmSync(cwd, { recursive: true }));

test.each([
  [
    "run S14 --nodes 1",
    0,
    /^Passed .*4 runs passed and 1 was skipped\. 1 run .* meant to show, such as two holders/,
  ],
  ["run S14 --fail-on safeguard", 1, /^Failed .*two clients held the lock \(S14 plain\)\. 1 run failed/],
  ["run S25 --max-p99-ms 0", 4, /^Failed .*exceeds --max-p99-ms 0/],
  ["run S25 --max-recovery-ms 0", 2, /^Inconclusive .*no measurement for --max-recovery-ms/],
  ["replay stored/S01-plain-1", 0, /^Passed .*The scenario is meant to show this harm: Stale write accepted/],
  ["merge stored", 0, /^Passed .*3 runs passed/],
  ["explore --schedules 10 --threads 1", 0, /^Passed .*No bug found in textbook Redlock/],
  ["explore --allow clock-jump --threads 1", 1, /^Failed .*A jump of a server's clock expires a held key/],
  ["check stored/S01-fenced-1 --out page", 0, /^Passed .*rejected by token/],
  ["check app.log", 1, /^Failed .*Critical sections overlapped/],
  ["check good.txt", 0, /^Passed .*never shows two holders/],
  ["check late.txt", 1, /^Failed .*outlasted its lock/],
  ["check good.txt idle.txt", 2, /^Inconclusive .*No lock was found.*idle\.txt.*1 passed/],
  ["check good.txt --out good.txt/page", 64, /^Could not run .*could not be written/],
])(
  "%s opens and closes with the reason for exit code %i",
  { tags: "extended" },
  async (command, code, line) => {
    const summary = join(mkdtempSync(join(cwd, "step-")), "summary.md");
    const env = { GITHUB_ACTIONS: "true", GITHUB_STEP_SUMMARY: summary };
    const { exitCode, out } = await inProcess(command.split(" "), { cwd, env });
    const lines = out
      .replace(/^(Starting|At this pace).*/, "")
      .trim()
      .split("\n");
    const markdown = readFileSync(summary, "utf8").trim().split("\n");

    expect(exitCode).toBe(code);
    expect(lines[0]).toMatch(line);
    expect(lines[0]).toContain(`(exit code ${code})`);
    expect([lines.at(-1), markdown[0], markdown.at(-1)]).toEqual([
      lines[0],
      `**${lines[0]}**`,
      `**${lines[0]}**`,
    ]);
    expect(out).not.toMatch(/unexpected|not expected/i);
  },
);

test("only a run without fencing is advised to add it", async () => {
  const { out } = await inProcess("run S07 --variant plain,fenced --json".split(" "), { cwd });
  const { runs } = JSON.parse(out) as { runs: { diagnoses: Finding[] }[] };

  expect(runs.map(({ diagnoses }) => diagnoses[0]?.fix)).toEqual([
    expect.stringMatching(/^Slew .*fencing/),
    expect.stringMatching(/^Slew (?!.*fencing)/),
  ]);
});
