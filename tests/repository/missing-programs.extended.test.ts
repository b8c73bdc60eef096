/** What `npm test` does on a machine that lacks a program. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { packageFile, packageRoot } from "../../harness/execution/infra/paths.ts";
import { installAdvice } from "../missing-programs.ts";

const MISSING = (["redis-server", "toxiproxy-server"] as const).map((name) => ({
  name,
  reason: `${name} is not there`,
}));

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "redlock-lab-missing-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

function vitest(cwd: string, args: readonly string[], env: NodeJS.ProcessEnv = {}) {
  return spawnSync(process.execPath, [packageFile("node_modules/vitest/vitest.mjs"), "run", ...args], {
    cwd,
    env: { NO_COLOR: "1", ...env },
    encoding: "utf8",
  });
}

test("the core suite passes with Node.js alone, and ends by naming all that is missing", () => {
  const folder = temporaryFolder();
  const { status, stdout } = vitest(packageRoot(), ["local/clock-shim.test", "contract/lua-expressions"], {
    XDG_CACHE_HOME: folder,
    REDLOCK_LAB_SUITE: "core",
    REDLOCK_LAB_TEST_REPORT: join(folder, "report.json"),
  });
  const [, count] = /Tests +\d+ passed \| (\d+) skipped/.exec(stdout) ?? [];

  expect(status, stdout).toBe(0);
  expect(stdout).toContain(`Skipped ${count} test(s)`);
  expect(stdout).toMatch(/redis-server .*\n.*toxiproxy-server .*\n.*C compiler .*\nTo run them/);
});

test("only the error of a missing program skips a test", () => {
  const folder = temporaryFolder();
  const runner = packageFile("tests/suite-runner.ts");
  const config = { test: { globals: true, runner, provide: { missingReasons: ["no Redis"] } } };
  writeFileSync(join(folder, "vitest.config.mjs"), `export default ${JSON.stringify(config)}`);
  writeFileSync(
    join(folder, "a.test.js"),
    `for (const reason of ["no Redis", "no luck"]) describe(reason, () => {
      const start = () => { throw new Error(reason + ". To get it: wait"); };
      test("in the test", start);
      describe("before each", () => { beforeEach(start); test("t", () => {}); });
      describe("before all", () => { beforeAll(start); test("t", () => {}); });
      describe("after a failure", () => { afterEach(start); test("t", () => expect(1).toBe(2)); });
    });`,
  );

  expect([...new Set(vitest(folder, []).stderr.match(/(?<=FAIL +a\.test\.js > ).*/g))].toSorted()).toEqual([
    "no Redis > after a failure > t",
    "no luck > after a failure > t",
    "no luck > before all",
    "no luck > before each > t",
    "no luck > in the test",
  ]);
});

test.each([
  ["darwin", "", "brew install redis toxiproxy &&"],
  ["linux", "/usr/bin/dnf", "sudo dnf install valkey bash golang &&"],
  ["linux", "", "npm test: redis bash go\n"],
] as const)("on %s with %j, one line installs all that is missing", (platform, manager, line) => {
  expect(installAdvice(MISSING, { platform, hasFile: (path) => path === manager })).toContain(line);
});
