/** Without a Docker engine the lab prints one sentence and exits 70. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { mentioning } from "../../../src/message-facts.fixture.ts";
import { redlockLab } from "../../cli/redlock-lab.fixture.ts";

const NOWHERE = "unix:///nowhere/docker.sock";

let folder: string;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), "redlock-lab-no-engine-"));
});

afterAll(() => {
  rmSync(folder, { recursive: true });
});

const run = (...args: readonly string[]) => redlockLab(args, { cwd: folder, env: { DOCKER_HOST: NOWHERE } });

describe("without a Docker engine", () => {
  test("run says so in one sentence, and writes nothing", async () => {
    const { exitCode, out, err } = await run("run", "S01", "--backend", "docker", "--out", "out");

    expect({ exitCode, out }).toEqual({ exitCode: 70, out: "" });
    expect(err).toEqual(mentioning("redlock-lab:", "No Docker engine", NOWHERE, "DOCKER_HOST", "start it"));
  });

  test("chaos --image says so too", async () => {
    expect(await run("chaos", "--image", "shop:ci")).toMatchObject({
      exitCode: 70,
      err: mentioning("No Docker engine", "start it"),
    });
  });

  test("doctor shows one row for it, and fails only if it is required", async () => {
    const line =
      /^missing +Docker engine +only --backend docker needs it: No Docker engine\s+answers at .*$/m;

    expect(await run("doctor")).toMatchObject({ exitCode: 0, out: expect.stringMatching(line) });
    expect(await run("doctor", "--backend", "docker")).toMatchObject({
      exitCode: 70,
      out: expect.stringMatching(line),
    });
  });

  test("image options apply only to containers", async () => {
    expect(await run("run", "S01", "--redis-image", "mine")).toMatchObject({
      exitCode: 64,
      err: "redlock-lab: --redis-image and --toxiproxy-image are for --backend docker.\n",
    });
  });
});
