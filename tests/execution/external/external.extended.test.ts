/** The command line on external servers: `--backend external`. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { createExternalBackend } from "../../../harness/index.ts";
import { cutLink, pause, useLab } from "../../../harness/testkit/vitest.ts";
import { redlockLab, eventually, type LabProcess, startLab } from "../../cli/redlock-lab.fixture.ts";
import { type ExternalCluster, startExternalCluster } from "./external-cluster.fixture.ts";
import { releaseTest } from "../../sample.ts";

let external: ExternalCluster;
let cwd = "";
let lab: LabProcess | undefined;

beforeAll(async () => {
  cwd = mkdtempSync(join(tmpdir(), "redlock-lab-external-"));
  external = await startExternalCluster(5, "19101-19145");
});
afterEach(async () => {
  lab?.child.kill("SIGKILL");
  await lab?.ended;
  lab?.remove();
  lab = undefined;
});
afterAll(async () => {
  await external.close();
  rmSync(cwd, { recursive: true, force: true });
});

/** The leftovers, polled for a minute or until there are none. */
async function finallyLeft(): Promise<readonly string[]> {
  let left = await external.leftovers();
  for (let polls = 0; polls < 1200 && left.length > 0; polls++) {
    await new Promise((resolve) => setTimeout(resolve, 50));
    left = await external.leftovers();
  }
  return left;
}

describe("external servers", () => {
  test("run the link scenarios, and are left unchanged", async () => {
    const argv = ["run", "S19", "S20", "S43", ...external.where, "--out", "links"];
    const { exitCode, out } = await redlockLab(argv, { cwd });

    expect(exitCode, out).toBe(0);
    for (const run of [
      "S19 +refused",
      "S19 +black-holed",
      "S20 +refused",
      "S20 +black-holed",
      "S43 +plain",
    ]) {
      expect(out).toMatch(new RegExp(`^${run} +1 of 1 .* passed$`, "m"));
    }
    expect(out).toMatch(/^S20 +killed .* skipped$/m);
    expect(readFileSync(join(cwd, "links", "S20-killed-1", "result.json"), "utf8")).toContain("crash-node");
    const changes =
      readFileSync(join(cwd, "links", "S19-refused-1", "history.jsonl"), "utf8").match(
        /.*"cause":"command".*/g,
      ) ?? [];
    expect(new Set(changes.map((line) => /"sender":"(\w+)"/.exec(line)?.[1]))).toEqual(new Set(["worker"]));
    expect(await external.leftovers()).toEqual([]);
  });

  test("keep the keys of other applications, and only the run's own keys are deleted", async () => {
    await external.ask("C", "SET", "orders", "somebody's");
    const argv = [
      "run",
      "S45",
      "--variant",
      "deleted",
      ...external.where,
      "--allow-other-keys",
      "--out",
      "shared",
    ];
    const { exitCode, out } = await redlockLab(argv, { cwd });

    expect(exitCode, out).toBe(0);
    expect(await external.ask("C", "GET", "orders")).toBe("somebody's");
    expect(await external.ask("C", "DBSIZE")).toBe(1);
    await external.ask("C", "DEL", "orders");
    expect(await external.leftovers()).toEqual([]);
  });

  releaseTest("replay a recorded schedule, and run searches", async () => {
    const again = await redlockLab(["replay", "links/S19-refused-1", ...external.where, "--out", "again"], {
      cwd,
    });
    expect(again.exitCode, again.out).toBe(0);
    const result = readFileSync(join(cwd, "again/S19-refused-1/result.json"), "utf8");
    expect(result).toContain(`--toxiproxy ${external.toxiproxyUrl}`);

    const search = ["explore", "--schedules", "2", ...external.where, "--out", "search"];
    const { exitCode, out } = await redlockLab(search, { cwd });
    expect(exitCode, out).toBe(0);
    expect(await external.leftovers()).toEqual([]);
  });
});

describe("a user's test suite", () => {
  releaseTest("runs its lab on external servers", async () => {
    const backend = await createExternalBackend({
      nodes: external.urls,
      toxiproxy: external.toxiproxyUrl,
      listen: external.listen,
    });
    const lab = await useLab({ backend });
    lab.inject(cutLink("W1", ["A", "B"], { how: "lose", forMs: 300 }), pause("W2", { forMs: 300 }));

    const verdict = await lab.verdict();

    expect(verdict).toHoldMutualExclusion();
    expect(verdict.backend).toBe("external");
    expect(await external.leftovers()).toEqual([]);
  });

  test("gets an error with the remedy if it names only the backend", async () => {
    await expect(useLab({ backend: "external" })).rejects.toThrow(
      /createExternalBackend\(\{ nodes, toxiproxy \}\)/,
    );
  });
});

describe("nothing is left on external servers", () => {
  /** Some worker is held up by a fault: keys, guards, proxies and toxics are there. */
  async function startAndWait(): Promise<LabProcess> {
    const running = startLab([
      "run",
      "S45",
      "S20",
      "--variant",
      "guarded-deleted",
      "--variant",
      "black-holed",
      ...external.where,
    ]);
    lab = running;
    let seen = 0;
    for (let polls = 0; polls < 3000 && seen < 20; polls++) {
      await new Promise((resolve) => setTimeout(resolve, 20));
      seen = (await external.keysOf("redlock-lab:*")).length;
    }
    expect(seen, running.text()).toBeGreaterThanOrEqual(20);
    return running;
  }

  test("after SIGKILL of the lab", async () => {
    const running = await startAndWait();
    running.child.kill("SIGKILL");
    await running.ended;
    expect(await finallyLeft()).toEqual([]);
    expect(await eventually(() => running.processes().length === 0)).toBe(true);
  });

  releaseTest("after Ctrl-C", async () => {
    const running = await startAndWait();
    running.child.kill("SIGINT");
    expect(await running.ended, running.text()).toBe(130);
    expect(await external.leftovers()).toEqual([]);
  });

  releaseTest(
    "by runs that were killed with their supervisor, once they are old enough to have ended",
    async () => {
      const hoursAgo = (hours: number) => `${(Date.now() - hours * 3_600_000).toString(36)}-00c0ffee`;
      const [dead, alive] = [hoursAgo(2), hoursAgo(0.5)];
      for (const label of [dead, alive]) {
        await external.ask("B", "SET", `redlock-lab:${label}:redlock:guard`, "a guard");
        await external.toxiproxy.client.createProxy({
          name: `redlock-lab-${label}-w1-a`,
          listen: "127.0.0.1:0",
          upstream: "127.0.0.1:1",
        });
      }
      const { exitCode, out } = await redlockLab(
        ["run", "S19", "--variant", "refused", ...external.where, "--out", "swept"],
        { cwd },
      );

      expect(exitCode, out).toBe(0);
      const left = (await external.leftovers()).filter((what) => what.includes("00c0ffee"));
      expect(left).toEqual([`B redlock-lab:${alive}:redlock:guard`, `redlock-lab-${alive}-w1-a`]);
      await external.ask("B", "DEL", `redlock-lab:${alive}:redlock:guard`);
      await external.toxiproxy.client.removeProxy(`redlock-lab-${alive}-w1-a`);
    },
  );
});
