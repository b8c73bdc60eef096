/**
 * Schedules for the steps of a lock's life that random faults seldom meet, such as a process's first call or a long wait.
 * Each needs workers of its own, so they are not rows of the table in systematic-drafts.ts.
 */
import { type Fault, isTestOf, type PlannedFault } from "../../../model/faults/fault.ts";
import type { Trigger } from "../../../model/faults/trigger.ts";
import { loadsLate } from "../../../model/locks/late-loading.ts";
import { at, planSequence, planWorker, whenAllHold } from "../../../model/plan/builders.ts";
import { DEFAULT_SETTINGS, majorityOf, nodeNames } from "../../../model/plan/lab-settings.ts";
import { LAST_TRY } from "../../../model/plan/promises.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { WORKER_DEFAULTS, type WorkerPlan } from "../../../model/workload/worker-plan.ts";
import { SECOND_RESOURCE } from "../patterns/foreign-patterns.ts";
import { after, type Draft, HOLDER, RIVAL } from "../patterns/pattern.ts";

const TTL_MS = 1_000;
const NODE_TIMEOUT_MS = 300;
const { resource } = WORKER_DEFAULTS;

type Nodes = readonly string[];

interface Outline {
  /** This fault is in force before the workers start. */
  readonly atStart?: Fault;
  /** W1, W2 and so on. */
  readonly workers: readonly Partial<WorkerPlan>[];
  readonly faults: readonly Omit<PlannedFault, "id">[];
}

/** By name. */
export function stepDrafts(nodeCount: number, renews: boolean): ReadonlyMap<string, Draft> {
  const nodes = nodeNames(nodeCount);
  const outlines: Readonly<Record<string, Outline>> = {
    ...(renews && { "long-wait": LONG_WAIT, "key-gone-at-renewal": keyGone(nodes, { workMs: 2_500 }) }),
    "key-gone-at-extension": keyGone(nodes, { workMs: 600, extendMs: TTL_MS, lingerMs: 900 }),
    "first-call-loading": firstCall(nodes, "LOADING"),
    "first-call-busy": firstCall(nodes, "BUSY"),
    "first-call-noauth": firstCall(nodes, "NOAUTH"),
    "new-process": NEW_PROCESS,
    ...(nodeCount > 1 && { "one-node-at-a-time": oneNodeAtATime(nodes) }),
    "second-caller": SECOND_CALLER,
    "same-millisecond": sameMillisecond(nodes, 10),
    "same-millisecond-late": sameMillisecond(nodes, 1_100),
    // The shorter delays are for a lock that has a short timeout of its own.
    "slow-acquire": slowAcquire(nodes, 200),
    "slow-acquire-80": slowAcquire(nodes, 80),
    "slow-acquire-30": slowAcquire(nodes, 30),
  };
  return new Map(Object.entries(outlines).map(([name, outline]) => [name, draftOf(outline, nodeCount)]));
}

/**
 * W2 waits for over a TTL, and then works for three. W3 gets in if W2's lock is not renewed. W1 did not wait, and shows
 * how long after its call the lock still renews.
 */
const LONG_WAIT: Outline = {
  workers: [
    { workMs: 3_600 },
    { startWhen: after("acquire-granted", 2_500), waitMs: 3 * TTL_MS, workMs: 3 * TTL_MS },
    { startWhen: after("acquire-granted", 2_500, RIVAL), waitMs: 2 * TTL_MS },
  ],
  faults: [],
};

/** No lock can keep a rival out once its keys are deleted. So W2 asks afterwards, and only W1's claims are judged. */
const keyGone = (nodes: Nodes, holder: Partial<WorkerPlan>): Outline => ({
  workers: [holder, { startWhen: after("release-invoked", 100) }],
  faults: nodes.map((node) => ({
    when: after("acquire-granted", 100),
    fault: { kind: "delete-key", node, resource },
    tests: "lost-key",
  })),
});

/**
 * A lock may load its scripts in its first call, and keep the result even if that is an error. READONLY would let the
 * scripts load. The call is W2's, because the lab learns the lock's keys from W1's warm-up.
 */
const firstCall = (nodes: Nodes, reply: "LOADING" | "BUSY" | "NOAUTH"): Outline => ({
  workers: [{}, { startWhen: after("release-invoked", 100) }],
  faults: nodes.map((node) => ({
    when: after("acquire-invoked", 0, RIVAL),
    fault: { kind: "errors", node, reply, forMs: 300 },
    tests: "first-call",
  })),
});

/** W2's process starts while W1 holds the lock, as in every deployment. */
const NEW_PROCESS: Outline = {
  workers: [{ workMs: 900 }, { startWhen: after("acquire-granted", 10), client: { startUp: "late" } }],
  faults: [],
};

/** W2's process starts while every node refuses its connections. It may fail to start, or lock once it has connected. */
export function downAtStart(nodeCount: number): Draft {
  const link = { workers: [RIVAL], nodes: nodeNames(nodeCount), forMs: TTL_MS };
  const atStart: Fault = { kind: "cut-link", ...link, how: "refuse" };
  const workers = [{}, { workMs: 900, client: { startUp: "late" } }] as const;
  const draft = draftOf({ atStart, workers, faults: [] }, nodeCount);
  return { ...draft, faults: draft.faults.map((planned) => ({ ...planned, tests: "start-up" })) };
}

/** The holder outlasts a waiter whose lock waits for up to ten seconds. last-try.ts repeats this run. */
export function refusedWaiter(nodeCount: number): Draft {
  const holder = { ttlMs: 12 * TTL_MS, workMs: 11 * TTL_MS };
  const waiter = { id: LAST_TRY, startWhen: after("acquire-granted", 10), waitMs: 300 };
  return draftOf({ workers: [holder, waiter], faults: [] }, nodeCount);
}

/**
 * W1 loses its first lease in a pause, and then takes the lock again. A lock that still remembers the first renewal may
 * start no second one. W2 comes last, and shows that the lock renews.
 */
export function holdAfterLoss(nodeCount: number): Draft {
  const long = { workMs: 3 * TTL_MS };
  const workers = [
    { ...long, acquireCount: 2, grantsMax: 0 },
    { ...long, startWhen: at(7 * TTL_MS), waitMs: 4 * TTL_MS },
  ];
  return draftOf({ workers, faults: [PAUSE_PAST_TTL] }, nodeCount);
}

const PAUSED_CALLS = [
  { name: "paused-acquire", call: "acquire-invoked", vote: "key-set", holder: {} },
  { name: "paused-extension", call: "extend-invoked", vote: "key-raised", holder: { extendMs: TTL_MS } },
] as const;

/**
 * W1 is paused as its quorum is stored, and then reads the replies before any timer runs. So a command timeout does not
 * save a lock that never checks how long its call took.
 */
export function pausedCalls(nodeCount: number): ReadonlyMap<string, Draft> {
  const fault = { ...PAUSE_PAST_TTL.fault, resumeWith: "replies" } as const;
  const rival = { startWhen: after("worker-paused", 50), workMs: 700 };
  return new Map(
    PAUSED_CALLS.map(({ name, call, vote, holder }) => {
      const since = { kind: call, worker: HOLDER };
      const when: Trigger = { kind: "after", since, event: { kind: vote }, nth: majorityOf(nodeCount) };
      const workers = [{ workMs: 100, ...holder }, rival];
      return [name, draftOf({ workers, faults: [{ when, fault }] }, nodeCount)];
    }),
  );
}

/** Longer than the 20 retries of ioredis, which take over a minute. Only then may a lock turn to its fallback. */
const START_OUTAGE_MS = 90_000;

/** Gives that outage its length. It depends on the client and not on the TTL, so this step follows the scaling. */
export function withStartOutage(plan: RunPlan): RunPlan {
  const startsLate = plan.workers.some((worker) => loadsLate(worker, plan));
  if (!isTestOf("start-up", plan) && !(isTestOf("minority", plan) && startsLate)) return plan;
  const faults = plan.faults.map((one) => ({ ...one, fault: { ...one.fault, forMs: START_OUTAGE_MS } }));
  return { ...plan, faults, limitMs: plan.limitMs + START_OUTAGE_MS };
}

/**
 * Two callers in W1's process lock one name each, and call the lock in the same tick. So they share the state of one
 * connection, such as a WATCH, when a fault hits both calls. Each name has a rival.
 */
export function overlappingCalls(nodeCount: number): ReadonlyMap<string, Draft> {
  const nodes = nodeNames(nodeCount);
  const client = { callers: [{ delayMs: 0, resources: [SECOND_RESOURCE] }], inStep: true };
  const rival = { startWhen: at(50), workMs: 700 };
  const workers = [{ startWhen: at(1), workMs: 100, client }, rival, { ...rival, resource: SECOND_RESOURCE }];
  const draftWith = (when: Trigger, faults: readonly Fault[]): Draft =>
    draftOf({ workers, faults: faults.map((fault) => ({ when, fault })) }, nodeCount);
  const errors = nodes.map((node): Fault => ({ kind: "errors", node, reply: "READONLY", forMs: 300 }));
  const link = { workers: [HOLDER], nodes, latencyMs: 1_300, forMs: 1_300 };
  const afterRead: Trigger = {
    kind: "after",
    since: { kind: "release-invoked", worker: HOLDER },
    event: { kind: "command-run", worker: HOLDER, isRead: true },
  };
  return new Map([
    ["two-releases-late-write", draftWith(afterRead, [{ kind: "slow-link", ...link, direction: "request" }])],
    ["two-releases-errors", draftWith(after("release-invoked"), errors)],
    ["two-acquires-errors", draftWith(after("acquire-invoked"), errors)],
  ]);
}

/** The nodes recover one by one. If W1 does not undo its attempts, their keys then expire one by one too. */
const oneNodeAtATime = (nodes: Nodes): Outline => ({
  workers: [{ startWhen: at(1), waitMs: 3 * TTL_MS }],
  faults: nodes.slice(1).map((node, index) => ({
    when: at(0),
    fault: {
      kind: "errors",
      node,
      reply: "READONLY",
      forMs: Math.round(((index + 1) * TTL_MS) / nodes.length),
    },
  })),
});

const PAUSE_PAST_TTL = {
  when: after("acquire-granted", 20),
  fault: { kind: "pause-worker", worker: HOLDER, forMs: 1_300 },
} as const;

/**
 * W1's key expires during a pause, and another caller in its process takes the lock. W1's release must leave that key
 * alone. A rival that waited during the pause would take the lock first, so W2 asks late. It asks only once,
 * which also shows whether its lock stops trying after it has given up.
 */
const SECOND_CALLER: Outline = {
  workers: [
    { workMs: 1_800, client: { callers: [{ delayMs: 1_500, resources: [resource] }] } },
    { startWhen: after("release-invoked", 100), waitMs: 0 },
  ],
  faults: [PAUSE_PAST_TTL],
};

/**
 * If the owner value is the time, both workers have the same one. After a short delay, W2's undo then deletes W1's key.
 * After a long one, W2 gets the expired lock, and W1's release deletes W2's key.
 */
const sameMillisecond = (nodes: Nodes, latencyMs: number): Outline => ({
  atStart: { kind: "slow-link", workers: [RIVAL], nodes, direction: "request", latencyMs, forMs: 1_200 },
  workers: [{ workMs: 500 }, { workMs: 700 }],
  faults: latencyMs > TTL_MS ? [PAUSE_PAST_TTL] : [],
});

/** A lease that counts from the reply ends too late. A renewal would correct that, so the link is cut before the first. */
function slowAcquire(nodes: Nodes, latencyMs: number): Outline {
  const link = { workers: [HOLDER], nodes, forMs: 1_600 };
  return {
    atStart: { kind: "slow-link", ...link, direction: "reply", latencyMs },
    workers: [{ workMs: 1_500 }, { startWhen: after("acquire-granted", 500) }],
    faults: [
      {
        when: after("acquire-granted"),
        fault: { kind: "cut-link", ...link, how: "lose", direction: "request" },
      },
    ],
  };
}

function draftOf({ atStart, workers, faults }: Outline, nodeCount: number): Draft {
  const quorum = majorityOf(nodeCount);
  const settings = { ...DEFAULT_SETTINGS, nodeCount, quorum, ttlMs: TTL_MS, nodeTimeoutMs: NODE_TIMEOUT_MS };
  const first = planSequence(atStart === undefined ? [] : [["f0", atStart]]);
  const startWhen = atStart === undefined ? at(0) : whenAllHold(first);
  return {
    settings,
    workers: workers.map((worker, index) =>
      planWorker(`W${index + 1}`, settings, { startWhen, waitMs: 2 * TTL_MS, ...worker }),
    ),
    faults: [...first, ...faults.map((planned, index) => ({ id: `f${index + 1}`, ...planned }))],
  };
}
