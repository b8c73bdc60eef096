/** `--fail-on` in `run` and `explore`, and replays of what they save. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import type { ExploreReport } from "../../harness/modes/explore/output/explore-report.ts";
import { inProcess } from "./in-process.fixture.ts";

const cwd = mkdtempSync(join(tmpdir(), "redlock-lab-fail-on-"));
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

const lab = (line: string) => inProcess(line.split(" "), { cwd });
const exitOf = async (line: string) => (await lab(line)).exitCode;

async function explore(options: string): Promise<ExploreReport> {
  return JSON.parse(
    (await lab(`explore --threads 1 --schedules 300 --json ${options}`)).out,
  ) as ExploreReport;
}

test("run fails on an expected violation of that kind or worse, and so do replay and check", async () => {
  expect(await exitOf("run S14 --variant plain --fail-on bug")).toBe(0);
  expect(await exitOf("run S14 --variant plain --fail-on safeguard --out strict")).toBe(1);
  expect(await exitOf("replay strict/S14-plain-1")).toBe(1);
  expect(await exitOf("check strict/S14-plain-1")).toBe(1);
});

test("explore goes on past a limit if only bugs fail", async () => {
  expect(await explore("--allow clock-jump")).toMatchObject({ exitCode: 1, found: { severity: "limit" } });
  expect(await explore("--allow clock-jump --fail-on bug")).toMatchObject({
    exitCode: 0,
    found: null,
    tally: { allowed: { "lease-overlap (a limit of the algorithm)": expect.any(Number) } },
  });
});

test("explore finds a missing safeguard on request, and its schedule replays", async () => {
  const { found } = await explore("--fail-on safeguard --out unfenced");

  expect(found).toMatchObject({ code: "stale-write", severity: "safeguard" });
  expect(await exitOf(`replay unfenced/${found!.folder}`)).toBe(1);
});

test("a saved schedule keeps its verdict under another name", async () => {
  const { found } = await explore("--strategy mutant:plain-del --out bug");
  const plan = JSON.parse(readFileSync(join(cwd, "bug", found!.folder, "schedule.json"), "utf8")) as object;
  const replay = (change: object) => {
    writeFileSync(join(cwd, "renamed.json"), JSON.stringify({ ...plan, scenario: "mine", ...change }));
    return exitOf("replay renamed.json");
  };

  expect(await replay({})).toBe(1);
  expect(await replay({ strategy: "redlock" })).not.toBe(1);
});

test("run points to the strategy coordinator when it has simulated only the core", async () => {
  expect((await lab("run S25 --variant plain")).out).toContain("--strategy coordinator");
});
