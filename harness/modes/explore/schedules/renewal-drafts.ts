/**
 * The schedules for a lock that renews itself. A renewal can make each mistake that an acquire can, but the next good
 * renewal covers it up. So these schedules let the lock renew, and then keep it from renewing until its keys expire:
 *
 *        0 ms   W1 acquires, and works for 2,600 ms. W2 keeps asking
 *      950 ms   W1's requests no longer reach the nodes
 *    1,950 ms   by now the keys have expired, and the lock must have told W1
 */
import type { Fault } from "../../../model/faults/fault.ts";
import { at, type NamedFault, planSequence, planWorker, whenAllHold } from "../../../model/plan/builders.ts";
import {
  DEFAULT_SETTINGS,
  type LabSettings,
  majorityOf,
  nodeNames,
} from "../../../model/plan/lab-settings.ts";
import { WORKER_DEFAULTS } from "../../../model/workload/worker-plan.ts";
import { after, type Draft, HOLDER, RIVAL } from "../patterns/pattern.ts";

const TTL_MS = 1_000;
/** Any lock that renews has done so once by this time. */
const RENEWED_MS = 950;
const WORK_MS = 2_600;
const NODE_TIMEOUT_MS = 300;
/** The errors outlast the keys, and end before the work does. */
const ERRORS_MS = WORK_MS - RENEWED_MS - 300;
/** Both exceed the drift allowance. The short delay is for a lock that has a shorter timeout of its own. */
const REPLY_DELAYS_MS = { long: 200, short: 30 } as const;

interface Outline {
  readonly beforeAcquire?: readonly Fault[];
  readonly afterGrant?: readonly Fault[];
  readonly afterRenewal: readonly Fault[];
}

/** By name. A lock on fewer than three nodes has no node to spare, and so no schedule with a bare quorum. */
export function renewalDrafts(nodeCount: number): ReadonlyMap<string, Draft> {
  const settings = settingsFor(nodeCount);
  const { quorum } = settings;
  const all = nodeNames(nodeCount);
  const [voter, spare] = [all.slice(0, 1), all.slice(quorum)];
  const fast = (node: string): Fault => ({ kind: "skew-clock", node, rate: 1 + 0.9 * settings.driftFactor });
  const outlines: Readonly<Record<string, Outline>> = {
    // A timeout, a closed connection or an error is taken for a vote.
    "renewal-cut-off": { afterRenewal: [silenced(all)] },
    "renewal-refused": { afterRenewal: [refused(all)] },
    "renewal-errors": { afterRenewal: errors(all, ERRORS_MS) },
    // The new deadline starts too late, or has no drift allowance.
    "renewal-slow-replies": { afterGrant: [slow(all, REPLY_DELAYS_MS.long)], afterRenewal: [silenced(all)] },
    "renewal-late-replies": { afterGrant: [slow(all, REPLY_DELAYS_MS.short)], afterRenewal: [silenced(all)] },
    "renewal-drift": { afterGrant: all.slice(0, quorum).map(fast), afterRenewal: [silenced(all)] },
    // The votes are miscounted. The spare nodes do not answer, or they answer that they have no key.
    ...(spare.length > 0 && {
      "renewal-bare-quorum": { beforeAcquire: [refused(spare)], afterRenewal: [refused(voter)] },
      "renewal-missing-keys": { beforeAcquire: errors(spare, 100), afterRenewal: [silenced(voter)] },
    }),
  };
  return new Map(Object.entries(outlines).map(([name, outline]) => [name, draftOf(outline, settings)]));
}

/**
 * A node that answers READONLY still runs a script's GET. A lock that takes errors for votes can therefore notice its loss
 * just as its key expires. A node that answers BUSY runs nothing.
 */
export function busyRenewal(nodeCount: number): Draft {
  const afterRenewal = errors(nodeNames(nodeCount), ERRORS_MS, "BUSY");
  return draftOf({ afterRenewal }, settingsFor(nodeCount));
}

/**
 * A heartbeat may schedule its next renewal when a reply arrives, even if the lock was released meanwhile. Here the replies
 * are slow, so the first renewal is still in flight at the release if its interval is 20% to 60% of the TTL. The release
 * fails, and so leaves a key to renew.
 *
 * Both forms are needed. A holder that asks again can hide the bug by taking its own key, or show it by waiting for ever.
 */
export function releasesDuringRenewal(nodeCount: number): ReadonlyMap<string, Draft> {
  // The lock must not give up on the slow reply.
  const settings = { ...settingsFor(nodeCount), nodeTimeoutMs: TTL_MS / 2 };
  const nodes = nodeNames(nodeCount);
  const faults = [
    { when: after("acquire-granted", 20), fault: { ...slow(nodes, 400), forMs: TTL_MS } },
    ...errors(nodes, 100).map((fault) => ({ when: after("release-invoked"), fault })),
  ].map((planned, index) => ({ id: `f${index + 1}`, ...planned }));
  const draftWith = (acquireCount: number): Draft => ({
    settings,
    workers: [
      planWorker(HOLDER, settings, { ...PATIENT, startWhen: at(1), workMs: 600, idleMs: 200, acquireCount }),
      planWorker(RIVAL, settings, { ...PATIENT, startWhen: after("acquire-granted", 50), workMs: 100 }),
    ],
    faults,
  });
  return new Map([
    ["release-during-renewal", draftWith(2)],
    ["last-release-during-renewal", draftWith(1)],
  ]);
}

/**
 * Two callers in W1's process take turns, and the reply to the first one's release comes after the second has the lock. If that
 * release then stops the renewal of its key's name, it stops that of the second caller. W2 asks once the key may have expired.
 */
export function lateReleaseReply(nodeCount: number): Draft {
  const settings = settingsFor(nodeCount);
  const client = { callers: [{ delayMs: 10, resources: [WORKER_DEFAULTS.resource] }] };
  // The delay ends before the second caller's next attempt, which another connection of a pool can then answer first.
  const fault = { ...slow(nodeNames(nodeCount), REPLY_DELAYS_MS.long), forMs: 5, keepsLate: true };
  return {
    settings,
    workers: [
      planWorker(HOLDER, settings, { startWhen: at(1), waitMs: 2 * WORK_MS, workMs: WORK_MS, client }),
      planWorker(RIVAL, settings, { startWhen: after("release-invoked", 1.5 * TTL_MS), waitMs: TTL_MS }),
    ],
    faults: [{ id: "f1", when: after("release-invoked", 1), fault }],
  };
}

/** The first renewal runs, but its reply is lost, and so is each later request. The lock must not rely on the old expiry. */
export function lostFirstRenewal(nodeCount: number): Draft {
  const nodes = nodeNames(nodeCount);
  const draft = draftOf({ afterRenewal: [] }, settingsFor(nodeCount));
  const since = { kind: "acquire-granted", worker: HOLDER } as const;
  const when = { kind: "after", since, event: { kind: "key-raised" }, nth: nodeCount } as const;
  const fault = { kind: "cut-link", ...LINK, nodes, how: "lose" } as const;
  const lostReplies = { when: after("acquire-granted"), fault: { ...fault, direction: "reply" } } as const;
  return {
    ...draft,
    faults: [
      { id: "f1", ...lostReplies },
      { id: "f2", when, fault: silenced(nodes) },
    ],
  };
}

/** For a lock that seems not to renew. W1 works for so long that even a heartbeat of several TTLs sends a command. */
export function lateHeartbeat(nodeCount: number): Draft {
  const settings = settingsFor(nodeCount);
  return {
    settings,
    workers: [
      planWorker(HOLDER, settings, { ...PATIENT, startWhen: at(1), workMs: 8.5 * TTL_MS }),
      planWorker(RIVAL, settings, { startWhen: after("acquire-granted", 1.1 * TTL_MS), workMs: 100 }),
    ],
    faults: [],
  };
}

/**
 * For a leader election. W1 is cut off until after its work has ended, so it loses its first term. The same elector then
 * wins a second one, which must be renewed as the first was.
 */
export function secondTerm(nodeCount: number): Draft {
  const settings = settingsFor(nodeCount);
  const twice = { acquireCount: 2, handsOver: true, waitMs: 8 * TTL_MS, workMs: WORK_MS };
  const secondGrant = { kind: "after", event: { kind: "acquire-granted", worker: HOLDER }, nth: 2 } as const;
  return {
    settings,
    workers: [
      planWorker(HOLDER, settings, { ...PATIENT, ...twice, startWhen: at(1) }),
      planWorker(RIVAL, settings, { startWhen: secondGrant, waitMs: WORK_MS, workMs: 700 }),
    ],
    faults: [{ id: "f1", when: after("acquire-granted", 100), fault: refused(nodeNames(nodeCount)) }],
  };
}

const PATIENT = { waitMs: 2 * TTL_MS, grantsMax: 0 };

const settingsFor = (nodeCount: number): LabSettings => ({
  ...DEFAULT_SETTINGS,
  nodeCount,
  quorum: majorityOf(nodeCount),
  ttlMs: TTL_MS,
  nodeTimeoutMs: NODE_TIMEOUT_MS,
});

const LINK = { workers: [HOLDER], forMs: WORK_MS } as const;

/** Replies still arrive. If one were lost, the keys would outlast the lease that the lock knows of, and hide its mistake. */
const silenced = (nodes: readonly string[]): Fault => ({
  kind: "cut-link",
  ...LINK,
  nodes,
  how: "lose",
  direction: "request",
});
const refused = (nodes: readonly string[]): Fault => ({ kind: "cut-link", ...LINK, nodes, how: "refuse" });
const slow = (nodes: readonly string[], latencyMs: number): Fault => ({
  kind: "slow-link",
  ...LINK,
  nodes,
  direction: "reply",
  latencyMs,
});
const errors = (
  nodes: readonly string[],
  forMs: number,
  reply: "READONLY" | "BUSY" = "READONLY",
): readonly Fault[] => nodes.map((node) => ({ kind: "errors", node, reply, forMs }));

function draftOf(
  { beforeAcquire = [], afterGrant = [], afterRenewal }: Outline,
  settings: LabSettings,
): Draft {
  const first = planSequence(beforeAcquire.map((fault, index): NamedFault => [`f${index + 1}`, fault]));
  const later = [
    ...afterGrant.map((fault) => ({ when: after("acquire-granted"), fault })),
    ...afterRenewal.map((fault) => ({ when: after("acquire-granted", RENEWED_MS), fault })),
  ];
  return {
    settings,
    workers: [
      planWorker(HOLDER, settings, { startWhen: whenAllHold(first), waitMs: TTL_MS, workMs: WORK_MS }),
      planWorker(RIVAL, settings, {
        startWhen: after("acquire-granted", RENEWED_MS),
        waitMs: WORK_MS,
        workMs: 700,
      }),
    ],
    faults: [
      ...first,
      ...later.map((planned, index) => ({ id: `f${first.length + index + 1}`, ...planned })),
    ],
  };
}
