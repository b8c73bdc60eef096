/** Slow links: time passes between a command, its reply and the write that follows. */
import { UnfitSettingsError } from "../harness/model/errors.ts";
import type { PlannedFault } from "../harness/model/faults/fault.ts";
import type { NodeName } from "../harness/model/history/event.ts";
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
import { requireNodeTimeout, requireTtl } from "../harness/model/plan/requirements.ts";
import type { Timeline } from "../harness/model/plan/run-plan.ts";
import type { Scenario } from "../harness/model/plan/scenario.ts";
import type { WorkerPlan } from "../harness/model/workload/worker-plan.ts";
import {
  event,
  inject,
  nodeEvent,
  OVERLAP,
  OVERLAP_AND_STALE,
  STALE_WRITE,
  STALE_WRITE_FENCED,
  timeline,
  wholeLease,
} from "./common.ts";

function slowReplies(nodes: readonly NodeName[], latencyMs: number): PlannedFault {
  return inject("slow-replies", at(0), {
    kind: "slow-link",
    workers: ["W1"],
    nodes,
    direction: "reply",
    latencyMs,
  });
}

/** W1 starts once its replies are slow. W2 starts when W1's keys have expired. */
function slowRepliesWorkers(
  settings: LabSettings,
  { holder, rivalLingerMs }: { readonly holder: Partial<WorkerPlan>; readonly rivalLingerMs: number },
): readonly WorkerPlan[] {
  return [
    planWorker("W1", settings, { startWhen: after(applied("slow-replies")), ...holder }),
    planWorker("W2", settings, {
      startWhen: after(event("W1", "acquire-invoked"), settings.ttlMs + 10),
      waitMs: 100,
      workMs: 30,
      lingerMs: rivalLingerMs,
    }),
  ];
}

interface SlowReplies {
  readonly scenario: string;
  readonly latencyMs: number;
  readonly workMs: number;
  readonly rivalLingerMs: number;
  readonly moreFaults?: readonly PlannedFault[];
}

/** W1 acquires through slow replies and may overestimate its remaining validity. */
export function slowRepliesTimeline(settings: LabSettings, options: SlowReplies): Timeline {
  const { scenario, latencyMs, workMs, rivalLingerMs, moreFaults = [] } = options;
  requireTtl(settings, scenario, 600);
  // The margin covers the request and a busy machine.
  requireNodeTimeout(settings, scenario, latencyMs + 20);
  const { nodeCount } = settings;
  const faults = [slowReplies(nodeNames(nodeCount), latencyMs), ...moreFaults];

  return timeline(settings, {
    workers: slowRepliesWorkers(settings, { holder: { workMs }, rivalLingerMs }),
    faults,
    events: [...appliedEvents(faults), granted("W1"), granted("W2")],
  });
}

const OVERTAKEN = inOrder(event("W2", "write-judged"), event("W1", "write-judged"));

/**
 * W1 times its work from the grant, but its lease from the request. An acquire that draws a token from the nodes asks
 * them up to three times, and each round may take a node timeout. The write must leave room for that.
 */
function tokenRoundsMs({ tokenSource, nodeTimeoutMs, ttlMs }: LabSettings): number {
  return tokenSource === "quorum" ? Math.min(3 * nodeTimeoutMs, Math.floor(ttlMs / 4)) : 0;
}

function delayedWriteTimeline(settings: LabSettings): Timeline {
  requireTtl(settings, "S05", 200);
  const { ttlMs, driftFactor } = settings;
  const writeBeforeEndMs = 100;
  // A larger drift allowance moves the last safe moment to write forward.
  const driftMs = Math.max(0, Math.ceil(ttlMs * driftFactor) - writeBeforeEndMs / 2);
  const earlierMs = driftMs + tokenRoundsMs(settings);
  return timeline(settings, {
    workers: [
      planWorker("W1", settings, {
        startWhen: after(applied("slow-resource")),
        workMs: ttlMs - writeBeforeEndMs - earlierMs,
      }),
      planWorker("W2", settings, { startWhen: after(granted("W1"), ttlMs + 10), waitMs: 200, workMs: 10 }),
    ],
    faults: [
      inject("slow-resource", at(0), { kind: "slow-resource", worker: "W1", latencyMs: 500 + earlierMs }),
    ],
    preconditions: [inOrder(event("W1", "write-invoked"), event("W1", "belief-ended")), OVERTAKEN],
    events: [applied("slow-resource"), event("W1", "write-judged"), event("W2", "write-judged")],
  });
}

/** A lock that renews itself would last until the write has arrived. So W1 dies while its write is on the way. */
function orphanedWriteTimeline(settings: LabSettings): Timeline {
  requireTtl(settings, "S05", 200);
  const { ttlMs } = settings;
  const diesAfterMs = 100;
  const rivalTimeMs = 600;
  return timeline(settings, {
    workers: [
      planWorker("W1", settings, { startWhen: after(applied("slow-resource")), workMs: 10 }),
      planWorker("W2", settings, {
        startWhen: after(event("W1", "worker-killed"), ttlMs + 10),
        waitMs: rivalTimeMs / 2,
        workMs: 10,
        // The run must last until W1's write arrives.
        lingerMs: rivalTimeMs + 200,
      }),
    ],
    faults: [
      inject("slow-resource", at(0), {
        kind: "slow-resource",
        worker: "W1",
        latencyMs: diesAfterMs + ttlMs + rivalTimeMs,
      }),
      inject("crash-w1", after(event("W1", "write-invoked"), diesAfterMs), {
        kind: "crash-worker",
        worker: "W1",
      }),
    ],
    events: [applied("slow-resource"), event("W1", "write-judged"), event("W2", "write-judged")],
  });
}

/** A foreign lock need not report the end of its lease, so the next grant stands in for it. */
const FOREIGN_DELAYED_WRITE = {
  story: (settings: LabSettings): Timeline => ({
    ...(settings.renewsItself ? orphanedWriteTimeline(settings) : delayedWriteTimeline(settings)),
    staging: [inOrder(event("W1", "write-invoked"), granted("W2")), OVERTAKEN],
  }),
};

/** The holder does everything right. Only the resource can recognize the late write, by its fencing token. */
const delayedWrite = defineScenario({
  id: "S05",
  title: "Write is delayed on its way to the resource",
  summary: "W1 writes while its lock is valid. The write is delayed until W2 has acquired and written.",
  story: delayedWriteTimeline,
  variants: [
    {
      name: "plain",
      summary: "The resource accepts the stale write.",
      foreign: FOREIGN_DELAYED_WRITE,
      expect: STALE_WRITE,
    },
    {
      name: "checked",
      summary: "W1's deadline check passes, so it does not help.",
      foreign: FOREIGN_DELAYED_WRITE,
      settings: { checkBeforeWrite: true },
      expect: STALE_WRITE,
    },
    { ...STALE_WRITE_FENCED, foreign: FOREIGN_DELAYED_WRITE },
  ],
});

function lateQuorumTimeline(settings: LabSettings): Timeline {
  requireTtl(settings, "S06", 200);
  const { nodeCount, quorum, ttlMs } = settings;
  return timeline(settings, {
    workers: slowRepliesWorkers(settings, { holder: {}, rivalLingerMs: 500 }),
    faults: [slowReplies(nodeNames(nodeCount).slice(0, quorum), ttlMs + 200)],
    contention: false,
    events: [applied("slow-replies"), nodeEvent("A", "key-set"), granted("W2")],
    limitMs: 4 * ttlMs + 2000,
  });
}

/** Longer than the reply latency. */
const PATIENT_NODE_TIMEOUT_MS = 4000;

const repliesSlowerThanTtl = defineScenario({
  id: "S06",
  title: "Replies take longer than the TTL",
  summary: "Replies from A, B and C reach W1 after its keys have expired and W2 has acquired.",
  aliases: [
    {
      name: "kleppmann-slow-network",
      source: 'Martin Kleppmann, "How to do distributed locking", 2016: delayed packets',
    },
  ],
  story: lateQuorumTimeline,
  variants: [
    { name: "plain", summary: "The node timeout ends W1's attempt, which is undone.", expect: {} },
    {
      name: "patient",
      summary: "With a node timeout above the TTL, W1 gives up at the deadline.",
      settings: { nodeTimeoutMs: PATIENT_NODE_TIMEOUT_MS },
      expect: {},
    },
    {
      name: "no-validity-check",
      summary: "Without the elapsed-time check, W1 accepts the late quorum.",
      settings: { nodeTimeoutMs: PATIENT_NODE_TIMEOUT_MS },
      strategy: "mutant:no-validity-check",
      expect: { declared: "invalid", actual: "invalid", stale: "invalid" },
    },
  ],
});

const WORK_SHARE = 0.4;
/** W1 writes after W2, within the validity that the mutant assumes. */
const LONG_WORK_SHARE = 0.9;

const slowGrant =
  (workShare: number) =>
  (settings: LabSettings): Timeline =>
    slowRepliesTimeline(settings, {
      scenario: "S29",
      latencyMs: Math.round(settings.ttlMs * 0.4),
      workMs: Math.round(settings.ttlMs * workShare),
      rivalLingerMs: Math.round(settings.ttlMs * 0.5),
    });

/**
 * A foreign lock may take a third round, as for a token. The replies are slow for two rounds, so that it acquires within
 * the TTL, and again for its renewals. For a lock with one round, that is without a break.
 */
function brieflySlowGrant(settings: LabSettings): Timeline {
  const planned = slowGrant(0)(settings);
  const { ttlMs } = settings;
  const faults = planned.faults.flatMap(({ id, when, fault }) => [
    { id, when, fault: { ...fault, forMs: Math.round(ttlMs * 0.7) } },
    inject("slow-renewals", after(granted("W1"), Math.round(ttlMs * 0.3)), fault),
  ]);
  return { ...planned, faults };
}

/** Nodes count the TTL from the SET, so the client must count from before it sends. */
const validityFromTheReply = defineScenario({
  id: "S29",
  title: "Validity is counted from the replies",
  summary: "W1's replies take 400 ms. A lease counted from their arrival outlasts the keys by that much.",
  settings: { nodeTimeoutMs: 2000 },
  story: slowGrant(WORK_SHARE),
  variants: [
    {
      name: "plain",
      summary: "W1 counts from before its first command and finishes in time.",
      foreign: wholeLease(brieflySlowGrant),
      expect: {},
    },
    {
      name: "start-after-quorum",
      summary: "W1 counts from the quorum: two holders.",
      strategy: "mutant:start-after-quorum",
      story: slowGrant(LONG_WORK_SHARE),
      expect: OVERLAP_AND_STALE,
    },
  ],
});

const FAR_SHARE = 0.3;
const TOO_FAR_SHARE = 0.5;

function farClientTimeline(settings: LabSettings, oneWayShare: number): Timeline {
  const { nodeCount, ttlMs, nodeTimeoutMs } = settings;
  if (nodeTimeoutMs <= ttlMs) {
    throw new UnfitSettingsError(
      `S54 needs a node timeout above the TTL of ${ttlMs} ms, not ${nodeTimeoutMs} ms.`,
    );
  }
  const latencyMs = Math.round(ttlMs * oneWayShare);
  const slow = { kind: "slow-link", workers: ["W1"], nodes: nodeNames(nodeCount), latencyMs } as const;
  const faults = planSequence([
    ["far-there", { ...slow, direction: "request" }],
    ["far-back", { ...slow, direction: "reply" }],
  ]);

  return timeline(settings, {
    workers: [
      planWorker("W1", settings, { startWhen: whenAllHold(faults) }),
      planWorker("W2", settings, { startWhen: after(event("W1", "worker-finished")), waitMs: 2 * ttlMs }),
    ],
    faults,
    contention: false,
    events: [
      ...appliedEvents(faults),
      event("W1", oneWayShare === FAR_SHARE ? "acquire-granted" : "acquire-failed"),
      granted("W2"),
    ],
    limitMs: 6 * ttlMs + 3000,
  });
}

const farClient = defineScenario({
  id: "S54",
  title: "Round trip uses up most of the TTL",
  summary: "W1 is far from the nodes. It gets the remaining validity, or fails and undoes the attempt.",
  settings: { nodeTimeoutMs: 1200 },
  story: (settings) => farClientTimeline(settings, FAR_SHARE),
  variants: [
    { name: "far", summary: "A 600 ms round trip leaves about 390 ms of validity.", expect: {} },
    {
      name: "too-far",
      summary: "A 1000 ms round trip leaves none, so the acquire fails.",
      story: (settings) => farClientTimeline(settings, TOO_FAR_SHARE),
      expect: {},
    },
  ],
});

/** @param pauseMs how long W1 is paused between its attempts, so that a real W2 has time to acquire. */
function lateRepliesTimeline(settings: LabSettings, pauseMs = 0): Timeline {
  requireTtl(settings, "S65", 500);
  const { nodeCount, ttlMs, nodeTimeoutMs } = settings;
  const { last, cuts } = splitQuorums(settings);
  const [lastNode = "A"] = nodeNames(nodeCount).slice(-1);
  const lateMs = nodeTimeoutMs + (pauseMs > 0 ? pauseMs + Math.round(nodeTimeoutMs / 3) : 0);
  const pause = inject(
    "pause-w1",
    { kind: "before-effect", worker: "W1", effect: "sleep" },
    { kind: "pause-worker", worker: "W1", forMs: pauseMs },
  );
  const faults: readonly PlannedFault[] = planSequence([
    ...cuts.filter(([id]) => id === "cut-w2"),
    [
      "late",
      {
        kind: "slow-link",
        workers: ["W1"],
        nodes: last,
        direction: "reply",
        // The first attempt's replies arrive during the second.
        latencyMs: lateMs + 35,
        // Later attempts are not delayed.
        forMs: lateMs + 60,
      },
    ],
  ]);

  return timeline(settings, {
    workers: [
      planWorker("W1", settings, { startWhen: whenAllHold(faults), waitMs: 2 * ttlMs }),
      planWorker("W2", settings, {
        // The undo has freed this node.
        startWhen: after(nodeEvent(lastNode, "key-deleted")),
        lingerMs: Math.round(ttlMs * 0.3) + 2 * pauseMs,
        waitMs: pauseMs,
      }),
    ],
    faults: pauseMs > 0 ? [...faults, pause] : faults,
    preconditions: [inOrder(granted("W2"), granted("W1"))],
    events: [...appliedEvents(faults), granted("W2")],
    limitMs: 5 * ttlMs + 3000,
  });
}

const pausedLateReplies = (settings: LabSettings): Timeline => lateRepliesTimeline(settings, 200);

/** Every reply carries its command's id, so a late reply cannot count as a vote in a later attempt. */
const lateReplies = defineScenario({
  id: "S65",
  title: "Replies arrive during the next attempt",
  summary: "The OKs for W1's undone first attempt arrive during its second, when W2 holds those nodes.",
  // The full retry delay lets W2 acquire before W1's second attempt.
  settings: { retryJitter: 0 },
  realSettings: { nodeTimeoutMs: 300 },
  story: lateRepliesTimeline,
  variants: [
    {
      name: "plain",
      summary: "A reply counts only for the command it answers.",
      foreign: "the lab cannot time its next attempt to meet the late replies.",
      realStory: pausedLateReplies,
      expect: {},
    },
    {
      name: "count-late-replies",
      summary: "W1 counts the old replies as votes: two holders.",
      strategy: "mutant:count-late-replies",
      realStory: pausedLateReplies,
      expect: OVERLAP,
    },
  ],
});

export const LATENCY_SCENARIOS: readonly Scenario[] = [
  delayedWrite,
  repliesSlowerThanTtl,
  validityFromTheReply,
  farClient,
  lateReplies,
];
