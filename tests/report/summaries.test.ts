/** The summary of runs that were really simulated: it says only what their records show. */
import { expect, test } from "vitest";
import { createSimulatedBackend } from "../../harness/execution/simulation/whole-stack/whole-stack.ts";
import type { Fault } from "../../harness/model/faults/fault.ts";
import { after, at, granted, planWorker } from "../../harness/model/plan/builders.ts";
import type { LabSettings } from "../../harness/model/plan/lab-settings.ts";
import type { Scenario } from "../../harness/model/plan/scenario.ts";
import { runSummary } from "../../harness/report/summary/run-summary.ts";
import type { LabRequest } from "../../harness/runner/lab-request.ts";
import { runLab } from "../../harness/runner/run-lab.ts";
import { findingsOf } from "../../harness/verdict/findings.ts";
import type { RunResult } from "../../harness/verdict/run-result.ts";
import { SCENARIOS } from "../../scenarios/index.ts";
import { useRenewingLocks } from "../locks/modules.fixture.ts";

const moduleOf = useRenewingLocks();

const run = (scenarios: readonly Scenario[], request: Partial<LabRequest> = {}) =>
  runLab({
    scenarios,
    named: false,
    variants: [],
    backend: createSimulatedBackend(),
    overrides: {},
    repeat: 1,
    concurrency: 1,
    seed: "1",
    signal: new AbortController().signal,
    onProgress: () => undefined,
    ...request,
  });
const named = (id: string) => SCENARIOS.filter((scenario) => scenario.id === id);

function rowsOf(runs: readonly RunResult[]) {
  const { faults = [], open } = runSummary(runs);
  const withResult = (wanted: string) =>
    faults.flatMap(({ fault, result }) => (result === wanted ? fault : []));
  return { safe: withResult("safe"), open: open.join(" "), untested: withResult("not tested") };
}

/** The faults come 10 ms into W1's work. */
async function rowsUnder(
  faults: readonly Fault[],
  {
    workMs = 800,
    rivalWaitMs = 3000,
    ...request
  }: Partial<LabRequest> & { workMs?: number; rivalWaitMs?: number } = {},
) {
  const story = (settings: LabSettings) => ({
    workers: [
      planWorker("W1", settings, { startWhen: at(0), workMs }),
      planWorker("W2", settings, { startWhen: at(50), waitMs: rivalWaitMs }),
    ],
    faults: faults.map((fault, index) => ({ id: `f${index}`, when: after(granted("W1"), 10), fault })),
    staging: [],
    demands: { contention: true, events: [] },
    limitMs: 8000,
  });
  const variant = { name: "dose", summary: "A dose.", expect: {} };
  return rowsOf(
    await run([{ id: "dose", title: "Dose", summary: "A dose.", story, variants: [variant] }], {
      failOn: "bug",
      ...request,
    }),
  );
}

const restarts = (nodes: string, fields = {}) =>
  [...nodes].map((node): Fault => ({ kind: "crash-node", node, downForMs: 100, ...fields }));
const flushes = ["A", "B", "C"].map((node): Fault => ({ kind: "flush-node", node }));
const TINY_JUMP: Fault = { kind: "jump-clock", node: "A", byMs: 1 };
const pause = (forMs: number): Fault[] => [{ kind: "pause-worker", worker: "W1", forMs }];

test.each<[string, Fault[], string[]]>([
  ["two empty restarts", restarts("AB"), ["Redis is down"]],
  ["three empty restarts", restarts("ABC"), ["Redis restarts empty"]],
  ["three restarts after a TTL", restarts("ABC", { downForMs: 1000 }), ["Redis is down"]],
  ["a jump of 1 ms", [TINY_JUMP], []],
  ["one clock that jumps far", [{ kind: "jump-clock", node: "A", byMs: 2000 }], ["Minority loses the key"]],
  ["a jump of 1 ms and three flushes", [TINY_JUMP, ...flushes], ["Key is deleted"]],
  ["a jump of 1 ms and three restarts", [TINY_JUMP, ...restarts("ABC")], ["Redis restarts empty"]],
  ["restarts of flushed nodes", [...flushes, ...restarts("ABC")], ["Redis is down", "Key is deleted"]],
  ["a short pause", pause(100), ["Short pause"]],
])("says what was safe for the guarded lock in %s", async (_name, faults, safe) => {
  expect(await rowsUnder(faults, { overrides: { restartGuard: true } })).toMatchObject({ safe });
});

test("the harm of a flush does not make a tiny jump a tested one", async () => {
  const { open, untested } = await rowsUnder([TINY_JUMP, ...flushes], { overrides: { restartGuard: false } });

  expect(open).toContain("flushes the key (seen");
  expect(untested).toContain("Server clock jumps");
});

test("a long pause is tested only if a rival enters during it", async () => {
  const [alone, overtaken] = [await rowsUnder(pause(1500), { rivalWaitMs: 0 }), await rowsUnder(pause(1500))];

  expect(alone.untested).toContain("Pause or work over 1 s");
  expect(alone.open).toContain("not seen here");
  expect(overtaken.untested).not.toContain("Pause or work over 1 s");
  expect(overtaken.open).toMatch(/pauses past the TTL \(seen in this run.*a limit of every lease/);
});

test("a restart that switches persistence off loses keys", async () => {
  const { open, untested } = await rowsUnder(restarts("ABCDE", { persistence: "none" }), {
    overrides: { persistence: "aof-always" },
  });

  expect(open).toContain("a restart loses a held key (seen in this run");
  expect(untested).not.toContain("Redis restarts empty");
});

test("a deleted key is not taken for a late holder", async () => {
  const { open } = rowsOf(await run(named("S45"), { variants: ["deleted"] }));

  expect(open).toMatch(/past the TTL \(not seen here\).*someone deletes the key \(seen in this run/);
});

test("a lock that renews in silence is open to a cut link, and not to long work", {
  tags: "extended",
}, async () => {
  const cut: Fault = {
    kind: "cut-link",
    workers: ["W1"],
    nodes: "ABCDE".split(""),
    how: "refuse",
    forMs: 2000,
  };
  const { safe, open } = await rowsUnder([cut], { strategy: moduleOf("none"), workMs: 2500 });

  expect(safe).not.toContain("Connection is cut");
  expect(open).toMatch(/cut off until its lock expires.*never tells its holder/);
  expect(open).toMatch(/pauses for more than 0\.6\d s.*a TTL of 1 s every 0\.3\d s/);
  expect(open).not.toContain("works past the TTL");
});

test("a stale write is not the harm of a DEL that came after it", { tags: "extended" }, async () => {
  const [result] = await run(named("S01"), {
    variants: ["plain"],
    strategy: moduleOf("blind-release"),
    failOn: "bug",
  });

  expect(findingsOf(result!)[0]).toMatchObject({
    code: "unchecked-delete",
    harm: "A second client could have acquired",
  });
});

/** A row of the table, and the words with which "Still open" names its danger. */
const OPEN_AS = {
  "Pause or work over 1 s": "one pauses",
  "Redis restarts empty": "a restart loses",
  Failover: "a failover loses",
  "Server clock jumps": "clock jumps ahead",
  "Large clock drift": "clock runs fast",
  "Key is deleted": "(evicts|deletes)",
  "Write is delayed": "a write arrives",
};

test("in no scenario is a situation both safe and open, or both seen and not tested", {
  tags: "extended",
}, async () => {
  const runs = await run(SCENARIOS);
  const groups = [
    ...runs.map((one) => [one]),
    ...SCENARIOS.map(({ id }) => runs.filter(({ scenario }) => scenario === id)),
  ];
  const conflicts = groups.flatMap((group) => {
    const { safe, open, untested } = rowsOf(group);
    return Object.entries(OPEN_AS)
      .filter(
        ([words, danger]) =>
          (safe.includes(words) && new RegExp(danger).test(open)) ||
          (untested.includes(words) && new RegExp(`${danger}[^(.]*\\(seen`).test(open)),
      )
      .map(([words]) => `${group[0]!.scenario} ${group[0]!.variant}: ${words}`);
  });

  expect(groups.length).toBeGreaterThan(200);
  expect(conflicts).toEqual([]);
});

test("fencing keeps the data safe only if it did so in every run", async () => {
  const openIn = async (...variants: string[]) => rowsOf(await run(named("S01"), { variants })).open;

  expect(await openIn("fenced")).toContain("fencing tokens keep the data safe");
  expect(await openIn("fenced", "plain")).toContain("only fencing tokens help");
});
