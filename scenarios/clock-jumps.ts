/** A wall clock is stepped, on a node or on a client. Redis expires keys by the wall clock. */
import type { EventPattern } from "../harness/model/faults/trigger.ts";
import type { NodeName } from "../harness/model/history/event.ts";
import { after, applied, at, granted, inOrder, planWorker } from "../harness/model/plan/builders.ts";
import { defineScenario } from "../harness/model/plan/define-scenario.ts";
import { type LabSettings, majorityOf, nodeNames } from "../harness/model/plan/lab-settings.ts";
import { requireTtl } from "../harness/model/plan/requirements.ts";
import type { Timeline } from "../harness/model/plan/run-plan.ts";
import type { Scenario } from "../harness/model/plan/scenario.ts";
import {
  CLOCK_GUARDED,
  event,
  FOUR_VOTES,
  inject,
  lateWriterAndRival,
  nodeEvent,
  noNodeToSpare,
  OVERLAP_AND_STALE,
  OVERLAP_FENCED,
  timeline,
  unlessBareMajority,
  wholeLease,
  withPreconditions,
} from "./common.ts";
import { keyLossTimeline } from "./key-loss.ts";
import { slowRepliesTimeline } from "./latency.ts";

/**
 * A bare majority is safe only if node clocks are never stepped. Fencing protects the resource, not the
 * lock.
 */
const clockJump = defineScenario({
  id: "S07",
  title: "Clock jumps forward on one node",
  summary: "W1 holds A, B and C. C's clock jumps forward and expires the key. W2 acquires on C, D and E.",
  aliases: [
    {
      name: "kleppmann-clock-jump",
      source: 'Martin Kleppmann, "How to do distributed locking", 2016: the clock that jumps forward',
    },
  ],
  story: (settings) =>
    keyLossTimeline(settings, {
      scenario: "S07",
      loss: (node) => ({ kind: "jump-clock", node, byMs: 2 * settings.ttlMs }),
      lossId: "jump",
      evidence: (node) => nodeEvent(node, "clock-jumped"),
      forgets: true,
    }),
  unfit: unlessBareMajority,
  variants: [
    { name: "plain", summary: "C votes twice: two holders.", expect: OVERLAP_AND_STALE },
    FOUR_VOTES,
    {
      ...CLOCK_GUARDED,
      summary: "Our coordinator sees the jump, and delays C's vote. Textbook Redlock does not.",
    },
    OVERLAP_FENCED,
  ],
});

function commonJumpTimeline(settings: LabSettings): Timeline {
  requireTtl(settings, "S08", 500);
  const { nodeCount, ttlMs } = settings;
  const stepped = nodeNames(nodeCount).slice(0, majorityOf(nodeCount));
  const jumps = stepped.map((node) =>
    inject(`jump-${node.toLowerCase()}`, after(granted("W1"), 100), {
      kind: "jump-clock",
      node,
      byMs: 2 * ttlMs,
    }),
  );
  const lastJump = `jump-${stepped.at(-1)?.toLowerCase()}`;
  return timeline(settings, {
    workers: lateWriterAndRival(settings, {
      holderStart: at(0),
      workShare: 0.6,
      rivalStart: after(applied(lastJump), 10),
    }),
    faults: jumps,
    preconditions: [inOrder(event("W2", "acquire-invoked"), event("W1", "write-invoked"))],
    events: [...stepped.map((node) => nodeEvent(node, "clock-jumped")), granted("W2")],
  });
}

/** Nodes that share a time server do not fail independently. This needs no partition and no slow client. */
const commonClockJump = defineScenario({
  id: "S08",
  title: "Clock jumps forward on a majority",
  summary: "W1 holds all nodes. A time server steps A, B and C forward, and W2 acquires there.",
  story: commonJumpTimeline,
  unfit: unlessBareMajority,
  variants: [
    { name: "plain", summary: "Three keys expire at once: two holders.", expect: OVERLAP_AND_STALE },
    {
      name: "quorum-4",
      summary: "W2 gets three of the four votes it needs and waits.",
      settings: { quorum: 4 },
      expect: {},
    },
    OVERLAP_FENCED,
  ],
});

interface SetBack {
  readonly nodes: (settings: LabSettings) => readonly NodeName[];
  readonly holderDies: boolean;
}

const firstNode = ({ nodeCount }: LabSettings): readonly NodeName[] => nodeNames(nodeCount).slice(0, 1);
const majorityNodes = ({ nodeCount }: LabSettings): readonly NodeName[] =>
  nodeNames(nodeCount).slice(0, majorityOf(nodeCount));

function setBackTimeline(settings: LabSettings, { nodes, holderDies }: SetBack): Timeline {
  requireTtl(settings, "S09", 400);
  const { ttlMs } = settings;
  const w1Granted = granted("W1");
  const setBack = nodes(settings);
  const setBackTtls = 5;
  return timeline(settings, {
    workers: [
      planWorker("W1", settings, { startWhen: at(0), workMs: 300 }),
      planWorker("W2", settings, { startWhen: after(w1Granted), waitMs: (setBackTtls + 3) * ttlMs }),
    ],
    faults: [
      ...setBack.map((node) =>
        inject(`set-back-${node.toLowerCase()}`, after(w1Granted, 100), {
          kind: "jump-clock",
          node,
          byMs: -setBackTtls * ttlMs,
        }),
      ),
      ...(holderDies
        ? [inject("crash-w1", after(w1Granted, 150), { kind: "crash-worker", worker: "W1" })]
        : []),
    ],
    events: [
      ...setBack.map((node) => nodeEvent(node, "clock-jumped")),
      ...(holderDies ? [event("W1", "worker-killed")] : []),
      granted("W2"),
    ],
    limitMs: (setBackTtls + 5) * ttlMs + 2000,
  });
}

/** A key that outlives its TTL costs availability, not safety. */
const clockSetBack = defineScenario({
  id: "S09",
  title: "Clock jumps back on a node",
  summary:
    "While W1 holds the lock, a node's clock is set back by five TTLs. Its key lives that much longer.",
  story: (settings) => setBackTimeline(settings, { nodes: firstNode, holderDies: true }),
  unfit: (settings, { name }) => (name === "plain" ? noNodeToSpare(settings) : undefined),
  variants: [
    {
      name: "plain",
      summary: "W1 crashes. One key lingers, and W2 acquires on the other nodes.",
      expect: {},
    },
    {
      name: "released",
      summary: "Three clocks go back, but W1's release deletes the keys.",
      story: (settings) => setBackTimeline(settings, { nodes: majorityNodes, holderDies: false }),
      expect: {},
    },
    {
      name: "majority",
      summary: "Three clocks go back and W1 crashes: the lock is stuck for five TTLs.",
      story: (settings) => setBackTimeline(settings, { nodes: majorityNodes, holderDies: true }),
      expect: { recovery: "invalid" },
    },
  ],
});

/** W1 writes after W2, within the validity that the wall clock suggests. */
const LONG_WORK_SHARE = 0.4;

function clientSetBackTimeline(settings: LabSettings, workMs: number, spareMs = 50): Timeline {
  const { ttlMs, driftFactor } = settings;
  const moreDriftMs = Math.max(0, Math.ceil(ttlMs * driftFactor) - 10);
  return slowRepliesTimeline(settings, {
    scenario: "S12",
    // Leaves enough of the TTL for the default drift allowance and one write.
    latencyMs: ttlMs - spareMs - moreDriftMs,
    workMs,
    rivalLingerMs: Math.round(ttlMs * 0.6),
    moreFaults: [
      inject("set-back", after(event("W1", "acquire-invoked"), Math.round(ttlMs * 0.5)), {
        kind: "jump-worker-clock",
        worker: "W1",
        byMs: -Math.round(ttlMs * 0.9),
      }),
    ],
  });
}

function realSetBackTimeline(settings: LabSettings, workShare: number): Timeline {
  const { ttlMs } = settings;
  return withPreconditions(
    clientSetBackTimeline(settings, Math.round(ttlMs * workShare), Math.round(ttlMs / 4)),
    [inOrder(applied("set-back"), granted("W1"))],
  );
}

/**
 * With a TTL of 1000 ms, 34 ms of validity remain when the replies arrive. The wall clock suggests 934 ms.
 */
const wallClockSetBack = defineScenario({
  id: "S12",
  title: "Client clock jumps back while acquiring",
  summary: "W1's wall clock goes back 900 ms while slow replies are in flight, which hides the elapsed time.",
  settings: { nodeTimeoutMs: 2000 },
  story: (settings) => clientSetBackTimeline(settings, 0),
  variants: [
    {
      name: "plain",
      summary: "W1 uses the monotonic clock and finishes in time.",
      foreign: wholeLease((settings) => realSetBackTimeline(settings, 0)),
      realStory: (settings) => realSetBackTimeline(settings, 0),
      expect: {},
    },
    {
      name: "wall-clock",
      summary: "W1 uses the wall clock and overestimates its validity.",
      strategy: "mutant:wall-clock",
      story: (settings) => clientSetBackTimeline(settings, Math.round(settings.ttlMs * LONG_WORK_SHARE)),
      realStory: (settings) => realSetBackTimeline(settings, 0.7),
      expect: OVERLAP_AND_STALE,
    },
  ],
});

function setForwardTimeline(
  settings: LabSettings,
  evidence: EventPattern,
  acquiring: EventPattern = event("W1", "acquire-invoked"),
): Timeline {
  requireTtl(settings, "S13", 300);
  const { ttlMs, nodeTimeoutMs } = settings;
  const step = { kind: "jump-worker-clock", worker: "W1", byMs: 5 * ttlMs } as const;
  return timeline(settings, {
    workers: [
      planWorker("W1", settings, {
        startWhen: at(0),
        acquireCount: 2,
        grantsMax: 2,
        workMs: Math.round(ttlMs * 0.5),
        extendMs: ttlMs,
      }),
    ],
    faults: [
      inject("step-while-holding", after(granted("W1"), 100), step),
      inject("step-while-acquiring", { kind: "after", event: acquiring, nth: 2, delayMs: 1 }, step),
    ],
    contention: false,
    events: [applied("step-while-holding"), applied("step-while-acquiring"), evidence],
    promptAcquires: { medianBelowMs: nodeTimeoutMs },
    limitMs: 4 * ttlMs + 2000,
  });
}

/**
 * The step must come between the second acquire's two readings of the clock. A real worker reports the call before its
 * first reading, so the step waits for the key instead. Slow replies delay the second reading.
 */
function realSetForwardTimeline(settings: LabSettings, evidence: EventPattern): Timeline {
  const base = setForwardTimeline(settings, evidence, nodeEvent("A", "key-set"));
  const slow = inject("slow-replies", after(granted("W1")), {
    kind: "slow-link",
    workers: ["W1"],
    nodes: nodeNames(settings.nodeCount),
    direction: "reply",
    latencyMs: Math.ceil(Math.min(settings.nodeTimeoutMs / 3, settings.ttlMs / 5)),
  });
  return { ...base, faults: [slow, ...base.faults] };
}

/** A client that measures on the wall clock abandons valid locks. That costs availability, not safety. */
const wallClockSetForward = defineScenario({
  id: "S13",
  title: "Holder's wall clock jumps forward",
  summary: "W1's wall clock jumps five TTLs while it holds the lock, and again during its next acquire.",
  realSettings: { nodeTimeoutMs: 600 },
  story: (settings) => setForwardTimeline(settings, event("W1", "extend-granted")),
  variants: [
    {
      name: "plain",
      summary: "The monotonic clock is unaffected: W1 extends and acquires.",
      foreign: {
        summary: "A lock that reads the wall clock may give up its extension and its acquire, which is safe.",
        story: (settings) => setForwardTimeline(settings, event("W1", "extend-invoked")),
      },
      realStory: (settings) => realSetForwardTimeline(settings, event("W1", "extend-granted")),
      expect: {},
    },
    {
      name: "wall-clock",
      summary: "W1 treats a valid lock and a timely quorum as expired.",
      strategy: "mutant:wall-clock",
      story: (settings) => setForwardTimeline(settings, event("W1", "extend-failed")),
      realStory: (settings) => realSetForwardTimeline(settings, event("W1", "extend-failed")),
      expect: { settling: "invalid" },
    },
  ],
});

export const CLOCK_JUMPS_SCENARIOS: readonly Scenario[] = [
  clockJump,
  commonClockJump,
  clockSetBack,
  wallClockSetBack,
  wallClockSetForward,
];
