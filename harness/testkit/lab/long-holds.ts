/**
 * Plans a lab's second run, in which each holder uses most of its lease.
 *
 * Suppose that all nodes restart empty after 200 ms. A worker that holds the lock for 100 ms has released it by then, so
 * even a lock without a defence passes. With long holds, the fault can do its harm:
 *
 *     W1   acquires at 0 ms, works, writes at 800 ms and releases
 *     W2   asks from 100 ms on. If it gets in at 250 ms, it writes early, so W1's write is stale
 *
 * W1 is a *leader*: a worker that acquires first, because a fault is to meet it. The other workers are its rivals.
 */
import {
  type Fault,
  faultTargets,
  isLinkFault,
  isWorkerFault,
  type PlannedFault,
} from "../../model/faults/fault.ts";
import type { Trigger } from "../../model/faults/trigger.ts";
import type { HistoryEvent, WorkerId } from "../../model/history/event.ts";
import { after, applied, at, granted } from "../../model/plan/builders.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { RETRY, type WorkerPlan } from "../../model/workload/worker-plan.ts";
import { type LabOptions, recoveredByMs, type Workload, workloadsOf } from "./plan-lab.ts";

/** The rest of the TTL is for the write and the release, also on a busy machine. */
const HOLD_SHARE = 0.8;
/** The share of the TTL that a leader gets to acquire alone. */
const HEAD_START_SHARE = 0.1;
/** The shares of the TTL by which the workers may start later. Each costs one more run. */
const SHIFT_SHARES = [0.6, 0.3];
/** Longer than a rival's pause between two attempts, so that the lock changes hands. */
const IDLE_MS = 1.5 * RETRY.retryCapMs;

/**
 * @param plan the plan of the run with short holds.
 * @param events the events of that run.
 * @returns `undefined` if the test has no fault, or sets its own hold or wait.
 */
export function withLongHolds(
  plan: RunPlan,
  options: LabOptions,
  events: readonly HistoryEvent[],
): RunPlan | undefined {
  const chosen = workloadsOf(options);
  if (plan.faults.length === 0 || [...chosen.values()].some(setsHoldOrWait)) return undefined;
  const reportsLease = events.some((event) => event.kind === "acquire-granted" && "remainingMs" in event);
  const order = orderOf(plan);
  const { acquireCount, ...turn } = turnsOf(plan, order);
  const workers = plan.workers.map((worker): WorkerPlan => {
    const own = chosen.get(worker.id);
    const holdMs = holdMsOf(worker, plan.faults, reportsLease);
    const workMs = order.leaders.includes(worker.id) ? holdMs : Math.min(holdMs, worker.workMs);
    return {
      ...worker,
      ...turn,
      ...(!setsStart(options) && { startWhen: order.startOf(worker.id) }),
      workMs,
      lingerMs: holdMs - workMs,
      spareMs: worker.ttlMs - holdMs,
      ...own,
      acquireCount: Math.min(acquireCount, own?.acquireCount ?? Infinity),
    };
  });
  const turnsMs = acquireCount * (turn.waitMs + turn.idleMs + longestTtlMs(plan));
  return { ...plan, workers, limitMs: plan.limitMs + turnsMs };
}

/**
 * Only one fault with a fixed time can be sure to meet a new holder. If another came late in a hold, this returns the
 * plan with a later start of the workers, so that the same hold has just begun.
 * @param events the events of the run with long holds.
 */
export function withLaterStarts(plan: RunPlan, events: readonly HistoryEvent[]): readonly RunPlan[] {
  const { ttlMs } = plan.settings;
  const shares = plan.faults.flatMap(({ when }) => {
    if (when.kind !== "at") return [];
    const grant = events.findLast(({ kind, atMs }) => kind === "acquire-granted" && atMs <= when.atMs);
    const used = (when.atMs - (grant?.atMs ?? when.atMs)) / ttlMs;
    return SHIFT_SHARES.find((share) => share + HEAD_START_SHARE <= used && used < 1) ?? [];
  });
  return [...new Set(shares)].map((share) => ({
    ...plan,
    workers: plan.workers.map(({ startWhen, ...worker }) => ({
      ...worker,
      startWhen:
        granteeOf(startWhen) === undefined ? delayed(startWhen, Math.floor(share * ttlMs)) : startWhen,
    })),
  }));
}

export function setsStart(options: LabOptions): boolean {
  return [...workloadsOf(options).values()].some(({ startWhen }) => startWhen !== undefined);
}

function setsHoldOrWait({ workMs, lingerMs, waitMs }: Workload): boolean {
  return (workMs ?? lingerMs ?? waitMs) !== undefined;
}

const longestTtlMs = ({ workers }: RunPlan): number => Math.max(...workers.map(({ ttlMs }) => ttlMs));

interface Order {
  readonly leaders: readonly WorkerId[];
  /** When the first leader starts. */
  readonly fromMs: number;
  readonly startOf: (worker: WorkerId) => Trigger;
}

/** The workers whose grants start a fault acquire one after the other. Had one of them come last, it would have no rival. */
function orderOf(plan: RunPlan): Order {
  const leaders = [...new Set(plan.faults.flatMap(({ when }) => granteeOf(when) ?? []))];
  if (leaders.length === 0) return orderByTime(plan);
  const startOf = (worker: WorkerId): Trigger => {
    const before = leaders.includes(worker) ? leaders[leaders.indexOf(worker) - 1] : leaders.at(-1);
    return before === undefined ? firstStartOf(plan) : after(granted(before));
  };
  return { leaders, fromMs: 0, startOf };
}

/** Real servers need a moment to apply the faults at 0 ms, and the first acquire must not slip past them. */
function firstStartOf({ faults, settings }: RunPlan): Trigger {
  const last = faults.findLast(({ when }) => when.kind === "at" && when.atMs === 0);
  return last === undefined ? at(0) : after(applied(last.id), Math.ceil(HEAD_START_SHARE * settings.ttlMs));
}

function delayed(when: Trigger, byMs: number): Trigger {
  if (when.kind === "at") return at(when.atMs + byMs);
  return when.kind === "after" ? after(when.event, (when.delayMs ?? 0) + byMs) : when;
}

function granteeOf(when: Trigger): WorkerId | undefined {
  return when.kind === "after" && when.event.kind === "acquire-granted" ? when.event.worker : undefined;
}

/**
 * A fault at 700 ms would meet the end of the first hold, so the leader starts just before it. The start stays at 0 if
 * another fault waits for a worker, because that fault would move too.
 */
function orderByTime(plan: RunPlan): Order {
  const { faults, workers, settings } = plan;
  const headStartMs = Math.ceil(HEAD_START_SHARE * settings.ttlMs);
  const canWait = faults.every(
    ({ when }) => when.kind === "at" || ("event" in when && "fault" in when.event),
  );
  const [first] = faults
    .flatMap(({ when, fault }) => (canWait && when.kind === "at" && when.atMs > 0 ? { ...when, fault } : []))
    .sort((left, right) => left.atMs - right.atMs);
  const targets = (first === undefined ? faults : [first]).flatMap(
    ({ fault }) => faultTargets(fault).workers,
  );
  const leaders = [...targets, ...workers.map(({ id }) => id)].slice(0, 1);
  const fromMs = Math.max(0, (first?.atMs ?? 0) - headStartMs);
  const start = first === undefined ? firstStartOf(plan) : at(fromMs);
  return { leaders, fromMs, startOf: (worker) => delayed(start, leaders.includes(worker) ? 0 : headStartMs) };
}

/** Enough turns to outlast the faults and a quarantine, even if one worker is down for the whole run. */
function turnsOf(
  plan: RunPlan,
  { leaders, fromMs }: Order,
): Pick<WorkerPlan, "acquireCount" | "waitMs" | "idleMs"> {
  const { faults, workers, settings } = plan;
  const holdMs = Math.ceil(HOLD_SHARE * settings.ttlMs);
  const lastsMs = Math.ceil(recoveredByMs(faults, settings) - fromMs) + (leaders.length - 1) * holdMs;
  // A fault on a worker or its links may do its harm in that worker's next acquire.
  const neededCounts = faults.map(
    ({ when, fault }) =>
      (when.kind === "at" ? 1 : (when.nth ?? 1)) + Math.min(1, faultTargets(fault).workers.length),
  );
  const roundMs = holdMs * Math.max(1, workers.length - 1);
  return {
    acquireCount: Math.max(Math.ceil(lastsMs / roundMs), ...neededCounts),
    waitMs: lastsMs + 2 * longestTtlMs(plan),
    // The first leader comes back as the rival of the last.
    idleMs: IDLE_MS + Math.max(0, leaders.length - 2) * holdMs,
  };
}

/** Leaves room for the worker's delays. A delay of a whole TTL is meant to outlast the lease, and gets no room. */
function holdMsOf({ id, ttlMs }: WorkerPlan, faults: readonly PlannedFault[], reportsLease: boolean): number {
  const own = faults.filter(({ fault }) => faultTargets(fault).workers.includes(id));
  // A worker whose lock reports its lease sees the delays before its work, and `spareMs` makes room for them.
  const unseen = own.filter((planned) => !(reportsLease && precedesWork(planned, id)));
  const short = unseen.map(({ fault }) => fault).filter((fault) => delayMsOf(fault) < ttlMs);
  // The links to the nodes are used side by side, so their delays do not add up.
  const linkMs = Math.max(0, ...short.filter(isLinkFault).map(delayMsOf));
  const delayMs = short.filter(isWorkerFault).reduce((sumMs, fault) => sumMs + delayMsOf(fault), linkMs);
  return Math.max(0, Math.floor(HOLD_SHARE * ttlMs - delayMs));
}

function precedesWork({ fault, when }: PlannedFault, worker: WorkerId): boolean {
  if (fault.kind === "slow-link") return fault.direction === "reply";
  const isAtGrant = granteeOf(when) === worker && when.kind === "after" && (when.delayMs ?? 0) === 0;
  return fault.kind === "pause-worker" && isAtGrant;
}

function delayMsOf(fault: Fault): number {
  if (fault.kind === "pause-worker" || fault.kind === "suspend-worker") return fault.forMs;
  if (fault.kind === "slow-link") return fault.latencyMs + (fault.jitterMs ?? 0);
  return fault.kind === "slow-resource" ? fault.latencyMs : 0;
}
