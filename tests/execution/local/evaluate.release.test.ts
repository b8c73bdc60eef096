import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createLocalBackend } from "../../../harness/execution/backends/local/local-backend.ts";
import {
  type Evaluation,
  METHOD,
  parametersFrom,
  type Trial,
} from "../../../harness/modes/evaluate/evaluation.ts";
import { findingOf } from "../../../harness/modes/evaluate/pricing/results.ts";
import { runTrials } from "../../../harness/modes/evaluate/trials/run-trials.ts";
import { listTrials } from "../../../harness/modes/evaluate/trials/trial-plans.ts";
import { whyNoDiskImages } from "../../../harness/execution/systems/disk-image.ts";
import { eventually, startLab } from "../../cli/redlock-lab.fixture.ts";

/** Runs one kind of trial for each candidate, and returns its finding or the reason why it has none. */
async function findings(fault: string, candidates: string[], timings: Trial["timing"][] = ["worst"]) {
  const parameters = parametersFrom({
    labVersion: "0",
    method: METHOD,
    backend: "local",
    seed: "1",
    purpose: "correctness",
    ttlMs: 2000,
    holdMs: 100,
    workers: 2,
    rttMs: 0,
    trials: 1,
    candidates,
    faults: [fault],
  });
  const found: Record<string, string | undefined> = {};
  await runTrials(
    listTrials(parameters).filter(({ timing }) => timings.includes(timing)),
    {
      backend: await createLocalBackend(),
      concurrency: 4,
      signal: new AbortController().signal,
      whyNot: () => undefined,
      onFinished: ({ trial: { candidate, timing, measurement, reason } }) => {
        found[timing === "control" ? timing : candidate] = measurement ? findingOf(measurement) : reason;
      },
    },
  );
  return found;
}

test("a paused holder damages unfenced rows under the lock of every system, but not under a row lock", async () => {
  const locks = ["redlock-3", "sentinel", "postgres-advisory", "etcd", "zookeeper"];
  expect(await findings("holder-paused", [...locks, "postgres-row"])).toEqual({
    ...Object.fromEntries(locks.map((name) => [name, "needs-fencing"])),
    "postgres-row": "no-damage",
  });
}, 240_000);

test("a failover loses an acknowledged write with an asynchronous standby, but not with a synchronous one", async () => {
  const candidates = ["postgres-row-async", "postgres-row-sync", "postgres-row-quorum"];
  expect(await findings("server-killed", candidates)).toEqual({
    "postgres-row-quorum": "no-damage",
    "postgres-row-async": "damage-despite-fencing",
    "postgres-row-sync": "no-damage",
  });
}, 240_000);

test("a power loss discards only the writes that were not synced", async ({ skip }) => {
  const reason = await whyNoDiskImages();
  skip(reason !== undefined, reason);
  expect(await findings("power-loss", ["postgres-row", "etcd"], ["control", "worst"])).toEqual({
    control: "damage-despite-fencing",
    "postgres-row": "no-damage",
    etcd: "no-damage",
  });
}, 240_000);

test("an interrupted evaluation keeps its finished trials and leaves nothing behind", async () => {
  const lab = startLab(["evaluate", "--backend", "local", "--candidates", "single", "--concurrency", "1"]);
  onTestFinished(() => {
    lab.child.kill("SIGKILL");
    lab.remove();
  });
  await expect.poll(() => existsSync(join(lab.out, "single-none-worst-1")), { timeout: 90_000 }).toBe(true);
  lab.child.kill("SIGINT");

  expect(await lab.ended).toBe(130);
  const { interrupted, trials } = JSON.parse(
    readFileSync(join(lab.out, "evaluation.json"), "utf8"),
  ) as Evaluation;
  expect(interrupted).toBe(true);
  expect(trials.slice(0, 2)).toMatchObject([{ performance: { processes: 1 } }, { status: "counted" }]);
  expect(await eventually(() => lab.processes().length + lab.temporaryFiles().length === 0)).toBe(true);
});
