/**
 * The `recovery` checker. After an outage, once leftover keys are gone and clients have reconnected, a worker must
 * acquire within one retry delay and one round per contender. Applies only if a worker that could succeed tried.
 */
import { type AcquireCall, acquiresOf, partsOf, requestOf } from "../../evidence/leases/calls.ts";
import { faultDurationMs } from "../../model/faults/fault.ts";
import type { WorkerId } from "../../model/history/event.ts";
import { eventsAmong, eventsOf } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import { type Hold, holdsOf } from "../../evidence/leases/holds.ts";
import { hasForeignGuard } from "../../evidence/keys/guard-silences.ts";
import type { KeyLife } from "../../evidence/keys/key-life.ts";
import { keyLives } from "../../evidence/keys/key-lives.ts";
import { endOfRun, type SpanMs } from "../../evidence/moment.ts";
import {
  beganMs,
  linkOutages,
  unreachableNodes,
  workerDeaths,
  workerPauses,
} from "../../evidence/outages.ts";
import { listText } from "../../model/list-text.ts";
import { type Evidence, formatMs, unknown, type Verdict, verdictFromEvidence } from "../checker.ts";
import { PROBE } from "../../model/plan/promises.ts";
import type { RunPlan, CoverageRequirements } from "../../model/plan/run-plan.ts";
import { isOfSurvivorProbe } from "../../model/workload/callers.ts";
import { blocksUntilMs, longestTtlOf, ownersOf, wasCutOff } from "../../evidence/keys/key-owners.ts";
import { contains, reachabilityOf, RECONNECT_ALLOWANCE_MS, touches } from "../../evidence/reachability.ts";
import { disconnectedSpans } from "./impairments.ts";
import { areOfDifferentCallers } from "./unhindered.ts";

/** The span in which a worker must acquire. It starts when the lock becomes available. */
interface Window extends SpanMs {
  /** A live worker held the resource when the outage ended. */
  readonly wasHeld: boolean;
}

type Outcome =
  | { readonly kind: "recovered" | "untried" | "nothing-to-recover" }
  | { readonly kind: "late"; readonly evidence: Evidence };

/** Smaller than any time step of a run. */
const CONNECTED_MS = 0.01;

interface Facts {
  readonly history: History;
  readonly holds: readonly Hold[];
  readonly lives: readonly KeyLife[];
  readonly acquires: readonly AcquireCall[];
  readonly timelineEndMs: number;
  readonly impaired: (worker: WorkerId) => readonly SpanMs[];
}

export function checkRecovery(history: History, _demands?: CoverageRequirements, plan?: RunPlan): Verdict {
  const timelineEndMs = (eventsOf(history, "story-ended")[0] ?? endOfRun(history.events)).atMs;
  const needsProbe = plan?.promises?.includes("availability") === true;
  const failedProbe = needsProbe ? findFailedProbe(history, plan) : [];
  const whyUnknown = needsProbe ? whyProbeIsInconclusive(history) : undefined;
  const verdictFrom = (evidence: readonly Evidence[]): Verdict =>
    evidence.length === 0 && whyUnknown !== undefined ? unknown(whyUnknown) : verdictFromEvidence(evidence);
  const disruptions = disruptionsOf(history, holdsOf(history), timelineEndMs);
  if (disruptions.length === 0) return verdictFrom(failedProbe);
  const facts = factsOf(history, timelineEndMs);
  const outcomes = disruptions.map((disruption) => evaluate(disruption, facts));
  const late = outcomes.flatMap((outcome) => (outcome.kind === "late" ? [outcome.evidence] : []));
  const evidence = [...failedProbe, ...late];
  const isAnswered = outcomes.some(({ kind }) => kind === "recovered");
  if (evidence.length === 0 && !isAnswered && outcomes.some(({ kind }) => kind === "untried")) {
    return unknown("no worker that could have succeeded tried to acquire after the outage");
  }
  return verdictFrom(evidence);
}

const lastProbeOf = (history: History): AcquireCall | undefined =>
  acquiresOf(history).findLast(({ worker }) => worker === PROBE);

/**
 * A plan leaves time for the repair of a node that another client has claimed. Real servers may need longer, and until
 * then the coordinator must refuse. The history does not tell a slow repair from one that does not work.
 */
function failedBeforeRepair(history: History): boolean {
  const probe = lastProbeOf(history);
  if (history.header.backend === "simulated" || probe?.returned?.code === undefined) return false;
  return hasForeignGuard(history, probe.invoked.atMs);
}

/** Why the probe's failure says nothing about recovery. */
function whyProbeIsInconclusive(history: History): string | undefined {
  if (failedBeforeRepair(history))
    return `${PROBE} failed while a node still had the guard of another node list`;
  const probe = lastProbeOf(history);
  const error = probe && errorWithoutFault(probe, history);
  return error && `acquire threw ${JSON.stringify(error)} even on a free lock and healthy nodes`;
}

/**
 * The call's error, if it needs no fault: the lock threw it before the first fault and the first key, and never granted
 * this call's TTL. For example, the TTL is below the lock's minimum.
 */
function errorWithoutFault({ id, returned }: AcquireCall, history: History): string | undefined {
  const failure = history.events[returned?.moment.seq ?? -1];
  if (failure?.kind !== "acquire-failed" || failure.error === undefined) return undefined;
  const untouchedUntilMs = Math.min(
    eventsAmong(history, ["key-set", "acquire-granted"])[0]?.atMs ?? Infinity,
    ...eventsOf(history, "fault-applied").map(beganMs),
  );
  const isEarly = eventsAmong(history, ["lock-threw", "acquire-failed"]).some(
    ({ error, atMs }) => error === failure.error && atMs < untouchedUntilMs,
  );
  const ttlMs = eventsOf(history, "acquire-invoked").find(({ call }) => call === id)?.ttlMs;
  const isGranted = eventsOf(history, "acquire-granted").some(
    (grant) => requestOf(history, grant).ttlMs === ttlMs,
  );
  return isEarly && !isGranted ? failure.error : undefined;
}

export function findFailedProbe(history: History, plan?: RunPlan): readonly Evidence[] {
  const probe = lastProbeOf(history);
  if (probe?.returned === undefined || whyProbeIsInconclusive(history) !== undefined) return [];
  if (probe.returned.code === undefined) return findBlockedSurvivors(history, plan);
  const { invoked, returned } = probe;
  const [fromMs, toMs] = [invoked.atMs, returned.moment.atMs];
  if (!wasCalm(probe, { history, plan })) return [];
  const sentence = `all faults had healed, but ${PROBE} tried from ${formatMs(fromMs)} to ${formatMs(toMs)} ms without acquiring`;
  return [{ code: "no-recovery", sentence, fromMs, toMs, seqs: [invoked.seq, returned.moment.seq] }];
}

/**
 * Finds a process that can no longer acquire, although a new process can. For example, a release throws, and the lock
 * never clears its own "busy" flag. Each process asks once more, long after the faults (`probesAfterMs`). Its failure
 * counts only if it asked alone, with no key in its way, and could reach every node.
 */
function findBlockedSurvivors(history: History, plan: RunPlan | undefined): readonly Evidence[] {
  return acquiresOf(history).flatMap((call) => {
    const { id, worker, resource, invoked, returned } = call;
    if (returned?.code === undefined || !isOfSurvivorProbe(id) || !wasCalm(call, { history, plan }))
      return [];
    const span = spanOf(call);
    const obstacles = [
      ...acquiresOf(history)
        .filter((other) => other !== call)
        .map(spanOf),
      ...keyLives(history).filter((key) => key.resource === resource && key.fromMs < span.fromMs),
      ...linkOutages(history).filter(({ workers }) => workers.includes(worker)),
      ...unreachableNodes(history),
      ...disconnectedSpans(worker, history),
    ];
    if (errorWithoutFault(call, history) !== undefined) return [];
    if (obstacles.some((obstacle) => touches(obstacle, span))) return [];
    const sentence =
      `all faults had healed and a new process could acquire, but ${worker} no longer could: ` +
      `it tried alone from ${formatMs(span.fromMs)} to ${formatMs(span.toMs)} ms`;
    return { code: "no-recovery", sentence, ...span, seqs: [invoked.seq, returned.moment.seq] };
  });
}

/**
 * Whether the probe had a fair chance. The *probe* is a last worker that tests whether the lock can still be acquired.
 *
 * It normally starts when the run is calm: all faults have ended, and the other workers have finished. But it may also
 * start because its wait for calm ran out, on an event, or at a fixed time in a stored schedule. So its failure counts
 * only if the history shows that the faults had ended and that no other holder was in the way.
 */
function wasCalm(
  { invoked, returned, resource }: AcquireCall,
  { history, plan }: { readonly history: History; readonly plan: RunPlan | undefined },
): boolean {
  // A `withLock` may keep the lock while it waits to retry its job.
  if (eventsOf(history, "job").some(({ step, seq }) => step === "ran-again" && seq > invoked.seq))
    return false;
  const faultEndsMs = [
    ...eventsOf(history, "fault-healed").map(({ atMs }) => atMs),
    ...eventsOf(history, "fault-applied").flatMap(({ fault, atMs, forMs }) => {
      const planned = plan?.faults.find(({ id }) => id === fault)?.fault;
      return planned === undefined && forMs === undefined
        ? []
        : atMs + (forMs ?? (planned && faultDurationMs(planned)) ?? 0);
    }),
  ];
  // Another holder's keys may outlast its lease by one TTL. So any lease within the last TTL of the probe's wait is an
  // excuse.
  const toMs = returned?.moment.atMs ?? Infinity;
  const lastTry = { fromMs: Math.max(invoked.atMs, toMs - longestTtlOf(history)), toMs };
  const isInUse = holdsOf(history).some(
    (hold) =>
      hold.resource === resource &&
      touches({ fromMs: hold.granted.atMs, toMs: hold.believedUntil.atMs }, lastTry),
  );
  return faultEndsMs.every((endMs) => endMs <= invoked.atMs) && !(isInUse && returned?.code === "contended");
}

function factsOf(history: History, timelineEndMs: number): Facts {
  const reachability = reachabilityOf(history);
  const pauses = workerPauses(history);
  const deaths = workerDeaths(history);
  return {
    history,
    holds: holdsOf(history),
    lives: keyLives(history),
    acquires: acquiresOf(history),
    timelineEndMs,
    impaired: (worker) => [
      // The window starts exactly when the time to reconnect ends, and `touches` counts a shared endpoint. So the span
      // is shortened a little, or every worker would count as impaired at the start of the window.
      ...disconnectedSpans(worker, history).map(({ fromMs, toMs }) => ({
        fromMs,
        toMs: toMs - CONNECTED_MS,
      })),
      ...reachability.withoutQuorum([worker]),
      ...pauses.filter((pause) => pause.worker === worker),
      { fromMs: deaths.get(worker) ?? Infinity, toMs: Infinity },
    ],
  };
}

function evaluate(disruption: Disruption, facts: Facts): Outcome {
  const window = windowOf(disruption, facts);
  const grant = facts.holds.find(
    ({ resource, granted }) => resource === disruption.resource && granted.atMs >= disruption.sinceMs,
  );
  if (grant !== undefined && grant.granted.atMs <= window.toMs) return { kind: "recovered" };
  const calls = window.toMs > facts.timelineEndMs ? [] : eligibleCalls(disruption.resource, window, facts);
  const tries = calls.filter((call) => errorWithoutFault(call, facts.history) === undefined);
  const overAtMs = endOfStrandedKeys(disruption, window, facts);
  if (overAtMs > window.fromMs) {
    const what = "a key that a fault had stranded was gone";
    const outcome = evaluate({ ...disruption, what, overAtMs, needsReconnect: false }, facts);
    if (tries.length > 0 || outcome.kind === "recovered") return outcome;
  }
  if (tries.length === 0) return { kind: window.wasHeld ? "nothing-to-recover" : "untried" };
  return { kind: "late", evidence: noRecoveryEvidence(disruption, window, tries) };
}

/**
 * The time at which the last stranded key is gone. For example, W2 sets two keys and is paused before it can undo them.
 * Those keys can defeat every retry of a healthy worker, so the time limit starts again when they are gone.
 *
 * A key is *stranded* if its owner was paused, dead, without a quorum, or cut off from the key's node. A key that is
 * undone at once does not count. Nor does a key that a healthy owner leaves behind.
 */
function endOfStrandedKeys({ resource, overAtMs }: Disruption, window: Window, facts: Facts): number {
  const { history, lives, impaired } = facts;
  const isStranded = (life: KeyLife): boolean =>
    life.toMs - life.fromMs >= history.header.nodeTimeoutMs / 2 &&
    ownersOf(history, life.value).some(
      (owner) => wasCutOff(history, owner, life) || impaired(owner).some((span) => touches(span, life)),
    );
  return lives
    .filter((life) => life.resource === resource && life.fromMs > overAtMs && touches(life, window))
    .filter(isStranded)
    .map((life) => blocksUntilMs(history, life, life.fromMs))
    .reduce((lastMs, toMs) => Math.max(lastMs, toMs), window.fromMs);
}

function windowOf({ resource, overAtMs, needsReconnect }: Disruption, facts: Facts): Window {
  const { header } = facts.history;
  const heldUntilMs = endOfHolds(resource, overAtMs, facts.holds);
  const fromMs =
    heldUntilMs +
    residualMs(resource, heldUntilMs, facts) +
    header.nodeStampUncertaintyMs +
    (needsReconnect ? RECONNECT_ALLOWANCE_MS : 0);
  const roundMs = header.retryCapMs + header.nodeTimeoutMs;
  const contenders = new Set(
    callsWithin(resource, { fromMs, toMs: fromMs + roundMs }, facts).map(({ worker }) => worker),
  );
  return {
    fromMs,
    toMs: fromMs + roundMs * Math.max(1, contenders.size) + header.schedulingGraceMs,
    wasHeld: heldUntilMs > overAtMs,
  };
}

/** The end of the unbroken chain of leases that covers `atMs`, or `atMs` if there is none. */
function endOfHolds(resource: string, atMs: number, holds: readonly Hold[]): number {
  const leases = holds
    .filter((hold) => hold.resource === resource)
    .flatMap(({ declared }) => declared.map(({ from, to }) => ({ fromMs: from.atMs, toMs: to.atMs })));
  return leases.reduce((endMs, lease) => (contains(lease, endMs) ? lease.toMs : endMs), atMs);
}

/** Remaining lifetime of the keys present at `atMs`, or a full TTL if no keys were recorded. */
function residualMs(resource: string, atMs: number, { lives, history }: Facts): number {
  if (lives.length === 0) return longestTtlOf(history);
  const lastStartMs = atMs + history.header.nodeStampUncertaintyMs;
  return lives
    .filter((life) => life.resource === resource && life.fromMs <= lastStartMs)
    .map((life) => blocksUntilMs(history, life, atMs) - atMs)
    .reduce((longestMs, leftMs) => Math.max(longestMs, leftMs), 0);
}

/**
 * Calls that should have succeeded: the worker could reach a quorum, and either waited through the whole window or
 * called within it uncontended.
 */
function eligibleCalls(resource: string, window: Window, facts: Facts): readonly AcquireCall[] {
  const calls = callsWithin(resource, window, facts);
  return calls.filter((call) => {
    const span = spanOf(call);
    const isWaiting = span.fromMs < window.fromMs && span.toMs >= window.toMs;
    if (span.fromMs < window.fromMs && !isWaiting) return false;
    if (call.returned?.code === "aborted" && !isWaiting) return false;
    // This worker has a call for several resources. That call may be waiting for another resource, and the worker's
    // other calls may be queued behind it. So they prove nothing here, and `progress` checks them instead.
    if (calls.some((own) => own.worker === call.worker && partsOf(own, facts.history).length > 1))
      return false;
    // A round that could not finish within the window proves nothing.
    if (span.fromMs + facts.history.header.nodeTimeoutMs > window.toMs) return false;
    const tried = { fromMs: Math.max(span.fromMs, window.fromMs), toMs: Math.min(span.toMs, window.toMs) };
    if (facts.impaired(call.worker).some((impairment) => touches(impairment, tried))) return false;
    const hasRival = calls.some(
      (other) => areOfDifferentCallers(call, other) && touches(spanOf(other), span),
    );
    return isWaiting || !hasRival;
  });
}

function callsWithin(resource: string, window: SpanMs, { acquires }: Facts): readonly AcquireCall[] {
  return acquires.filter((call) => call.resource === resource && touches(spanOf(call), window));
}

function spanOf({ invoked, returned }: AcquireCall): SpanMs {
  return { fromMs: invoked.atMs, toMs: returned?.moment.atMs ?? Infinity };
}

function noRecoveryEvidence(disruption: Disruption, window: Window, tries: readonly AcquireCall[]): Evidence {
  const workers = [...new Set(tries.map(({ worker }) => worker))];
  return {
    code: "late-recovery",
    sentence:
      `${disruption.what} at ${formatMs(disruption.overAtMs)} ms, and the lock was free from ` +
      `${formatMs(window.fromMs)} ms, but no worker had acquired ${disruption.resource} by ${formatMs(window.toMs)} ms ` +
      `although ${listText(workers)} tried`,
    fromMs: disruption.overAtMs,
    toMs: window.toMs,
    seqs: tries.map(({ invoked }) => invoked.seq),
  };
}

// Disruptions: periods in which no worker could reach a quorum, and holder crashes.

export interface Disruption {
  /** The clause that opens the evidence. */
  readonly what: string;
  readonly resource: string;
  /** A grant from this time on counts as recovery. */
  readonly sinceMs: number;
  /** From this time on, only leftover keys block the lock. */
  readonly overAtMs: number;
  /** Clients must reconnect first. */
  readonly needsReconnect: boolean;
}

/** Unordered. Omits disruptions that outlast the timeline. */
function disruptionsOf(
  history: History,
  holds: readonly Hold[],
  timelineEndMs: number,
): readonly Disruption[] {
  return [...quorumOutages(history), ...holderCrashes(holds)].filter(
    ({ overAtMs }) => overAtMs < timelineEndMs,
  );
}

/** An outage counts only if no live worker could reach a quorum. */
function quorumOutages(history: History): readonly Disruption[] {
  const dead = workerDeaths(history);
  const living = history.header.workers.filter((worker) => !dead.has(worker));
  if (living.length === 0) return [];
  const outages = reachabilityOf(history).withoutQuorum(living);
  if (outages.length === 0) return [];
  const resources = new Set(eventsOf(history, "acquire-invoked").map(({ resource }) => resource));
  return outages.flatMap(({ toMs }) =>
    [...resources].map((resource) => ({
      what: "a quorum was reachable again",
      resource,
      sinceMs: toMs,
      overAtMs: toMs,
      needsReconnect: true,
    })),
  );
}

function holderCrashes(holds: readonly Hold[]): readonly Disruption[] {
  return holds
    .filter(({ ending }) => ending === "killed")
    .map((hold) => ({
      what: `the deadline of ${hold.worker}, which died holding the lock, passed`,
      resource: hold.resource,
      // A holder can die in the instant of its grant, and that grant is no recovery.
      sinceMs: hold.believedUntil.atMs + CONNECTED_MS,
      overAtMs: hold.lastDeadlineMs,
      needsReconnect: false,
    }));
}

/**
 * Recovery time of each disruption: from the return of a quorum, or a crashed holder's deadline, to the next
 * grant. A metric, not a verdict.
 */
export function recoveryTimesMs(history: History): readonly number[] {
  const holds = holdsOf(history);
  const timelineEndMs = (eventsOf(history, "story-ended")[0] ?? endOfRun(history.events)).atMs;
  return disruptionsOf(history, holds, timelineEndMs).flatMap(({ resource, sinceMs, overAtMs }) => {
    const grants = holds.filter((hold) => hold.resource === resource && hold.granted.atMs >= sinceMs);
    if (grants.length === 0) return [];
    const firstMs = grants.reduce((least, { granted }) => Math.min(least, granted.atMs), Infinity);
    return [Math.max(0, firstMs - overAtMs)];
  });
}
