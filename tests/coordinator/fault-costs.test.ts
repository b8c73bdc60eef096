/** Holds each row of the table "What a fault costs" in docs/reference/guarantees.md, with the shipped guard in the simulator. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { simulate } from "../../harness/execution/simulation/engine/simulated-run.ts";
import type { Fault } from "../../harness/model/faults/fault.ts";
import { eventsOf } from "../../harness/model/history/events-of.ts";
import { at } from "../../harness/model/plan/builders.ts";
import { DEFAULT_SETTINGS, majorityOf, nodeNames } from "../../harness/model/plan/lab-settings.ts";
import { WORKER_DEFAULTS, type WorkerPlan } from "../../harness/model/workload/worker-plan.ts";

const TTL_MS = 3000;
const FAULT_AT_MS = 4000;
/** A reconnect, a retry and a few round trips. */
const SLACK_MS = 250;

interface Trial {
  readonly faults: readonly Fault[];
  /** These come at the start. */
  readonly before?: readonly Fault[];
  readonly nodeCount?: number;
  readonly holder?: Partial<WorkerPlan>;
  readonly asker?: Partial<WorkerPlan>;
}

/** W1 holds and renews one lock. Just after the faults, W2 asks for another, which is free. */
function run({ faults, before = [], nodeCount = 1, holder, asker }: Trial) {
  const worker = { ...WORKER_DEFAULTS, ttlMs: TTL_MS };
  const history = simulate({
    version: 1,
    scenario: "costs",
    variant: "plain",
    seed: "1",
    strategy: "coordinator",
    asProcedures: true,
    nodes: nodeNames(nodeCount),
    settings: {
      ...DEFAULT_SETTINGS,
      nodeCount,
      quorum: majorityOf(nodeCount),
      ttlMs: TTL_MS,
      restartGuard: true,
    },
    workers: [
      { ...worker, id: "W1", startWhen: at(FAULT_AT_MS - 100), renews: true, workMs: 2 * TTL_MS, ...holder },
      {
        ...worker,
        id: "W2",
        startWhen: at(FAULT_AT_MS + 10),
        resource: "free",
        waitMs: 2 * TTL_MS,
        ...asker,
      },
    ],
    faults: [...before, ...faults].map((fault, index) => ({
      id: `f${String(index)}`,
      when: at(index < before.length ? 0 : FAULT_AT_MS),
      fault,
    })),
    staging: [],
    demands: { contention: false, events: [] },
    limitMs: 10 * TTL_MS,
  });
  const asked = eventsOf(history, "acquire-invoked").find((event) => event.worker === "W2")!;
  const grant = eventsOf(history, "acquire-granted").find((event) => event.worker === "W2");
  return {
    waitedMs: grant && grant.atMs - asked.atMs,
    validityMs: grant?.remainingMs,
    ending: eventsOf(history, "belief-ended").find((event) => event.worker === "W1")?.reason,
    wasLost: eventsOf(history, "release-returned").some(({ wasLost }) => wasLost),
  };
}

const about = (ms: number): unknown =>
  expect.toSatisfy((waitedMs: number) => waitedMs >= ms - 20 && waitedMs < ms + SLACK_MS);
const jump = (byMs: number, node = "A"): Fault => ({ kind: "jump-clock", node, byMs });
const down = (node: string): Fault => ({ kind: "crash-node", node });
const RESTART: Fault = { kind: "crash-node", node: "A", downForMs: 1 };
const LATE = { client: { startUp: "late" } } as const;

const ROWS: Record<string, () => void> = {
  "A minority is down": () => {
    expect(run({ faults: [down("A"), down("B")], nodeCount: 5 })).toMatchObject({
      waitedMs: about(0),
      ending: "released",
    });
  },
  "A server restarts, is flushed or fails back": () => {
    const losses: Fault[] = [
      RESTART,
      { kind: "flush-node", node: "A" },
      { kind: "fail-back", node: "A", snapshotAgeMs: 500 },
    ];
    for (const fault of losses.slice(0, 2)) {
      expect(run({ faults: [fault] })).toMatchObject({ waitedMs: about(TTL_MS), ending: "lost" });
      expect(run({ faults: [fault], holder: { renews: false, workMs: 1000 } }).wasLost).toBe(false);
    }
    for (const fault of losses)
      expect(run({ faults: [fault], nodeCount: 3 })).toMatchObject({
        waitedMs: about(0),
        ending: "released",
      });
  },
  "A server evicts a key": () => {
    const other = {
      holder: { resource: "orders" },
      faults: [{ kind: "evict-key", node: "A", resource: "orders" }],
    } as const;
    expect(run(other)).toMatchObject({ waitedMs: about(TTL_MS), ending: "lost" });
    expect(run({ ...other, nodeCount: 3 })).toMatchObject({ waitedMs: about(0), ending: "released" });
  },
  "A server's clock gains time": () => {
    const whole = expect.toSatisfy((ms: number) => ms > 0.98 * TTL_MS) as unknown;
    expect(run({ faults: [jump(250)], asker: { waitMs: 0 } })).toMatchObject({
      waitedMs: about(250),
      validityMs: whole,
      ending: "released",
    });
    // Its keys would expire during this wait, unless it kept them alive.
    const short = { ttlMs: 300, waitMs: 2000 };
    expect(run({ faults: [jump(1600)], asker: short })).toMatchObject({
      waitedMs: about(1600),
      ending: "released",
    });
    expect(run({ faults: [jump(1600)], asker: { waitMs: 0 } }).waitedMs).toBeUndefined();
    expect(run({ faults: [jump(60_000)] })).toMatchObject({ waitedMs: about(TTL_MS), ending: "lost" });
    const afterwards = { startWhen: at(FAULT_AT_MS + 2 * TTL_MS) };
    expect(run({ faults: [jump(1000)], asker: afterwards }).waitedMs).toEqual(about(0));
  },
  "A server's clock is ahead of the others": () => {
    const unwatched = { holder: { ...LATE, startWhen: at(5 * TTL_MS) }, asker: LATE, nodeCount: 3 };
    expect(run({ faults: [jump(1000)], ...unwatched }).waitedMs).toEqual(about(0));
    expect(run({ faults: [jump(1000), down("B")], ...unwatched }).waitedMs).toEqual(about(1000));
  },
  "A server's clock steps back": () => {
    expect(run({ faults: [jump(-5000)] })).toMatchObject({ waitedMs: about(0), ending: "released" });
  },
  "An idle client is frozen": () => {
    const faults: Fault[] = [{ kind: "suspend-worker", worker: "W2", forMs: 2000 }];
    for (const nodeCount of [1, 5])
      expect(run({ faults, nodeCount })).toMatchObject({ waitedMs: about(0), ending: "released" });
  },
};

test.each(Object.entries(ROWS))("%s", (_fault, hold) => hold());

test("each row of the guarantees' table has a test", () => {
  const guarantees = readFileSync(join(import.meta.dirname, "../../docs/reference/guarantees.md"), "utf8");
  const section = guarantees.split(/\n#+ /).find((one) => one.startsWith("What a fault costs"));
  const faults = [...(section ?? "").matchAll(/^\| (.+?) \|/gm)].map(([, fault]) => fault);

  expect(faults).toEqual(["Fault", ...Object.keys(ROWS)]);
});

test("a release reports a loss that no quarantine covers", () => {
  const faults: Fault[] = [{ kind: "delete-key", node: "A", resource: "orders" }];

  expect(run({ faults, holder: { renews: false, workMs: 1000 } }).wasLost).toBe(true);
});

test("one witness of a jump protects a new client on a single master", () => {
  const asker = { ...LATE, resource: "orders", startWhen: at(FAULT_AT_MS + 1000), waitMs: 0 };
  const holder = { renews: false, workMs: TTL_MS - 500 };

  expect(run({ faults: [jump(60_000)], holder, asker }).waitedMs).toBeUndefined();
});

test("a client does not take the correction of its own slow host for a freeze", () => {
  const host = (byMs: number): Fault[] => [
    jump(byMs, "B"),
    { kind: "jump-worker-clock", worker: "W2", byMs },
  ];
  const before: Fault[] = [
    ...host(-25_000),
    { kind: "cut-link", workers: ["W1"], nodes: ["C"], how: "refuse" },
  ];
  const holder = { renews: false, workMs: TTL_MS - 500 };
  const asker = { resource: "orders", waitMs: 0 };

  expect(run({ before, faults: host(25_000), nodeCount: 3, holder, asker }).waitedMs).toBeUndefined();
});

test("an acquire does not wait for a clock if it needs only a rival's key to go", () => {
  const before: Fault[] = [{ kind: "cut-link", workers: ["W1"], nodes: ["C"], how: "refuse" }];
  // W1 keeps its key only on A, and releases it 200 ms after W2 has asked.
  const faults: Fault[] = [{ kind: "delete-key", node: "B", resource: "orders" }, jump(2500, "C")];
  const holder = { renews: false, workMs: 300 };

  expect(run({ before, faults, nodeCount: 3, holder, asker: { resource: "orders" } }).waitedMs).toBeLessThan(
    600,
  );
});
