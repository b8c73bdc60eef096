/** Releases that arrive late, miss nodes or find the script cache empty. */
import type { PlannedFault } from "../harness/model/faults/fault.ts";
import type { EventPattern } from "../harness/model/faults/trigger.ts";
import {
  after,
  applied,
  appliedEvents,
  at,
  granted,
  inOrder,
  planWorker,
} from "../harness/model/plan/builders.ts";
import { defineScenario } from "../harness/model/plan/define-scenario.ts";
import { type LabSettings, nodeNames } from "../harness/model/plan/lab-settings.ts";
import { requireNodeTimeout, requireSpareNode, requireTtl } from "../harness/model/plan/requirements.ts";
import type { Timeline } from "../harness/model/plan/run-plan.ts";
import type { Scenario } from "../harness/model/plan/scenario.ts";
import {
  blackHole,
  event,
  inject,
  nodeEvent,
  OVERLAP_AND_STALE,
  slowRequests,
  timeline,
  withPreconditions,
  withWorker,
} from "./common.ts";
import { outageFaults } from "./outages.ts";

interface LateDelete {
  readonly scenario: string;
  readonly holderWorkMs: number;
  /** The delay between the expiry of W1's keys and W2's start. */
  readonly rivalAfterMs: number;
  /** Allows a retry if W2 starts slightly early. */
  readonly rivalWaitMs: number;
  /** The delay between W1's release and W3's start. The deletes have arrived by then. */
  readonly thirdAfterMs: number;
  readonly faults?: readonly PlannedFault[];
  readonly evidence?: readonly EventPattern[];
}

/**
 * W1's deletes arrive after its lock has expired and W2 has acquired. If they remove W2's keys, W3 acquires
 * and writes before W2 does.
 */
function lateDeleteTimeline(settings: LabSettings, options: LateDelete): Timeline {
  const { scenario, rivalAfterMs, rivalWaitMs, thirdAfterMs, faults = [], evidence = [] } = options;
  requireTtl(settings, scenario, 600);
  const { ttlMs } = settings;

  return timeline(settings, {
    workers: [
      planWorker("W1", settings, { startWhen: at(0), workMs: options.holderWorkMs }),
      planWorker("W2", settings, {
        startWhen: after(granted("W1"), ttlMs + rivalAfterMs),
        waitMs: rivalWaitMs,
        workMs: Math.round(ttlMs * 0.6),
      }),
      planWorker("W3", settings, {
        startWhen: after(event("W1", "release-invoked"), thirdAfterMs),
        waitMs: 2 * ttlMs,
        lingerMs: Math.round(ttlMs * 0.6),
      }),
    ],
    faults,
    preconditions: [inOrder(granted("W2"), event("W3", "acquire-invoked"))],
    events: [...appliedEvents(faults), ...evidence, granted("W2"), granted("W3")],
    limitMs: 6 * ttlMs + 2000,
  });
}

const DELETES_HIT_W2 = [
  inOrder(granted("W2"), { kind: "key-deleted" }),
  inOrder(event("W3", "write-judged"), event("W2", "write-invoked")),
] as const;

function lateReleaseTimeline(settings: LabSettings, holderWorkMs = 100): Timeline {
  const { nodeCount, ttlMs } = settings;
  return lateDeleteTimeline(settings, {
    scenario: "S25",
    holderWorkMs,
    rivalAfterMs: 20,
    rivalWaitMs: 60,
    thirdAfterMs: ttlMs + 20,
    faults: [inject("slow-release", after(granted("W1")), slowRequests("W1", nodeNames(nodeCount), ttlMs))],
    evidence: [event("W1", "release-returned")],
  });
}

/** The delayed deletes must arrive while W2 holds the lock, even on a busy machine. */
function foreignLateRelease(settings: LabSettings): Timeline {
  const { ttlMs } = settings;
  const base = withWorker(lateReleaseTimeline(settings, Math.round(ttlMs * 0.3)), "W2", { waitMs: ttlMs });
  return withPreconditions(base, [inOrder(applied("slow-release"), event("W1", "release-invoked"))]);
}

const plainDelete = defineScenario({
  id: "S25",
  title: "Release deletes without comparing",
  summary: "W1's release arrives after W2 has acquired. An unconditional DEL lets W3 in as well.",
  aliases: [
    {
      name: "antirez-plain-del",
      source: "Redis documentation, distributed locks: why a release compares the value",
    },
  ],
  story: lateReleaseTimeline,
  variants: [
    {
      name: "plain",
      summary: "The delete compares the value, and W3 waits for W2.",
      foreign: {
        summary: "W1's late release must compare the value, so that W3 waits for W2.",
        story: foreignLateRelease,
      },
      expect: {},
    },
    {
      name: "plain-del",
      summary: "DEL removes W2's keys: W2 and W3 both hold the lock.",
      strategy: "mutant:plain-del",
      realStory: (settings) =>
        withPreconditions(lateReleaseTimeline(settings, 250), [
          inOrder(applied("slow-release"), event("W1", "release-invoked")),
          ...DELETES_HIT_W2,
        ]),
      expect: { ...OVERLAP_AND_STALE, hygiene: "invalid" },
    },
  ],
});

/**
 * Once W1's release has read its key, whatever it sends next is held back until W2 has the lock. The read is the
 * trigger, because a release may begin with other commands, such as WATCH. An atomic release has no separate read.
 */
function slowCompareTimeline(settings: LabSettings): Timeline {
  const { nodeCount, ttlMs } = settings;
  const nodes = nodeNames(nodeCount);
  // On real servers, the lab needs this time to see the read and to slow the links.
  const replyMs = Math.round(ttlMs * 0.15);
  const requestMs = Math.round(ttlMs * 0.8);
  requireNodeTimeout(settings, "S26", replyMs + requestMs + 100);
  const slowReplies = { ...slowRequests("W1", nodes, replyMs), direction: "reply" } as const;
  const base = lateDeleteTimeline(settings, {
    scenario: "S26",
    holderWorkMs: Math.round(ttlMs * 0.3),
    rivalAfterMs: 20,
    rivalWaitMs: ttlMs,
    thirdAfterMs: replyMs + requestMs + 50,
    faults: [inject("slow-replies", after(granted("W1")), slowReplies)],
  });
  const command = { kind: "command-run", worker: "W1" } as const;
  const onRead = {
    kind: "after",
    event: { ...command, isRead: true },
    since: event("W1", "write-invoked"),
  } as const;
  const faults = [...base.faults, inject("late-delete", onRead, slowRequests("W1", nodes, requestMs))];
  return withPreconditions({ ...base, faults }, [
    inOrder(applied("slow-replies"), event("W1", "release-invoked")),
    // A lock that gives up on its read deletes nothing, which proves nothing.
    {
      kind: "if-applied",
      fault: "late-delete",
      ifSo: { earlier: granted("W2"), later: { ...command, isRead: false } },
      otherwise: { earlier: { kind: "key-deleted" }, later: event("W2", "write-invoked") },
    },
  ]);
}

const getThenDelete = defineScenario({
  id: "S26",
  title: "Release uses GET, then DEL",
  summary: "W1 compares its value and deletes 200 ms later, when W2 has the lock. W3 acquires as well.",
  story: (settings) =>
    lateDeleteTimeline(settings, {
      scenario: "S26",
      // The keys expire within the 200 ms between the mutant's GET and DEL.
      holderWorkMs: settings.ttlMs - 150,
      rivalAfterMs: 10,
      rivalWaitMs: 30,
      thirdAfterMs: 260,
    }),
  variants: [
    {
      name: "plain",
      summary: "One script compares and deletes atomically.",
      foreign: {
        summary: "After W1's release reads its key, its next command is delayed until W2 has the lock.",
        settings: { nodeTimeoutMs: 3000 },
        story: slowCompareTimeline,
        // A lock that releases on one node after another adds up the delays.
        expect: { settling: "any" },
      },
      expect: {},
    },
    {
      name: "get-then-del",
      summary: "The separate DEL removes W2's keys.",
      strategy: "mutant:get-then-del",
      realStory: (settings) =>
        withPreconditions(
          lateDeleteTimeline(settings, {
            scenario: "S26",
            holderWorkMs: settings.ttlMs - 100,
            rivalAfterMs: 0,
            rivalWaitMs: 200,
            thirdAfterMs: 260,
          }),
          DELETES_HIT_W2,
        ),
      expect: { ...OVERLAP_AND_STALE, hygiene: "invalid" },
    },
  ],
});

function releaseTimeline(settings: LabSettings, missing: "minority" | "majority"): Timeline {
  const { nodeCount, quorum, ttlMs } = settings;
  const nodes = nodeNames(nodeCount);
  const spareCount = nodeCount - quorum;
  const [last = "A"] = nodes.slice(-1);
  requireSpareNode(settings, "S34");
  const unreachable = nodes.slice(0, missing === "minority" ? spareCount : spareCount + 1);
  const faults: readonly PlannedFault[] = [
    inject("cut-w2", at(0), blackHole("W2", [last])),
    ...outageFaults(settings, { workers: ["W1"], nodes: unreachable }).map(([id, fault]) =>
      inject(id, after(event("W1", "write-returned")), fault),
    ),
  ];

  return timeline(settings, {
    workers: [
      planWorker("W1", settings, {
        startWhen: at(0),
        // Lets the outage take effect before the release.
        lingerMs: 100,
      }),
      planWorker("W2", settings, { startWhen: after(event("W1", "release-returned")), waitMs: 2 * ttlMs }),
    ],
    faults,
    preconditions: [inOrder(applied("outage"), event("W1", "release-invoked"))],
    events: [...appliedEvents(faults), event("W1", "release-returned"), granted("W2")],
  });
}

/** The release must return an outcome on time and must not throw. Leftover keys cost at most one TTL. */
const releaseOutOfReach = defineScenario({
  id: "S34",
  title: "Release misses some nodes",
  summary: "W1 releases while A and B are unreachable. W2 waits for their keys to expire.",
  story: (settings) => releaseTimeline(settings, "minority"),
  variants: [
    { name: "refused", summary: "A and B refuse connections.", settings: { outage: "refuse" }, expect: {} },
    {
      name: "black-holed",
      summary: "Traffic to A and B is dropped.",
      settings: { outage: "lose" },
      expect: {},
    },
    {
      name: "unconfirmed",
      summary: "A, B and C do not answer, so the release returns unconfirmed.",
      settings: { outage: "lose" },
      story: (settings) => releaseTimeline(settings, "majority"),
      expect: {},
    },
  ],
});

const FLUSHED_AFTER_MS = 50;
const EXTEND_AFTER_MS = 150;

function scriptsTimeline(
  settings: LabSettings,
  faults: readonly PlannedFault[],
  extendAfterMs: number,
): Timeline {
  requireTtl(settings, "S46", 1000);
  const { ttlMs } = settings;
  // W2 gives up before the extended lock would expire.
  const rivalWaitMs = Math.round(ttlMs * 0.5);

  return timeline(settings, {
    workers: [
      planWorker("W1", settings, {
        startWhen: at(0),
        workMs: extendAfterMs,
        extendMs: ttlMs,
        // Leaves time for the second flush between the extension and the release.
        lingerMs: 100,
      }),
      planWorker("W2", settings, { startWhen: after(event("W1", "extend-granted")), waitMs: rivalWaitMs }),
    ],
    faults,
    events: [
      ...appliedEvents(faults),
      event("W1", "extend-granted"),
      nodeEvent("A", "key-deleted"),
      granted("W2"),
    ],
    promptAcquires: { medianBelowMs: rivalWaitMs },
  });
}

function flushedTimeline(settings: LabSettings): Timeline {
  const nodes = nodeNames(settings.nodeCount);
  const flushes = nodes.flatMap((node): readonly PlannedFault[] => [
    inject(`flush-${node.toLowerCase()}`, after(granted("W1"), FLUSHED_AFTER_MS), {
      kind: "flush-scripts",
      node,
    }),
    inject(`flush-again-${node.toLowerCase()}`, after(event("W1", "extend-granted")), {
      kind: "flush-scripts",
      node,
    }),
  ]);
  return scriptsTimeline(settings, flushes, EXTEND_AFTER_MS);
}

function restartedTimeline(settings: LabSettings): Timeline {
  const { nodeCount, restartAfterMs } = settings;
  const restartSpreadMs = 20;
  const restarts = nodeNames(nodeCount).map((node, index): PlannedFault => {
    const turnMs = (restartAfterMs + restartSpreadMs) * index;
    return inject(`restart-${node.toLowerCase()}`, after(granted("W1"), FLUSHED_AFTER_MS + turnMs), {
      kind: "crash-node",
      node,
      downForMs: restartAfterMs,
    });
  });
  return scriptsTimeline(
    settings,
    restarts,
    EXTEND_AFTER_MS + (restartAfterMs + restartSpreadMs) * nodeCount,
  );
}

/** W2 does not wait for the extension to succeed, so a lock that cannot reload its scripts blocks it. */
function unreleasedTimeline(settings: LabSettings): Timeline {
  return withWorker(flushedTimeline(settings), "W2", { startWhen: after(event("W1", "write-returned")) });
}

/** A client that only uses EVALSHA gets NOSCRIPT, and its lock stays until it expires. */
const scriptsFlushed = defineScenario({
  id: "S46",
  title: "Script cache is flushed",
  summary: "Every node loses its cached scripts while W1 holds the lock. W1 still extends and releases.",
  story: flushedTimeline,
  variants: [
    {
      name: "flushed",
      summary: "SCRIPT FLUSH runs before the extension and before the release.",
      foreign: { story: unreleasedTimeline },
      expect: {},
    },
    {
      name: "restarted",
      summary: "A rolling restart keeps the keys but not the scripts.",
      settings: { persistence: "aof-always" },
      story: restartedTimeline,
      expect: {},
    },
  ],
});

export const RELEASE_SCENARIOS: readonly Scenario[] = [
  plainDelete,
  getThenDelete,
  releaseOutOfReach,
  scriptsFlushed,
];
