import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import type { Backend } from "../../harness/execution/backends/backend.ts";
import { fakeContext } from "../../harness/cli/cli-context.fixture.ts";
import type * as ProcessContext from "../../harness/cli/process-context.ts";
import type * as Start from "../../harness/cli/start/start.ts";
import { startedOutput } from "./start.fixture.ts";

test("without servers, it simulates the cases and says how to get the servers", async () => {
  const { exitCode, out } = await startedOutput({ REDIS_SERVER: "/no/redis-server" });

  expect(exitCode, out).toBe(0);
  expect(out).toMatch(/W1 wakes up.*rejects W1's token 1,.*cases, in simulation.*Is Redlock worth/s);
  expect(out).toMatch(/Clock jump +2 holders, data damaged +1 holder +Fencing: data safe/);
  const hasBash = spawnSync("bash", ["--version"]).status === 0;
  expect(/only simulated.*\n(.*)/.exec(out)?.[1]).toContain(hasBash ? "REDIS_SERVER names" : "needs Bash");
  expect(out).not.toContain("five real");
  expect(existsSync(fileURLToPath(/file:\S+/.exec(out)![0]))).toBe(true);
});

test("a case that the real servers cannot run is simulated, and marked", { tags: "extended" }, async () => {
  const load = (path: string): unknown => createRequire(import.meta.url)(`../../dist/harness/cli/${path}.js`);
  const { lab } = (load("process-context") as typeof ProcessContext).processContext();
  const simulated = await lab.createBackend("simulated", {});
  const macOs: Backend = {
    ...simulated,
    name: "local",
    whyNot: ({ faults }) =>
      faults.some(({ fault }) => fault.kind.includes("clock")) ? "clock faults need Linux" : undefined,
  };
  const context = fakeContext([], {
    ...lab,
    createBackend: (name) => Promise.resolve(name === "local" ? macOs : simulated),
  });
  const [before, cwd] = [process.cwd(), mkdtempSync(join(tmpdir(), "redlock-lab-start-"))];
  process.chdir(cwd);
  onTestFinished(() => {
    process.chdir(before);
    rmSync(cwd, { recursive: true });
  });

  expect(await (load("start/start") as typeof Start).start(() => undefined, context)).toBe(0);
  const { out } = context.printed;
  expect(out).toMatch(/Clock jump\* +2 holders, data damaged +1 holder +Fencing: data safe/);
  expect(out.match(/\w\* /g)).toHaveLength(2);
  expect(out).toMatch(/Paused holder +data damaged/);
  expect(out).toMatch(/\* Simulated\. .*clock faults need Linux/);
  expect(out).not.toContain("skipped");
  expect(out).toMatch(/evaluate --from.*file:.*lab playground\n.*explore --strategy \S+\n$/s);
  expect(out).not.toMatch(/stored run|Extra servers/);
  expect(out.split("\n").filter((line) => line.length > 80 && !/file:|npx/.test(line))).toEqual([]);
});
