import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { formatHistory } from "../model/history/jsonl.ts";
import { indexJson, runJson } from "../report/results/json.ts";
import { s01Result } from "../verdict/run-result.fixture.ts";
import { fakeContext } from "./cli-context.fixture.ts";
import { main } from "./main.ts";

let folder = "";

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), "redlock-lab-files-"));
  const run = s01Result({ fenced: true });
  const { header, events } = run;
  if (header === undefined) throw new Error("The run of the fixture has a history.");
  const write = (name: string, text: string) => writeFileSync(join(folder, name), text);
  write("history.jsonl", formatHistory({ header, events }));
  write("schedule.json", JSON.stringify(run.plan, undefined, 2));
  write("run.json", runJson(run, { labVersion: "1.2.3" }));
  const report = {
    version: 1,
    command: "",
    startedAt: "",
    durationMs: 0,
    exitCode: 0,
    interrupted: false,
  } as const;
  write("index.json", indexJson({ ...report, runs: [run], thresholds: [] }));
  write("explore.json", '{\n  "schema": "redlock-lab/explore/1"\n}\n');
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const SCHEDULE = "is a schedule, which `redlock-lab replay` reads.";
const HISTORY = "is a history, which `redlock-lab check` reads;";
const RUN = "is the result of a run; `redlock-lab check` and `replay` take its folder.";
const INDEX = "is the index of several runs;";
const EXPLORE = "is the report of an exploration, which `redlock-lab merge`";

test.each([
  ["check", "schedule.json", SCHEDULE],
  ["check", "run.json", RUN],
  ["check", "index.json", INDEX],
  ["check", "explore.json", EXPLORE],
  ["replay", "history.jsonl", HISTORY],
  ["replay", "run.json", RUN],
  ["replay", "explore.json", EXPLORE],
  ["merge", "schedule.json", SCHEDULE],
  ["merge", "index.json", INDEX],
  ["run", "schedule.json", SCHEDULE],
  ["run", "history.jsonl", HISTORY],
  ["run", "", SCHEDULE],
])("%s identifies %j and names the right command", async (command, name, sentence) => {
  const context = fakeContext();
  const file = join(folder, name);

  expect(await main([command, file], context)).toBe(64);
  expect(context.printed).toEqual({
    out: "",
    err: expect.stringContaining(`redlock-lab: ${file} ${sentence}`),
  });
});
