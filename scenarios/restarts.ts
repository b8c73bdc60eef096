/** A node restarts and may come back without its keys. */
import { UnfitSettingsError } from "../harness/model/errors.ts";
import type { Trigger } from "../harness/model/faults/trigger.ts";
import type { NodeName } from "../harness/model/history/event.ts";
import {
  after,
  appliedEvents,
  at,
  downTimeMs,
  granted,
  idOn,
  inOrder,
  type NamedFault,
  planSequence,
  planWorker,
  splitQuorums,
  whenAllHold,
} from "../harness/model/plan/builders.ts";
import { defineScenario } from "../harness/model/plan/define-scenario.ts";
import { type LabSettings, nodeNames } from "../harness/model/plan/lab-settings.ts";
import { requireTtl } from "../harness/model/plan/requirements.ts";
import type { Timeline } from "../harness/model/plan/run-plan.ts";
import type { Scenario } from "../harness/model/plan/scenario.ts";
import type { WorkerPlan } from "../harness/model/workload/worker-plan.ts";
import {
  CLOCK_GUARDED,
  event,
  FOUR_VOTES,
  GUARDED,
  inject,
  lateWriterAndRival,
  nodeEvent,
  OVERLAP,
  OVERLAP_AND_STALE,
  OVERLAP_FENCED,
  partitionPreconditions,
  timeline,
  unlessBareMajority,
  UNSEEN_QUARANTINE,
  withPreconditions,
} from "./common.ts";

const DOWN_AFTER_MS = 50;

interface Restart {
  readonly scenario: string;
  readonly how: "killed" | "power-loss";
  /** The delay between the node's return and W2's start. */
  readonly rivalAfterMs?: number;
  /** The millisecond part of the node's wall clock when it returns. */
  readonly backAtPhaseMs?: number;
}

/** The quorums of W1 and W2 meet on one node, which restarts while W1 holds the lock. */
export function restartTimeline(settings: LabSettings, restart: Restart): Timeline {
  const { scenario, how, rivalAfterMs = 10 } = restart;
  requireTtl(settings, scenario, 600);
  const { ttlMs } = settings;
  const { first, forgetful, sharedCount, cuts } = splitQuorums(settings);
  // Holding back fsync makes the loss certain: Redis syncs the first write after an idle period at once.
  const lyingDisks = forgetful.map(
    (node): NamedFault => [idOn("hold-sync", node, forgetful), { kind: "hold-sync", node }],
  );
  const preparations = planSequence([...(how === "power-loss" ? lyingDisks : []), ...cuts]);

  return timeline(settings, {
    workers: lateWriterAndRival(settings, {
      holderStart: whenAllHold(preparations),
      workShare: 0.7,
      rivalStart: rivalStart(settings, forgetful.at(-1) ?? "A", rivalAfterMs),
      rivalWaitsLongerMs: downTimeMs(settings),
    }),
    faults: [
      ...preparations,
      ...forgetful.map((node) =>
        inject(idOn("down", node, forgetful), after(granted("W1"), DOWN_AFTER_MS), {
          kind: how === "killed" ? "crash-node" : "lose-power",
          node,
          downForMs: downTimeMs(settings),
        }),
      ),
    ],
    preconditions: partitionPreconditions(first, {
      bothWin: sharedCount === forgetful.length && votesAgainWithoutKey(settings, how),
    }),
    events: [
      ...appliedEvents(preparations),
      ...forgetful.flatMap((node) => [nodeEvent(node, "node-down"), nodeEvent(node, "node-up")]),
      granted("W2"),
    ],
    limitMs: 5 * ttlMs + 2 * downTimeMs(settings) + 3000,
    ...clockPhase(settings, restart),
  });
}

function clockPhase(settings: LabSettings, { backAtPhaseMs }: Restart): Pick<Timeline, "clockPhaseMs"> {
  if (backAtPhaseMs === undefined) return {};
  // Roughly the duration of W1's first round.
  const roundMs = 5;
  const backAtMs = roundMs + DOWN_AFTER_MS + downTimeMs(settings);
  const secondMs = 1000;
  return { clockPhaseMs: (backAtPhaseMs + secondMs - (backAtMs % secondMs)) % secondMs };
}

/** W2 starts when an immediate restart would be complete. A delayed node is still down then. */
function rivalStart(settings: LabSettings, shared: NodeName, rivalAfterMs: number): Trigger {
  return settings.delayedRestart
    ? after(nodeEvent(shared, "node-down"), settings.restartAfterMs + rivalAfterMs)
    : after(nodeEvent(shared, "node-up"), rivalAfterMs);
}

function votesAgainWithoutKey(
  { persistence, delayedRestart, restartGuard }: LabSettings,
  how: Restart["how"],
): boolean {
  const keepsKey = persistence === "aof-always" || (persistence === "aof-everysec" && how === "killed");
  return !delayedRestart && !restartGuard && !keepsKey;
}

/** One node without persistence breaks a bare majority. The variants show four mitigations. */
const crashWithoutPersistence = defineScenario({
  id: "S14",
  title: "Node crashes and restarts empty",
  summary: "W1 holds A, B and C. C is killed and restarts without its keys. W2 acquires on C, D and E.",
  aliases: [
    {
      name: "antirez-crash-restart",
      source: "Redis documentation, distributed locks: performance, crash recovery and fsync",
    },
  ],
  story: (settings) => restartTimeline(settings, { scenario: "S14", how: "killed" }),
  unfit: unlessBareMajority,
  variants: [
    { name: "plain", summary: "C votes twice: two holders.", expect: OVERLAP_AND_STALE },
    {
      name: "aof-always",
      summary: "C reloads the key from its AOF.",
      settings: { persistence: "aof-always" },
      expect: {},
    },
    FOUR_VOTES,
    GUARDED,
    {
      name: "delayed-restart",
      summary: "C stays down until all earlier locks have expired.",
      settings: { delayedRestart: true },
      expect: {},
    },
  ],
});

/** `appendfsync everysec` survives a killed process, but not a power loss. */
const powerLoss = defineScenario({
  id: "S15",
  title: "Node loses power before fsync",
  summary: "W1 holds A, B and C. C loses power before it syncs the key. W2 acquires on C, D and E.",
  aliases: [
    {
      name: "antirez-power-loss",
      source: "Redis documentation, distributed locks: performance, crash recovery and fsync",
    },
  ],
  settings: { persistence: "aof-everysec" },
  story: (settings) => restartTimeline(settings, { scenario: "S15", how: "power-loss" }),
  unfit: unlessBareMajority,
  variants: [
    {
      name: "plain",
      summary: "With appendfsync everysec the key is lost: two holders.",
      expect: OVERLAP_AND_STALE,
    },
    {
      name: "aof-always",
      summary: "With appendfsync always the key survives.",
      settings: { persistence: "aof-always" },
      expect: {},
    },
    GUARDED,
    {
      name: "delayed-restart",
      summary: "C stays down until all earlier locks have expired.",
      settings: { delayedRestart: true },
      expect: {},
    },
  ],
});

/** The control for S14 and S15. The delay is the TTL plus drift and a margin; its cost is availability. */
const delayedRestart = defineScenario({
  id: "S16",
  title: "Delayed restart outlasts the lock",
  summary: "W1 holds A, B and C. C stays down until that lock must have expired. Only then does W2 acquire.",
  aliases: [
    {
      name: "antirez-delayed-restart",
      source: "Redis documentation, distributed locks: performance, crash recovery and fsync",
    },
  ],
  settings: { delayedRestart: true },
  story: (settings) =>
    restartTimeline(settings, {
      scenario: "S16",
      how: settings.persistence === "aof-everysec" ? "power-loss" : "killed",
    }),
  variants: [
    { name: "killed", summary: "C has no persistence and is killed.", expect: {} },
    {
      name: "power-loss",
      summary: "C loses power and its unsynced writes.",
      settings: { persistence: "aof-everysec" },
      expect: {},
    },
  ],
});

const LONG_TTLS = 5;
/** By then, every client has reconnected to a restarted node. */
const RECONNECTED_MS = 150;

interface ShortDelay {
  readonly holder: Partial<WorkerPlan>;
  readonly downWhen: Trigger;
  readonly downForMs: number;
  /** How far the node's clock jumps. */
  readonly clockStepMs?: number;
  /** Default: the jump comes while the node is down. */
  readonly jumpsInQuarantine?: boolean;
}

function shortDelayTimeline(settings: LabSettings, options: ShortDelay): Timeline {
  requireTtl(settings, "S17", 600);
  const { ttlMs } = settings;
  const { holder, downWhen, downForMs, clockStepMs, jumpsInQuarantine = false } = options;
  const { forgetful, cuts } = splitQuorums(settings);
  const partition = planSequence(cuts);
  const downs = forgetful.map((node) =>
    inject(idOn("down", node, forgetful), downWhen, { kind: "crash-node", node, downForMs }),
  );
  // The node's first key is W1's, and its second is the quarantine's.
  const stepWhen = (node: NodeName): Trigger =>
    jumpsInQuarantine
      ? { kind: "after", event: nodeEvent(node, "key-set"), nth: 2, delayMs: 10 }
      : after(nodeEvent(node, "node-down"));
  const steps =
    clockStepMs === undefined
      ? []
      : forgetful.map((node) =>
          inject(idOn("step", node, forgetful), stepWhen(node), {
            kind: "jump-clock",
            node,
            byMs: clockStepMs,
          }),
        );
  const extension = holder.extendMs === undefined ? [] : [event("W1", "extend-granted")];
  return timeline(settings, {
    workers: [
      planWorker("W1", settings, { startWhen: whenAllHold(partition), ...holder }),
      planWorker("W2", settings, {
        startWhen: jumpsInQuarantine
          ? whenAllHold(steps)
          : after(nodeEvent(forgetful.at(-1) ?? "A", "node-up"), 10),
        waitMs: (LONG_TTLS + 2) * ttlMs,
        lingerMs: Math.round(ttlMs * 0.6),
      }),
    ],
    faults: [...partition, ...downs, ...steps],
    // W1 extends just before its deadline, which a busy machine can miss.
    preconditions: extension.map((one) => inOrder(one, nodeEvent(forgetful[0] ?? "A", "node-down"))),
    events: [
      ...appliedEvents(partition),
      ...forgetful.flatMap((node) => [nodeEvent(node, "node-down"), nodeEvent(node, "node-up")]),
      ...appliedEvents(steps),
      ...extension,
      granted("W2"),
    ],
    limitMs: 4 * LONG_TTLS * ttlMs,
  });
}

/** Leaves time before the deadline for a lock that waits for its silent nodes. */
const TIME_TO_EXTEND = { settings: { ttlMs: 2000 } };

/** A restart delay sized for the default TTL. */
const usualDelayMs = (settings: LabSettings): number => downTimeMs({ ...settings, delayedRestart: true });

const earlyJump = ({ ttlMs, restartAfterMs }: LabSettings): ShortDelay => ({
  holder: { workMs: Math.round(ttlMs * 0.7) },
  downWhen: after(granted("W1"), DOWN_AFTER_MS),
  downForMs: restartAfterMs,
  clockStepMs: 2 * ttlMs,
});

const earlyJumpTimeline = (settings: LabSettings): Timeline =>
  shortDelayTimeline(settings, earlyJump(settings));

/** The lab cannot switch off the guard of a user's lock. Its quarantine is then the delay that the jump cuts short. */
function wallClockTimeline(settings: LabSettings): Timeline {
  const { quarantineMs, ttlMs } = settings;
  if (quarantineMs === undefined) return earlyJumpTimeline(settings);
  const lateJump = { clockStepMs: quarantineMs + ttlMs, jumpsInQuarantine: true };
  return shortDelayTimeline(settings, { ...earlyJump(settings), ...lateJump });
}

/** W3 locks something else, and so starts the quarantine of the restarted node. The jump ends it, and then W2 asks. */
function quarantineJumpTimeline(settings: LabSettings, changes: Partial<ShortDelay> = {}): Timeline {
  const base = shortDelayTimeline(settings, { ...earlyJump(settings), jumpsInQuarantine: true, ...changes });
  const [restarted = "A"] = splitQuorums(settings).forgetful.toReversed();
  const startWhen = after(nodeEvent(restarted, "node-up"), RECONNECTED_MS);
  const witness = planWorker("W3", settings, { resource: "other", startWhen, workMs: 0 });
  const faults = base.faults.map((planned) =>
    planned.fault.kind === "jump-clock"
      ? { ...planned, when: after(event("W3", "worker-finished"), 10) }
      : planned,
  );
  return { ...base, workers: [...base.workers, witness], faults };
}

/** On a busy machine, a real restart and W3's turn can take a whole TTL. So W1's lease lasts two. */
function realQuarantineJumpTimeline(settings: LabSettings): Timeline {
  const leaseMs = 2 * settings.ttlMs;
  const holder = { ttlMs: leaseMs, workMs: Math.round(leaseMs * 0.8) };
  return quarantineJumpTimeline(settings, { holder, clockStepMs: 2 * leaseMs });
}

function longerTtlTimeline(settings: LabSettings): Timeline {
  const { ttlMs, quarantineMs } = settings;
  // The quarantine of a user's lock begins after the delay. W1 must outlast both, unless the quarantine covers its TTL.
  const workTtls = quarantineMs === undefined ? 2 : LONG_TTLS - 0.5;
  return shortDelayTimeline(settings, {
    holder: { ttlMs: LONG_TTLS * ttlMs, workMs: Math.round(workTtls * ttlMs) },
    downWhen: after(granted("W1"), DOWN_AFTER_MS),
    downForMs: usualDelayMs(settings),
  });
}

function longExtensionTimeline(settings: LabSettings, downForMs: number): Timeline {
  const { ttlMs, driftFactor } = settings;
  const extendAtShare = 0.9;
  // The drift allowance is not available for work.
  const doneByShare = 0.95;
  return shortDelayTimeline(settings, {
    holder: {
      workMs: Math.round(ttlMs * Math.min(extendAtShare, doneByShare - driftFactor)),
      extendMs: LONG_TTLS * ttlMs,
      lingerMs: (LONG_TTLS - 2) * ttlMs,
    },
    downWhen: after(event("W1", "extend-granted"), DOWN_AFTER_MS),
    downForMs,
  });
}

/**
 * A restart delay is safe only if it runs on a monotonic clock and covers the largest TTL of any acquire or
 * extension. Extending by the usual TTL is safe, because it needs a new majority that still has the key.
 */
const delayTooShort = defineScenario({
  id: "S17",
  title: "Restart delay is too short",
  summary:
    "C loses W1's key, and its restart delay ends while the lock is still valid. W2 acquires on C, D and E.",
  story: wallClockTimeline,
  unfit: unlessBareMajority,
  variants: [
    {
      name: "wall-clock-delay",
      summary: "The delay runs on a wall clock that jumps: C is back after 70 ms.",
      expect: OVERLAP_AND_STALE,
    },
    {
      name: "longer-ttl",
      summary: "The delay covers a TTL of 1000 ms, but W1 acquires for 5000 ms.",
      story: longerTtlTimeline,
      expect: OVERLAP_AND_STALE,
    },
    {
      name: "long-extension",
      summary: "The delay covers a TTL of 1000 ms, but W1 extends to 5000 ms.",
      foreign: { ...TIME_TO_EXTEND, summary: "The delay covers one TTL, but W1 extends to five." },
      story: (settings) => longExtensionTimeline(settings, usualDelayMs(settings)),
      expect: OVERLAP,
    },
    {
      name: "longest-lifetime",
      summary: "The delay covers the maximum TTL, including extensions.",
      foreign: TIME_TO_EXTEND,
      story: (settings) =>
        longExtensionTimeline(
          settings,
          downTimeMs({ ...settings, delayedRestart: true, ttlMs: LONG_TTLS * settings.ttlMs }),
        ),
      expect: {},
    },
    {
      ...GUARDED,
      summary: "The guard holds only because the jump comes before its quarantine starts.",
      story: earlyJumpTimeline,
    },
    {
      ...CLOCK_GUARDED,
      summary:
        "A later jump ends the quarantine: textbook Redlock has two holders. Our coordinator notices that jump.",
      story: quarantineJumpTimeline,
      realStory: realQuarantineJumpTimeline,
    },
    {
      ...GUARDED,
      name: "guarded-longer-ttl",
      summary: "The restart guard's quarantine covers the maximum TTL.",
      story: longerTtlTimeline,
    },
    {
      ...GUARDED,
      name: "guarded-long-extension",
      summary: "The restart guard's quarantine covers extensions too.",
      story: (settings) => longExtensionTimeline(settings, usualDelayMs(settings)),
    },
    {
      ...OVERLAP_FENCED,
      // Unless W2 writes first, there is no stale write to reject.
      story: (settings) =>
        withPreconditions(wallClockTimeline(settings), [
          inOrder(event("W2", "write-judged"), event("W1", "write-invoked")),
        ]),
    },
  ],
});

function rollingRestartTimeline(settings: LabSettings): Timeline {
  requireTtl(settings, "S18", 900);
  const { nodeCount, quorum, ttlMs, restartAfterMs } = settings;
  const restarted = nodeNames(nodeCount).slice(0, quorum);
  const last = restarted[quorum - 1] ?? "A";
  const firstShare = 0.1;
  const stepShare = (0.6 - firstShare) / Math.max(1, quorum - 1);
  return timeline(settings, {
    workers: lateWriterAndRival(settings, {
      holderStart: at(0),
      workShare: 0.9,
      rivalStart: after(nodeEvent(last, "node-down"), restartAfterMs + 10),
      rivalWaitsLongerMs: downTimeMs(settings),
    }),
    faults: restarted.map((node, index) =>
      inject(
        `restart-${node.toLowerCase()}`,
        after(granted("W1"), Math.round(ttlMs * (firstShare + index * stepShare))),
        { kind: "crash-node", node, downForMs: downTimeMs(settings) },
      ),
    ),
    preconditions: [inOrder(event("W2", "acquire-invoked"), event("W1", "write-invoked"))],
    events: [...restarted.map((node) => nodeEvent(node, "node-down")), granted("W1"), granted("W2")],
    limitMs: 6 * ttlMs + 2 * downTimeMs(settings) + 3000,
  });
}

/** Only one node is down at a time, yet a whole quorum loses the key. */
const rollingRestart = defineScenario({
  id: "S18",
  title: "Rolling restart without persistence",
  summary: "W1 holds all nodes. A deploy restarts A, B and C one by one, each empty. W2 acquires there.",
  settings: {
    // Leaves real servers time for three restarts.
    ttlMs: 3000,
  },
  story: rollingRestartTimeline,
  variants: [
    { name: "plain", summary: "Three restarts within one TTL: two holders.", expect: OVERLAP_AND_STALE },
    {
      name: "aof-always",
      summary: "Each node reloads the key from its AOF.",
      settings: { persistence: "aof-always" },
      expect: {},
    },
    { ...GUARDED, foreign: { expect: UNSEEN_QUARANTINE } },
    {
      name: "delayed-restart",
      summary: "Each node stays down until all earlier locks have expired.",
      settings: { delayedRestart: true },
      expect: {},
    },
  ],
});

function truncatedUptimeTimeline(settings: LabSettings): Timeline {
  // With a longer TTL, W1 writes before even the shortened quarantine ends.
  const ttlMaxMs = 1000;
  if (settings.ttlMs > ttlMaxMs) {
    throw new UnfitSettingsError(`S62 needs a TTL of at most ${ttlMaxMs} ms, not ${settings.ttlMs}.`);
  }
  return restartTimeline(settings, {
    scenario: "S62",
    how: "killed",
    // The reported uptime is 1 by then.
    rivalAfterMs: 130,
    backAtPhaseMs: 900,
  });
}

/** INFO's `uptime_in_seconds` is a difference of whole wall-clock seconds, so it cannot time a quarantine. */
const truncatedUptime = defineScenario({
  id: "S62",
  title: "Quarantine relies on uptime_in_seconds",
  summary:
    "C restarts empty at .900 of a second and reports 1 s of uptime 101 ms later. W2 acquires during W1's lease.",
  settings: { restartGuard: true },
  story: truncatedUptimeTimeline,
  unfit: unlessBareMajority,
  variants: [
    {
      name: "plain",
      summary: "Without a quarantine C votes twice: two holders.",
      settings: { restartGuard: false },
      expect: OVERLAP_AND_STALE,
    },
    {
      name: "uptime",
      summary: "A quarantine based on uptime ends 900 ms early.",
      strategy: "mutant:uptime-quarantine",
      expect: OVERLAP_AND_STALE,
    },
    {
      ...GUARDED,
      summary: "The quarantine is a key that expires after the maximum TTL.",
      foreign: { expect: UNSEEN_QUARANTINE },
    },
  ],
});

export const RESTARTS_SCENARIOS: readonly Scenario[] = [
  crashWithoutPersistence,
  powerLoss,
  delayedRestart,
  delayTooShort,
  rollingRestart,
  truncatedUptime,
];
