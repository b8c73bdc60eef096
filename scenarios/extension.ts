/** When an extension counts, and when renewal must stop. */
import { UnfitSettingsError } from "../harness/model/errors.ts";
import type { PlannedFault } from "../harness/model/faults/fault.ts";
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
import { limitNodeTimeout, requireSpareNode, requireTtl } from "../harness/model/plan/requirements.ts";
import type { Precondition, Timeline } from "../harness/model/plan/run-plan.ts";
import type { Scenario } from "../harness/model/plan/scenario.ts";
import type { WorkerPlan } from "../harness/model/workload/worker-plan.ts";
import { deadlineOf } from "../src/internal.ts";
import {
  blackHole,
  event,
  inject,
  leavesAtDeadline,
  nodeEvent,
  OVERLAP,
  OVERLAP_AND_STALE,
  slowRequests,
  timeline,
  unlessOneNodeIsShared,
  wholeLease,
  withPreconditions,
} from "./common.ts";

interface LateExtension {
  readonly scenario: string;
  /** W1's behaviour after the extension. */
  readonly holder: Partial<WorkerPlan>;
  readonly moreFaults?: readonly PlannedFault[];
  /** How long before its deadline W1 extends. Default: 40. */
  readonly extendBeforeDeadlineMs?: number;
}

/**
 * An extension sent just before the deadline reaches A in time and the other nodes after their keys expire.
 */
export function lateExtensionTimeline(
  settings: LabSettings,
  { scenario, holder, moreFaults = [], extendBeforeDeadlineMs = 40 }: LateExtension,
): Timeline {
  requireTtl(settings, scenario, 300);
  const { nodeCount, quorum, ttlMs, driftFactor } = settings;
  if (quorum === 1 || quorum === nodeCount) {
    throw new UnfitSettingsError(`${scenario} needs a quorum above 1 and below the node count.`);
  }
  const deadlineMs = deadlineOf({ startedAtMs: 0, ttlMs, driftFactor });
  const lateByMs = 20;
  const faults = lateFaults(settings, ttlMs - deadlineMs + extendBeforeDeadlineMs + lateByMs);

  return timeline(settings, {
    workers: [
      planWorker("W1", settings, {
        startWhen: whenAllHold(faults.slice(0, 1)),
        // The deadline counts from the start of the round, about 4 ms before the grant.
        workMs: Math.floor(deadlineMs - extendBeforeDeadlineMs - 4),
        extendMs: ttlMs,
        ...holder,
      }),
      planWorker("W2", settings, {
        startWhen: after(granted("W1"), ttlMs + 5),
        waitMs: Math.round(ttlMs / 2),
        lingerMs: Math.round(ttlMs / 2),
      }),
    ],
    faults: [...faults, ...moreFaults],
    preconditions: [{ kind: "granted-by", worker: "W1", nodes: nodeNames(nodeCount).slice(0, quorum) }],
    events: [...appliedEvents([...faults, ...moreFaults]), nodeEvent("A", "key-raised"), granted("W2")],
  });
}

/** W1 reaches a bare quorum, and all of it except A gets the extension late. */
function lateFaults({ nodeCount, quorum, ttlMs }: LabSettings, latencyMs: number): readonly PlannedFault[] {
  const nodes = nodeNames(nodeCount);
  return [
    inject("cut-w1", { kind: "at", atMs: 0 }, blackHole("W1", nodes.slice(quorum))),
    inject(
      "late",
      after(granted("W1"), Math.round(ttlMs * 0.5)),
      slowRequests("W1", nodes.slice(1, quorum), Math.ceil(latencyMs)),
    ),
  ];
}

function edgeExtensionTimeline(settings: LabSettings): Timeline {
  const holder = { lingerMs: Math.round(settings.ttlMs * 0.3) };
  return lateExtensionTimeline(settings, { scenario: "S30", holder });
}

/** A foreign lock may wait for its silent nodes, so it extends with more time to spare. */
function earlierExtensionTimeline(settings: LabSettings): Timeline {
  const extendBeforeDeadlineMs = settings.ttlMs * 0.3;
  return withPreconditions(
    lateExtensionTimeline(settings, { scenario: "S30", holder: {}, extendBeforeDeadlineMs }),
    [inOrder(applied("late"), event("W1", "extend-invoked"))],
  );
}

/** W1 ignores its deadline and stays in its critical section, so `actual` fails in both variants. */
const extensionAtTheEdge = defineScenario({
  id: "S30",
  title: "Extension just before the deadline",
  summary: "W1's extension reaches A in time, but B and C after expiry. W2 acquires on B, C, D and E.",
  story: edgeExtensionTimeline,
  variants: [
    {
      name: "plain",
      summary: "One extended key is not a quorum: the old deadline stands.",
      foreign: wholeLease(earlierExtensionTimeline),
      realStory: (settings) =>
        withPreconditions(edgeExtensionTimeline(settings), [
          inOrder(nodeEvent("A", "key-raised"), granted("W2")),
        ]),
      expect: { actual: "invalid" },
    },
    {
      name: "any-extend",
      summary: "One success counts as an extension: two holders.",
      strategy: "mutant:any-extend",
      realStory: (settings) =>
        withPreconditions(
          lateExtensionTimeline(settings, {
            scenario: "S30",
            holder: { lingerMs: Math.round(settings.ttlMs * 0.6) },
            extendBeforeDeadlineMs: settings.ttlMs * 0.25,
          }),
          [
            inOrder(applied("late"), event("W1", "extend-invoked")),
            inOrder(event("W1", "extend-granted"), granted("W2")),
            inOrder(granted("W2"), event("W1", "section-left")),
          ],
        ),
      expect: OVERLAP,
    },
  ],
});

const DOWN_AFTER_SHARE = 0.2;

function extensionAfterALossTimeline(settings: LabSettings, endsEarly: boolean): Timeline {
  requireTtl(settings, "S31", 800);
  requireSpareNode(settings, "S31");
  const { quorum, nodeCount, ttlMs, restartAfterMs } = settings;
  const faults = lossFaults(settings);
  const byQuorum: Precondition = {
    kind: "granted-by",
    worker: "W1",
    nodes: nodeNames(nodeCount).slice(0, quorum),
  };
  const isUpAgain = inOrder({ kind: "node-up" }, event("W1", "extend-invoked"));
  const reconnectedAfterMs = 250;

  return timeline(settings, {
    workers: [
      planWorker("W2", settings, { startWhen: after(applied("cut-w2")) }),
      planWorker("W1", settings, {
        startWhen: after(event("W2", "worker-killed"), 5),
        workMs: Math.round(ttlMs * DOWN_AFTER_SHARE) + restartAfterMs + reconnectedAfterMs,
        extendMs: ttlMs,
        lingerMs: Math.round(ttlMs * 0.2),
      }),
      planWorker("W3", settings, { startWhen: after(event("W1", "section-left")), waitMs: ttlMs }),
    ],
    faults,
    preconditions: [byQuorum, isUpAgain],
    events: [...appliedEvents(faults), event("W1", endsEarly ? "extend-failed" : "extend-granted")],
  });
}

function lossFaults({ nodeCount, quorum, ttlMs, restartAfterMs }: LabSettings): readonly PlannedFault[] {
  const nodes = nodeNames(nodeCount);
  const first = nodes.slice(0, quorum);
  const [shared = "A", last = "A"] = [first.at(-1), nodes.slice(quorum).at(-1)];
  return [
    inject("cut-w2", at(0), blackHole("W2", first)),
    inject(
      "crash-w2",
      // W2's SETs have arrived by then, but not its undo.
      after(nodeEvent(last, "key-set"), 10),
      { kind: "crash-worker", worker: "W2" },
    ),
    inject("down", after(granted("W1"), Math.round(ttlMs * DOWN_AFTER_SHARE)), {
      kind: "crash-node",
      node: shared,
      downForMs: restartAfterMs,
    }),
  ];
}

/** Kills W2 at a step instead of racing its undo, and restarts the node as early as possible. */
function realForeignExtension(settings: LabSettings): Timeline {
  const base = extensionAfterALossTimeline(settings, false);
  const triggers: Readonly<Record<string, PlannedFault["when"]>> = {
    "crash-w2": { kind: "before-effect", worker: "W2", effect: "detach" },
    down: after(granted("W1")),
  };
  return {
    ...base,
    faults: base.faults.map((fault) => ({ ...fault, when: triggers[fault.id] ?? fault.when })),
  };
}

/** Once no quorum can hold the value, the lock is lost, however much of its TTL remains. */
const extensionAfterALoss = defineScenario({
  id: "S31",
  title: "Extension after a node lost the key",
  summary: "W1 holds A, B and C; D and E have another owner's key. C restarts empty, and W1 extends.",
  story: (settings) => extensionAfterALossTimeline(settings, settings.persistence === "none"),
  unfit: unlessOneNodeIsShared,
  variants: [
    {
      name: "plain",
      summary: "The extension reports the loss. Until then another client could have acquired.",
      expect: { danger: "invalid" },
    },
    {
      name: "aof-always",
      summary: "C reloads the key, and the extension succeeds.",
      settings: { persistence: "aof-always" },
      expect: {},
    },
    {
      name: "extend-without-compare",
      summary: "The extension overwrites the key on every node, whatever its owner.",
      strategy: "mutant:extend-without-compare",
      story: (settings) => extensionAfterALossTimeline(settings, false),
      realStory: realForeignExtension,
      expect: { danger: "invalid", hygiene: "invalid" },
    },
  ],
});

const MAX_HOLD_TTLS = 2;
/** Covers the maximum hold, its last extension and a margin. */
const RIVAL_WAITS_TTLS = MAX_HOLD_TTLS + 1.5;
const HANGS_TTLS = RIVAL_WAITS_TTLS + 1;

function endlessExtensionTimeline(settings: LabSettings): Timeline {
  const { ttlMs } = settings;
  const rivalWaitMs = Math.round(ttlMs * RIVAL_WAITS_TTLS);
  return timeline(settings, {
    workers: [
      planWorker("W1", settings, {
        startWhen: at(0),
        workMs: Math.round(ttlMs * HANGS_TTLS),
        renews: true,
        maxHoldMs: MAX_HOLD_TTLS * ttlMs,
        checkBeforeWrite: true,
      }),
      planWorker("W2", settings, { startWhen: after(granted("W1"), 50), waitMs: rivalWaitMs }),
    ],
    faults: [],
    events: [event("W1", "extend-granted")],
    // Both acquires must succeed.
    promptAcquires: { medianBelowMs: rivalWaitMs },
    limitMs: 8 * ttlMs + 3000,
  });
}

const endlessExtension = defineScenario({
  id: "S32",
  title: "Hung holder keeps renewing",
  summary:
    "W1's work hangs while its lock is renewed in the background. maxHoldMs stops that, and W2 acquires.",
  story: endlessExtensionTimeline,
  variants: [
    {
      name: "plain",
      summary: "Renewal stops. W1 stays in its critical section but skips the write.",
      expect: { actual: "invalid" },
    },
    {
      name: "endless-extend",
      summary: "Renewal never stops, and W2 times out.",
      strategy: "mutant:endless-extend",
      expect: { settling: "invalid" },
    },
  ],
});

function lostRenewalTimeline(settings: LabSettings, lossShare = 0.25): Timeline {
  requireTtl(settings, "S58", 500);
  const { ttlMs, nodeTimeoutMs } = settings;
  const { first, cuts } = splitQuorums(settings);
  const prepared = planSequence(cuts.filter(([id]) => id === "cut-w1"));
  const repliesLost: PlannedFault = inject(
    "replies-lost",
    after(granted("W1"), Math.round(ttlMs * lossShare)),
    {
      ...blackHole("W1", first),
      direction: "reply",
    },
  );
  const faults = [...prepared, repliesLost];

  return timeline(settings, {
    workers: [
      planWorker("W1", settings, {
        startWhen: whenAllHold(prepared),
        workMs: Math.round(ttlMs * 0.3),
        extendMs: ttlMs,
      }),
      planWorker("W2", settings, {
        startWhen: after(event("W1", "extend-invoked"), nodeTimeoutMs + 10),
        waitMs: 2 * ttlMs,
      }),
    ],
    faults,
    preconditions: [{ kind: "granted-by", worker: "W1", nodes: first }],
    events: [
      ...appliedEvents(faults),
      nodeEvent("A", "key-raised"),
      event("W1", "extend-failed"),
      granted("W2"),
    ],
    limitMs: 5 * ttlMs + 3000,
  });
}

/** A real proxy needs more time to cut the links before the extension. */
function realLostRenewal(settings: LabSettings): Timeline {
  return withPreconditions(lostRenewalTimeline(settings, 0.05), [
    inOrder(applied("replies-lost"), event("W1", "extend-invoked")),
  ]);
}

/** A missing reply does not mean that the lock is lost. The holder retries until its deadline. */
const undoOfALostRenewal = defineScenario({
  id: "S58",
  title: "Replies to an extension are lost",
  summary: "W1 holds A, B and C and extends, but gets no replies. W2 must wait until W1 is done.",
  story: lostRenewalTimeline,
  variants: [
    {
      name: "plain",
      summary: "The extension is retried, never undone.",
      foreign: wholeLease(realLostRenewal),
      realStory: (settings) => leavesAtDeadline(realLostRenewal(settings)),
      expect: {},
    },
    {
      name: "undo-lost-renewal",
      summary: "W1 undoes the extension like an acquire and deletes its own live lock.",
      strategy: "mutant:undo-lost-renewal",
      realStory: realLostRenewal,
      expect: { ...OVERLAP_AND_STALE, hygiene: "invalid" },
    },
  ],
});

/** W1 extends before the mutant's cleanup, which runs 505 ms after the round starts. */
const SWEEP_TIMES = { healMs: 350, cutMs: 450, extendMs: 490 };
const EARLY_SWEEP_TIMES = { healMs: 120, cutMs: 50, extendMs: 350 };

function sweepTimeline(settings: LabSettings, times = SWEEP_TIMES): Timeline {
  requireTtl(settings, "S59", 900);
  requireSpareNode(settings, "S59");
  // The silent nodes must time out before that cleanup.
  limitNodeTimeout(settings, "S59", 500);
  const { nodeCount, quorum, ttlMs } = settings;
  const faults = sweepFaults(settings, times);
  const { extendMs } = times;
  const letsGoLaterMs = 200;

  return timeline(settings, {
    workers: [
      planWorker("W1", settings, {
        startWhen: after(applied("replies-lost")),
        workMs: extendMs,
        extendMs: ttlMs,
        lingerMs: ttlMs - extendMs + letsGoLaterMs,
      }),
      planWorker("W2", settings, { startWhen: after(granted("W1"), ttlMs + 5), waitMs: ttlMs }),
    ],
    faults,
    preconditions: [{ kind: "granted-by", worker: "W1", nodes: nodeNames(nodeCount).slice(0, quorum) }],
    events: [...appliedEvents(faults), event("W1", "extend-granted"), granted("W2")],
    limitMs: 5 * ttlMs + 3000,
  });
}

function sweepFaults(
  { nodeCount, quorum }: LabSettings,
  { healMs, cutMs }: typeof SWEEP_TIMES,
): readonly PlannedFault[] {
  const nodes = nodeNames(nodeCount);
  const spareCount = nodeCount - quorum;
  return [
    inject("replies-lost", at(0), {
      ...blackHole("W1", nodes.slice(quorum)),
      direction: "reply",
      forMs: healMs,
    }),
    inject("cut-w1", after(granted("W1"), cutMs), blackHole("W1", nodes.slice(quorum - spareCount, quorum))),
  ];
}

/** Cleanup may delete only values whose lease has ended. */
const sweepOfAWonRound = defineScenario({
  id: "S59",
  title: "Cleanup after a successful acquire",
  summary:
    "W1 wins on A, B and C while D and E are silent, then extends on A, D and E. It now needs those keys.",
  story: sweepTimeline,
  unfit: unlessOneNodeIsShared,
  variants: [
    {
      name: "plain",
      summary: "A live value is never cleaned up.",
      foreign: {
        // Without reported votes, the silent nodes count as voters because they have the key.
        story: (settings) => ({ ...sweepTimeline(settings), staging: [] }),
      },
      expect: {},
    },
    {
      name: "sweep-won-round",
      summary: "The keys on D and E are cleaned up: two holders.",
      strategy: "mutant:sweep-won-round",
      realStory: (settings) =>
        withPreconditions(sweepTimeline(settings, EARLY_SWEEP_TIMES), [
          inOrder(applied("cut-w1"), event("W1", "extend-invoked")),
          inOrder(event("W1", "extend-granted"), { kind: "key-deleted" }),
          inOrder(granted("W2"), event("W1", "section-left")),
        ]),
      expect: { ...OVERLAP, hygiene: "invalid" },
    },
  ],
});

export const EXTENSION_SCENARIOS: readonly Scenario[] = [
  extensionAtTheEdge,
  extensionAfterALoss,
  endlessExtension,
  undoOfALostRenewal,
  sweepOfAWonRound,
];
