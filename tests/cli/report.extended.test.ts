/** Every command writes its HTML report, and `report` builds the same one from the stored files. */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterAll, expect, test } from "vitest";
import type { EvaluationPage } from "../../harness/modes/evaluate/output/page.ts";
import { inProcess } from "./in-process.fixture.ts";
import { releaseTest } from "../sample.ts";

const cwd = mkdtempSync(join(tmpdir(), "redlock-lab-report-"));
cpSync(join(import.meta.dirname, "released"), join(cwd, "released"), { recursive: true });
afterAll(() => rmSync(cwd, { recursive: true }));

const lab = (command: string) => inProcess(command.split(" "), { cwd });

async function pageFrom(command: string, folder: string): Promise<EvaluationPage> {
  const { out, err } = await lab(`${command} --out ${folder}`);
  expect(command.includes("--json") ? err : out, err).toContain(`${folder}/index.html\n`);
  const [, data] = /id="data">"(.*?)"/.exec(readFileSync(join(cwd, folder, "index.html"), "utf8"))!;
  return JSON.parse(gunzipSync(Buffer.from(data!, "base64")).toString()) as EvaluationPage;
}

const timelines = ({ runs }: EvaluationPage): number => runs.filter(({ timeline }) => timeline).length;

releaseTest("the catalogue's page has every timeline, is under 5 MB, and can be rebuilt", async () => {
  const page = await pageFrom("run --max-p99-ms 1m", "all");

  expect(timelines(page)).toBeGreaterThan(150);
  expect(page.runs.filter(({ timeline, outcome }) => !timeline && outcome !== "skipped")).toEqual([]);
  expect(statSync(join(cwd, "all/index.html")).size).toBeLessThan(5_000_000);
  expect(await pageFrom("report all", "again")).toEqual(page);
});

releaseTest("an evaluation has a timeline per cell, and curves that add up to its availability", async () => {
  const page = await pageFrom(
    "evaluate --candidates single,redlock-3 --faults server-killed --trials 2",
    "evaluation",
  );
  const cells = page.candidates.flatMap((candidate) => candidate.cells);

  expect(timelines(page)).toBe(2);
  expect(page.runs.map(({ id }) => id)).toEqual(cells.map(({ folder }) => folder));
  for (const { steps, availability } of cells) {
    const upMs = steps.reduce(
      (sum, [ms, share], index) => sum + share * ((steps[index + 1]?.[0] ?? ms) - ms),
      0,
    );
    expect(upMs / steps.at(-1)![0]).toBeCloseTo(availability!.mean, 5);
  }
  expect(await pageFrom("report evaluation", "again")).toEqual(page);
});

test("every broken cell of the shipped evaluation has a timeline, and its command runs that cell", async () => {
  const { candidates, runs } = await pageFrom("evaluate --from", "shipped");
  const broken = candidates
    .flatMap(({ cells }) => cells)
    .filter(({ safety }) => safety === "two-holders" || safety === "damage");

  expect(broken.length).toBeGreaterThan(40);
  expect(broken.filter(({ folder }) => !runs.some(({ id, timeline }) => id === folder && timeline))).toEqual(
    [],
  );

  const { command, fault } = broken[0]!;
  const again = await pageFrom(
    `${command.replace(/^.*redlock-lab /, "")} --backend simulated --trials 1`,
    "cell",
  );
  expect(again.candidates).toMatchObject([{ name: "single", cells: [{ fault, safety: "two-holders" }] }]);
});

test.each([
  ["replay released/S14-plain-1 --json", 1],
  ["check released/S14-plain-1 --json", 1],
  ["explore --allow clock-jump --threads 1", 1],
  ["explore --exhaustive --faults 0 --messages 0 --threads 1 --seconds 1", 0],
  ["merge released/part-1 released/part-2", 0],
  ["report released", 4],
  ["report released/S35-replicated-1", 1],
  ["report released/part-1", 0],
])("%s writes a page with %i timelines", async (command, count) => {
  expect(timelines(await pageFrom(command, command.replaceAll(/\W/g, "")))).toBe(count);
});

test("a missing or damaged history costs only its own timeline", async () => {
  cpSync(join(cwd, "released"), join(cwd, "damaged"), { recursive: true });
  rmSync(join(cwd, "damaged/S01-fenced-1/history.jsonl"));
  writeFileSync(join(cwd, "damaged/S14-plain-1/history.jsonl"), "{");
  const page = await pageFrom("report damaged", "damaged");

  expect(timelines(page)).toBe(2);
  expect(page.runs.filter(({ notice }) => notice).map(({ id }) => id)).toEqual([
    "S01-fenced-1",
    "S14-plain-1",
  ]);
});

test("report refuses a folder without valid results", async () => {
  for (const folder of ["empty", "foreign"]) mkdirSync(join(cwd, folder));
  writeFileSync(join(cwd, "foreign/result.json"), "{}");

  for (const folder of ["absent", "empty", "foreign"]) {
    expect(await lab(`report ${folder}`)).toEqual({
      exitCode: 64,
      out: "",
      err: expect.stringContaining(folder),
    });
  }
});

test("a damaged schedule or result leaves the other files readable", async () => {
  cpSync(join(cwd, "released"), join(cwd, "cut"), { recursive: true });
  writeFileSync(join(cwd, "cut/S01-fenced-1/schedule.json"), "{");
  writeFileSync(join(cwd, "cut/S14-plain-1/result.json"), "{");
  const page = await pageFrom("report cut", "cut");

  expect(timelines(page)).toBe(3);
  expect(page.runs[0]!.notice).toContain("schedule.json");
  expect(page.verdicts).toEqual([{ status: "unknown", text: expect.stringContaining("S14-plain-1") }]);
});

test("the user's own index.html is kept", async () => {
  mkdirSync(join(cwd, "site"));
  writeFileSync(join(cwd, "site/index.html"), "mine");
  const { exitCode, out } = await lab("run S07 --out site");

  expect(readFileSync(join(cwd, "site/index.html"), "utf8")).toBe("mine");
  expect(exitCode).toBe(0);
  expect(out).toContain("site/redlock-lab-report.html");
  expect(statSync(join(cwd, "site/redlock-lab-report.html")).size).toBeGreaterThan(0);
});
