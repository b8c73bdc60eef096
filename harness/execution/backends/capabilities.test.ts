import { describe, expect, test } from "vitest";
import type { Fault } from "../../model/faults/fault.ts";
import { at, planWorker } from "../../model/plan/builders.ts";
import { resolvePlan } from "../../model/plan/resolve-plan.ts";
import type { RunPlan, Timeline } from "../../model/plan/run-plan.ts";
import type { WorkerPlan } from "../../model/workload/worker-plan.ts";
import { LOCAL_LIMITS, whyNotOnDocker, whyNotOnExternal, whyNotOnLocal } from "./capabilities.ts";

/** Its nodes have a replica each, so that every fault can be planned. */
function planWith(faults: readonly Fault[], worker: Partial<WorkerPlan> = {}): RunPlan {
  const timeline: Timeline = {
    workers: [],
    faults: faults.map((fault, index) => ({ id: `fault-${index}`, when: at(0), fault })),
    staging: [],
    demands: { contention: false, events: [] },
    limitMs: 1000,
  };
  const variant = { name: "plain", summary: "p", expect: {} };
  return resolvePlan({
    scenario: {
      id: "T01",
      title: "t",
      summary: "t",
      variants: [variant],
      settings: { replicaCount: 1 },
      story: (settings) => ({
        ...timeline,
        workers: [planWorker("W1", settings, { startWhen: at(0), ...worker })],
      }),
    },
    variant,
    overrides: {},
    seed: "1",
  });
}

const masters = (plan: RunPlan): RunPlan => ({ ...plan, settings: { ...plan.settings, replicaCount: 0 } });
const whyNot = (faults: readonly Fault[], worker: Partial<WorkerPlan> = {}): string | undefined =>
  whyNotOnLocal(masters(planWith(faults, worker)));

const PAUSE: Fault = { kind: "pause-worker", worker: "W1", forMs: 10 };
const BARE = masters(planWith([]));
const STEPPED = masters(planWith([{ kind: "jump-worker-clock", worker: "W1", byMs: 1 }]));

const WORKERS_OF_A_HERD = Array.from({ length: 33 }, (_, index) =>
  planWorker(`W${index + 1}`, BARE.settings, { startWhen: at(0) }),
);

/** A plan for each limit that asks for nothing else. */
const ASKING_FOR: Readonly<Record<string, RunPlan>> = {
  "a fault right before an effect": {
    ...BARE,
    strategy: "redlock@5",
    faults: [{ id: "pause", when: { kind: "before-effect", worker: "W1", effect: "send" }, fault: PAUSE }],
  },
  "a process that starts during the run": {
    ...BARE,
    strategy: "redlock@5",
    workers: [
      ...BARE.workers,
      planWorker("W2", BARE.settings, { startWhen: at(0), client: { startUp: "late" } }),
    ],
  },
  "timers first after a pause": masters(planWith([{ ...PAUSE, resumeWith: "timers" }])),
  "a blocked event loop": masters(planWith([{ ...PAUSE, resumeWith: "caller" }])),
  "older data or another persistence": masters(
    planWith([{ kind: "crash-node", node: "A", snapshotAgeMs: 10 }]),
  ),
  "the reply LOADING, BUSY or NOAUTH": masters(
    planWith([{ kind: "errors", node: "A", reply: "BUSY", forMs: 10 }]),
  ),
  "a misrouted address or a hidden run_id": { ...BARE, deployment: { hidesRunId: true } },
  "a reply that stays late after its fault": masters(
    planWith([
      {
        kind: "slow-link",
        workers: ["W1"],
        nodes: ["A"],
        direction: "reply",
        latencyMs: 100,
        keepsLate: true,
      },
    ]),
  ),
  "deployment.behind": { ...BARE, deployment: { behind: "proxy" } },
  "several maximum TTLs": {
    ...BARE,
    workers: BARE.workers.map((worker) => ({ ...worker, client: { restartGuard: { maxTtlMs: 1000 } } })),
  },
  "control of individual messages": { ...BARE, messages: { promptMs: 2, lateMs: 100, unprompt: [] } },
  "commands that outlive their connection": masters(
    planWith([
      { kind: "slow-link", workers: ["W1"], nodes: ["A", "B"], direction: "request", latencyMs: 100 },
      { kind: "reset-link", workers: ["W1"], nodes: ["B"] },
    ]),
  ),
  "a fixed clock phase": { ...BARE, clockPhaseMs: 900 },
  "more than 32 workers": { ...BARE, workers: WORKERS_OF_A_HERD },
  "a clock fault that outlasts a failover": planWith([
    { kind: "jump-clock", node: "A", byMs: 1 },
    { kind: "fail-over", node: "A" },
  ]),
  "the eviction of one key among several": planWith([{ kind: "evict-key", node: "A", resource: "another" }]),
  "a step of the client's wall clock": { ...STEPPED, strategy: "redlock@5" },
  "fencing tokens from the nodes": {
    ...BARE,
    strategy: "redlock@5",
    settings: { ...BARE.settings, tokenSource: "node-counters" },
  },
  "a quorum above the majority": {
    ...BARE,
    strategy: "redlock@5",
    settings: { ...BARE.settings, quorum: BARE.settings.nodeCount },
  },
  "less jitter": { ...BARE, strategy: "redlock@5", settings: { ...BARE.settings, retryJitter: 0.5 } },
  "a read from a replica": { ...planWith([], { checksReplica: true }), strategy: "redlock@5" },
};

test("only the local backend steps a worker's wall clock", () => {
  expect(whyNotOnLocal(STEPPED)).toBeUndefined();
  expect(whyNotOnDocker(STEPPED)).toContain("jump-worker-clock");
  expect(whyNotOnExternal(STEPPED)).toContain("jump-worker-clock");
});

describe("whyNotOnLocal", () => {
  test("accepts a plan that real servers can run", () => {
    expect(whyNot([])).toBeUndefined();
    expect(
      whyNot([
        { kind: "pause-worker", worker: "W1", forMs: 10 },
        { kind: "reset-link", workers: ["W1"], nodes: ["A"] },
        { kind: "flush-node", node: "A" },
      ]),
    ).toBeUndefined();
  });

  test("names the unsupported fault and the reason", () => {
    expect(whyNot([{ kind: "suspend-worker", worker: "W1", forMs: 10 }])).toMatch(
      /^it needs suspend-worker, .*monotonic clock/,
    );
  });

  test("gives one sentence that names each fault once", () => {
    const plan = planWith([
      { kind: "hold-replication", node: "A", replica: 1 },
      { kind: "fail-over", node: "A" },
      { kind: "hold-replication", node: "B", replica: 1 },
    ]);

    expect(whyNotOnLocal(plan)).toBeUndefined();
    expect(whyNotOnExternal(plan)).toMatch(
      /hold-replication and fail-over and replicas, .*attach replicas.*external/,
    );
  });

  test.each(LOCAL_LIMITS.map(({ what, reason }) => [what, reason]))("detects %s", (what, reason) => {
    const plan = ASKING_FOR[what];
    if (plan === undefined) throw new Error(`no plan asks for ${what}`);
    expect(whyNotOnLocal(plan)).toBe(`it needs ${what}, but ${reason}.`);
  });
});
