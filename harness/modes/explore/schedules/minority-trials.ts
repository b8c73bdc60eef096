/**
 * The trials that take the largest minority of the nodes down, while a worker asks for a free lock.
 * evidence/minority-outages.ts reads their histories.
 *
 * A lock that asks its nodes in turn may fail only if the first ones are down, or only if the last ones are. So each
 * outage comes in both places.
 */
import type { BackendName } from "../../../execution/backends/backend.ts";
import type { Fault } from "../../../model/faults/fault.ts";
import type { Trigger } from "../../../model/faults/trigger.ts";
import { COORDINATOR, isForeignLock } from "../../../model/locks/libraries.ts";
import { isRenewing } from "../../../model/locks/renewal.ts";
import { after, applied, at, granted } from "../../../model/plan/builders.ts";
import { majorityOf, nodeNames } from "../../../model/plan/lab-settings.ts";
import { BLOCKING_CUT } from "../../../model/plan/promises.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { outvotedWitness } from "../../../runner/minority-witnesses.ts";
import { CONTEST_TTL_MS, type ContestedLock, type ContestOutline, contestPlan } from "./contest.ts";
import type { GeneratorOptions } from "./generate-schedule.ts";
import { withStartOutage } from "./step-drafts.ts";

type Lock = ContestedLock &
  Pick<GeneratorOptions, "nodeCounts" | "faultsMax"> & { readonly backend?: BackendName };
type Nodes = readonly string[];

const OUTAGE_MS = 2 * CONTEST_TTL_MS;
/** A lock that waits this long still has a useful lease. One that counts the time twice has none. */
const SLOW_MS = 0.58 * CONTEST_TTL_MS;
const SHORT_WORK_MS = 0.05 * CONTEST_TTL_MS;
const RENEWED_WORK_MS = 1.5 * CONTEST_TTL_MS;

const LINK = { workers: ["W1"], forMs: OUTAGE_MS } as const;

/** A lock may refuse to start on a replica, which answers READONLY. But a full server still extends and deletes keys. */
const ERROR_IN = { acquire: "OOM", hold: "READONLY" } as const;

interface Timing {
  readonly place: "first" | "last";
  readonly phase: keyof typeof ERROR_IN;
}

const OUTAGES = {
  errors: (nodes, { phase }) =>
    nodes.map((node) => ({ kind: "errors", node, reply: ERROR_IN[phase], forMs: OUTAGE_MS })),
  refused: (nodes) => [{ kind: "cut-link", ...LINK, nodes, how: "refuse" }],
  silent: (nodes) => [{ kind: "cut-link", ...LINK, nodes, how: "lose" }],
  // If the lock asks its nodes in turn, their delays add up. The first nodes therefore share the delay.
  slow: (nodes, { place }) => {
    const latencyMs = place === "first" ? SLOW_MS / nodes.length : SLOW_MS;
    return [{ kind: "slow-link", ...LINK, nodes, direction: "reply", latencyMs }];
  },
} satisfies Record<string, (nodes: Nodes, timing: Timing) => readonly Fault[]>;

/** Real servers have time only for these. */
const ON_SERVERS = /^(errors-first|silent-last)-.*-acquire$/;

export function minorityTrials(lock: Lock): readonly RunPlan[] {
  if (!isForeignLock(lock.strategy) && lock.strategy !== COORDINATOR.name) return [];
  const trialsOn = (nodeCount: number): readonly RunPlan[] =>
    outlinesFor(nodeCount, lock)
      .filter(({ name }) => lock.backend === undefined || ON_SERVERS.test(name))
      .filter(({ faults }) => faults.length <= lock.faultsMax)
      .map((outline) => withStartOutage(contestPlan(outline, { ...lock, nodeCount })));
  const hasTaken = lock.backend === undefined && lock.faultsMax >= 2;
  return nodeCountsOf(lock).flatMap((nodeCount) => [
    ...trialsOn(nodeCount),
    ...(hasTaken ? takenMinorities({ ...lock, nodeCount }) : []),
  ]);
}

/** Contention is a fault too. A dead holder has left its key on a minority, and a worker then asks once. */
function takenMinorities(lock: Lock & { readonly nodeCount: number }): readonly RunPlan[] {
  return minoritiesOf(lock.nodeCount).map(([place, nodes]) => {
    const name = `taken-${place}-${nodes.length}-of-${lock.nodeCount}`;
    const plan = contestPlan({ name, isAlone: true, holderWorkMs: SHORT_WORK_MS, faults: [] }, lock);
    const casts = plan.workers.map((worker) => outvotedWitness({ ...worker, waitMs: 0 }, nodes, plan));
    const faults = casts.flatMap((cast) => cast.faults);
    return {
      ...plan,
      workers: casts.flatMap((cast) => cast.workers),
      faults: faults.map((one) => (one.id === BLOCKING_CUT ? { ...one, tests: "minority" } : one)),
    };
  });
}

function minoritiesOf(nodeCount: number): readonly (readonly [Timing["place"], Nodes])[] {
  const nodes = nodeNames(nodeCount);
  const count = nodeCount - majorityOf(nodeCount);
  return [
    ["first", nodes.slice(0, count)],
    ["last", nodes.slice(-count)],
  ];
}

/** Of one or two nodes, none may be down. */
function nodeCountsOf({ nodeCount, nodeCounts, backend }: Lock): readonly number[] {
  if (nodeCount !== undefined) return nodeCount > majorityOf(nodeCount) ? [nodeCount] : [];
  const usual = [3, 5].filter((count) => nodeCounts?.includes(count) ?? true);
  return backend === undefined ? usual : usual.slice(0, 1);
}

function outlinesFor(nodeCount: number, lock: Lock): readonly ContestOutline[] {
  const nodes = nodeNames(nodeCount);
  const downCount = nodeCount - majorityOf(nodeCount);
  const outages = Object.entries(OUTAGES).flatMap(([outage, faultsOn]) =>
    minoritiesOf(nodeCount).flatMap(([place, down]) => {
      const name = `${outage}-${place}-${downCount}-of-${nodeCount}`;
      return [
        inAcquire(`${name}-acquire`, faultsOn(down, { place, phase: "acquire" })),
        inHold(`${name}-hold`, faultsOn(down, { place, phase: "hold" }), lock),
      ];
    }),
  );
  const wait = afterLongWait(`slow-last-${downCount}-of-${nodeCount}-wait`, nodes.slice(-downCount));
  const starts = [atStart(nodes, downCount), withoutQuorumAtStart(nodes, downCount)];
  return [...outages, wait, ...(isForeignLock(lock.strategy) ? starts : [])];
}

const startingAt = (when: Trigger, faults: readonly Fault[]): ContestOutline["faults"] =>
  faults.map((fault) => ({ when, fault, tests: "minority" }));

/** The caller has time for several attempts, so a lock may also learn which nodes to leave out. */
function inAcquire(name: string, faults: readonly Fault[]): ContestOutline {
  const isDown = after(applied(`f${faults.length}`), 10);
  return {
    name,
    isAlone: true,
    holderWorkMs: SHORT_WORK_MS,
    holder: { startWhen: isDown, waitMs: CONTEST_TTL_MS },
    faults: startingAt(at(0), faults),
  };
}

/** The first hold shows how the lock renews and releases on healthy nodes. The outage begins in the second. */
function inHold(name: string, faults: readonly Fault[], { renewal }: Lock): ContestOutline {
  const renews = isRenewing(renewal);
  return {
    name,
    isAlone: true,
    holderWorkMs: renews ? RENEWED_WORK_MS : SHORT_WORK_MS,
    holder: {
      acquireCount: 2,
      grantsMax: 2,
      waitMs: 2 * CONTEST_TTL_MS,
      extendMs: renews ? 0 : CONTEST_TTL_MS,
    },
    faults: startingAt({ kind: "after", event: granted("W1"), nth: 2, delayMs: 20 }, faults),
  };
}

/** W2 waits for more than a TTL. A lock that reads the clock only before its first attempt then refuses every lease. */
function afterLongWait(name: string, nodes: Nodes): ContestOutline {
  const slow: Fault = { kind: "slow-link", workers: ["W2"], nodes, direction: "reply", latencyMs: 5 };
  return {
    name,
    holderWorkMs: 1.35 * CONTEST_TTL_MS,
    holder: { ttlMs: 1.5 * CONTEST_TTL_MS },
    faults: startingAt(at(0), [slow]),
  };
}

const refusing = (worker: string, nodes: Nodes): Fault => ({
  kind: "cut-link",
  workers: [worker],
  nodes,
  how: "refuse",
  forMs: OUTAGE_MS,
});

/** W1 only shows the lab the lock's keys. So the others start when it has finished. */
const NEWCOMER = {
  startWhen: after({ kind: "worker-finished", worker: "W1" }, 10),
  workMs: SHORT_WORK_MS,
  waitMs: 2 * CONTEST_TTL_MS,
};

/** W2's process starts while the minority is down. */
function atStart(nodes: Nodes, downCount: number): ContestOutline {
  return {
    name: `refused-first-${downCount}-of-${nodes.length}-start`,
    isAlone: true,
    holderWorkMs: SHORT_WORK_MS,
    newcomers: [{ id: "W2", ...NEWCOMER }],
    faults: startingAt(at(0), [refusing("W2", nodes.slice(0, downCount))]),
  };
}

/**
 * A lock may wrongly take its quorum from the nodes that it reached at the start. So W2 starts with one node too few,
 * and must get no lock. W3 starts with a bare majority, and loses one more node before its second acquire.
 */
function withoutQuorumAtStart(nodes: Nodes, downCount: number): ContestOutline {
  const tooMany = nodes.slice(0, downCount + 1);
  const once = { ...NEWCOMER, waitMs: CONTEST_TTL_MS / 4 };
  return {
    name: `refused-${tooMany.length}-of-${nodes.length}-start`,
    isAlone: true,
    holderWorkMs: SHORT_WORK_MS,
    newcomers: [
      { id: "W2", ...once },
      { id: "W3", ...once, acquireCount: 2, grantsMax: 2, idleMs: SHORT_WORK_MS },
    ],
    faults: [
      ...startingAt(at(0), [refusing("W2", tooMany), refusing("W3", tooMany.slice(0, -1))]),
      ...startingAt(after({ kind: "release-returned", worker: "W3" }), [refusing("W3", tooMany.slice(-1))]),
    ],
  };
}
