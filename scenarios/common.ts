/** Building blocks that several themes share: timelines, faults, expectations, variants and skip reasons. */
import type { Fault, PlannedFault } from "../harness/model/faults/fault.ts";
import type { EventPattern, Trigger } from "../harness/model/faults/trigger.ts";
import type { EventKind, NodeName, WorkerId } from "../harness/model/history/event.ts";
import { inOrder, planWorker, splitQuorums } from "../harness/model/plan/builders.ts";
import { type LabSettings, majorityOf } from "../harness/model/plan/lab-settings.ts";
import type { Precondition, Timeline, CoverageRequirements } from "../harness/model/plan/run-plan.ts";
import type { ForeignVariant, Scenario, Variant } from "../harness/model/plan/scenario.ts";
import type { WorkerPlan } from "../harness/model/workload/worker-plan.ts";

interface TimelineParts
  extends Omit<Timeline, "staging" | "demands" | "limitMs">,
    Omit<CoverageRequirements, "contention"> {
  readonly preconditions?: readonly Precondition[];
  /** Whether the workers must meet for the run to count. Default: true. */
  readonly contention?: boolean;
  readonly limitMs?: number;
}

/** Builds a timeline with the catalogue's defaults. The run counts only if all `events` occur. */
export function timeline({ ttlMs }: LabSettings, parts: TimelineParts): Timeline {
  const { preconditions = [], contention = true, events, promptAcquires, limitMs, ...rest } = parts;
  const demands = { contention, events, ...(promptAcquires && { promptAcquires }) };
  return { ...rest, staging: preconditions, demands, limitMs: limitMs ?? 4 * ttlMs + 3000 };
}

export const event = (worker: WorkerId, kind: EventKind): EventPattern => ({ kind, worker });
export const nodeEvent = (node: NodeName, kind: EventKind): EventPattern => ({ kind, node });
export const inject = (id: string, when: Trigger, fault: Fault): PlannedFault => ({ id, when, fault });

/** Silently drops the traffic between a worker and some nodes. */
export const blackHole = (worker: WorkerId, nodes: readonly NodeName[]) =>
  ({ kind: "cut-link", workers: [worker], nodes, how: "lose" }) as const;

export const slowRequests = (worker: WorkerId, nodes: readonly NodeName[], latencyMs: number) =>
  ({ kind: "slow-link", workers: [worker], nodes, direction: "request", latencyMs }) as const;

/** Two leases and their critical sections overlap. */
export const OVERLAP = { declared: "invalid", actual: "invalid", danger: "invalid" } as const;
/** Two leases overlap, and the resource accepts a stale write. */
export const OVERLAP_AND_STALE = { ...OVERLAP, stale: "invalid" } as const;
/** The leases do not overlap, but the resource accepts a write from an expired holder. */
export const STALE_WRITE = { actual: "invalid", stale: "invalid" } as const;
/** The lock may never be granted, which leaves the mutual-exclusion checkers without evidence. */
export const NO_HOLDER = { declared: "any", actual: "any", danger: "any" } as const;

interface LateWriter {
  readonly holderStart: Trigger;
  /** The fraction of the TTL after which W1 writes. */
  readonly workShare: number;
  readonly rivalStart: Trigger;
  /** W2 retries for two TTLs plus this. */
  readonly rivalWaitsLongerMs?: number;
}

/**
 * Two workers whose leases can overlap. W1 writes last but within its TTL, long after W2 has had time to
 * reconnect, acquire and write. W2 still holds its lease when W1 releases.
 */
export function lateWriterAndRival(
  settings: LabSettings,
  { holderStart, workShare, rivalStart, rivalWaitsLongerMs = 0 }: LateWriter,
): readonly WorkerPlan[] {
  const { ttlMs } = settings;
  return [
    planWorker("W1", settings, { startWhen: holderStart, workMs: Math.round(ttlMs * workShare) }),
    planWorker("W2", settings, {
      startWhen: rivalStart,
      waitMs: 2 * ttlMs + rivalWaitsLongerMs,
      lingerMs: Math.round(ttlMs * 0.6),
    }),
  ];
}

/**
 * Preconditions for a partition: all nodes in `first` grant W1, and W2 tries before W1 writes. If `bothWin`,
 * W2 must also write first, or W1's write would not be stale.
 */
export function partitionPreconditions(
  first: readonly NodeName[],
  { bothWin }: { readonly bothWin: boolean },
): readonly Precondition[] {
  const w1Writes = event("W1", "write-invoked");
  return [
    { kind: "granted-by", worker: "W1", nodes: first },
    inOrder(event("W2", "acquire-invoked"), w1Writes),
    ...(bothWin ? [inOrder(event("W2", "write-judged"), w1Writes)] : []),
  ];
}

/** One lost key allows two holders only if their quorums share no other node. */
export const unlessOneNodeIsShared: NonNullable<Scenario["unfit"]> = (settings, { expect }) => {
  const { sharedCount } = splitQuorums(settings);
  if (expect.danger !== "invalid" || sharedCount === 1) return undefined;
  const { quorum, nodeCount } = settings;
  return `needs two quorums that share one node, but ${quorum} of ${nodeCount} share ${sharedCount}.`;
};

/** A raised quorum may survive a fault that breaks a bare majority. */
export const unlessBareMajority: NonNullable<Scenario["unfit"]> = ({ nodeCount, quorum }, { expect }) =>
  expect.danger === "invalid" && quorum > majorityOf(nodeCount)
    ? `needs a bare majority: a quorum of ${quorum} of ${nodeCount} survives this fault.`
    : undefined;

export function noNodeToSpare({ quorum, nodeCount }: LabSettings): string | undefined {
  if (quorum < nodeCount) return undefined;
  return `needs a node that may fail, but a quorum of ${quorum} takes all ${nodeCount}.`;
}

export const OVERLAP_FENCED: Variant = {
  name: "fenced",
  summary: "The leases overlap, but the resource rejects the older token.",
  settings: { fencing: true },
  expect: OVERLAP,
};

export const STALE_WRITE_FENCED: Variant = {
  name: "fenced",
  summary: "The resource rejects the stale write by its token.",
  settings: { fencing: true },
  expect: { actual: "invalid" },
};

export const FOUR_VOTES: Variant = {
  name: "quorum-4",
  summary: "Quorums of four share three nodes, so one may lose the key.",
  settings: { quorum: 4 },
  expect: {},
};

export const UNSEEN_QUARANTINE = { danger: "any", recovery: "any", progress: "any" } as const;

export const GUARDED: Variant = {
  name: "guarded",
  summary: "The restart guard quarantines the node for the maximum TTL.",
  settings: { restartGuard: true },
  expect: {},
  // The checkers cannot see a foreign lock's quarantine. The longer TTL lets a lock without one reconnect and overlap.
  foreign: {
    summary: "This tests whether the lock has a restart guard of its own.",
    settings: { ttlMs: 2000 },
    expect: UNSEEN_QUARANTINE,
  },
};

/** With `--strategy coordinator`, it has one holder. The order of the writes is open, because the rival may have to wait. */
export const CLOCK_GUARDED: Omit<Variant, "summary"> = {
  name: "guarded-jump",
  settings: { restartGuard: true },
  expect: { ...OVERLAP, actual: "any", stale: "any" },
  foreign: "turns on the guard of the lab's own clients, and is otherwise the first variant.",
};

export function withPreconditions(base: Timeline, more: readonly Precondition[]): Timeline {
  return { ...base, staging: [...base.staging, ...more] };
}

export function withWorker(base: Timeline, id: WorkerId, changes: Partial<WorkerPlan>): Timeline {
  return {
    ...base,
    workers: base.workers.map((worker) => (worker.id === id ? { ...worker, ...changes } : worker)),
  };
}

/**
 * For a timeline in which W1's extension fails at its deadline. W1 then leaves without writing. On real servers, a
 * write waits for the lab's process, and could keep W1 in its section until W2 rightly acquires.
 */
export function leavesAtDeadline(base: Timeline): Timeline {
  return withWorker(base, "W1", { checkBeforeWrite: true });
}

/**
 * Tests the whole lease that a foreign lock claims. W1 stays for another TTL after its write, because an earlier
 * release would hide a lease that outlasts its keys. Overstaying is W1's fault, so only the leases are compared.
 */
export function wholeLease(build: (settings: LabSettings) => Timeline): ForeignVariant {
  return {
    summary: "W1 does not release in time. The lease that it claims must end before its keys expire.",
    story: (settings) => {
      const { ttlMs } = settings;
      return withWorker(withWorker(build(settings), "W1", { lingerMs: ttlMs }), "W2", { waitMs: 2 * ttlMs });
    },
    expect: { actual: "any", stale: "any" },
  };
}
