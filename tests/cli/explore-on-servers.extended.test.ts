/** `--backend local`: the search, and the replay of a schedule, on real servers. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { redlockLab } from "./redlock-lab.fixture.ts";
import { releaseTest } from "../sample.ts";

let cwd = "";

beforeAll(() => {
  cwd = mkdtempSync(join(tmpdir(), "redlock-lab-explore-"));
});
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

const ON_SERVERS = ["explore", "--backend", "local"];

describe("redlock-lab explore --backend local", () => {
  test("runs schedules on real servers and counts them", async () => {
    const { exitCode, out, err } = await redlockLab(
      [...ON_SERVERS, "--schedules", "2", "--concurrency", "2", "--json"],
      { cwd },
    );

    expect(exitCode, err).toBe(0);
    expect(JSON.parse(out)).toMatchObject({
      question: { backend: "local", schedules: 2 },
      tally: { scheduleCount: 2 },
      found: null,
    });
  });

  test.each([
    [["--exhaustive"], "redlock-lab: --exhaustive requires --backend simulated."],
    [["--shard", "1/2"], "redlock-lab: --shard requires --backend simulated."],
  ])("rejects %s", async (argv, sentence) => {
    const { exitCode, err } = await redlockLab([...ON_SERVERS, ...argv], { cwd });

    expect([exitCode, err.trim()]).toEqual([64, sentence]);
  });
});

releaseTest("replay --backend local repeats a simulated schedule on real servers", async () => {
  await redlockLab(["run", "S25", "--variant", "plain", "--out", "simulated"], { cwd });
  const { out } = await redlockLab(["replay", "simulated/S25-plain-1", "--backend", "local", "--json"], {
    cwd,
  });

  expect(JSON.parse(out)).toMatchObject({ runs: [{ backend: "local", outcome: "matched" }] });
});
