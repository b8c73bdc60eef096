import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startedOutput } from "../cli/start.fixture.ts";
import { releaseTest } from "../sample.ts";

test("npm start shows each case of the article and its fix on real servers, on one screen", async () => {
  const { exitCode, out } = await startedOutput();
  const lines = out.trimEnd().split("\n");

  expect(exitCode, out).toBe(0);
  expect(out).toContain("on five real Redis masters");
  const rows = lines.filter((line) => /^\d /.test(line)).map((line) => line.split(/ {2,}/).slice(1));
  expect(rows.map(([textbook]) => textbook?.split(",")[0]).join()).toBe(
    "data damaged,data damaged,2 holders,1 holder,2 holders,1 holder,1 holder",
  );
  expect(rows.slice(2).map(([, coordinator]) => coordinator)).toEqual(Array(5).fill("1 holder"));
  expect(lines.filter((line) => / {2}(Fencing: data safe|No \w+: 2 holders)$/.test(line))).toHaveLength(7);
  expect(lines.length).toBeLessThanOrEqual(40);
  expect(lines.slice(-24).filter((line) => /^\d /.test(line))).toHaveLength(7);
  expect(lines.filter((line) => line.length > 80 && !line.includes("file:"))).toEqual([]);
  expect(lines.at(-5)).toMatch(/file:.*index\.html$/);
});

releaseTest(
  "if the servers do not start, npm start gives the reason and ends with its exit code",
  async () => {
    const folder = mkdtempSync(join(tmpdir(), "redlock-lab-broken-redis-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const program = join(folder, "redis-server");
    const script =
      '[ "$1" = --version ] && exec echo "Redis server v=7.2.0 malloc=libc"\necho "no-memory"; exit 1';
    writeFileSync(program, `#!/bin/sh\n${script}\n`, { mode: 0o755 });

    const { exitCode, out } = await startedOutput({ REDIS_SERVER: program });

    expect(exitCode, out).toBe(70);
    expect(out).toMatch(/S01 plain: Could not run.*no-memory/s);
    expect(out.trimEnd().split("\n").at(-1)).toMatch(/^Could not run \(exit code 70\): /);
  },
);
