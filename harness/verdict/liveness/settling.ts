/**
 * The `settling` checker: every call returns within its bound, not counting time that its process was paused.
 *
 * One *retry* is the longest pause between two attempts plus the node timeout, such as 200 + 50 ms. An acquire may take
 * its `waitMs` plus one retry, an extension the remaining validity plus one retry, and a release the node timeout.
 * Each bound also has `schedulingGraceMs`.
 */
import { acquiresOf, type Call, callerOf, callsOf } from "../../evidence/leases/calls.ts";
import type { HoldId } from "../../model/history/event.ts";
import { eventsAmong, eventsOf } from "../../model/history/events-of.ts";
import { type History, type HistoryHeader, oncePerHistory } from "../../model/history/history.ts";
import { endOfRun, isBefore, type RunMoment, momentOf } from "../../evidence/moment.ts";
import { workerDeaths, type WorkerPause, workerPauses, delaysFor } from "../../evidence/outages.ts";
import { retriesOf, retriesRenewal } from "../../evidence/retries.ts";
import { sentAtMs } from "../../evidence/rounds.ts";
import { isForeignLock } from "../../model/locks/libraries.ts";
import { PROBE } from "../../model/plan/promises.ts";
import type { CoverageRequirements, RunPlan } from "../../model/plan/run-plan.ts";
import { type Evidence, formatMs, unknown, VALID, type Verdict, verdictFromEvidence } from "../checker.ts";
import { upperMedian } from "../../model/quantile.ts";
import { defenceMs } from "../redis/defence-costs.ts";
import { jobStep } from "../redis/failed-jobs.ts";
import { isElection } from "../../evidence/leases/election.ts";

const NO_REQUIREMENTS: CoverageRequirements = { contention: false, events: [] };

interface TimedCall {
  readonly call: Call;
  readonly endMs: number;
  readonly tookMs: number;
  readonly boundMs: number;
}

/** Unfinished calls of killed workers are ignored. */
export function checkSettling(
  history: History,
  demands: CoverageRequirements = NO_REQUIREMENTS,
  plan?: RunPlan,
): Verdict {
  const abort = findAbort(history);
  if (abort !== undefined) return verdictFromEvidence([abort]);
  const calls = callsOf(history);
  if (calls.length === 0) return unknown("no worker called the lock");
  const killed = workerDeaths(history);
  const late: Evidence[] = [];
  let open: TimedCall | undefined;
  for (const call of calls) {
    if (call.returned === undefined && killed.has(call.worker)) continue;
    // A `withLock` that retries its job takes as long as those retries do.
    const isRetry = call.kind === "release" && jobStep(history, call.hold, "ran-again") !== undefined;
    if (isRetry && call.returned !== undefined) continue;
    const evaluated = evaluate(call, history, turnPauseMs(call, plan) + defenceMs(call, history, plan));
    if (hasHung(call, history)) late.unshift(slowCallEvidence(evaluated, "hung-call", history));
    // A follower waits for its own timers, for as long as it likes.
    else if (call.kind === "acquire" && isElection(history)) continue;
    else if (evaluated.tookMs > evaluated.boundMs + toleranceMs(plan))
      late.push(slowCallEvidence(evaluated, "late-call", history));
    else if (call.returned === undefined) open ??= evaluated;
  }
  const slow = findSlowAcquires(history, demands);
  if (late.length + slow.length > 0) return verdictFromEvidence([...late, ...slow]);
  return open === undefined ? VALID : unknown(describeOpen(open));
}

/** A call that is still open this long after its bound and the last fault seems to hang. */
const HUNG_AFTER_MS = 5_000;

/** The calls that seemed to hang when the run reached its limit. runner/follow-ups.ts gives them time to end. */
export const hungCalls = (history: History): readonly Call[] =>
  callsOf(history).filter((call) => !workerDeaths(history).has(call.worker) && hasHung(call, history));

function hasHung(call: Call, history: History): boolean {
  if (call.returned !== undefined || !eventsOf(history, "story-ended").some(({ cause }) => cause === "limit"))
    return false;
  // A lock without timeouts waits for as long as a fault lasts. If a fault never ended, the call is late but has not
  // hung.
  const isHeldUp = delaysFor(history, call.worker).some(({ toMs }) => toMs === Infinity);
  return !isHeldUp && dueAtMs(call, history) + HUNG_AFTER_MS < endOfRun(history.events).atMs;
}

/** Whether this is the campaign of an elector, and it sent nothing during the second half of the call. */
export function hasStoppedCampaigning(call: Call, history: History): boolean {
  if (call.kind !== "acquire" || call.returned !== undefined || !isElection(history)) return false;
  const middleMs = (call.invoked.atMs + endOfRun(history.events).atMs) / 2;
  const commands = eventsOf(history, "command-run");
  return !commands.some(({ worker, atMs }) => worker === call.worker && atMs > middleMs);
}

/** When the call should have returned, if its bound counts from the last time at which it had a reason to wait. */
export function dueAtMs(call: Call, history: History): number {
  // That is the last fault or, for an acquire, the last grant: a waiter may keep losing while others take turns. The
  // probe's grant does not count, because the probe runs only at the end.
  const turns = call.kind === "acquire" ? (["acquire-granted"] as const) : [];
  const calmMs =
    eventsAmong(history, ["fault-applied", "fault-healed", ...turns]).findLast(
      (event) => !("worker" in event) || event.worker !== PROBE,
    )?.atMs ?? 0;
  return Math.max(calmMs, call.invoked.atMs) + boundOf(call, history);
}

/** Evidence that the simulation threw, or hit its bound on steps or on pending events. */
export function findAbort(history: History): Evidence | undefined {
  const [end] = eventsOf(history, "run-ended");
  if (end?.error === undefined) return undefined;
  const { atMs, seq, error } = end;
  const sentence = `the run was aborted at ${formatMs(atMs)} ms: ${error.replace(/\.$/, "")}`;
  return { code: "aborted-run", sentence, fromMs: atMs, toMs: atMs, seqs: [seq] };
}

function describeOpen({ call, tookMs, boundMs }: TimedCall): string {
  const spent = `${formatMs(tookMs)} of the ${formatMs(boundMs)} ms`;
  return `the run ended while ${call.kind} ${call.id} of ${call.worker} had spent ${spent} allowed`;
}

/** The longest pause that the coordinator takes before an acquire, so that other processes get a turn. */
const TURN_PAUSE_MS = 120;

function turnPauseMs({ kind, worker }: Call, plan: RunPlan | undefined): number {
  const takesTurns = plan?.workers.find(({ id }) => id === worker)?.client?.turnTaking === true;
  return kind === "acquire" && takesTurns ? TURN_PAUSE_MS : 0;
}

/** A user's lock may add a few round trips to its timeout, as our coordinator does by default. */
const ROUND_TRIPS_MS = 20;

const toleranceMs = (plan: RunPlan | undefined): number =>
  plan !== undefined && isForeignLock(plan.strategy) ? ROUND_TRIPS_MS : 0;

function evaluate(call: Call, history: History, extraMs = 0): TimedCall {
  const endMs = call.returned?.moment.atMs ?? endOfRun(history.events).atMs;
  const pausedMs = pausedDuring(call, endMs, workerPauses(history));
  // A paused client may have sent its commands late, so it may wait for up to one more node timeout.
  const allowedMs =
    extraMs + Math.min(pausedMs, history.header.nodeTimeoutMs) + earlierAttemptsMs(call, history);
  const boundMs = boundOf(call, history) + allowedMs;
  return { call, endMs, tookMs: endMs - call.invoked.atMs - pausedMs, boundMs };
}

/**
 * The lab retries a user's lock until `waitMs` is used up. A wrapper that waits 500 ms by itself cannot help it if the
 * lab begins the last attempt with 10 ms left. So only that attempt must keep to the bound.
 */
function earlierAttemptsMs({ invoked, returned }: Call, { events }: History): number {
  const ending = events[returned?.moment.seq ?? -1];
  const isAcquireEnd = ending?.kind === "acquire-granted" || ending?.kind === "acquire-failed";
  return isAcquireEnd ? (ending.attemptedAtMs ?? invoked.atMs) - invoked.atMs : 0;
}

/** By how much the call exceeded its bound. */
export function overrunMs(call: Call, history: History): number {
  const { tookMs, boundMs } = evaluate(call, history);
  return tookMs - boundMs;
}

function pausedDuring({ worker, invoked }: Call, endMs: number, pauses: readonly WorkerPause[]): number {
  let pausedMs = 0;
  for (const pause of pauses) {
    if (pause.worker !== worker) continue;
    pausedMs += Math.max(0, Math.min(pause.toMs, endMs) - Math.max(pause.fromMs, invoked.atMs));
  }
  return pausedMs;
}

function boundOf(call: Call, history: History): number {
  const { header } = history;
  const roundMs = header.nodeTimeoutMs + header.schedulingGraceMs;
  switch (call.kind) {
    case "acquire":
      return call.waitMs + roundMs + header.retryCapMs + tokenIssueMs(header);
    case "extend":
      return remainingMs(call, deadlinesOf(history).get(call.hold) ?? []) + roundMs + header.retryCapMs;
    case "release":
      return roundMs;
  }
}

/**
 * The extra time that an acquire may take to get its fencing token. The token is useless after one TTL, so that is the
 * limit.
 */
function tokenIssueMs({ fencing, ttlMs }: HistoryHeader): number {
  return fencing ? ttlMs : 0;
}

interface KnownDeadline {
  readonly since: RunMoment;
  readonly deadlineMs: number;
}

type Deadlines = ReadonlyMap<HoldId, readonly KnownDeadline[]>;

const deadlinesOf = oncePerHistory(readDeadlines);

function readDeadlines(history: History): Deadlines {
  const deadlines = new Map<HoldId, KnownDeadline[]>();
  for (const event of eventsAmong(history, ["acquire-granted", "extend-granted"])) {
    // Without a reported deadline, assume one TTL.
    const deadlineMs = event.deadlineMs ?? event.atMs + history.header.ttlMs;
    const known = { since: momentOf(event), deadlineMs };
    deadlines.set(event.hold, [...(deadlines.get(event.hold) ?? []), known]);
  }
  return deadlines;
}

/** Validity left when the extension was invoked, plus what concurrent extensions added; 0 if expired. */
function remainingMs({ invoked, returned }: Call, deadlines: readonly KnownDeadline[]): number {
  const known = deadlines.filter(({ since }) => returned === undefined || isBefore(since, returned.moment));
  return known.reduce((longestMs, { deadlineMs }) => Math.max(longestMs, deadlineMs - invoked.atMs), 0);
}

function endingText({ call, endMs, tookMs }: TimedCall, history: History): string {
  const took = `${formatMs(tookMs)} ms`;
  if (call.returned !== undefined) return `returned after ${took}`;
  const first = retriesOf(history, call, endMs).find((round) => round.call === call);
  if (first === undefined || retriesRenewal(history, call)) return `was still open after ${took}`;
  return `had been retrying for ${formatMs(endMs - sentAtMs(first.commands[0]))} ms when the run ended`;
}

const BOUND_SOURCES: Readonly<Record<Call["kind"], string>> = {
  acquire: "the worker's waitMs and the lab's nodeTimeoutMs",
  extend: "the rest of the lease and the lab's nodeTimeoutMs",
  release: "the lab's nodeTimeoutMs",
};

function slowCallEvidence(timed: TimedCall, code: string, history: History): Evidence {
  const { call, endMs, tookMs, boundMs } = timed;
  const [caller, calledAt] = [callerOf(call.id), `${formatMs(call.invoked.atMs)} ms`];
  return {
    code,
    sentence:
      call.kind === "acquire" && isElection(history)
        ? `${caller}'s elector, started at ${calledAt}, ${hasStoppedCampaigning(call, history) ? "stopped campaigning, and " : ""}was still no leader after ${formatMs(tookMs)} ms`
        : `${caller}'s ${call.kind} (${call.id}), called at ${calledAt}, ` +
          `${endingText(timed, history)}; the limit is ${formatMs(boundMs)} ms, from ${BOUND_SOURCES[call.kind]}`,
    fromMs: call.invoked.atMs,
    toMs: endMs,
    seqs: call.returned === undefined ? [call.invoked.seq] : [call.invoked.seq, call.returned.moment.seq],
  };
}

/** If the scenario requires it, uncontended acquires must succeed without waiting for nodes beyond the quorum. */
export function findSlowAcquires(
  history: History,
  { promptAcquires }: CoverageRequirements,
): readonly Evidence[] {
  if (promptAcquires === undefined) return [];
  const acquires = acquiresOf(history);
  return [
    ...acquires.flatMap((call) => {
      const code = call.returned?.code;
      return code === undefined
        ? []
        : [slowAcquireEvidence(call, `failed (${code}) with a quorum reachable`)];
    }),
    ...tooSlow(acquires, promptAcquires.medianBelowMs),
  ];
}

function tooSlow(acquires: readonly Call[], belowMs: number): readonly Evidence[] {
  const median = upperMedian(acquires, tookMs);
  if (median === undefined || tookMs(median) < belowMs) return [];
  const took = `took ${formatMs(tookMs(median))} ms, the median of ${acquires.length}`;
  return [
    slowAcquireEvidence(median, `${took}; with a quorum reachable it must be below ${formatMs(belowMs)} ms`),
  ];
}

/** `Infinity` for a call that never returned. */
function tookMs({ invoked, returned }: Call): number {
  return returned === undefined ? Infinity : returned.moment.atMs - invoked.atMs;
}

function slowAcquireEvidence({ id, worker, invoked, returned }: Call, what: string): Evidence {
  return {
    code: "slow-acquire",
    sentence: `acquire ${id} of ${worker}, invoked at ${formatMs(invoked.atMs)} ms, ${what}`,
    fromMs: invoked.atMs,
    toMs: returned?.moment.atMs ?? invoked.atMs,
    seqs: [invoked.seq],
  };
}
