/**
 * The test gives the faults, but the workload decides whether they do harm. So the lab tries a product: each fault's time,
 * each first holder, and two votes.
 *
 * For example, node C of five restarts empty at 700 ms, and no fault names a worker. The workers are alike, so W1 stands
 * for all:
 *
 *     W1 gets all five votes just before 700 ms       four keys remain, so the lock holds
 *     W1 gets only A, B and C just before 700 ms      C, D and E are then free, and W2 gets in
 *     W1's requests are on their way at 700 ms        the fault meets an acquire
 *     W1 asks just after 700 ms
 *     W1 acquired almost a TTL before                 the fault meets a release
 *
 * What the test sets itself stays as it is. With its own starts, only the longer hold of a renewing lock is left.
 */
import { faultTargets, type PlannedFault } from "../../model/faults/fault.ts";
import { groupBy } from "../../model/group-by.ts";
import type { NodeName, WorkerId } from "../../model/history/event.ts";
import { longestLifetimeMs, type RunPlan } from "../../model/plan/run-plan.ts";
import { withEarlierWrite } from "./earlier-write.ts";
import { fixedTimeOf } from "./fault-times.ts";
import { setsHold, setsStart, withLongHolds } from "./long-holds.ts";
import { splitLeadMs, withSplitVote } from "./split-vote.ts";
import { nearMsOf, type Workloads } from "./workloads.ts";

export interface Variation {
  /** The fixed time of the faults that it aims at. 0 stands for the faults that wait for a worker. */
  readonly atMs: number;
  readonly meets: "lease" | "request" | "acquire" | "release";
  readonly first?: WorkerId;
  /** Default: all nodes. */
  readonly voters?: readonly NodeName[] | undefined;
  readonly followsRenewals: boolean;
}

/** The most telling come first, because the number of runs is limited. */
export function variationsOf({ plan, lease }: Workloads, renews: boolean): readonly Variation[] {
  const followsRenewals = renews && !setsHold(lease.options);
  if (setsStart(lease.options)) return followsRenewals ? [{ atMs: 0, meets: "lease", followsRenewals }] : [];
  const timeOf = (planned: PlannedFault): number => fixedTimeOf(planned, plan.faults) ?? 0;
  const timesMs = plan.faults.length === 0 ? [0] : [...new Set(plan.faults.map(timeOf))];
  const aims = distinctWorkers(plan).flatMap((first) =>
    timesMs.map((atMs) => ({ atMs, first, followsRenewals })),
  );
  const inLeaseFrom = (atMs: number): readonly PlannedFault[] =>
    plan.faults.filter(
      (planned) => atMs <= timeOf(planned) && timeOf(planned) < atMs + longestLifetimeMs(plan),
    );
  const bare = aims.flatMap((aim) =>
    bareQuorums(inLeaseFrom(aim.atMs), plan).map((voters) => ({ ...aim, voters })),
  );
  const timed = aims.filter(({ atMs }) => atMs > 0);
  return [
    ...[...bare, ...aims].map((aim): Variation => ({ ...aim, meets: "lease" })),
    ...timed.map((aim): Variation => ({ ...aim, meets: "request" })),
    ...timed.map((aim): Variation => ({ ...aim, meets: "acquire" })),
    ...timed.map((aim): Variation => ({ ...aim, meets: "release", followsRenewals: false })),
  ];
}

function isNamed(worker: WorkerId, { faults }: RunPlan): boolean {
  return faults.some(({ fault, when }) => {
    const awaited =
      when.kind === "after" ? [when.event.worker, when.since?.worker] : ["worker" in when && when.worker];
    return [...faultTargets(fault).workers, ...awaited].includes(worker);
  });
}

/** Workers that no fault names, and that have equal options, count as one. */
function distinctWorkers(plan: RunPlan): readonly WorkerId[] {
  const alike = groupBy(plan.workers, ({ id, ...options }) =>
    isNamed(id, plan) ? id : JSON.stringify(options),
  );
  return [...alike.values()].flatMap(([first]) => first?.id ?? []);
}

/** One quorum for each kind of fault among the targets. It has that fault's nodes, and then those of the other faults. */
function bareQuorums(
  targets: readonly PlannedFault[],
  { nodes, settings, faults, workers }: RunPlan,
): readonly (readonly NodeName[])[] {
  if (settings.quorum === nodes.length || workers.length < 2) return [];
  const nodesOf = (some: readonly PlannedFault[]): readonly NodeName[] =>
    some.flatMap(({ fault }) => faultTargets(fault).nodes);
  if (nodesOf(faults).length === 0) return [];
  const quorums = [
    ...groupBy(targets, ({ fault }) => JSON.stringify({ ...fault, node: undefined })).values(),
  ].map((alike) =>
    [...new Set([...nodesOf([...alike, ...targets, ...faults]), ...nodes])].slice(0, settings.quorum).sort(),
  );
  return [...new Map(quorums.map((voters) => [voters.join(), voters])).values()];
}

const REQUEST_LEAD_MS = 0.2;
const ACQUIRE_LAG_MS = 1;
const RELEASE_LEAD_SHARE = 0.97;

/** @param attempt counts from 1. On real servers, each further attempt leaves more time to acquire. */
export function planVariation(variation: Variation, parts: Workloads, attempt = 1): RunPlan {
  const { plan, lease, backend } = parts;
  const { atMs, meets, first, voters, followsRenewals } = variation;
  const { ttlMs = 0, workMs = 0, lingerMs = 0 } = plan.workers.find(({ id }) => id === first) ?? {};
  const leadMs = {
    lease: attempt * (nearMsOf(parts) + (voters === undefined ? 0 : splitLeadMs(backend))),
    request: REQUEST_LEAD_MS,
    acquire: -ACQUIRE_LAG_MS,
    release: RELEASE_LEAD_SHARE * (setsHold(lease.options) ? workMs + lingerMs : ttlMs),
  }[meets];
  const start = {
    fromMs: Math.max(0, atMs - leadMs),
    targets: atMs > 0 ? [] : undefined,
    first,
    followsRenewals,
  };
  const long = withLongHolds(plan, lease, start);
  const holder = long.workers.find(({ id }) => id === first);
  if (holder === undefined) return long;
  const rivals = long.workers.filter((one) => one !== holder && one.resource === holder.resource);
  const rival = rivals.find(({ id }) => !isNamed(id, plan)) ?? rivals[0];
  // Most of a run's cost is in the retries of its waiting workers. So one rival waits, and nobody takes a needless turn.
  const turnCount = Math.max(1, ...plan.faults.map(({ when }) => (when.kind === "at" ? 1 : (when.nth ?? 1))));
  const workers = long.workers
    .filter((one) => one === holder || one === rival || isNamed(one.id, plan))
    .map((one) => ({ ...one, acquireCount: Math.min(one.acquireCount, turnCount) }));
  const brief = withEarlierWrite({ ...long, workers, demands: { contention: false, events: [] } }, backend);
  return voters && rival
    ? withSplitVote(brief, { holder: holder.id, rival: rival.id, voters }, backend)
    : brief;
}
