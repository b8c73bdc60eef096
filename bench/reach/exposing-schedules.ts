/** For each planted bug of a file, a schedule that exposes it. The tests replay these, which is quicker than a search. */
import { readFileSync, writeFileSync } from "node:fs";
import { z } from "zod";
import { planFromJson } from "../../harness/model/plan/plan-from-json.ts";
import type { RunPlan } from "../../harness/model/plan/run-plan.ts";

const LINE = z.tuple([z.string(), z.unknown()]);

const fileFor = (bugsFile: string): string => `${bugsFile.replace(/\.json$/, "")}.schedules.jsonl`;

export function storeSchedules(
  bugsFile: string,
  schedules: readonly (readonly [id: string, RunPlan])[],
): void {
  writeFileSync(fileFor(bugsFile), schedules.map((line) => `${JSON.stringify(line)}\n`).join(""));
}

export function storedSchedules(bugsFile: string): ReadonlyMap<string, RunPlan> {
  const file = fileFor(bugsFile);
  const lines = readFileSync(file, "utf8").trim().split("\n");
  return new Map(
    lines.map((line) => LINE.parse(JSON.parse(line))).map(([id, plan]) => [id, planFromJson(plan, file)]),
  );
}
