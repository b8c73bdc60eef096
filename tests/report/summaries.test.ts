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
  const { survived, open, untested } = runSummary(runs);
  return { survived: survived.join(" ").toLowerCase(), open: open.join(" "), untested: untested.join("; ") };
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

test.each<[string, Fault[], string]>([
  ["two empty restarts", restarts("AB"), "server crashes."],
  ["three empty restarts", restarts("ABC"), "restarts that lose keys."],
  ["three restarts after a TTL", restarts("ABC", { downForMs: 1000 }), "server crashes."],
  ["a jump of 1 ms", [TINY_JUMP], "no fault met a lock in a way that could have hurt it."],
  [
    "one clock that jumps far",
    [{ kind: "jump-clock", node: "A", byMs: 2000 }],
    "the loss of too few keys to free the lock.",
  ],
  ["a jump of 1 ms and three flushes", [TINY_JUMP, ...flushes], "deleted or evicted keys."],
  ["a jump of 1 ms and three restarts", [TINY_JUMP, ...restarts("ABC")], "restarts that lose keys."],
  [
    "restarts of flushed nodes",
    [...flushes, ...restarts("ABC")],
    "server crashes and deleted or evicted keys.",
  ],
  ["a short pause", pause(100), "short pauses."],
])("says what the guarded lock survived in %s", async (_name, faults, survived) => {
  expect(await rowsUnder(faults, { overrides: { restartGuard: true } })).toMatchObject({ survived });
});

test("the harm of a flush does not make a tiny jump a tested one", async () => {
  const { open, untested } = await rowsUnder([TINY_JUMP, ...flushes], { overrides: { restartGuard: false } });

  expect(open).toContain("flushes the key (seen");
  expect(untested).toContain("server clocks that jump ahead");
});

test("a long pause is tested only if a rival enters during it", async () => {
  const [alone, overtaken] = [await rowsUnder(pause(1500), { rivalWaitMs: 0 }), await rowsUnder(pause(1500))];

  expect(alone.untested).toContain("pauses past the TTL");
  expect(alone.open).toContain("not seen here");
  expect(overtaken.untested).not.toContain("pauses past the TTL");
  expect(overtaken.open).toMatch(/pauses past the TTL \(seen in this run.*a limit of every lease/);
});

test("a restart that switches persistence off loses keys", async () => {
  const { open, untested } = await rowsUnder(restarts("ABCDE", { persistence: "none" }), {
    overrides: { persistence: "aof-always" },
  });

  expect(open).toContain("a restart loses a held key (seen in this run");
  expect(untested).not.toContain("restarts that lose keys");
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
  const { survived, open } = await rowsUnder([cut], { strategy: moduleOf("none"), workMs: 2500 });

  expect(survived).not.toContain("cut links");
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

/** A situation, and the words with which "Still open" names it. */
const OPEN_AS = {
  "pauses past the ttl": "one pauses",
  "restarts that lose keys": "a restart loses",
  failovers: "a failover loses",
  "server clocks that jump ahead": "clock jumps ahead",
  "large clock drift": "clock runs fast",
  "deleted or evicted keys": "(evicts|deletes)",
  "delayed writes": "a write arrives",
};

test("in no scenario is a situation both survived and open, or both seen and not tested", {
  tags: "extended",
}, async () => {
  const runs = await run(SCENARIOS);
  const groups = [
    ...runs.map((one) => [one]),
    ...SCENARIOS.map(({ id }) => runs.filter(({ scenario }) => scenario === id)),
  ];
  const conflicts = groups.flatMap((group) => {
    const { survived, open, untested } = rowsOf(group);
    return Object.entries(OPEN_AS)
      .filter(
        ([words, danger]) =>
          (survived.includes(words) && new RegExp(danger).test(open)) ||
          (untested.toLowerCase().includes(words) && new RegExp(`${danger}[^(.]*\\(seen`).test(open)),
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
