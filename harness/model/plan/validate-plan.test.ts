import { describe, expect, test } from "vitest";
import { errorMentioning, type Fact } from "../../../src/message-facts.fixture.ts";
import type { Fault, FaultKind, PlannedFault } from "../faults/fault.ts";
import { after, at, planSequence, planWorker, whenAllHold } from "./builders.ts";
import { DEFAULT_SETTINGS } from "./lab-settings.ts";
import type { Timeline } from "./run-plan.ts";
import { firstRepeated, validateTimeline } from "./validate-plan.ts";

const worker = (id: string, startWhen = at(0)) => planWorker(id, DEFAULT_SETTINGS, { startWhen });
const jump: PlannedFault = { id: "jump", when: at(0), fault: { kind: "jump-clock", node: "C", byMs: 2000 } };
const timeline: Timeline = {
  workers: [worker("W1"), worker("W2")],
  faults: [jump],
  staging: [],
  demands: { contention: true, events: [] },
  limitMs: 5000,
};
const check = (change: Partial<Timeline>): Timeline =>
  validateTimeline({ ...timeline, ...change }, "S07", { nodeCount: 5, replicaCount: 2 });

const EVERY_FAULT: { readonly [Kind in FaultKind]: Extract<Fault, { kind: Kind }> } = {
  "pause-worker": { kind: "pause-worker", worker: "W1", forMs: 10 },
  "crash-worker": { kind: "crash-worker", worker: "W1" },
  "cut-link": { kind: "cut-link", workers: ["W1"], nodes: ["A"], how: "lose", direction: "reply", forMs: 10 },
  "slow-link": {
    kind: "slow-link",
    workers: ["W1"],
    nodes: ["A"],
    direction: "reply",
    latencyMs: 5,
    jitterMs: 1,
  },
  "crash-node": { kind: "crash-node", node: "A", downForMs: 10 },
  "lose-power": { kind: "lose-power", node: "A" },
  "stall-node": { kind: "stall-node", node: "A", forMs: 10 },
  errors: { kind: "errors", node: "A", reply: "OOM" },
  "hold-sync": { kind: "hold-sync", node: "A" },
  "jump-clock": { kind: "jump-clock", node: "A", byMs: -5 },
  "skew-clock": { kind: "skew-clock", node: "A", rate: 1.05 },
  "suspend-worker": { kind: "suspend-worker", worker: "W1", forMs: 10 },
  "jump-worker-clock": { kind: "jump-worker-clock", worker: "W1", byMs: -5 },
  "skew-worker-clock": { kind: "skew-worker-clock", worker: "W1", rate: 0.995 },
  "lossy-link": { kind: "lossy-link", workers: ["W1"], nodes: ["A"], direction: "request", share: 0.5 },
  "reset-link": { kind: "reset-link", workers: ["W1"], nodes: ["A"] },
  "slow-resource": { kind: "slow-resource", worker: "W1", latencyMs: 5 },
  "flush-node": { kind: "flush-node", node: "A" },
  "flush-scripts": { kind: "flush-scripts", node: "A" },
  "evict-key": { kind: "evict-key", node: "A", resource: "orders" },
  "delete-key": { kind: "delete-key", node: "A", resource: "orders" },
  "exchange-node": { kind: "exchange-node", node: "A" },
  "back-up-node": { kind: "back-up-node", node: "A" },
  "configure-node": { kind: "configure-node", node: "A", to: "evict" },
  "fail-back": { kind: "fail-back", node: "A" },
  "fail-over": { kind: "fail-over", node: "A", replica: 2 },
  "hold-replication": { kind: "hold-replication", node: "A", replica: 1 },
  "rewind-counter": { kind: "rewind-counter", lostCount: 1 },
  "hold-sentinels": { kind: "hold-sentinels", node: "A", sentinels: [1], forMs: 10 },
  "redirect-address": { kind: "redirect-address", node: "A", to: "replica", forMs: 10 },
};

/** What these faults need in front of the nodes. */
const BEHIND: Partial<Record<FaultKind, "sentinel" | "proxy">> = {
  "hold-sentinels": "sentinel",
  "redirect-address": "proxy",
};

describe("validateTimeline", () => {
  test("returns a consistent timeline", () => {
    expect(validateTimeline(timeline, "S07", { nodeCount: 5, replicaCount: 2 })).toBe(timeline);
  });

  test("a misspelt field is named, not the one that is missing instead", () => {
    const { startWhen, ...rest } = worker("W1");
    const misspelt = { ...rest, startWen: startWhen } as unknown as Timeline["workers"][number];
    expect(() => check({ workers: [misspelt] })).toThrow("there is no field called startWen");
  });

  test.each(Object.entries(EVERY_FAULT))("%s is a fault", (id, fault) => {
    const behind = BEHIND[fault.kind];
    const faults = [{ id, when: at(0), fault }];

    expect(() => check({ faults, ...(behind && { deployment: { behind } }) })).not.toThrow();
  });

  test("triggers can wait for events that a fault causes", () => {
    const faults: PlannedFault[] = [
      jump,
      { id: "stall", when: after({ kind: "clock-jumped", node: "C" }), fault: EVERY_FAULT["stall-node"] },
      { id: "crash", when: after({ kind: "node-resumed" }), fault: EVERY_FAULT["crash-node"] },
    ];
    const workers = [
      worker("W1", after({ kind: "node-up", node: "A" }, 10)),
      worker("W2", after({ kind: "acquire-granted", worker: "W1" })),
      worker("W3", after({ kind: "key-set", node: "B" })),
    ];

    expect(() => check({ faults, workers })).not.toThrow();
  });

  test.each<[string, Partial<Timeline>, Fact[]]>([
    ["no workers", { workers: [] }, ["workers", "at least 1", "empty"]],
    [
      "a time before the start",
      { faults: [{ ...jump, when: at(-1) }] },
      ["faults.0.when.atMs", "at least 0", -1],
    ],
    [
      "an invalid time",
      { faults: [{ ...jump, when: at(Number.POSITIVE_INFINITY) }] },
      ["faults.0.when.atMs", "number", "Infinity"],
    ],
    [
      "a refusing link with a direction",
      { faults: [{ ...jump, fault: { ...EVERY_FAULT["cut-link"], how: "refuse" } }] },
      ["faults.0.fault", "no direction"],
    ],
    [
      "more jitter than latency",
      { faults: [{ ...jump, fault: { ...EVERY_FAULT["slow-link"], jitterMs: 6 } }] },
      ["faults.0.fault", "jitter", "latency"],
    ],
    ["two workers with the same name", { workers: [worker("W1"), worker("W1")] }, ["two workers", "W1"]],
    ["two faults with the same name", { faults: [jump, jump] }, ["two faults", "jump"]],
    [
      "a node that does not exist",
      { faults: [{ ...jump, fault: { ...EVERY_FAULT["jump-clock"], node: "F" } }] },
      ["fault jump", "node F", "A, B, C, D, E"],
    ],
    [
      "a worker that does not exist",
      { faults: [{ ...jump, fault: { kind: "crash-worker", worker: "W9" } }] },
      ["fault jump", "worker W9", "W1, W2"],
    ],
    [
      "a trigger of an unknown worker",
      { faults: [{ ...jump, when: after({ kind: "acquire-granted", worker: "W3" }) }] },
      ["fault jump", "worker W3", "W1, W2"],
    ],
    [
      "a trigger of an unknown fault",
      { workers: [worker("W1", after({ kind: "fault-applied", fault: "other" }))] },
      ["worker W1", "fault other", "not planned"],
    ],
    [
      "a coverage requirement on an unknown node",
      { demands: { contention: false, events: [{ kind: "node-up", node: "Z" }] } },
      ["demand", "node Z", "A, B, C, D, E"],
    ],
    [
      "a precondition on an unknown node",
      { staging: [{ kind: "granted-by", worker: "W1", nodes: ["A", "X"] }] },
      ["staging", "node X", "A, B, C, D, E"],
    ],
    [
      "a field that the event does not have",
      {
        staging: [
          { kind: "order", earlier: { kind: "node-down", worker: "W1" }, later: { kind: "run-ended" } },
        ],
      },
      ["staging", "node-down", "no worker"],
    ],
    [
      "a fault that waits for itself",
      { faults: [{ ...jump, when: after({ kind: "fault-applied", fault: "jump" }) }] },
      ["fault jump", "never occur"],
    ],
    [
      "a cycle between a fault and a worker",
      {
        workers: [worker("W1", after({ kind: "fault-applied", fault: "jump" }))],
        faults: [{ ...jump, when: after({ kind: "worker-started", worker: "W1" }) }],
      },
      ["fault jump", "never occur"],
    ],
    [
      "a trigger on the healing of a permanent fault",
      { workers: [worker("W1"), worker("W2", after({ kind: "fault-healed", fault: "jump" }))] },
      ["worker W2", "never occur"],
    ],
    [
      "a trigger on a restart that never happens",
      {
        faults: [{ id: "crash", when: at(0), fault: { kind: "crash-node", node: "C" } }],
        workers: [worker("W1", after({ kind: "node-up", node: "C" }))],
      },
      ["worker W1", "never occur"],
    ],
    [
      "a crash of another node",
      {
        faults: [{ id: "crash", when: at(0), fault: { kind: "crash-node", node: "C" } }],
        workers: [worker("W1", after({ kind: "node-down", node: "D" }))],
      },
      ["worker W1", "never occur"],
    ],
    [
      "a node list with an unknown node",
      { workers: [{ ...worker("W1"), membership: ["A", "X"] }] },
      ["worker W1", "node X", "A, B, C, D, E"],
    ],
    [
      "a replica that no node has",
      { faults: [{ id: "over", when: at(0), fault: { kind: "fail-over", node: "A", replica: 3 } }] },
      ["fault over", "3 replicas", 2],
    ],
    [
      "a replica that is promoted twice",
      {
        faults: ["over", "again"].map((id) => ({
          id,
          when: at(0),
          fault: { kind: "fail-over", node: "A", replica: 1 },
        })),
      },
      ["fault again", "replica", "master", "node A"],
    ],
    [
      "more failovers than replicas",
      {
        faults: ["one", "two", "three"].map((id) => ({
          id,
          when: at(0),
          fault: { kind: "fail-over", node: "A" },
        })),
      },
      ["fault three", "replica", "master", "node A"],
    ],
    [
      "a trigger on the end of the scenario",
      { workers: [worker("W1", after({ kind: "story-ended" }))] },
      ["worker W1", "never occur"],
    ],
  ])("%s gives a one-sentence error", (_, change, expected) => {
    expect(() => check(change)).toThrow(errorMentioning("UsageError", "S07", ...expected));
  });
});

describe("replicas", () => {
  test("a worker cannot read replicas if there are none", () => {
    const asking = { ...timeline, workers: [{ ...worker("W1"), checksReplica: true }] };
    expect(() => validateTimeline(asking, "S47", { nodeCount: 5, replicaCount: 0 })).toThrow(
      /S47.*W1.*replica.*replicaCount/,
    );
  });

  test("a replaced or failed-over node is up again without healing", () => {
    for (const fault of [EVERY_FAULT["exchange-node"], EVERY_FAULT["fail-over"]]) {
      const changed = { id: "change", when: at(0), fault };
      const workers = [worker("W1", after({ kind: "node-up", node: "A" }))];
      expect(check({ workers, faults: [changed] }).workers).toEqual(workers);
    }
  });
});

describe("planSequence", () => {
  const faults = planSequence([
    ["one", EVERY_FAULT["crash-node"]],
    ["two", EVERY_FAULT["hold-sync"]],
  ]);

  test("each fault waits until the previous one is applied", () => {
    expect(faults.map(({ when }) => when)).toEqual([at(0), after({ kind: "fault-applied", fault: "one" })]);
  });

  test("whenAllHold triggers once the last fault is applied", () => {
    expect(whenAllHold(faults)).toEqual(after({ kind: "fault-applied", fault: "two" }));
    expect(whenAllHold([])).toEqual(at(0));
  });
});

test("the search for a repeated name reads each name once", () => {
  let readCount = 0;
  const names = new Proxy([...Array.from({ length: 1000 }, (_, index) => `v${index}`), "v7", "v3"], {
    get(target, key): unknown {
      if (/^\d+$/.test(String(key))) readCount += 1;
      return Reflect.get(target, key);
    },
  });

  expect(firstRepeated(names)).toBe("v7");
  expect(readCount).toBe(1001);
});
