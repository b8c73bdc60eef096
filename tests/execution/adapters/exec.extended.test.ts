import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { packageFile } from "../../../harness/execution/infra/paths.ts";
import { eventsOf } from "../../../harness/model/history/events-of.ts";
import { shellWord } from "../../../harness/runner/replay-command.ts";
import { processesWith, startLab } from "../../cli/redlock-lab.fixture.ts";
import { lab, LIMIT_MS, record, SCENARIO, temporaryFolder } from "./run-adapter.fixture.ts";
import { releaseTest, sample } from "../../sample.ts";

vi.setConfig({ testTimeout: LIMIT_MS });

const FIXTURE = packageFile("tests/execution/adapters/adapter.fixture.mjs");
const ADAPTER = `node ${shellWord(FIXTURE)}`;
const PATIENT = { timeout: 60_000, interval: 200 };

test.each(
  sample(
    ["value", "greedy"],
    [
      ["value", "-orders="],
      ["extend", "0 of 1 nodes"],
      ["greedy", "expected refused"],
      ["token", '"token":1'],
    ],
  ),
)("conform finds the defect %s", async (defect, evidence) => {
  expect(await lab("conform", "--", "node", FIXTURE, defect)).toMatchObject({
    exitCode: 64,
    err: expect.stringContaining(evidence),
  });
});

describe("--exec", () => {
  test.each(["run", "explore", "run --backend local --strategy single"])(
    "is refused with %s",
    async (args) => {
      expect(await lab(...args.split(" "), "--exec", ADAPTER)).toMatchObject({
        exitCode: 64,
        err: expect.stringContaining("--exec"),
      });
    },
  );

  test("records errors and losses, and replays only if the command is given again", async () => {
    const { history, folder } = await record(ADAPTER, "run", SCENARIO, "--variant", "replies");
    const codes = eventsOf(history, "acquire-failed").map(({ resource, code }) => [resource, code]);
    expect(Object.fromEntries(codes)).toEqual({ definite: "unavailable", indefinite: "unexplained" });
    expect(eventsOf(history, "belief-ended")).toMatchObject([{ worker: "W3", reason: "lost" }]);

    expect(readFileSync(join(folder, "schedule.json"), "utf8")).not.toContain(FIXTURE);
    expect(await lab("replay", folder)).toMatchObject({
      exitCode: 64,
      err: expect.stringContaining("--exec"),
    });
    const replayed = await record(ADAPTER, "replay", folder);
    expect(eventsOf(replayed.history, "key-set")).toMatchObject([{ node: "A", resource: "lost" }]);
  });

  releaseTest("a crash during a run shows the adapter's standard error", async () => {
    const ended = await lab(
      "run",
      "S01",
      "--variant",
      "plain",
      "--backend",
      "local",
      "--exec",
      `${ADAPTER} crash`,
      "--out",
      temporaryFolder(),
    );
    expect(ended).toMatchObject({ exitCode: 64, err: expect.stringMatching(/code 3.*out of memory/s) });
  });

  releaseTest("a hang during a run shows the adapter's standard error", async () => {
    const { exitCode, out } = await record(`${ADAPTER} hang`, "run", SCENARIO, "--variant", "brief");
    expect(exitCode).not.toBe(0);
    expect(out).toMatch(/pool\s+exhausted/);
  });

  releaseTest("explore runs generated schedules through the adapter", async () => {
    const search = ["--backend", "local", "--schedules", "1", "--faults-max", "0", "--json"];
    const { out } = await lab("explore", ...search, "--exec", ADAPTER, "--out", temporaryFolder());
    expect(JSON.parse(out)).toMatchObject({
      question: { strategy: "exec-single" },
      tally: { scheduleCount: 1 },
    });
  });

  test("pauses the adapter's children, and removes them after kill -9 of the lab", async () => {
    // The child has none of the lab's environment, so only its process group identifies it.
    const mark = `CHILD=${randomUUID()}`;
    const command = `env -i ${mark} nohup sleep 200 & ${ADAPTER}`;
    const running = startLab([
      "run",
      SCENARIO,
      "--variant",
      "paused",
      "--backend",
      "local",
      "--exec",
      command,
    ]);
    onTestFinished(() => {
      running.child.kill("SIGKILL");
      running.remove();
    });
    const states = () =>
      processesWith(mark).map(({ pid }) => readFileSync(`/proc/${pid}/stat`, "utf8").split(" ")[2]);
    await expect.poll(states, PATIENT).toEqual(["T"]);
    running.child.kill("SIGKILL");
    await expect.poll(() => [...states(), ...running.processes()], PATIENT).toEqual([]);
  });
});
