/** The short summary of a pass, in the terminal, in `summary.md` and on the page. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterAll, expect, test } from "vitest";
import { A, B, hold, QUIET_START } from "../../harness/modes/capture/capture.fixture.ts";
import type { Page } from "../../harness/report/html/page.ts";
import { inProcess } from "./in-process.fixture.ts";

const LABELS = ["Tested", "Survived", "Still open", "Not tested"];
const cwd = mkdtempSync(join(tmpdir(), "redlock-lab-summary-"));
afterAll(() => rmSync(cwd, { recursive: true }));

const mark = (atMs: number, lock: string, host: string): string =>
  `${JSON.stringify({ time: 1_800_000_000_000 + atMs, lock, resource: "orders", host })}\n`;
writeFileSync(join(cwd, "capture.txt"), QUIET_START + hold(0, A, "a") + hold(100, B, "b"));
writeFileSync(
  join(cwd, "app.log"),
  mark(0, "enter", "a") + mark(1000, "leave", "a") + mark(2000, "enter", "b") + mark(3000, "leave", "b"),
);

const labelsIn = (text: string): readonly string[] =>
  text.match(new RegExp(`(?<=^(\\| )?)(${LABELS.join("|")})(?=  | \\|)`, "gm")) ?? [];

function pageIn(folder: string): Page {
  const [, data = ""] =
    /id="data"[^>]*>"([^"]+)"/.exec(readFileSync(join(folder, "index.html"), "utf8")) ?? [];
  return JSON.parse(gunzipSync(Buffer.from(data, "base64")).toString()) as Page;
}

test.each(["run S01", "explore --schedules 10 --threads 1"])(
  "%s has the same table of faults in each report, and fits a screen",
  { tags: "extended" },
  async (command) => {
    const folder = mkdtempSync(join(cwd, "out-"));
    const env = { GITHUB_ACTIONS: "true", GITHUB_STEP_SUMMARY: `${folder}.md` };
    const { out } = await inProcess([...command.split(" "), "--out", folder], { cwd, env });
    const summary = out.slice(out.indexOf("Fault  "), out.indexOf("Results: ")).trimEnd().split("\n");
    const { faults: rows = [], runs, experiments = [] } = pageIn(folder);
    const printed = summary.slice(1, summary.indexOf("")).filter((line) => !/^(?: |or )/.test(line));

    expect(printed.map((line) => line.split(/ {2,}/).slice(1))).toEqual(
      rows.map(({ result, advice }) => [result, advice]),
    );
    expect(readFileSync(env.GITHUB_STEP_SUMMARY, "utf8")).toContain(
      `| ${rows[0]!.result} | ${rows[0]!.advice} |`,
    );
    const linked = rows.flatMap((row) => row.runs.map((run) => run.folder));
    expect([...runs, ...experiments].map(({ id }) => id)).toEqual(expect.arrayContaining(linked));
    expect(summary.length).toBeLessThanOrEqual(24);
    expect(Math.max(...summary.map(({ length }) => length))).toBeLessThanOrEqual(80);
  },
);

test.each([
  // No case harms this lock, so nothing is still open.
  ["run kleppmann --strategy redlock", ["Tested", "Survived", "Not tested"]],
  ["check capture.txt", LABELS],
  ["check app.log", LABELS],
])(
  "%s answers its questions in the same order in each report",
  { tags: "extended" },
  async (command, labels) => {
    const folder = mkdtempSync(join(cwd, "out-"));
    const env = { GITHUB_ACTIONS: "true", GITHUB_STEP_SUMMARY: `${folder}.md` };
    const { exitCode, out } = await inProcess([...command.split(" "), "--out", folder], { cwd, env });

    expect(exitCode, out).toBe(0);
    expect(labelsIn(out)).toEqual(labels);
    expect(labelsIn(readFileSync(env.GITHUB_STEP_SUMMARY, "utf8"))).toEqual(labels);
    expect(pageIn(folder).summary?.flatMap(([label]) => label || [])).toEqual(labels);
  },
);

test("for our own locks, a headline and the table of cases replace the summary", {
  tags: "extended",
}, async () => {
  const folder = mkdtempSync(join(cwd, "out-"));
  const { out } = await inProcess(["run", "kleppmann", "--out", folder], { cwd });
  const { tour, summary, verdicts } = pageIn(folder);
  await inProcess(["report", folder], { cwd });

  expect(out).toContain(`Passed (exit code 0): ${tour!.headline}`);
  expect([labelsIn(out), summary, verdicts]).toEqual([[], [], []]);
  expect(out.match(/^\d .*/gm)!.map((row) => row.split(/ {2,}/))).toEqual(tour!.overview.rows);
  expect(pageIn(folder)).toMatchObject({ tour, summary, verdicts });
});

test.each([
  ["5.0.0-beta.2", "--strategy redlock@5"],
  ["4.2.0", "--strategy redlock@4"],
  ["3.1.2", "--strategy ./my-lock.mjs"],
])("the built-in redlock says that it is not the installed redlock %s", async (version, remedy) => {
  const project = mkdtempSync(join(cwd, "project-"));
  const folder = join(project, "node_modules", "redlock");
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "package.json"), JSON.stringify({ name: "redlock", version }));
  writeFileSync(join(folder, "index.js"), "");
  const printed = async (place: string): Promise<string> =>
    (await inProcess("run S25 --strategy redlock".split(" "), { cwd: place })).out.replaceAll(/\s+/g, " ");

  expect(await printed(project)).toContain(`package redlock ${version} (to test it, use \`${remedy}`);
  expect(await printed(cwd)).toMatch(/^(?!.*installed).*Tested Textbook Redlock/);
});
