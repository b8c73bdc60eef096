import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { packageFile } from "../../harness/execution/infra/paths.ts";
import { spawnNode } from "./redlock-lab.fixture.ts";

/** Runs the script behind `npm start` in a folder that is removed after the test. */
export async function startedOutput(env: Readonly<Record<string, string>> = {}) {
  const cwd = mkdtempSync(join(tmpdir(), "redlock-lab-start-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const { ended, text } = spawnNode([packageFile("scripts/start.js")], { cwd, env, limitMs: 180_000 });
  return { exitCode: await ended, out: text() };
}
