/** Patterns for calls and leases, and the choice among all patterns. */
import { COORDINATOR } from "../../../model/locks/libraries.ts";
import type { Fault } from "../../../model/faults/fault.ts";
import type { Trigger } from "../../../model/faults/trigger.ts";
import type { Allowance } from "../../../model/plan/allowance.ts";
import { at } from "../../../model/plan/builders.ts";
import { majorityOf } from "../../../model/plan/lab-settings.ts";
import { RandomStream } from "../../../model/random-stream.ts";
import { WORKER_DEFAULTS } from "../../../model/workload/worker-plan.ts";
import * as guard from "./guard-patterns.ts";
import * as operating from "./operating-patterns.ts";
import {
  after,
  type Changes,
  type Context,
  cut,
  type Draft,
  HOLDER,
  type Pattern,
  pick,
  withPattern,
} from "./pattern.ts";
import { rotatingQuorums } from "./token-pattern.ts";
import { transfer } from "./transfer-pattern.ts";

const ROLLING_MS = 2_000;

/** Replies come late but in time, and an extended lease runs to its deadline. This tests how deadlines are computed. */
const lateReplies: Pattern = ({ random, node, others, ttlMs, nodeTimeoutMs }) => ({
  holder: {
    acquireCount: 1,
    workMs: pick(random, random.below(ttlMs), ttlMs - random.below(3 * nodeTimeoutMs)),
    extendMs: pick(random, ttlMs, ttlMs, ttlMs, Math.round(ttlMs / 3)),
    lingerMs: ttlMs,
  },
  faults: [
    {
      when: pick(random, at(0), after("acquire-granted", 0)),
      fault: {
        kind: "slow-link",
        workers: [HOLDER],
        nodes: [node, ...others],
        direction: "reply",
        latencyMs: 1 + random.below(nodeTimeoutMs),
        forMs: 2 * ttlMs,
      },
    },
  ],
});

/** A guarded node of the holder's bare quorum loses its data, perhaps for the second time, while a rival retries. */
const lostVote: Pattern = ({ random, node, others, ttlMs, nodeCount }) => {
  const quorum = majorityOf(nodeCount);
  const loss = pick<Fault>(
    random,
    { kind: pick(random, "crash-node", "lose-power"), node, downForMs: 1 + random.below(50) },
    { kind: pick(random, "flush-node", "exchange-node", "fail-over"), node },
    { kind: "fail-back", node },
  );
  const isReplicated = loss.kind === "fail-back" || loss.kind === "fail-over";
  const isRepeated = loss.kind !== "fail-over" && random.below(3) === 0;
  const startMs = 60 + (isRepeated ? ttlMs + 300 : 0);
  const lag: Fault = { kind: "hold-replication", node, replica: 1, forMs: ttlMs };
  return {
    settings: { restartGuard: true, quorum, replicaCount: isReplicated ? 1 : 0 },
    holder: { startWhen: at(startMs), acquireCount: 1, waitMs: ttlMs, workMs: ttlMs },
    // Its earlier locks let the rival verify the guard, and so take the fast path.
    rival: {
      startWhen: at(pick(random, 0, 0, startMs + 100)),
      acquireCount: isRepeated ? 5 : 2,
      idleMs: isRepeated ? Math.round(startMs / 4) + 10 : 80,
      workMs: 5,
      waitMs: ttlMs,
    },
    faults: [
      { when: after("acquire-granted", random.below(60)), fault: loss },
      ...cut(others.slice(quorum - 1), { forMs: startMs + ttlMs }),
      ...(isReplicated ? [{ when: at(startMs - 1), fault: lag }] : []),
      ...(isRepeated ? [{ when: at(20), fault: loss }] : []),
    ],
    keeps: "workers",
  };
};

/** The holder misses a node, whose key an extension must restore and the release must delete. */
const missingKey: Pattern = ({ random, node, others, ttlMs }) => ({
  holder: { workMs: Math.round(ttlMs * 0.8), extendMs: ttlMs, lingerMs: pick(random, 0, 60, 60, ttlMs) },
  rival: { waitMs: 0 },
  faults: [
    ...cut([node, ...others.slice(0, random.below(2))], { forMs: 20 }),
    ...pick(random, [], cut([node], { forMs: 80 }, after("extend-granted", random.below(40)))),
  ],
});

/** Links fail during an acquire, a release or a hand-off, so that the client must clean up after reconnecting. */
const brokenCall: Pattern = ({ random, node, others }) => {
  const link = {
    workers: [HOLDER],
    nodes: [node, ...others.slice(pick(random, others.length, random.below(others.length + 1)))],
  };
  const isAcquire = random.boolean();
  const slow: Fault = {
    kind: "slow-link",
    ...link,
    direction: "request",
    latencyMs: 90 + random.below(100),
    forMs: 80,
  };
  const dead: Fault = { kind: "cut-link", ...link, how: pick(random, "lose", "lose", "refuse"), forMs: 80 };
  const client = { callers: [{ delayMs: 5, resources: [WORKER_DEFAULTS.resource] }], longestDelayMs: 500 };
  const when = (delayMs: number): Trigger => (isAcquire ? at(delayMs) : after("acquire-granted", delayMs));
  return {
    holder: { ttlMs: 1_000, workMs: 5 + random.below(20), ...(random.boolean() && { client, waitMs: 200 }) },
    rival: { startWhen: at(pick(random, 50, 900, 900)) },
    faults: [
      {
        when: when(0),
        fault: isAcquire ? { ...slow, forMs: pick(random, 4, 80) } : pick<Fault>(random, dead, dead, slow),
      },
      { when: when(5 + random.below(75)), fault: { kind: "reset-link", ...link } },
    ],
    keeps: "workers",
  };
};

/** The holder's machine sleeps, and has a boot-time clock by which to notice it. */
const suspension: Pattern = ({ random, ttlMs }) => ({
  settings: { noticesSuspension: true },
  holder: { workMs: ttlMs + 200 },
  faults: [
    {
      when: after("acquire-granted", 1 + random.below(100)),
      fault: { kind: "suspend-worker", worker: HOLDER, forMs: 50 + random.below(ttlMs) },
    },
  ],
  keeps: "workers",
});

/**
 * Many callers of one process ask for one resource, for one each, or for both. Their number lies around the thresholds
 * of the coordinator: 8 hand-offs in a row or deletes in a tick, 32 commands under way, and 100 deletes in a script.
 */
function crowd({ random, ttlMs }: Context, sharedInTen = pick(random, 0, 0, 0, 3, 10, 10)): Changes {
  const usual = sharedInTen === 0 ? pick(random, 7, 8, 9, 12, 16) : pick(random, 1, 2, 3, 6, 7, 8, 9, 12);
  const count = random.below(12) === 0 ? pick(random, 32, 33, 40, 101) : usual;
  const spreadMs = sharedInTen === 0 ? 1 : pick(random, 1, 40);
  const callers = Array.from({ length: count }, (_, index) => ({
    delayMs: random.below(spreadMs),
    resources: [random.below(10) < sharedInTen ? WORKER_DEFAULTS.resource : `stock-${index}`],
    ttlMs: pick(random, ttlMs, ttlMs, ttlMs - 50, ttlMs / 2),
  }));
  const [shortest] = callers.toSorted((a, b) => a.ttlMs - b.ttlMs);
  // The work ends before the first lease, between the shortest and the longest, or after all of them.
  const betweenMs = Math.round(0.7 * ttlMs);
  const earlyMs = pick(random, 5, 40, Math.round(0.4 * ttlMs));
  const workMs = pick(random, earlyMs, betweenMs, pick(random, ttlMs, ttlMs + 200, ttlMs + 700));
  return {
    holder: {
      acquireCount: count > 12 ? 1 : pick(random, 1, 1, 3),
      workMs,
      ...(random.below(3) > 0 && { extendMs: 0, renews: false }),
      waitMs: pick(random, 0, 100, ttlMs + 400, 1_500),
      ...(random.below(3) === 0 && { handsOver: true }),
      client: { callers, inStep: random.below(4) > 0 },
    },
    rival: {
      startWhen: at(pick(random, pick(random, 0, 50), Math.max(0, workMs - 30))),
      resource: shortest?.resources[0] ?? WORKER_DEFAULTS.resource,
      waitMs: pick(random, 0, 2 * ttlMs, 2 * ttlMs),
      workMs: pick(random, 5, ttlMs, ttlMs),
    },
    faults: [],
  };
}

/** Queued callers share an abort signal, or a token source that misbehaves. */
const sharedOptions: Pattern = (context) => {
  const { random } = context;
  const { holder } = crowd(context, 10);
  const tokenFault = pick(random, undefined, "reject", "delay", "abort");
  const options =
    tokenFault === undefined ? { sharesSignal: true, abortAfterMs: 10 + random.below(60) } : { tokenFault };
  return {
    settings: { fencing: tokenFault !== undefined },
    holder: { ...holder, waitMs: tokenFault === "delay" ? 0 : 300, client: { ...holder.client, ...options } },
    faults: [],
  };
};

/** A caller wants free resources, and is queued behind one that also wants the lock that this or another process holds. */
const crossedQueues: Pattern = ({ random }) => {
  const callers = [
    { delayMs: 10, resources: [WORKER_DEFAULTS.resource, "stock"] },
    { delayMs: 20 + random.below(20), resources: ["stock", "invoices"].slice(0, 1 + random.below(2)) },
  ];
  const holding = { acquireCount: 1, renews: true, maxHoldMs: 1_500, workMs: 1_150 };
  const waiting = { acquireCount: 1, waitMs: pick(random, 200, 1_100, 1_100, 1_500), client: { callers } };
  return random.below(3) > 0
    ? { holder: { ...holding, ...waiting }, faults: [] }
    : { holder: { ...holding, client: {} }, rival: { ...waiting, workMs: 5 }, faults: [] };
};

/**
 * A node loses its data between two locks. Either it is unreachable at the next release, or every quorum needs it. In the
 * second case it may lose its data again, which shows what the client has kept from the first time.
 */
const lossBetweenLocks: Pattern = ({ random, node, nodeCount }) => {
  const isNeeded = random.boolean();
  const [workMs, idleMs] = isNeeded ? [random.below(600), 200] : [60, 40];
  const loss: Fault = { kind: pick(random, "flush-node", "fail-back"), node };
  const isRepeated = isNeeded && random.below(3) > 0;
  return {
    settings: { restartGuard: true, replicaCount: 1, ...(isNeeded && { quorum: nodeCount }) },
    holder: {
      acquireCount: isNeeded ? 6 : 2,
      ttlMs: 1_000,
      waitMs: 0,
      workMs,
      extendMs: 0,
      idleMs,
      client: {},
    },
    rival: { waitMs: 0 },
    faults: [
      { when: at(90), fault: loss },
      ...(isRepeated ? [{ when: at(workMs + idleMs + 50 + random.below(400)), fault: loss }] : []),
      ...cut(isNeeded ? [] : [node], { forMs: 100 }, at(120 + random.below(40))),
    ],
  };
};

/** Fenced locks change hands quickly while the holder's requests are slow, so a token that is issued early is overtaken. */
const racingTokens: Pattern = ({ random, node, others }) => {
  const busy = {
    acquireCount: 8,
    workMs: random.below(5),
    idleMs: random.below(30),
    extendMs: 0,
    waitMs: 200,
  };
  const link = { workers: [HOLDER], nodes: [node, ...others] };
  const latencyMs = 25 + random.below(20);
  return {
    settings: { fencing: true, nodeTimeoutMs: 50 },
    holder: busy,
    rival: { ...busy, startWhen: at(random.below(20)) },
    faults: [
      { when: at(0), fault: { kind: "slow-link", ...link, direction: "request", latencyMs, forMs: 600 } },
    ],
  };
};

/** Leaves two workers and no random faults, so that the strictest checks of the API apply. */
const alone =
  (pattern: Pattern): Pattern =>
  (context) => ({ ...pattern(context), keeps: "nothing" });

/**
 * One fault takes node after node from a holder that renews its lock: at once, within a quarantine, or after it. A
 * partition may move on instead of growing, so that the holder reaches different nodes in turn.
 */
const rolling: Pattern = ({ random, node, others, ttlMs, quorum, nodeCount }) => {
  const misroutes = random.below(4) === 0;
  const moves = !misroutes && random.below(4) === 0;
  const withinMs = 1 + random.below(ttlMs);
  const gapMs = moves ? withinMs : pick(random, 0, withinMs, ttlMs + random.below(ttlMs / 2));
  const wanted = moves ? pick(random, 2, 2, nodeCount) : pick(random, 1, nodeCount - quorum + 1, nodeCount);
  const count = Math.min(wanted, nodeCount, 4, 1 + Math.floor(ROLLING_MS / (gapMs + 1)));
  const kind = pick(random, "crash-node", "crash-node", "flush-node", "exchange-node", "cut-link");
  const width = pick(random, 1, nodeCount - quorum + 1, nodeCount - quorum + 1);
  const faultOn = (one: string, index: number): Fault => {
    const link = { kind: "cut-link", workers: [HOLDER], nodes: [one], how: "refuse" } as const;
    const nodes = [node, ...others, node, ...others].slice(index, index + width);
    if (moves) return { ...link, nodes, ...(index + 1 < count && { forMs: gapMs }) };
    if (misroutes || kind === "cut-link") return { ...link, ...(misroutes && { misroutes }) };
    return kind === "crash-node"
      ? { kind, node: one, downForMs: 1 + random.below(100) }
      : { kind, node: one };
  };
  const faults = [node, ...others]
    .slice(0, count)
    .map((one, index) => ({ when: at(40 + index * gapMs), fault: faultOn(one, index) }));
  const workMs = Math.round((faults.length - 1) * gapMs + 1.3 * ttlMs);
  return {
    settings: { restartGuard: !misroutes || random.boolean() },
    // An unguarded `/drop-in` does not detect a second name, and further callers would shorten the work.
    holder: {
      acquireCount: 1,
      renews: true,
      maxHoldMs: workMs,
      workMs,
      ...((misroutes || moves) && { client: {} }),
    },
    rival: { waitMs: pick(random, 0, workMs) },
    faults,
    keeps: "nothing",
  };
};

type Weighted = readonly (readonly [weight: number, pattern: Pattern])[];

const FOR_COORDINATOR: Weighted = [
  [4, lateReplies],
  [3, missingKey],
  [8, brokenCall],
  [12, crowd],
  [2, crossedQueues],
  [2, suspension],
  [3, alone(sharedOptions)],
  [2, alone(crossedQueues)],
  [8, lostVote],
  [3, alone(lossBetweenLocks)],
  [8, rolling],
  [2, guard.noticedRollback],
  [4, guard.unequalTtls],
  [3, guard.brokenDurability],
  [2, operating.lateTrust],
  [3, operating.rollingRaise],
  [2, operating.lowerMaxTtl],
  [3, operating.foreignGuard],
  [2, operating.reconfiguration],
  [2, operating.longerNodeList],
  [1, operating.outdatedMaxTtl],
  [1, operating.restartsWhileLowering],
  [2, operating.deathWhileRepairing],
  [3, operating.typo],
  [1, guard.backups],
  [2, guard.firstFailback],
  [8, guard.clockGain],
];

const ALL = FOR_COORDINATOR.flatMap(([weight, pattern]) => Array.from({ length: weight }, () => pattern));

/** The patterns that need a lifted assumption. */
const BEYOND: Partial<Record<Allowance, Pattern>> = {
  "stale-disk": guard.staleDisk,
  eviction: guard.eviction,
};

function fixedPatternOf(seed: number): Pattern | undefined {
  if (seed % 16 === 1) return transfer;
  if (seed % 32 === 5) return rotatingQuorums;
  return seed % 48 === 3 ? racingTokens : undefined;
}

/** Rewrites three in four of the coordinator's drafts, and one in eight of the others unless an assumption is lifted. */
export function withAnyPattern(
  draft: Draft,
  seed: number,
  options: { readonly strategy: string; readonly faultsMax: number; readonly allow: readonly Allowance[] },
): Draft {
  const { strategy, faultsMax, allow } = options;
  const random = RandomStream.fromSeed(String(seed));
  if (strategy !== COORDINATOR.name) {
    const choose = (): Pattern =>
      draft.settings.restartGuard ? pick(random, lateReplies, lostVote) : lateReplies;
    return allow.length === 0 && seed % 8 === 0 ? withPattern(draft, { choose, faultsMax }, random) : draft;
  }
  const [first, ...rest] = allow.length === 0 ? ALL : allow.flatMap((lifted) => BEYOND[lifted] ?? []);
  if (first === undefined || seed % 4 === 0) return draft;
  const fixed = allow.length === 0 && fixedPatternOf(seed);
  return withPattern(draft, { choose: () => fixed || pick(random, first, ...rest), faultsMax }, random);
}
