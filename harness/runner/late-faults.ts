/**
 * A pass needs the faults that the plan asked for. On real servers every fault is a little late, and on a busy machine it
 * can be very late.
 *
 * For example, a node is to be down for 1,500 ms of a lease of 2,000 ms, and is down for 2,200 ms. The lease is over when
 * the node is back, so even a lock without a defence passes. Such a run did not test its fault.
 *
 * The size of a delay does not decide. What decides is whether the fault would have met something if it had been on time:
 *
 * - Faults on nodes would have left a lease without protection (lease-exposure.ts).
 * - A pause or a kill would have stopped a worker before a step, until its lease was over.
 * - A pause or a slow link would have held back a command that does not check the owner, until the lease was over.
 * - A slow or cut link would have hit an acquire or an extension, and it hit no other.
 */
import { type Call, callsOf, requestOf } from "../evidence/leases/calls.ts";
import { type Hold, holdOfKey, holdsById, holdsOf } from "../evidence/leases/holds.ts";
import type { SpanMs } from "../evidence/moment.ts";
import { touches } from "../evidence/reachability.ts";
import { type Fault, faultTargets, isLinkFault } from "../model/faults/fault.ts";
import type { EventOf, WorkerId } from "../model/history/event.ts";
import { eventsAmong, eventsOf } from "../model/history/events-of.ts";
import type { History } from "../model/history/history.ts";
import type { RunPlan } from "../model/plan/run-plan.ts";
import { isRedis } from "../model/system-name.ts";
import { afterStartOf, type FaultTiming, faultTimings, withoutInheritedDelays } from "./fault-timings.ts";
import { exposedMs } from "./lease-exposure.ts";

interface Run {
  readonly plan: RunPlan;
  readonly history: History;
  readonly timings: readonly FaultTiming[];
}

/** Each says what a fault on a worker or its links missed, if anything. */
const MISSES = [missedStart, missedStep, missedRace, missedCall, missedWrite];

/** Describes the first fault whose delay could have changed the result. */
export function lateFault(plan: RunPlan, history: History): string | undefined {
  const run = { plan, history, timings: faultTimings(plan.faults, history) };
  const [missed] = [
    ...missedLeases(run),
    ...run.timings.flatMap((timing) => {
      const what = MISSES.map((miss) => miss(timing, run)).find((text) => text !== undefined);
      return what === undefined ? [] : `${lateStartText(timing)}, so it missed ${what}.`;
    }),
  ];
  return missed && `${missed} Simulate the run, or use a longer TTL or a less busy machine.`;
}

/** The times at which the fault was not as planned. */
const delaysOf = ({ planned, actual }: FaultTiming): readonly SpanMs[] =>
  (["fromMs", "toMs"] as const)
    .filter((end) => planned[end] !== actual[end])
    .map((end) => ({ fromMs: Math.min(planned[end], actual[end]), toMs: Math.max(planned[end], actual[end]) }));

const leaseOf = ({ granted, believedUntil }: Hold): SpanMs => ({ fromMs: granted.atMs, toMs: believedUntil.atMs });

/** A rival needs some time to get in. A lease that was exposed for this share of the TTL was tested. */
const ENOUGH_SHARE = 0.1;

function missedLeases(run: Run): readonly string[] {
  const { plan, history, timings } = run;
  const onNodes = timings.filter(({ fault }) => "node" in fault);
  if (!isRedis(plan) || onNodes.length === 0) return [];
  return holdsOf(history).flatMap((hold) => {
    const isFirst = holdsOf(history).find(({ worker }) => worker === hold.worker) === hold;
    const aimed = isFirst ? afterStartOf(hold.worker, run) : timings;
    const own = withoutInheritedDelays(aimed, hold.granted.atMs).filter(({ fault }) => "node" in fault);
    const late = own.filter((timing) => delaysOf(timing).some((delay) => touches(delay, leaseOf(hold))));
    if (late.length === 0) return [];
    const exposedIf = (isOnTime: (timing: FaultTiming) => boolean): number =>
      exposedMs(
        { hold, plan, history },
        own.map((timing) => ({ fault: timing.fault, ...(isOnTime(timing) ? timing.planned : timing.actual) })),
      );
    const actualMs = exposedIf(() => false);
    if (actualMs >= Math.min(exposedIf(() => true) / 2, ENOUGH_SHARE * plan.settings.ttlMs)) return [];
    // Name a fault whose delay was enough by itself, or else the one that was latest.
    const latest = late.toSorted((left, right) => delayMsOf(right) - delayMsOf(left));
    const culprit = latest.find((timing) => exposedIf((one) => one !== timing) <= actualMs) ?? latest[0];
    return culprit === undefined ? [] : `${delayText(culprit)}, so it missed ${hold.worker}'s lease.`;
  });
}

const delayMsOf = (timing: FaultTiming): number =>
  Math.min(Number.MAX_VALUE, Math.max(...delaysOf(timing).map(({ fromMs, toMs }) => toMs - fromMs)));

/** A pause or a kill that is aimed at a running worker can come before a worker that starts late. */
function missedStart({ fault, when, actual }: FaultTiming, { plan, history }: Run): string | undefined {
  if ((fault.kind !== "pause-worker" && fault.kind !== "crash-worker") || when.kind !== "at") return undefined;
  const { startWhen, ttlMs = 0 } = plan.workers.find(({ id }) => id === fault.worker) ?? {};
  if (startWhen?.kind !== "at" || startWhen.calmWithinMs !== undefined || startWhen.atMs >= when.atMs) return undefined;
  if (fault.kind === "pause-worker" && when.atMs + fault.forMs < startWhen.atMs + ttlMs) return undefined;
  const hasAsked = callsOf(history).some(({ worker, invoked }) => worker === fault.worker && invoked.atMs < actual.fromMs);
  return hasAsked ? undefined : `${fault.worker}, which had not started yet`;
}

/** A pause that ends within the lease lets no rival in, wherever it comes. */
function missedStep({ fault, planned, actual }: FaultTiming, { history }: Run): string | undefined {
  if (fault.kind !== "pause-worker" && fault.kind !== "crash-worker") return undefined;
  // A kill that comes after the grant still meets the holder, but a pause then misses the lock's check of its validity.
  const steps = eventsAmong(history, fault.kind === "crash-worker" ? ["release-invoked"] : ["acquire-granted", "section-left"]);
  const missed = steps.find(({ worker, hold: id, atMs }) => {
    const hold = holdsById(history).get(id);
    if (hold === undefined || worker !== fault.worker || atMs <= planned.fromMs || atMs >= actual.fromMs) return false;
    return beganMs(hold, history) <= planned.fromMs && planned.toMs >= deadlineAt(planned.fromMs, hold, history);
  });
  return missed && `${fault.worker}'s ${missed.kind === "acquire-granted" ? "acquire" : "hold"}, which ended at ${msText(missed.atMs)}`;
}

/** When the hold got its first key. */
function beganMs({ value, grant }: Hold, history: History): number {
  const askedMs = requestOf(history, grant).atMs;
  const first = eventsOf(history, "key-set").find((key) => key.value === value && key.atMs >= askedMs);
  return Math.min(grant.atMs, first?.atMs ?? Infinity);
}

/** When the lease would have ended if the worker had stopped at this time. */
function deadlineAt(atMs: number, hold: Hold, history: History): number {
  const extended = eventsOf(history, "extend-granted").findLast((one) => one.hold === hold.id && one.atMs <= atMs);
  const { deadlineMs, atMs: grantedMs } = extended ?? hold.grant;
  return deadlineMs ?? grantedMs + history.header.ttlMs;
}

/**
 * A release reads its key with GET, and then sends DEL. The fault was to hold the DEL back until a rival has the lock, but
 * the DEL got through. After a fix, the release checks the owner atomically, and no delay can matter.
 */
function missedRace({ fault, planned, actual }: FaultTiming, { history }: Run): string | undefined {
  if (fault.kind !== "pause-worker" && fault.kind !== "slow-link") return undefined;
  const heldUntilMs = ({ fromMs, toMs }: SpanMs): number =>
    fault.kind === "slow-link" ? Math.min(toMs, fromMs + fault.latencyMs) : toMs;
  const missed = eventsAmong(history, ["key-deleted", "key-raised", "key-set"]).find(({ kind, by, node, value, resource, atMs }) => {
    // An acquire may reach its last nodes after the grant. Only a SET that renews the key is of interest.
    if (kind === "key-set" && by?.read !== "separately" && by?.condition !== "XX") return false;
    if (atMs <= planned.fromMs || atMs >= Math.min(planned.toMs, heldUntilMs(actual))) return false;
    if (by?.worker === undefined || isChecked(by) || !faultTargets(fault).workers.includes(by.worker)) return false;
    // A slow reply holds back only the command that waits for it.
    if (fault.kind === "slow-link" && !(fault.nodes.includes(node) && (fault.direction === "request" || by.read === "separately")))
      return false;
    const hold = holdOfKey(history, { resource, value, atMs, creator: by.worker });
    if (hold?.worker !== by.worker || hold.granted.atMs >= atMs) return false;
    const deadlineMs = deadlineAt(atMs, hold, history);
    return atMs < deadlineMs && heldUntilMs({ fromMs: atMs, toMs: planned.toMs }) >= deadlineMs;
  });
  return missed?.by && `${missed.by.worker}'s ${missed.by.command} at ${msText(missed.atMs)}`;
}

/** Whether the command would have left a rival's key alone. */
const isChecked = ({ read, readWith, condition }: NonNullable<EventOf<"key-deleted">["by"]>): boolean =>
  condition === "IFEQ" || ((read === "in-script" || read === "watched") && readWith === undefined);

function missedCall(timing: FaultTiming, { history, timings }: Run): string | undefined {
  const { fault, planned, actual } = timing;
  if (!isLinkFault(fault) || isSlight(fault, history)) return undefined;
  const { nodes, quorum = nodes.length } = history.header;
  const calls = callsOf(history).filter(({ kind, worker }) => kind !== "release" && fault.workers.includes(worker));
  const isUnhit = ({ kind }: Call): boolean =>
    !calls.some((call) => call.kind === kind && touches(actual, spanOf(call)));
  // While its other links reach a quorum, a worker's call goes the same way with the fault as without.
  const isDecisive = ({ worker }: Call): boolean =>
    nodes.filter((node) => !timings.some((one) => one.planned.fromMs < actual.fromMs && hits(one.fault, worker, node))).length < quorum;
  const missed = calls.find(
    (call) =>
      call.returned?.code === undefined &&
      spanOf(call).toMs > planned.fromMs &&
      spanOf(call).toMs < actual.fromMs &&
      call.invoked.atMs < planned.toMs &&
      isDecisive(call) &&
      isUnhit(call),
  );
  return missed && `${missed.worker}'s ${missed.kind} at ${msText(missed.invoked.atMs)}`;
}

const spanOf = ({ invoked, returned }: Call): SpanMs => ({ fromMs: invoked.atMs, toMs: returned?.moment.atMs ?? Infinity });

function hits(fault: Fault, worker: WorkerId, node: string): boolean {
  const { nodes, workers } = faultTargets(fault);
  return nodes.includes(node) && (!isLinkFault(fault) || workers.includes(worker));
}

/** Whether the latency is within the allowance for drift, which every lease has to spare. */
function isSlight(fault: Fault, { header: { ttlMs, driftFactor = 0 } }: History): boolean {
  return fault.kind === "slow-link" && fault.latencyMs + (fault.jitterMs ?? 0) <= ttlMs * driftFactor;
}

/** A slow resource matters if it would have held a write back until the lease was over. */
function missedWrite({ fault, planned, actual }: FaultTiming, { history }: Run): string | undefined {
  if (fault.kind !== "slow-resource") return undefined;
  const writes = eventsOf(history, "write-invoked").filter(({ worker }) => worker === fault.worker);
  if (writes.some(({ atMs }) => touches(actual, { fromMs: atMs, toMs: atMs }))) return undefined;
  const missed = writes.find(({ atMs, hold: id }) => {
    const hold = holdsById(history).get(id);
    const isDue = atMs > planned.fromMs && atMs < Math.min(planned.toMs, actual.fromMs);
    return isDue && hold !== undefined && atMs + fault.latencyMs >= deadlineAt(atMs, hold, history);
  });
  return missed && `${fault.worker}'s write at ${msText(missed.atMs)}`;
}

function delayText(timing: FaultTiming): string {
  const { id, planned, actual } = timing;
  const [plannedMs, lastedMs] = [planned.toMs - planned.fromMs, actual.toMs - actual.fromMs];
  if (!(lastedMs - plannedMs > Math.abs(actual.fromMs - planned.fromMs))) return lateStartText(timing);
  const lasted = lastedMs === Infinity ? "outlasted the run" : `lasted ${msText(lastedMs)}`;
  return `The fault ${id} was to last ${msText(plannedMs)}, but ${lasted}`;
}

function lateStartText({ id, planned, actual }: FaultTiming): string {
  const began = actual.fromMs === Infinity ? "the run ended first" : `took effect at ${msText(actual.fromMs)}`;
  return `The fault ${id} was due at ${msText(planned.fromMs)}, but ${began}`;
}

const msText = (ms: number): string => `${Math.round(ms)} ms`;
