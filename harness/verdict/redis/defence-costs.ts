/**
 * Part of the `progress` checker: a defence of the coordinator may cost no more than its fault.
 *
 * Suppose that every clock steps forward by 250 ms, and W1 then asks for a free lock of 2 s. It may wait for those 250 ms,
 * but it must get the lock. The bounds are those of docs/reference/guarantees.md, and come from the plan's faults alone.
 */
import { type AcquireCall, acquiresOf, type Call } from "../../evidence/leases/calls.ts";
import { holdsOf } from "../../evidence/leases/holds.ts";
import { endOfRun } from "../../evidence/moment.ts";
import type { Fault } from "../../model/faults/fault.ts";
import type { EventOf } from "../../model/history/event.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import { isForeignLock } from "../../model/locks/libraries.ts";
import { readsClocks, type RunPlan } from "../../model/plan/run-plan.ts";
import { type Evidence, formatMs } from "../checker.ts";

/** An acquire waits for a gain for this share of its TTL, or for its `waitMs`. */
const PATIENCE_SHARE = 1 / 2;
/** A round that finds the gain, and the uncertainty of its readings. */
const ROUND_COUNT = 2;

export function findExcessCosts(history: History, plan: RunPlan | undefined): readonly Evidence[] {
  if (plan === undefined || !readsClocks(plan) || plan.deployment?.behind !== undefined) return [];
  return [...longClockWaits(history, plan), ...needlessLosses(history, plan)];
}

/** By how much a defence may prolong the call: an acquire waits for a gain, and a release asks for quarantines. */
export function defenceMs(call: Call, history: History, plan: RunPlan | undefined): number {
  const { longestLifetimeMs, nodeTimeoutMs } = history.header;
  if (longestLifetimeMs === undefined || plan === undefined) return 0;
  if (call.kind === "release") return plan.faults.length > 0 && readsClocks(plan) ? nodeTimeoutMs : 0;
  const hasClockFault = plan.faults.some(({ fault }) => MOVES_CLOCK.test(fault.kind));
  const mayWait =
    call.kind === "acquire" && hasClockFault && (readsClocks(plan) || isForeignLock(plan.strategy));
  return mayWait ? PATIENCE_SHARE * ttlOf(call, history) + nodeTimeoutMs : 0;
}

const MOVES_CLOCK = /-clock$|^suspend-worker$/;

/** The acquires that have waited for more than the run's gains, or have failed although they could have waited for all. */
function longClockWaits(history: History, plan: RunPlan): readonly Evidence[] {
  const runMs = endOfRun(history.events).atMs;
  const delaysMs = plan.faults.map(({ fault }) => longestDelayMs(fault, runMs));
  const boundMs = delaysMs.reduce((sum, one) => sum + one, ROUND_COUNT * history.header.nodeTimeoutMs);
  return acquiresOf(history).flatMap((call) => {
    const end = history.events[call.returned?.moment.seq ?? -1];
    if (end?.kind !== "acquire-failed" && end?.kind !== "acquire-granted") return [];
    const waitMs = hasWholeWait(call, history, plan) ? call.waitMs : 0;
    const couldWait = boundMs < Math.max(PATIENCE_SHARE * ttlOf(call, history), waitMs);
    const gaveUp = couldWait && end.kind === "acquire-failed" && isRefusedForClocks(end, history);
    const overstates = end.votes?.some((vote) => "clockGainMs" in vote && (vote.clockGainMs ?? 0) > boundMs);
    if (!gaveUp && overstates !== true) return [];
    const sentence =
      `acquire ${call.id} of ${call.worker}, invoked at ${formatMs(call.invoked.atMs)} ms, ` +
      `${gaveUp ? "failed because of a clock" : "left a node out for longer"}, although a wait of ${formatMs(boundMs)} ms covers every gain`;
    const { atMs: fromMs, seq } = call.invoked;
    return [{ code: "no-progress", sentence, fromMs, toMs: end.atMs, seqs: [seq, end.seq] }];
  });
}

function ttlOf({ invoked }: Call, { events }: History): number {
  const event = events[invoked.seq];
  return event?.kind === "acquire-invoked" ? event.ttlMs : 0;
}

function isRefusedForClocks({ code, votes = [] }: EventOf<"acquire-failed">, { header }: History): boolean {
  const lateCount = votes.filter((vote) => "clockGainMs" in vote).length;
  const grantedCount = votes.filter(({ kind }) => kind === "granted").length;
  return code === "unavailable" && grantedCount < header.quorum && grantedCount + lateCount >= header.quorum;
}

/** By how much this fault can make a clock seem to gain, or hold a reading up. */
function longestDelayMs(fault: Fault, runMs: number): number {
  switch (fault.kind) {
    case "jump-clock":
    case "jump-worker-clock":
      return Math.abs(fault.byMs);
    case "skew-clock":
    case "skew-worker-clock":
      return (Math.max(fault.rate, 1 / fault.rate) - 1) * (fault.forMs ?? runMs);
    case "slow-link":
      return ROUND_COUNT * (fault.latencyMs + (fault.jitterMs ?? 0));
    case "pause-worker":
    case "stall-node":
    case "suspend-worker":
      return ROUND_COUNT * fault.forMs;
    default:
      return 0;
  }
}

/** Whether the call's first attempt could have waited: nobody was in its way, and no fault but a clock's came or went. */
function hasWholeWait(call: AcquireCall, history: History, { faults }: RunPlan): boolean {
  const isLasting = ({ fault, when }: RunPlan["faults"][number]): boolean =>
    when.kind === "at" && when.atMs === 0 && !("forMs" in fault) && !("downForMs" in fault);
  const isCalm = faults.every((planned) => planned.fault.kind.endsWith("-clock") || isLasting(planned));
  const endMs = call.returned?.moment.atMs ?? Infinity;
  const isFirst = holdsOf(history).every(({ granted }) => granted.atMs > endMs);
  return (
    isCalm && isFirst && acquiresOf(history).every((other) => other === call || other.invoked.atMs > endMs)
  );
}

/** These take a key without a quarantine, or can end a quarantine early. */
const TAKES_SINGLE_KEYS = /^(delete-key|evict-key|.*-clock|fail-back|suspend-worker)$/;

/** The releases that report a loss, although each node that lost the key has been in quarantine since. */
function needlessLosses(history: History, { faults }: RunPlan): readonly Evidence[] {
  // A late or missing reply leaves the quarantine unproven.
  const isUnclear = ({ fault }: RunPlan["faults"][number]): boolean =>
    TAKES_SINGLE_KEYS.test(fault.kind) || "forMs" in fault || fault.kind === "reset-link";
  const isUnclearLoss = (planned: RunPlan["faults"][number]): boolean =>
    isUnclear(planned) && !(planned.fault.kind === "cut-link" && planned.when.kind === "at");
  if (faults.some(isUnclearLoss)) return [];
  return eventsOf(history, "release-returned")
    .filter(({ wasLost, votes = [] }) => wasLost === true && !votes.some(isRivals))
    .filter((release) => isQuietDuring(release, history))
    .map(({ worker, hold, atMs, seq }) => ({
      code: "no-progress",
      sentence: `${worker}'s release of ${hold} at ${formatMs(atMs)} ms reported a loss, although the guard had kept every rival out`,
      fromMs: atMs,
      toMs: atMs,
      seqs: [seq],
    }));
}

function isRivals(vote: NonNullable<EventOf<"release-returned">["votes"]>[number]): boolean {
  return vote.kind === "refused" && vote.reason === "foreign";
}

/** Long enough for a client to reconnect, and to give an emptied node its quarantine. */
const SETTLED_MS = 200;

function isQuietDuring({ atMs }: EventOf<"release-returned">, history: History): boolean {
  const changes = [...eventsOf(history, "fault-applied"), ...eventsOf(history, "fault-healed")];
  return changes.every((change) => change.atMs < atMs - SETTLED_MS || change.atMs > atMs);
}
