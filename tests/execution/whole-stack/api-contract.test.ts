/** Each case falsifies a clean history of the coordinator, or its plan, in one way. */
import { expect, test } from "vitest";
import { simulateAny } from "../../../harness/execution/simulation/whole-stack/whole-stack.ts";
import { checkSchedule } from "../../../harness/modes/explore/check-schedule.ts";
import { acquiresOf } from "../../../harness/evidence/leases/calls.ts";
import type { HistoryEvent } from "../../../harness/model/history/event.ts";
import type { History } from "../../../harness/model/history/history.ts";
import { DEFAULT_SETTINGS, nodeNames } from "../../../harness/model/plan/lab-settings.ts";
import type { RunPlan } from "../../../harness/model/plan/run-plan.ts";
import { WORKER_DEFAULTS, type WorkerPlan } from "../../../harness/model/workload/worker-plan.ts";
import { checkApiContract } from "../../../harness/verdict/redis/api-contract.ts";
import { checkRun } from "../../../harness/verdict/check-run.ts";
import { judge } from "../../../harness/testkit/schedules/check.ts";
import { scheduleOf } from "./locks.fixture.ts";

const at = (atMs: number) => ({ kind: "at", atMs }) as const;
const PLAIN = { ...WORKER_DEFAULTS, ttlMs: 1_000, startWhen: at(0) };
const callers = [10, 20].map((delayMs) => ({ delayMs, resources: ["orders"] }));
const { deployment: _deployment, promises: _promises, ...generated } = scheduleOf("coordinator");
const PLAN: RunPlan = {
  ...generated,
  nodes: nodeNames(DEFAULT_SETTINGS.nodeCount),
  settings: DEFAULT_SETTINGS,
  workers: [
    { ...PLAIN, id: "W1", waitMs: 500, extendMs: 1_000, client: { callers } },
    { ...PLAIN, id: "W2", startWhen: at(20) },
    { ...PLAIN, id: "W3", startWhen: at(1_500), workMs: 1_200 },
  ],
};
const history = simulateAny(PLAN);
const QUORUM = ["A", "B", "C"].map((node) => ({ node, kind: "granted" }));

function breaches(checked: History, plan: RunPlan): readonly string[] {
  const verdict = checkApiContract(checked, plan.demands, plan);
  return verdict.kind === "invalid"
    ? verdict.evidence.map(({ code, property }) => `${code} ${property}`)
    : [];
}

test("the unchanged history keeps the contract", () => {
  expect(breaches(history, PLAN)).toEqual([]);
});

test("api-timeout: only the default timeout waits for replies that take 70 ms", () => {
  const link = { workers: ["W1"], nodes: PLAN.nodes, direction: "reply", latencyMs: 70, forMs: 500 } as const;
  const faults = [{ id: "slow", when: at(0), fault: { kind: "slow-link", ...link } }] as const;
  const planFor = (defaultTimeout: boolean): RunPlan => ({
    ...PLAN,
    workers: [{ ...PLAIN, id: "W1", startWhen: at(10), client: { defaultTimeout } }],
    faults,
  });
  expect(breaches(simulateAny(planFor(true)), planFor(true))).toEqual([]);
  expect(breaches(simulateAny(planFor(false)), planFor(true))).toEqual(["api-timeout liveness"]);
});

test.each<[string, HistoryEvent["kind"], object]>([
  ["api-grant safety", "acquire-granted", { votes: [] }],
  ["api-grant safety", "acquire-granted", { remainingMs: 999 }],
  ["api-grant safety", "extend-granted", { deadlineMs: 900 }],
  ["api-deadline safety", "key-set", { expiresInMs: 995 }],
  ["api-deadline safety", "key-raised", { expiresInMs: 995 }],
  ["api-signal safety", "belief-ended", { hold: "another" }],
  ["api-release-order safety", "belief-ended", { seq: 9_999 }],
  ["api-release liveness", "release-returned", { outcome: "unconfirmed" }],
  ["api-release-outcome safety", "release-returned", { outcome: "released" }],
  ["api-guard-format safety", "key-set", { resource: "redlock:guard", value: "" }],
  ["api-contended-wait liveness", "acquire-failed", { atMs: 900 }],
  ["api-cleanup liveness", "key-deleted", { resource: "another" }],
])("%s: a changed %s is a violation", (breach, kind, change) => {
  const events = history.events.map((event) => (event.kind === kind ? { ...event, ...change } : event));

  expect(breaches({ ...history, events }, PLAN)).toContain(breach);
});

test.each([
  ['["E"]', "command", true],
  ['["E"]', "recovered", false],
  ['["A","B","C","D","E"]', "command", false],
])("a grant despite a mismatched guard for %s, set by %s, is a violation: %s", (list, cause, isViolation) => {
  const guard = {
    node: "E",
    resource: "redlock:guard",
    value: `r1 1 ${list} 500 volatile`,
    expiresInMs: null,
    cause,
  };
  const votes = [...QUORUM, { node: "E", kind: "refused", reason: "mismatched", found: list }];
  const first = history.events.find(({ kind }) => kind === "key-set");
  const changeOf = (event: HistoryEvent): object =>
    event === first ? guard : event.kind === "acquire-granted" ? { votes } : {};
  const events = history.events.map((event) => ({ ...event, ...changeOf(event) }));

  expect(breaches({ ...history, events }, PLAN).includes("api-conflict safety")).toBe(isViolation);
});

test.each<[string, Partial<WorkerPlan>]>([
  ["api-wait liveness", { waitMs: 500 }],
  ["api-wait liveness", { client: { abortAfterMs: 1 } }],
  ["api-renewal liveness", { renews: true }],
])("%s: the history violates a plan with %j", (breach, change) => {
  const workers = PLAN.workers.map((worker) => ({ ...worker, ...change }));

  expect(breaches(history, { ...PLAN, workers })).toContain(breach);
});

test.each<[string, HistoryEvent["kind"], object]>([
  ["api-grant safety", "acquire-granted", { remainingMs: 999 }],
  ["api-release liveness", "release-returned", { outcome: "unconfirmed" }],
  ["api-cleanup liveness", "key-deleted", { resource: "another" }],
])("%s: a changed %s of the drop-in entry is a violation", (breach, kind, change) => {
  const plan: RunPlan = {
    ...PLAN,
    workers: [
      { ...PLAIN, id: "W1", client: { entry: "drop-in" } },
      { ...PLAIN, id: "W2", resource: "stock", startWhen: at(1_500), client: { entry: "drop-in" } },
    ],
  };
  const clean = simulateAny(plan);
  const events = clean.events.map((event) => (event.kind === kind ? { ...event, ...change } : event));

  expect(breaches(clean, plan)).toEqual([]);
  expect(breaches({ ...clean, events }, plan)).toContain(breach);
});

test("a fenced grant needs a token", () => {
  const settings = { ...DEFAULT_SETTINGS, fencing: true };

  expect(breaches(history, { ...PLAN, settings })).toContain("api-token safety");
});

test.each([
  ["reject", "unavailable"],
  ["abort", "aborted"],
] as const)(
  "the token fault %s fails every other acquire as %s, which is not a finding",
  (tokenFault, code) => {
    const checked = checkSchedule({
      ...PLAN,
      settings: { ...DEFAULT_SETTINGS, fencing: true },
      workers: [{ ...PLAIN, id: "W1", acquireCount: 2, idleMs: 50, client: { tokenFault } }],
    });

    expect(acquiresOf(checked.history).map(({ returned }) => returned?.code)).toEqual([code, undefined]);
    expect(checked.finding).toBeUndefined();
  },
);

test("judge requires no progress of a client whose token source fails", () => {
  const workers = [
    ...PLAN.workers,
    { ...PLAIN, id: "W4", startWhen: at(4_000), client: { tokenFault: "reject" as const } },
  ];

  expect(judge({ ...PLAN, settings: { ...DEFAULT_SETTINGS, fencing: true }, workers }).outcome).toBe(
    "matched",
  );
});

test("local waiters must be served in order", () => {
  const swapped: Record<string, string> = { "W1.2#1": "W1.3#1", "W1.3#1": "W1.2#1" };
  const events = history.events.map((event) =>
    event.kind === "acquire-invoked" ? { ...event, call: swapped[event.call] ?? event.call } : event,
  );

  expect(breaches({ ...history, events }, PLAN)).toContain("api-queue-order liveness");
});

test("a vote that the client-side fallback discards after a failback is no danger", () => {
  const { finding, applied } = checkSchedule({
    ...PLAN,
    settings: { ...DEFAULT_SETTINGS, restartGuard: true, replicaCount: 1 },
    deployment: { scripts: "never" },
    workers: [
      { ...PLAIN, id: "W1", startWhen: at(20), workMs: 500 },
      { ...PLAIN, id: "W2", startWhen: at(300) },
    ],
    faults: [
      {
        id: "f1",
        when: at(0),
        fault: { kind: "cut-link", workers: ["W1"], nodes: ["D", "E"], how: "refuse" },
      },
      { id: "f2", when: at(0), fault: { kind: "hold-replication", node: "C", replica: 1 } },
      { id: "f3", when: at(100), fault: { kind: "fail-back", node: "C" } },
    ],
  });

  expect(applied).toContainEqual({ kind: "fail-back", isRelevant: true });
  expect(finding).toBeUndefined();
});

function changed(base: History, kind: HistoryEvent["kind"], change: object): History {
  return {
    ...base,
    events: base.events.map((event) => (event.kind === kind ? { ...event, ...change } : event)),
  };
}

test("a worker with its own node list needs a majority of that list", () => {
  const own = {
    ...PLAIN,
    id: "W1",
    membership: ["A", "B", "C"],
    waitMs: 3_000,
    client: { reconfigures: true },
  };
  const plan: RunPlan = { ...PLAN, settings: { ...DEFAULT_SETTINGS, restartGuard: true }, workers: [own] };
  const run = simulateAny(plan);
  const codesOf = (checked: History) =>
    checkRun({ history: checked, plan, expect: {} }).checkers.flatMap(({ verdict }) =>
      verdict.kind === "invalid" ? verdict.evidence.map(({ code }) => code) : [],
    );
  const withVotes = (count: number): History =>
    changed(run, "acquire-granted", { votes: QUORUM.slice(0, count) });

  expect(codesOf(withVotes(2))).toEqual([]);
  expect(codesOf(withVotes(1))).toContain("no-quorum");
  expect(breaches(withVotes(1), plan)).toContain("api-grant safety");
  expect(codesOf(changed(run, "key-set", { value: "other" }))).toContain("unprotected-lease");
});

test("api-wait: a replica is no reason to give up before waitMs", () => {
  const fault = { kind: "errors", node: "A", reply: "READONLY", forMs: 200 } as const;
  const plan: RunPlan = {
    ...PLAN,
    workers: [{ ...PLAIN, id: "W1", waitMs: 500, workMs: 300, startWhen: at(4_000) }],
    faults: [{ id: "f1", when: at(3_900), fault }],
  };
  const refused = changed(simulateAny(plan), "acquire-granted", { kind: "acquire-failed", code: "misuse" });

  expect(breaches(refused, plan).filter((breach) => breach.startsWith("api-wait"))).toEqual([
    "api-wait liveness",
  ]);
});

test.each([
  ["may have had none", 1_499, false],
  ["had one long before", 0, true],
])("api-conflict: a vote says that it needs a guard, and the node %s", (_what, atMs, isBreach) => {
  const value = 'run 1 ["A"] 1000 volatile';
  const guard = { kind: "key-set", node: "E", resource: "redlock:guard", value, expiresInMs: null } as const;
  const vote = { node: "E", kind: "refused", reason: "mismatched", found: "(it needs a new guard)" };
  const plan: RunPlan = { ...PLAN, workers: [{ ...PLAIN, id: "W1", startWhen: at(1_500) }] };
  const run = changed(simulateAny(plan), "acquire-granted", { votes: [...QUORUM, vote] });
  const events = [...run.events, { ...guard, cause: "command", seq: 0, atMs } as const]
    .toSorted((one, other) => one.atMs - other.atMs)
    .map((event, seq) => ({ ...event, seq }));

  expect(breaches({ ...run, events }, plan).includes("api-conflict safety")).toBe(isBreach);
});

test("api-cleanup: a delete that got an error reply is repeated within its longest pause", () => {
  const planFor = (seed: number): RunPlan => ({
    ...PLAN,
    seed: String(seed),
    settings: { ...DEFAULT_SETTINGS, ttlMs: 8_000 },
    workers: [
      { ...PLAIN, id: "W1", ttlMs: 8_000, workMs: 100 },
      { ...PLAIN, id: "W2", resource: "stock", startWhen: at(9_000) },
    ],
    faults: [{ id: "f1", when: at(50), fault: { kind: "errors", node: "B", reply: "BUSY", forMs: 2_000 } }],
  });
  const plans = [1, 2, 3, 4, 5, 6].map(planFor);
  const run = simulateAny(planFor(1));
  const events = run.events.map((event) =>
    event.kind === "key-deleted" && event.node === "B" ? { ...event, resource: "another" } : event,
  );

  expect(plans.flatMap((plan) => breaches(simulateAny(plan), plan))).toEqual([]);
  expect(breaches({ ...run, events }, planFor(1))).toEqual(["api-cleanup liveness"]);
});
