/** An extension races a release or another extension. */
import { UnfitSettingsError } from "../harness/model/errors.ts";
import type { PlannedFault } from "../harness/model/faults/fault.ts";
import {
  after,
  applied,
  appliedEvents,
  at,
  granted,
  inOrder,
  planWorker,
  whenAllHold,
} from "../harness/model/plan/builders.ts";
import { defineScenario } from "../harness/model/plan/define-scenario.ts";
import { type LabSettings, nodeNames } from "../harness/model/plan/lab-settings.ts";
import { requireNodeTimeout, requireSpareNode, requireTtl } from "../harness/model/plan/requirements.ts";
import type { Timeline } from "../harness/model/plan/run-plan.ts";
import type { Scenario } from "../harness/model/plan/scenario.ts";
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
  wholeLease,
} from "./common.ts";

/** Renewal starts when two thirds of the TTL remain. */
const RENEWED_BEFORE_SHARE = 2 / 3;
const SLOW_AFTER_SHARE = 0.2;

function lateRenewalTimeline(settings: LabSettings, isOvertaken: boolean): Timeline {
  requireTtl(settings, "S33", 800);
  const { ttlMs } = settings;
  const renewalAtMs = firstRenewalMs(settings);
  const faults = isOvertaken
    ? overtakenRenewalFaults(settings, renewalAtMs)
    : [slowRenewal(settings, { latencyMs: 80 })];
  // W2 gives up before a wrongly renewed lock would expire.
  const rivalWaitMs = Math.round(ttlMs * 0.4);

  return timeline(settings, {
    workers: [
      planWorker("W1", settings, {
        startWhen: at(0),
        // W1 releases while the renewal is in flight.
        workMs: renewalAtMs + 15,
        renews: true,
      }),
      planWorker("W2", settings, {
        startWhen: after(event("W1", "release-returned")),
        waitMs: rivalWaitMs,
        lingerMs: Math.round(ttlMs * 0.3),
      }),
    ],
    faults,
    preconditions: [
      inOrder(event("W1", "extend-invoked"), event("W1", "release-invoked")),
      inOrder(event("W1", "release-invoked"), event("W1", "extend-failed")),
    ],
    events: appliedEvents(faults),
    promptAcquires: { medianBelowMs: rivalWaitMs },
  });
}

function firstRenewalMs({ ttlMs, driftFactor }: LabSettings): number {
  return Math.round(deadlineOf({ startedAtMs: 0, ttlMs, driftFactor }) - ttlMs * RENEWED_BEFORE_SHARE);
}

function overtakenRenewalFaults(settings: LabSettings, renewalAtMs: number): readonly PlannedFault[] {
  // Healing flushes delayed data, so the reset must come first.
  const slowAfterRenewalMs = 10;
  const forMs = renewalAtMs - Math.round(settings.ttlMs * SLOW_AFTER_SHARE) + slowAfterRenewalMs;
  return [
    slowRenewal(settings, { latencyMs: 200, forMs }),
    inject("reset", after(event("W1", "extend-invoked"), 6), {
      kind: "reset-link",
      workers: ["W1"],
      nodes: nodeNames(settings.nodeCount),
    }),
  ];
}

function slowRenewal(
  { nodeCount, ttlMs }: LabSettings,
  slowness: { readonly latencyMs: number; readonly forMs?: number },
): PlannedFault {
  return inject("slow", after(granted("W1"), Math.round(ttlMs * SLOW_AFTER_SHARE)), {
    kind: "slow-link",
    workers: ["W1"],
    nodes: nodeNames(nodeCount),
    direction: "request",
    ...slowness,
  });
}

/** A late renewal must never recreate a released key. */
const lateRenewal = defineScenario({
  id: "S33",
  title: "Renewal races a release",
  summary: "W1 releases while a renewal is in flight. W2 acquires right after the release.",
  story: (settings) => lateRenewalTimeline(settings, false),
  variants: [
    { name: "in-order", summary: "The renewal arrives before the delete.", expect: {} },
    {
      name: "overtaken",
      summary: "The renewal is delayed on an old connection until W2 has the lock.",
      story: (settings) => lateRenewalTimeline(settings, true),
      expect: {},
    },
  ],
});

const EXTENSION_DELAY_MS = 130;

/** The first extension is a renewal; the second is the short one. */
const SHORT_EXTENSION = { event: event("W1", "extend-invoked"), nth: 2 } as const;

/**
 * A short extension is delayed on a connection that is then reset. It runs after longer extensions have
 * succeeded on the new connection.
 */
function overtakenExtensionTimeline(settings: LabSettings): Timeline {
  requireTtl(settings, "S60", 1000);
  const { ttlMs } = settings;
  // A key shortened to this expires before the third renewal.
  const shortMs = Math.round(Math.min(ttlMs * 0.2, renewalMs(settings) - 121));
  const faults = overtakenExtensionFaults(settings);
  const rivalAfterMs = 20;
  const letsGoLaterShare = 0.3;

  return timeline(settings, {
    workers: [
      planWorker("W1", settings, {
        startWhen: at(0),
        workMs: extendAfterMs(settings),
        extendMs: shortMs,
        renews: true,
        lingerMs: EXTENSION_DELAY_MS + shortMs + Math.round(ttlMs * letsGoLaterShare),
      }),
      planWorker("W2", settings, {
        startWhen: {
          kind: "after",
          ...SHORT_EXTENSION,
          delayMs: EXTENSION_DELAY_MS + shortMs + rivalAfterMs,
        },
        waitMs: 2 * ttlMs,
      }),
    ],
    faults,
    events: [...appliedEvents(faults), event("W1", "extend-granted"), granted("W2")],
    limitMs: 6 * ttlMs + 3000,
  });
}

/** The renewal interval: two thirds of the TTL remain at each renewal. */
function renewalMs({ ttlMs, driftFactor }: LabSettings): number {
  return deadlineOf({ startedAtMs: 0, ttlMs, driftFactor }) - (2 / 3) * ttlMs;
}

/** Just before the second renewal. */
const extendAfterMs = (settings: LabSettings): number => Math.round(2 * renewalMs(settings)) - 18;

function overtakenExtensionFaults(settings: LabSettings): readonly PlannedFault[] {
  const links = { workers: ["W1"], nodes: nodeNames(settings.nodeCount) };
  const slowAfterMs = extendAfterMs(settings) - 25;
  return [
    inject("slow", after(granted("W1"), slowAfterMs), {
      ...links,
      kind: "slow-link",
      direction: "request",
      latencyMs: EXTENSION_DELAY_MS,
      // Healing flushes delayed data, so the reset must come first.
      forMs: 40,
    }),
    inject("reset", { kind: "after", ...SHORT_EXTENSION, delayMs: 6 }, { ...links, kind: "reset-link" }),
  ];
}

const EXTENDS = event("W1", "extend-invoked");

function shorteningTimeline(settings: LabSettings, workShare = 0.1): Timeline {
  requireTtl(settings, "S60", 500);
  const { ttlMs } = settings;
  const shortMs = Math.round(ttlMs * 0.2);
  const faults = lossFaults(settings);

  return timeline(settings, {
    workers: [
      planWorker("W1", settings, {
        startWhen: at(0),
        workMs: Math.round(ttlMs * workShare),
        extendMs: shortMs,
      }),
      planWorker("W2", settings, { startWhen: after(EXTENDS, shortMs + 15), waitMs: 2 * ttlMs }),
    ],
    faults,
    preconditions: [inOrder(applied("replies-lost"), EXTENDS)],
    events: [...appliedEvents(faults), granted("W1"), event("W1", "extend-failed"), granted("W2")],
  });
}

function lossFaults({ nodeCount, ttlMs }: LabSettings): readonly PlannedFault[] {
  const link = blackHole("W1", nodeNames(nodeCount));
  return [
    inject("replies-lost", after(granted("W1"), Math.round(ttlMs * 0.05)), { ...link, direction: "reply" }),
    inject(
      "requests-lost",
      // Drops the extension's retries, which would keep the keys alive.
      after(EXTENDS, 20),
      { ...link, direction: "request" },
    ),
  ];
}

/** After an unconfirmed extension the lease lasts until the old deadline, so the keys must too. */
const shorteningExtension = defineScenario({
  id: "S60",
  title: "Extension is shorter than the remaining TTL",
  summary: "W1 extends by less than it has left and gets no replies. The keys must outlive its lease.",
  story: shorteningTimeline,
  variants: [
    {
      name: "plain",
      summary: "An extension never lowers the expiry.",
      foreign: wholeLease((settings) => shorteningTimeline(settings, 0.35)),
      realStory: (settings) => leavesAtDeadline(shorteningTimeline(settings, 0.35)),
      expect: {},
    },
    {
      name: "overtaken",
      summary: "A delayed short extension runs after longer ones and changes nothing.",
      story: overtakenExtensionTimeline,
      expect: {},
    },
    {
      name: "shortening-extend",
      summary: "The keys expire after 200 ms, during W1's lease.",
      strategy: "mutant:shortening-extend",
      realStory: (settings) => shorteningTimeline(settings, 0.35),
      expect: OVERLAP_AND_STALE,
    },
    {
      name: "shortening-overtaken",
      summary: "The delayed extension expires the keys during the longer lease.",
      strategy: "mutant:shortening-extend",
      story: overtakenExtensionTimeline,
      expect: OVERLAP,
    },
  ],
});

const EXTEND_MS = 490;
const RESEED_DELAY_MS = 200;
const NODE_TIMEOUT_MIN_MS = RESEED_DELAY_MS + 50;

function reseedTimeline(settings: LabSettings): Timeline {
  requireTtl(settings, "S61", 950);
  requireNodeTimeout(settings, "S61", NODE_TIMEOUT_MIN_MS);
  requireSpareNode(settings, "S61");
  const { nodeCount, quorum, ttlMs } = settings;
  const nodes = nodeNames(nodeCount);
  const [last = "A"] = nodes.slice(quorum - 1);
  const faults = reseedFaults(settings);

  return timeline(settings, {
    workers: [
      planWorker("W1", settings, {
        startWhen: whenAllHold(faults.slice(0, 2)),
        workMs: EXTEND_MS,
        extendMs: ttlMs,
        // W1 releases while the re-seed is in flight.
        lingerMs: 250,
      }),
      planWorker("W2", settings, {
        startWhen: after(nodeEvent(last, "key-deleted")),
        waitMs: ttlMs,
        lingerMs: 500,
      }),
      planWorker("W3", settings, { startWhen: after(EXTENDS, 500), waitMs: 2 * ttlMs }),
    ],
    faults,
    preconditions: [
      { kind: "granted-by", worker: "W1", nodes: nodes.slice(0, quorum) },
      inOrder(applied("hold-up"), EXTENDS),
    ],
    events: [...appliedEvents(faults), event("W1", "extend-granted"), granted("W2"), granted("W3")],
    limitMs: 6 * ttlMs + 3000,
  });
}

/** A foreign lock may wait for D and E until they are back. Its extension then comes later, and may fail. */
function foreignReseed(settings: LabSettings): Timeline {
  const { staging, demands, ...base } = reseedTimeline(settings);
  return {
    ...base,
    staging: staging.filter(({ kind }) => kind !== "granted-by"),
    demands: { ...demands, events: demands.events.filter(({ kind }) => kind !== "extend-granted") },
  };
}

function reseedFaults({ nodeCount, quorum }: LabSettings): readonly PlannedFault[] {
  const nodes = nodeNames(nodeCount);
  const spare = nodes.slice(quorum);
  if (spare.length < quorum - 1) {
    throw new UnfitSettingsError(
      `S61 needs a second quorum that shares one node with the first, but ${quorum} of ${nodeCount} share more.`,
    );
  }
  const heldUpBeforeMs = 50;
  return [
    inject("cut-w1", at(0), {
      ...blackHole("W1", spare),
      // D and E are reachable again well before the extension.
      forMs: 250,
    }),
    inject("cut-w2", at(0), blackHole("W2", nodes.slice(0, quorum - 1))),
    inject(
      "hold-up",
      after(granted("W1"), EXTEND_MS - heldUpBeforeMs),
      slowRequests("W1", spare, RESEED_DELAY_MS),
    ),
  ];
}

/** After a successful extension the client re-seeds nodes that lack the key. That must use SET NX. */
const reseedRacesARelease = defineScenario({
  id: "S61",
  title: "Re-seeding a key races a release",
  summary:
    "W1 restores its missing key on D and E, then releases. Both commands arrive when W2 holds C, D and E.",
  settings: {
    // Long enough for the slow nodes to report the missing key.
    nodeTimeoutMs: 400,
  },
  story: reseedTimeline,
  variants: [
    {
      name: "plain",
      summary: "SET NX leaves W2's keys alone.",
      foreign: { story: foreignReseed },
      expect: {},
    },
    {
      name: "re-seed-by-plain-set",
      summary: "A plain SET overwrites W2's keys, the release deletes them, and W3 acquires.",
      strategy: "mutant:re-seed-by-plain-set",
      expect: { ...OVERLAP, hygiene: "invalid" },
    },
  ],
});

export const EXTENSION_RACES_SCENARIOS: readonly Scenario[] = [
  lateRenewal,
  shorteningExtension,
  reseedRacesARelease,
];
