/** What fencing tokens prevent, and the ways to get them wrong. */
import type { PlannedFault } from "../harness/model/faults/fault.ts";
import type { EventPattern, Trigger } from "../harness/model/faults/trigger.ts";
import {
  after,
  applied,
  appliedEvents,
  at,
  granted,
  inOrder,
  planSequence,
  planWorker,
  splitQuorums,
  whenAllHold,
} from "../harness/model/plan/builders.ts";
import { defineScenario } from "../harness/model/plan/define-scenario.ts";
import { type LabSettings, nodeNames } from "../harness/model/plan/lab-settings.ts";
import { requireSpareNode, requireTtl } from "../harness/model/plan/requirements.ts";
import type { Timeline } from "../harness/model/plan/run-plan.ts";
import type { Scenario } from "../harness/model/plan/scenario.ts";
import type { WorkerPlan } from "../harness/model/workload/worker-plan.ts";
import {
  blackHole,
  event,
  inject,
  OVERLAP,
  OVERLAP_AND_STALE,
  STALE_WRITE,
  timeline,
  unlessBareMajority,
} from "./common.ts";
import { holderPausedTimeline, pausedWithToken } from "./pauses.ts";
import { restartTimeline } from "./restarts.ts";

function rejectedWriteTimeline(settings: LabSettings): Timeline {
  const base = holderPausedTimeline(settings, "S40");
  const lateWrite = event("W1", "write-judged");
  return { ...base, demands: { ...base.demands, events: [...base.demands.events, lateWrite] } };
}

/** The control for fencing. It protects the resource, but no lock can remove W1 from its critical section. */
const fencingHolds = defineScenario({
  id: "S40",
  title: "Fencing rejects the stale write",
  summary:
    "As S01, but the resource tracks the highest fencing token. W1's stale write must arrive and be rejected.",
  aliases: [
    {
      name: "kleppmann-fencing",
      source: 'Martin Kleppmann, "How to do distributed locking", 2016: fencing tokens',
    },
  ],
  settings: { fencing: true },
  story: rejectedWriteTimeline,
  variants: [
    {
      name: "fenced",
      summary: "Both workers are in the critical section, but the stale write is rejected.",
      foreign: pausedWithToken(rejectedWriteTimeline),
      expect: { actual: "invalid" },
    },
  ],
});

function counterTimeline(settings: LabSettings): Timeline {
  const base = holderPausedTimeline(settings, "S38");
  const rewind: PlannedFault = inject("rewind", after(event("W1", "worker-paused"), 10), {
    kind: "rewind-counter",
    lostCount: 1,
  });
  const more = settings.tokenSource === "replicated-counter" ? [rewind] : [];
  return {
    ...base,
    faults: [...base.faults, ...more],
    demands: {
      ...base.demands,
      events: [...base.demands.events, ...appliedEvents(more), event("W1", "write-judged")],
    },
  };
}

/** A token source must never lose an increment, which in practice requires consensus. */
const counterRewinds = defineScenario({
  id: "S38",
  title: "Fencing counter rewinds",
  summary: "As S40, but the counter fails over and issues W1's token to W2 again.",
  settings: { fencing: true, tokenSource: "replicated-counter" },
  story: counterTimeline,
  variants: [
    {
      name: "plain",
      foreign: "the lab cannot rewind its tokens.",
      summary: "Two leases share a token, and the stale write is accepted.",
      expect: { ...STALE_WRITE, tokens: "invalid" },
    },
    {
      name: "counter-that-keeps",
      summary: "The counter is durable, and the stale write is rejected.",
      foreign: pausedWithToken(counterTimeline),
      settings: { tokenSource: "counter" },
      expect: { actual: "invalid" },
    },
  ],
});

const FAILED_REQUESTS = 2;
const RIVAL_AFTER_MS = 100;
const RIVAL_TIME_MS = 400;

const counterLossTimeline = (settings: LabSettings): Timeline =>
  restartTimeline(settings, { scenario: "S39", how: "killed" });

function unevenTimeline(settings: LabSettings): Timeline {
  requireTtl(settings, "S39", 300);
  requireSpareNode(settings, "S39");
  const { ttlMs } = settings;
  const { first, cuts } = splitQuorums(settings);
  const prepared = planSequence(cuts);
  const losses = failedTokenRequests(settings);
  const pauseMs = ttlMs + RIVAL_AFTER_MS + RIVAL_TIME_MS;

  return timeline(settings, {
    workers: unevenWorkers(settings, whenAllHold(prepared)),
    faults: [
      ...prepared,
      ...losses,
      inject("pause-w1", after(granted("W1")), { kind: "pause-worker", worker: "W1", forMs: pauseMs }),
    ],
    preconditions: [
      ...losses.map(({ id }) => inOrder(applied(id), event("W1", "worker-started"))),
      { kind: "granted-by", worker: "W1", nodes: first },
      inOrder(event("W1", "worker-paused"), event("W1", "write-invoked")),
      inOrder(event("W2", "write-judged"), event("W1", "worker-resumed")),
    ],
    events: [
      ...appliedEvents([...prepared, ...losses]),
      applied("pause-w1"),
      event("W3", "acquire-failed"),
      event("W1", "write-judged"),
      event("W2", "write-judged"),
    ],
  });
}

function unevenWorkers(settings: LabSettings, firstStart: Trigger): readonly WorkerPlan[] {
  const { ttlMs } = settings;
  // A failed token request blocks its acquire until the TTL ends.
  const shortTtlMs = 100;
  return [
    planWorker("W3", settings, {
      startWhen: firstStart,
      ttlMs: shortTtlMs,
      acquireCount: FAILED_REQUESTS,
      // Gives W3 time to reconnect.
      idleMs: 250,
      grantsMax: 0,
    }),
    planWorker("W1", settings, { startWhen: after(event("W3", "worker-finished"), shortTtlMs), workMs: 150 }),
    planWorker("W2", settings, {
      startWhen: after(event("W1", "worker-paused"), ttlMs + RIVAL_AFTER_MS),
      waitMs: RIVAL_TIME_MS / 2,
      lingerMs: Math.max(500, ttlMs / 2),
    }),
  ];
}

/** Each of W3's token requests reaches only A. */
function failedTokenRequests({ nodeCount }: LabSettings): readonly PlannedFault[] {
  return Array.from({ length: FAILED_REQUESTS }, (_, index) =>
    inject(
      `lost-draw-${index + 1}`,
      { kind: "before-effect", worker: "W3", effect: "draw-token", nth: index + 1 },
      { ...blackHole("W3", nodeNames(nodeCount).slice(1)), forMs: 10 },
    ),
  );
}

/**
 * The maximum of per-node counters is not monotonic, even without data loss. After two requests that reach
 * only A, a holder on A, B and C gets 3 and the next one, on C, D and E, gets 2. Writing the maximum back to
 * a quorum fixes that, as long as no node loses data. src/core/fencing/quorum-token.ts withstands both.
 */
const countersOnTheNodes = defineScenario({
  id: "S39",
  title: "Fencing tokens come from per-node counters",
  summary:
    "The token is the highest counter in the quorum. A later holder can get the same token or a lower one.",
  settings: { fencing: true, tokenSource: "node-counters" },
  story: counterLossTimeline,
  unfit: unlessBareMajority,
  variants: [
    {
      name: "forgetful",
      summary: "C restarts empty and counts from zero: two leases share a token.",
      expect: { ...OVERLAP_AND_STALE, tokens: "invalid" },
    },
    {
      name: "forgetful-raised",
      summary: "Writing the maximum back does not help if a node loses it.",
      settings: { tokenSource: "raised-counters" },
      expect: { ...OVERLAP_AND_STALE, tokens: "invalid" },
    },
    {
      name: "forgetful-outside",
      summary: "With one external counter, the older token is rejected.",
      settings: { tokenSource: "counter" },
      expect: OVERLAP,
    },
    {
      name: "uneven",
      summary: "No data is lost, but A is ahead: the paused holder has the higher token.",
      story: unevenTimeline,
      expect: { ...STALE_WRITE, tokens: "invalid" },
    },
    {
      name: "uneven-raised",
      summary: "The maximum is written back to a quorum, and the stale write is rejected.",
      settings: { tokenSource: "raised-counters" },
      story: unevenTimeline,
      expect: { actual: "invalid" },
    },
  ],
});

interface StaleReader {
  readonly scenario: string;
  /** The first action of both workers in the critical section. */
  readonly onEntry: Partial<WorkerPlan>;
  readonly pauseWhen: Trigger;
  /** The event that shows W2 had started before W1 resumed. */
  readonly begun: EventPattern;
}

/** W1 is paused while W2 acquires and starts to use the resource. W1 resumes and writes before W2 does. */
function staleReaderTimeline(settings: LabSettings, options: StaleReader): Timeline {
  const { scenario, onEntry, pauseWhen, begun } = options;
  requireTtl(settings, scenario, 200);
  const { ttlMs } = settings;
  const rivalAfterMs = 100;
  const resumesAfterRivalMs = 150;
  const pauseMs = ttlMs + rivalAfterMs + resumesAfterRivalMs;

  return timeline(settings, {
    workers: [
      planWorker("W1", settings, { startWhen: at(0), workMs: 50, ...onEntry }),
      planWorker("W2", settings, {
        startWhen: after(event("W1", "worker-paused"), ttlMs + rivalAfterMs),
        workMs: 600,
        ...onEntry,
      }),
    ],
    faults: [inject("pause-w1", pauseWhen, { kind: "pause-worker", worker: "W1", forMs: pauseMs })],
    preconditions: [
      inOrder(begun, event("W1", "worker-resumed")),
      inOrder(event("W1", "write-judged"), event("W2", "write-judged")),
    ],
    events: [applied("pause-w1"), begun],
  });
}

/** If reads carry no token, the resource learns of the new holder only at its first write. */
const fencingOnWritesOnly = defineScenario({
  id: "S41",
  title: "Fencing covers writes but not reads",
  summary: "W1 is paused. W2 acquires and reads. W1's stale write lands, and W2 overwrites it unseen.",
  settings: { fencing: true },
  story: (settings) =>
    staleReaderTimeline(settings, {
      scenario: "S41",
      onEntry: { readsFirst: true },
      // W1 has the reply to its read by then.
      pauseWhen: after(event("W1", "read-judged"), 10),
      begun: event("W2", "read-judged"),
    }),
  variants: [
    { name: "plain", summary: "Only writes carry a token: an update is lost.", expect: STALE_WRITE },
    {
      name: "fenced-reads",
      summary: "Reads carry a token too, and the stale write is rejected.",
      settings: { fenceReads: true },
      expect: { actual: "invalid" },
    },
  ],
});

/**
 * Each holder stamps the resource with its value and writes only if the stamp is unchanged. No update is
 * lost, but stamps have no order, so the expired holder can win.
 */
const stampsWithoutOrder = defineScenario({
  id: "S42",
  title: "Compare-and-set replaces ordered tokens",
  summary:
    "W2 stamps the resource with its value. The paused W1 resumes, stamps and writes, so W2's write fails.",
  aliases: [
    {
      name: "antirez-token-cas",
      source: 'Salvatore Sanfilippo, "Is Redlock safe?", 2016: the token as a stamp',
    },
  ],
  story: (settings) =>
    staleReaderTimeline(settings, {
      scenario: "S42",
      onEntry: { stampsFirst: true },
      pauseWhen: after(granted("W1")),
      begun: event("W2", "section-entered"),
    }),
  variants: [
    {
      name: "plain",
      summary: "Only one write is accepted: the expired holder's.",
      expect: { actual: "invalid" },
    },
  ],
});

export const FENCING_SCENARIOS: readonly Scenario[] = [
  fencingHolds,
  counterRewinds,
  countersOnTheNodes,
  fencingOnWritesOnly,
  stampsWithoutOrder,
];
