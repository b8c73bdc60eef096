/** `redlock-lab merge` on the shards of `run`. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { LabReport } from "../../harness/verdict/run-result.ts";
import { inProcess } from "./in-process.fixture.ts";

const cwd = mkdtempSync(join(tmpdir(), "redlock-lab-merge-"));
const lab = (line: string) => inProcess(line.split(" "), { cwd });
const stored = (folder: string) =>
  JSON.parse(readFileSync(join(cwd, folder, "result.json"), "utf8")) as LabReport;
const RUN = "run S01 S14 --fail-on limit --max-p99-ms 9000";

beforeAll(async () => {
  await lab(`${RUN} --out whole`);
  await lab(`${RUN} --shard 1/2 --out one`);
  await lab(`${RUN} --out two --shard=2/2 -q`);
  await lab(`${RUN} --seed 2 --shard 2/2 --out foreign`);
});
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

test("merged shards equal the whole run, and can be checked again", async () => {
  const essence = ({ runs, thresholds, exitCode }: LabReport) => ({
    runs: runs.map((run) => ({ ...run, durationMs: 0 })),
    thresholds,
    exitCode,
  });

  expect(await lab("merge two one --out merged")).toMatchObject({ exitCode: 1 });
  expect(essence(stored("merged"))).toEqual(essence(stored("whole")));
  expect(readFileSync(join(cwd, "merged", "junit.xml"), "utf8")).toContain(
    "merged/S14-plain-1/history.jsonl",
  );
  expect(await lab("check merged")).toMatchObject({ exitCode: 1, err: "" });
});

test.each([
  ["merge one", "Shard 2 of 2 is missing."],
  ["merge one one two", "Shard 1 is given twice"],
  ["merge one foreign", "run every shard with the same arguments"],
])("%s is refused", async (line, message) => {
  expect(await lab(line)).toMatchObject({ exitCode: 64, err: expect.stringContaining(message) });
});
