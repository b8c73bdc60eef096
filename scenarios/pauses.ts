/** A client stops running: garbage collection, a suspended machine, a blocked event loop. */
import { after, applied, at, granted, inOrder, planWorker } from "../harness/model/plan/builders.ts";
import { defineScenario } from "../harness/model/plan/define-scenario.ts";
import { type LabSettings, nodeNames } from "../harness/model/plan/lab-settings.ts";
import { requireTtl } from "../harness/model/plan/requirements.ts";
import type { Precondition, Timeline } from "../harness/model/plan/run-plan.ts";
import type { ForeignVariant, Scenario } from "../harness/model/plan/scenario.ts";
import {
  event,
  inject,
  nodeEvent,
  OVERLAP_AND_STALE,
  OVERLAP_FENCED,
  slowRequests,
  STALE_WRITE,
  STALE_WRITE_FENCED,
  timeline,
  withWorker,
} from "./common.ts";

/** SIGSTOP must reach W1 within this time after the grant. */
const HOLDER_WORK_MS = 150;

const TTL_MIN_MS = HOLDER_WORK_MS + 100;

/** W1 is paused in its critical section until its lock has expired and W2 has written. */
export function holderPausedTimeline(settings: LabSettings, scenario: string): Timeline {
  requireTtl(settings, scenario, TTL_MIN_MS);
  const { ttlMs, checkBeforeWrite } = settings;
  const decisive = checkBeforeWrite ? "write-skipped" : "write-invoked";
  const rivalAfterMs = 100;
  // The time W2 has to acquire and write before W1 resumes.
  const rivalTimeMs = 500;

  return timeline(settings, {
    workers: [
      planWorker("W1", settings, { startWhen: at(0), workMs: HOLDER_WORK_MS }),
      planWorker("W2", settings, {
        startWhen: after(event("W1", "worker-paused"), ttlMs + rivalAfterMs),
        waitMs: rivalTimeMs / 2,
        workMs: 50,
        // W2 still holds the lock when W1 releases, so the delete must compare values.
        lingerMs: 600,
      }),
    ],
    faults: [
      inject("pause-w1", after(granted("W1")), {
        kind: "pause-worker",
        worker: "W1",
        forMs: ttlMs + rivalAfterMs + rivalTimeMs,
      }),
    ],
    preconditions: [
      inOrder(event("W1", "worker-paused"), event("W1", decisive)),
      inOrder(event("W2", "write-judged"), event("W1", "worker-resumed")),
    ],
    events: [applied("pause-w1"), { kind: "fault-healed", fault: "pause-w1" }, event("W2", "write-judged")],
    limitMs: 3 * ttlMs + 3000,
  });
}

const pausedHolderTimeline = (settings: LabSettings): Timeline => holderPausedTimeline(settings, "S01");

/** A worker whose lock has no tokens draws one after the grant. So W1 is paused only when it has entered with its token. */
export const pausedWithToken = (build: (settings: LabSettings) => Timeline): ForeignVariant => ({
  story: (settings) => {
    const base = build(settings);
    const when = after(event("W1", "section-entered"));
    return { ...base, faults: base.faults.map((pause) => ({ ...pause, when })) };
  },
});

/**
 * The lock keeps its promise, because W1's deadline has passed, but the resource is still corrupted. A
 * deadline check only narrows the window: here the pause falls before the check. Neither the check nor
 * fencing removes W1 from its critical section.
 */
const holderPaused = defineScenario({
  id: "S01",
  title: "Holder pauses past its TTL",
  summary:
    "W1 acquires and is paused. The lock expires, and W2 acquires and writes. W1 resumes and writes too.",
  aliases: [
    {
      name: "kleppmann-pause",
      source: 'Martin Kleppmann, "How to do distributed locking", 2016: the paused client',
    },
  ],
  story: pausedHolderTimeline,
  variants: [
    { name: "plain", summary: "The resource accepts the stale write.", expect: STALE_WRITE },
    { ...STALE_WRITE_FENCED, foreign: pausedWithToken(pausedHolderTimeline) },
    {
      name: "checked",
      summary: "W1 checks its deadline just before the write and skips it.",
      settings: { checkBeforeWrite: true },
      expect: { actual: "invalid" },
    },
  ],
});

function acquiringTimeline(settings: LabSettings, resumeWith: "timers" | "replies"): Timeline {
  requireTtl(settings, "S02", 200);
  const { ttlMs } = settings;
  const rivalAfterMs = 100;
  const rivalTimeMs = 400;
  const pauseMs = ttlMs + rivalAfterMs + rivalTimeMs;
  const workMs = 50;
  return timeline(settings, {
    workers: [
      planWorker("W1", settings, { startWhen: at(0), workMs }),
      planWorker("W2", settings, {
        startWhen: after(event("W1", "worker-paused"), ttlMs + rivalAfterMs),
        workMs,
        lingerMs: 600,
      }),
    ],
    faults: [
      inject(
        "pause-w1",
        { kind: "before-effect", worker: "W1", effect: "receive" },
        { kind: "pause-worker", worker: "W1", forMs: pauseMs, resumeWith },
      ),
    ],
    preconditions: [inOrder(event("W2", "write-judged"), event("W1", "worker-resumed"))],
    contention: false,
    events: [applied("pause-w1"), nodeEvent("A", "key-set"), granted("W2")],
    limitMs: 4 * ttlMs + 2000,
  });
}

/** Slow replies keep a foreign lock's attempt open until the pause arrives. */
function foreignAcquiringTimeline(settings: LabSettings): Timeline {
  const { nodeCount, ttlMs } = settings;
  const base = acquiringTimeline(settings, "replies");
  const slow = {
    ...slowRequests("W1", nodeNames(nodeCount), Math.round(ttlMs * 0.8)),
    direction: "reply",
  } as const;
  const faults = [
    inject("slow-replies", at(0), slow),
    ...base.faults.map((pause) => ({ ...pause, when: after(nodeEvent("A", "key-set"), 20) })),
  ];
  return withWorker({ ...base, faults }, "W1", { startWhen: after(applied("slow-replies")) });
}

/** Longer than the pause. */
const PATIENT_NODE_TIMEOUT_MS = 4000;

/**
 * A reply does not show its age, so the client must read the clock again after the votes. A resumed process
 * may handle either timers or replies first; both orders are covered.
 */
const pausedWhileAcquiring = defineScenario({
  id: "S02",
  title: "Client pauses while acquiring",
  summary:
    "W1 is paused before it reads the replies. When it resumes, its keys have expired and W2 has the lock.",
  aliases: [
    {
      name: "kleppmann-pause-while-acquiring",
      source:
        'Martin Kleppmann, "How to do distributed locking", 2016: the pause before the replies are read',
    },
  ],
  story: (settings) => acquiringTimeline(settings, "timers"),
  variants: [
    { name: "plain", summary: "Timers run first: the node timeout ends the attempt.", expect: {} },
    {
      name: "replies-first",
      summary: "Replies run first: the elapsed-time check rejects the quorum.",
      foreign: { story: foreignAcquiringTimeline },
      settings: { nodeTimeoutMs: PATIENT_NODE_TIMEOUT_MS },
      story: (settings) => acquiringTimeline(settings, "replies"),
      expect: {},
    },
    {
      name: "no-validity-check",
      summary: "Without the elapsed-time check, W1 enters with an expired lock.",
      settings: { nodeTimeoutMs: PATIENT_NODE_TIMEOUT_MS },
      strategy: "mutant:no-validity-check",
      story: (settings) => acquiringTimeline(settings, "replies"),
      expect: { declared: "invalid", actual: "invalid", stale: "invalid" },
    },
  ],
});

function pausedTimeline(settings: LabSettings): Timeline {
  requireTtl(settings, "S03", 200);
  const { ttlMs } = settings;
  const workMs = 30;
  return timeline(settings, {
    workers: [
      planWorker("W1", settings, { startWhen: at(0), workMs }),
      planWorker("W2", settings, {
        startWhen: after(event("W1", "worker-paused"), ttlMs + 10),
        waitMs: 100,
        workMs,
        // W2 still holds the lock when W1 resumes.
        lingerMs: 600,
      }),
    ],
    faults: [
      inject(
        "pause-w1",
        { kind: "before-effect", worker: "W1", effect: "return" },
        { kind: "pause-worker", worker: "W1", forMs: ttlMs + 400 },
      ),
    ],
    preconditions: [inOrder(event("W2", "write-judged"), event("W1", "worker-resumed"))],
    events: [applied("pause-w1"), granted("W1"), granted("W2")],
    limitMs: 4 * ttlMs + 2000,
  });
}

/** No client code can close the window between the last clock read and the return. */
const pausedBeforeTheReturn = defineScenario({
  id: "S03",
  title: "Client pauses just before acquire() returns",
  summary:
    "W1 passes the elapsed-time check and is paused. W2 acquires, then W1's call returns an expired lock.",
  story: pausedTimeline,
  variants: [
    {
      name: "plain",
      summary: "W1 ignores its deadline, and the stale write is accepted.",
      expect: STALE_WRITE,
    },
    {
      name: "checked",
      summary: "W1 sees that its deadline has passed and skips the write.",
      settings: { checkBeforeWrite: true },
      expect: { actual: "invalid" },
    },
    STALE_WRITE_FENCED,
  ],
});

function suspendedTimeline(settings: LabSettings): Timeline {
  requireTtl(settings, "S04", 500);
  const { ttlMs, checkBeforeWrite } = settings;
  const suspendedTtls = 5;
  const forMs = suspendedTtls * ttlMs;
  const lingerMs = Math.round(ttlMs * 0.5);
  return timeline(settings, {
    workers: [
      planWorker("W1", settings, { startWhen: at(0), workMs: 100, lingerMs }),
      planWorker("W2", settings, {
        startWhen: after(event("W1", "worker-suspended"), forMs - 210),
        workMs: 50,
        lingerMs,
        checkBeforeWrite: false,
      }),
    ],
    faults: [inject("suspend-w1", after(granted("W1"), 5), { kind: "suspend-worker", worker: "W1", forMs })],
    preconditions: [inOrder(event("W2", "write-judged"), event("W1", "worker-resumed"))],
    events: [
      applied("suspend-w1"),
      event("W1", "worker-resumed"),
      ...(checkBeforeWrite ? [] : [event("W1", "write-judged")]),
    ],
    limitMs: 2 * suspendedTtls * ttlMs,
  });
}

/**
 * Suspending a laptop or VM stops the monotonic clock, so a deadline check does not help. The wall clock
 * keeps running but can be stepped (S12, S13). On Linux the coordinator uses the boot-time clock to count
 * the suspension. Fencing works whatever the clocks do.
 */
const machineSuspended = defineScenario({
  id: "S04",
  title: "Holder's machine is suspended",
  summary:
    "W1's machine and its monotonic clock stop for five TTLs. W2 acquires. W1 wakes with its lease apparently intact.",
  story: suspendedTimeline,
  variants: [
    { name: "plain", summary: "The stopped clock shows time left: two holders.", expect: OVERLAP_AND_STALE },
    {
      name: "checked",
      summary: "The deadline check reads the stopped clock and passes.",
      settings: { checkBeforeWrite: true },
      expect: OVERLAP_AND_STALE,
    },
    OVERLAP_FENCED,
    {
      name: "running-clock",
      summary: "W1 checks the wall clock, which kept running, and skips the write.",
      settings: { checkBeforeWrite: true },
      strategy: "mutant:wall-clock",
      expect: { actual: "invalid" },
    },
    {
      name: "noticed",
      summary: "The client counts the suspension, so W1 skips the write.",
      settings: { noticesSuspension: true, checkBeforeWrite: true },
      expect: { actual: "invalid" },
    },
  ],
});

const NEXT_ATTEMPT_MS = 100;
/** W1 gives up before leaked keys would expire. */
const WAIT_SHARE = 0.4;

const UNDONE_FIRST: Precondition = inOrder({ kind: "key-deleted" }, granted("W1"));
const GRANTED_FIRST: Precondition = inOrder(granted("W1"), { kind: "key-deleted" });

interface ResumeOrder {
  readonly resumeWith: "timers" | "replies";
  readonly staging: readonly Precondition[];
}

const blockedLoop =
  ({ resumeWith, staging }: ResumeOrder) =>
  (settings: LabSettings): Timeline => {
    const { ttlMs, nodeTimeoutMs } = settings;
    const waitMs = Math.round(ttlMs * WAIT_SHARE);
    const blockedMs = nodeTimeoutMs + Math.min(nodeTimeoutMs, 50);
    requireTtl(settings, "S55", Math.ceil((blockedMs + NEXT_ATTEMPT_MS) / WAIT_SHARE));
    return timeline(settings, {
      workers: [
        planWorker("W1", settings, { startWhen: at(0), waitMs }),
        planWorker("W2", settings, { startWhen: after(event("W1", "worker-finished")), waitMs: 2 * ttlMs }),
      ],
      faults: [
        inject(
          "block-w1",
          { kind: "before-effect", worker: "W1", effect: "receive" },
          { kind: "pause-worker", worker: "W1", forMs: blockedMs, resumeWith },
        ),
      ],
      preconditions: staging,
      contention: false,
      events: [applied("block-w1"), nodeEvent("A", "key-set")],
      promptAcquires: { medianBelowMs: waitMs },
      limitMs: 3 * ttlMs + 3000,
    });
  };

/** If the timer runs before the queued replies, the attempt fails spuriously. That must cost only a retry. */
const blockedEventLoop = defineScenario({
  id: "S55",
  title: "Event loop blocks past the node timeout",
  summary:
    "W1 blocks right after sending its commands. The attempt may time out; it is then undone and retried.",
  story: blockedLoop({ resumeWith: "timers", staging: [UNDONE_FIRST] }),
  variants: [
    { name: "timers-first", summary: "The attempt times out although every node granted it.", expect: {} },
    {
      name: "replies-first",
      summary: "The replies are read first, and the first attempt succeeds.",
      story: blockedLoop({ resumeWith: "replies", staging: [GRANTED_FIRST] }),
      expect: {},
    },
    {
      name: "no-undo",
      summary: "Without the undo, W1 is blocked by its own keys.",
      strategy: "mutant:no-undo",
      story: blockedLoop({ resumeWith: "timers", staging: [] }),
      expect: {
        settling: "invalid",
        // Whether the leaked keys outlive the run depends on the TTL.
        hygiene: "any",
      },
    },
  ],
});

export const PAUSES_SCENARIOS: readonly Scenario[] = [
  holderPaused,
  pausedWhileAcquiring,
  pausedBeforeTheReturn,
  machineSuspended,
  blockedEventLoop,
];
