/** Asks Vitest itself which files each suite runs. */
import { execFileSync } from "node:child_process";
import { expect, onTestFinished, test, vi } from "vitest";
import { packageRoot } from "../../harness/execution/infra/paths.ts";
import { OTHER_SERVERS, optionalProgram } from "../servers/other-servers.ts";

function outputLines(program: string, args: readonly string[], variables: NodeJS.ProcessEnv = {}): string[] {
  const env = { ...process.env, NO_COLOR: "1", ...variables };
  return execFileSync(program, args, { cwd: packageRoot(), env, encoding: "utf8" }).trim().split("\n");
}

test("every test file runs in either the core or the release suite, apart from the repeats on other servers and clients", () => {
  const list = ["node_modules/vitest/vitest.mjs", "list", "--filesOnly"];
  const core = outputLines(process.execPath, list, { REDLOCK_LAB_SUITE: "core" });
  const release = outputLines(process.execPath, list, { REDLOCK_LAB_SUITE: "release" }).filter(
    (line) => ![...OTHER_SERVERS, { name: "ioredis-5" }].some(({ name }) => line.startsWith(`[${name}]`)),
  );
  // The examples are projects of their own, which tests/package runs.
  const all = outputLines("git", ["ls-files", "-co", "--exclude-standard", "*.test.ts", ":!examples"]);

  expect([...core, ...release].map((line) => line.replace(/^\[.*?\] /, "")).toSorted()).toEqual(
    all.toSorted(),
  );
});

test("the core suite cannot use an optional server", () => {
  vi.stubEnv("REDLOCK_LAB_SUITE", "core");
  onTestFinished(() => void vi.unstubAllEnvs());

  expect(() => optionalProgram("postgres")).toThrow("*.extended.test.ts");
});
