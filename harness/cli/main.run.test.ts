/** `run` on our coordinator, in simulation. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { SCENARIOS } from "../../scenarios/index.ts";
import { fakeContext } from "./cli-context.fixture.ts";
import { main } from "./main.ts";
import type { Backend } from "../execution/backends/backend.ts";
import { createBackend } from "../execution/create-backend.ts";
import { runLab } from "../runner/run-lab.ts";
import { runsPage } from "../report/html/page.ts";
import { readStoredIndex } from "../report/results/stored-results.ts";

const folder = mkdtempSync(join(tmpdir(), "redlock-lab-run-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const stored = (name: string): string => readFileSync(join(folder, name), "utf8");

async function run(command: string, changes: Partial<Backend> = {}) {
  const backend = { ...(await createBackend("simulated", {})), ...changes };
  const context = fakeContext([], {
    scenarios: SCENARIOS,
    createBackend: () => Promise.resolve(backend),
    runLab,
  });
  const exitCode = await main(["run", ...command.split(" "), "--out", folder], context);
  const { out } = context.printed;
  return { exitCode, out, flowing: out.replaceAll(/\s+/g, " "), last: out.trimEnd().split("\n").at(-1) };
}

test("the coordinator runs all of Kleppmann's cases", { timeout: 60_000 }, async () => {
  const { exitCode, out } = await run("kleppmann --strategy coordinator");

  expect(out).toMatch(/^6 Paused acquire +1 holder +passed/m);
  expect(out).not.toMatch(/not tested|undecided|no verdict/);
  expect(exitCode).toBe(0);
  const { runs } = readStoredIndex(folder);
  expect(runs.map(({ plan }) => plan?.settings.restartGuard)).toEqual(Array(9).fill(true));
  expect(stored("summary.md")).toContain("| 3 Clock jump | 1 holder (S07-coordinator-1) |");
  expect(stored("summary.md")).not.toMatch(/two clients held/);
});

test("the coordinator's own tokens hold where counters on the nodes fail", async () => {
  const { exitCode } = await run("S39 --variant forgetful-quorum");
  const [{ plan, checkers }] = readStoredIndex(folder).runs;

  expect(plan).toMatchObject({ strategy: "coordinator", settings: { tokenSource: "quorum" } });
  expect(checkers).toContainEqual(expect.objectContaining({ checker: "tokens", verdict: { kind: "valid" } }));
  expect(exitCode).toBe(0);
});

test("a run of the coordinator with its guard off says so, and fills no row about the lock", async () => {
  const junit = `--junit ${join(folder, "junit.xml")}`;
  const { out, flowing, last } = await run(
    `S07 --variant plain,guarded-jump --strategy coordinator ${junit}`,
  );

  expect(out).toMatch(/^S07 plain \(guard off\): .*two clients/m);
  expect(out).toMatch(/^S07 guarded-jump: Mutual exclusion held/m);
  expect(out).not.toMatch(/ {2}two holders {2}/);
  expect(flowing).toMatch(/Safe .*clock jump.*Tested Our coordinator, .*leaves out the results of 1 run/);
  expect(last).toContain("The restart guard, which also watches the clocks, was off in 1 run.");
  expect(stored("summary.md")).toContain("| S07 | plain (guard off) |");
  expect(stored("junit.xml").match(/our coordinator without its restart guard/g)).toHaveLength(1);
  expect(runsPage(readStoredIndex(folder)).runs.map(({ name }) => name)).toEqual([
    "plain (guard off)",
    "guarded-jump",
  ]);
});

test("if each run had the guard off, the summary is about that lock", async () => {
  const { flowing } = await run("S07 --variant plain --strategy coordinator");

  expect(flowing).toContain("Tested Our coordinator without its restart guard, in 1 run");
});

test("a run of the coordinator's column can be replayed by its name", async () => {
  expect((await run("S07 --variant coordinator")).flowing).toContain("Tested Our coordinator, in 1 run");
});

test.each(["kleppmann", "kleppmann --strategy redlock"])(
  "%s exits with 2 if a case has no verdict",
  async (command) => {
    const { exitCode, last } = await run(command, {
      whyNot: ({ scenario }) => (scenario === "S07" ? "its clocks cannot jump." : undefined),
    });

    expect(last).toMatch(/^Inconclusive \(exit code 2\): There is no verdict on case 3\./);
    expect(exitCode).toBe(2);
  },
);

test("a case that the user has left out needs no verdict", async () => {
  expect(await run("kleppmann --strategy redlock --variant patient")).toMatchObject({ exitCode: 0 });
});

test("a run says if the scenario turned off the guard that would have saved it", async () => {
  const notesOf = async (command: string) => (await run(`${command} --strategy coordinator`)).flowing;

  expect(await notesOf("S14 --variant plain")).toMatch(/scenario turned off.*guard.*restartGuard: true/);
  expect(await notesOf("S14 --variant guarded")).not.toContain("turned off");
  expect(await notesOf("S01 --variant plain")).not.toContain("turned off");
}, 60_000);
