/**
 * Measures a user's lock before it is tested, with a few runs on healthy nodes: how many nodes it uses, how long a
 * dead holder blocks a rival, and whether a live one renews.
 */
import type { RunPlan } from "../model/plan/run-plan.ts";
import { durationText } from "../model/time-text.ts";
import type { Backend, CompletedRun } from "../execution/backends/backend.ts";
import { adapterClientOf, isLockPath } from "../model/locks/libraries.ts";
import { isSingleServerError, keyOfResource, NO_KEY } from "../execution/clients/module/key-layout.ts";
import { withPromises } from "../model/locks/lock-promises.ts";
import { actOf } from "../evidence/commands/command-table.ts";
import { keysOf } from "../evidence/keys/key-lives.ts";
import { holdsOf } from "../evidence/leases/holds.ts";
import { acquiresOf } from "../evidence/leases/calls.ts";
import { renewalGapIn } from "../evidence/leases/renewal-gap.ts";
import { renewalIn, renewalKindOf } from "../evidence/leases/self-renewals.ts";
import {
  isRenewing,
  type Renewal,
  type RenewalGap,
  RENEWAL_TEXTS,
  SLIDING_DEADLINE,
} from "../model/locks/renewal.ts";
import { UnsupportedError } from "../model/errors.ts";
import type { PlannedFault } from "../model/faults/fault.ts";
import { eventsAmong, eventsOf, hasEvent } from "../model/history/events-of.ts";
import { after, at, granted, planWorker } from "../model/plan/builders.ts";
import { DEFAULT_SETTINGS, majorityOf, nodeNames } from "../model/plan/lab-settings.ts";
import { TTL_MAX_MS } from "../model/plan/settings-schema.ts";
import { WORKER_DEFAULTS, type WorkerPlan } from "../model/workload/worker-plan.ts";
import { MEASURED } from "../verdict/stall-notes.ts";
import { unexplainedError } from "./attempts.ts";
import { conduct, type Experiment, type ExperimentPlace, played } from "./experiment.ts";

interface MeasuredLock {
  /** Set for a single-server lock. */
  readonly nodeCount?: 1;
  /** The TTL that schedules must be scaled to, because the lock gives no shorter lease, or only this one. */
  readonly leaseMs?: number;
  /** Set if the lease is `leaseMs` at longer TTLs too. */
  readonly isFixed?: true;
  /** Set if a rival gets in long before the key expires. */
  readonly keyOutlivesLease?: true;
  /** Set if the holder deletes its key as soon as its work has begun. */
  readonly hasNoLease?: true;
  /** Absent if the lease is endless, or too long to wait for on real servers. */
  readonly renewal?: Renewal;
  readonly renewalGap?: RenewalGap;
  /** All that was learned. */
  readonly sentence: string;
}

export interface LockToMeasure {
  readonly backend: Backend;
  readonly strategy: string;
  /** The number of nodes, if the user chose one. */
  readonly nodeCount: number | undefined;
}

const TTLS_MS = [1_000, 5_000] as const;
/** A lease may be this much longer than its TTL, and still fit the usual schedules. */
const MARGIN_MS = 1_500;
/** A lease below this is none, or is in the wrong unit. */
const LEASE_MIN_MS = 100;
/** Two lengths are equal within this share, and one pause between retries on real servers. */
const EQUAL_SHARE = 0.02;
const RETRY_MS = 150;
const REAL_WAIT_MAX_MS = 65_000;
const BISECTIONS = 15;
/** Taking over an old lease may need a few more round trips than taking a free key. A simulated one takes about 4 ms. */
const TAKEOVER_MS = 30;

/** Libraries and built-in clients are known. */
export function needsMeasuring(strategy: string): boolean {
  return isLockPath(strategy) || adapterClientOf(strategy) !== undefined;
}

/** @throws UsageError if the lock cannot be used. */
export function measureLock(lock: LockToMeasure & ExperimentPlace): Promise<MeasuredLock> {
  return conduct(measuringAll(lock), lock);
}

/** For a search, which times the renewals in its own schedules. */
export function* measuring(lock: LockToMeasure): Experiment<Omit<MeasuredLock, "renewalGap">> {
  const { renewalGap: _, ...measured } = yield* measuringAll(lock);
  return measured;
}

function* measuringAll(lock: LockToMeasure): Experiment<MeasuredLock> {
  const nodeCount = lock.nodeCount ?? adapterClientOf(lock.strategy)?.nodeCount;
  try {
    return yield* measureOn({ ...lock, nodeCount });
  } catch (cause) {
    // External servers may be too few for a quorum.
    const needsOne = isSingleServerError(cause) || cause instanceof UnsupportedError;
    if (!needsOne || nodeCount !== undefined) throw cause;
    return yield* measureOn({ ...lock, nodeCount: 1 });
  }
}

function* measureOn(lock: LockToMeasure): Experiment<MeasuredLock> {
  const survey = yield* outlast(lock, TTLS_MS[0]);
  const nodes = lock.nodeCount === 1 ? { nodeCount: 1 as const } : {};
  if (!hasEvent(survey, "release-invoked")) {
    const nothing = `${MEASURED} nothing, because no lease on healthy nodes came to its end.`;
    return { ...nodes, sentence: [nothing, unexplainedError(survey) ?? []].flat().join(" ") };
  }
  const [shortMs = Infinity, longMs = Infinity] = yield* leaseLengths(lock, survey);
  if (shortMs < LEASE_MIN_MS && deletesEarly(survey)) {
    const sentence = `${MEASURED} ${keysText(survey)}. The holder deletes it before its work has ended.`;
    return { ...nodes, hasNoLease: true, sentence };
  }
  const isFixed =
    shortMs < Infinity &&
    Math.abs(longMs - shortMs) <= EQUAL_SHARE * shortMs + (lock.backend.isDeterministic ? 0 : RETRY_MS);
  const hasFloor = shortMs > TTLS_MS[0] + MARGIN_MS && Math.abs(longMs - shortMs) < TTLS_MS[1];
  // Scaling would hide the bug of a lock that claims the TTL, but gives less.
  const overclaims = eventsOf(survey, "acquire-granted").some(
    ({ remainingMs = 0 }) => remainingMs > longMs + RETRY_MS,
  );
  const isScaled = shortMs >= LEASE_MIN_MS && (isFixed ? !overclaims : hasFloor);
  const leaseMs = Math.min(shortMs, longMs);
  const keyOutlivesLease =
    shortMs >= LEASE_MIN_MS && (expirySetBy(survey, "W1") ?? 0) > 2 * shortMs + MARGIN_MS;
  const longHold = yield* holdingPastLease(lock, survey, shortMs);
  const renewal = longHold && renewalShownBy(longHold, lock);
  const facts = [
    keysText(survey),
    isFixed
      ? `A holder that dies blocks others for ${blockedText(leaseMs)}, whatever TTL the lab asks for`
      : blockingText(shortMs, longMs),
    ...(keyOutlivesLease ? ["The key itself lives longer than that"] : []),
    ...(renewal === undefined ? [] : [RENEWAL_TEXTS[renewal].slice(0, -1)]),
    ...(hasEvent(survey, "deadline-slides") ? [SLIDING_DEADLINE.slice(0, -1)] : []),
    ...(longHold !== undefined && renewal === "none" ? lateCommandTexts(longHold) : []),
    ...(isScaled ? [`The lab scales its pauses and outages to a TTL of ${blockedText(leaseMs)}`] : []),
  ];
  return {
    ...nodes,
    ...(isScaled && { leaseMs, ...(isFixed && { isFixed }) }),
    ...(keyOutlivesLease && { keyOutlivesLease }),
    sentence: `${MEASURED} ${facts.join(". ")}.`,
    ...renewalFields(renewal, keyOutlivesLease ? undefined : longHold),
  };
}

function renewalFields(
  renewal: Renewal | undefined,
  longHold: CompletedRun | undefined,
): Pick<MeasuredLock, "renewal" | "renewalGap"> {
  const renewalGap = longHold && isRenewing(renewal) ? renewalGapIn(longHold) : undefined;
  return { ...(renewal && { renewal }), ...(renewalGap && { renewalGap }) };
}

function deletesEarly(survey: CompletedRun): boolean {
  const [first] = eventsAmong(survey, ["key-deleted", "release-invoked"]);
  return first?.kind === "key-deleted" && first.by?.worker === "W1" && actOf(first.by.command) === "delete";
}

/** W1 works for longer than this lease, and W2 asks when it is over. */
function outlast(lock: LockToMeasure, leaseMs: number): Experiment<CompletedRun> {
  const overMs = Math.ceil(1.05 * leaseMs) + 50;
  const plan = planOf(lock, [
    { ttlMs: TTLS_MS[0], workMs: overMs + RETRY_MS },
    { ttlMs: TTLS_MS[1], startWhen: after(granted("W1"), overMs), waitMs: MARGIN_MS },
  ]);
  return played(plan);
}

/** The time for which a dead holder blocks a rival, at each TTL. `Infinity` if the rival never got in. */
function* leaseLengths(lock: LockToMeasure, survey: CompletedRun): Experiment<readonly number[]> {
  if (lock.backend.isDeterministic)
    return [yield* bisectLease(lock, TTLS_MS[0]), yield* bisectLease(lock, TTLS_MS[1])].map(rounded);
  const [shortMs = Infinity, longMs = Infinity] = ["W1", "W2"].map(
    (id) => expirySetBy(survey, id) ?? Infinity,
  );
  // Real time is spent only if the keys do not already follow the TTL.
  if (longMs < Infinity && longMs > 3 * shortMs) return [shortMs, longMs].map(rounded);
  const trials = TTLS_MS.map((ttlMs, index) => ({ ttlMs, expiryMs: index === 0 ? shortMs : longMs }));
  const runs = yield trials.map(({ ttlMs, expiryMs }) => {
    const isEndless = expiryMs === Infinity && survey.header.opaqueKeys !== true;
    const waitMs = Math.min(REAL_WAIT_MAX_MS, (isEndless ? ttlMs : expiryMs) + MARGIN_MS);
    return deadHolderPlan(lock, ttlMs, { delayMs: 0, waitMs });
  });
  return trials.map(({ ttlMs, expiryMs }, index) => {
    const { blockedMs } = successionIn(runs[index] ?? survey);
    if (blockedMs > expiryMs - RETRY_MS) return rounded(expiryMs);
    return Math.abs(blockedMs - ttlMs) < RETRY_MS ? ttlMs : rounded(Math.max(0, blockedMs - RETRY_MS));
  });
}

/** The expiry that the worker's acquire left on its key. */
export function expirySetBy(run: CompletedRun, worker: string): number | null {
  const grantedMs = eventsOf(run, "acquire-granted").find((grant) => grant.worker === worker)?.atMs ?? -1;
  const writes = eventsAmong(run, ["key-set", "key-raised"]).filter(
    ({ by, atMs }) => by?.worker === worker && atMs <= grantedMs + run.header.nodeStampUncertaintyMs,
  );
  return writes.at(-1)?.expiresInMs ?? null;
}

/** Finds the first moment at which a rival gets in at once, so that the lock's own retry pauses do not count. */
function* bisectLease(lock: LockToMeasure, ttlMs: number): Experiment<number> {
  let [lowMs, highMs] = [1, TTL_MAX_MS + RETRY_MS];
  const { tookMs } = successionIn(
    yield* played(deadHolderPlan(lock, ttlMs, { delayMs: highMs, waitMs: MARGIN_MS })),
  );
  if (tookMs === Infinity) return Infinity;
  let leaseMs = highMs;
  for (let step = 0; step < BISECTIONS; step++) {
    const delayMs = Math.sqrt(lowMs * highMs);
    const rival = successionIn(
      yield* played(deadHolderPlan(lock, ttlMs, { delayMs, waitMs: Math.ceil(2 * tookMs) })),
    );
    if (rival.tookMs > tookMs + TAKEOVER_MS) lowMs = delayMs;
    else {
      highMs = delayMs;
      // The extra time may also have been a short wait for the lease to end.
      leaseMs = Math.min(leaseMs, delayMs + Math.max(0, rival.tookMs - tookMs));
    }
  }
  return Math.min(leaseMs, TTL_MAX_MS);
}

/** W1 is killed at its grant, and W2 asks `delayMs` later. */
function deadHolderPlan(
  lock: LockToMeasure,
  ttlMs: number,
  { delayMs, waitMs }: { readonly delayMs: number; readonly waitMs: number },
): RunPlan {
  return planOf(
    lock,
    [
      { ttlMs, workMs: ttlMs },
      { ttlMs, startWhen: after(granted("W1"), delayMs), waitMs },
    ],
    [{ id: "kill", when: after(granted("W1")), fault: { kind: "crash-worker", worker: "W1" } }],
  );
}

/** Both times are `Infinity` if W2 did not get in. */
function successionIn(run: CompletedRun): { readonly blockedMs: number; readonly tookMs: number } {
  const [holder, rival] = eventsOf(run, "acquire-granted");
  if (holder === undefined || rival === undefined) return { blockedMs: Infinity, tookMs: Infinity };
  const invokedMs = acquiresOf(run).find(({ id }) => id === rival.call)?.invoked.atMs ?? 0;
  return { blockedMs: rival.atMs - holder.atMs, tookMs: rival.atMs - invokedMs };
}

/** @throws UnsupportedError if the backend cannot run it. */
function planOf(
  { backend, strategy, nodeCount: chosen }: LockToMeasure,
  workers: readonly Partial<WorkerPlan>[],
  faults: readonly PlannedFault[] = [],
): RunPlan {
  const nodeCount = chosen ?? 3;
  const usual = { ...DEFAULT_SETTINGS, nodeTimeoutMs: 500, ...backend.settings };
  const settings = { ...usual, nodeCount, quorum: majorityOf(nodeCount) };
  const plans = workers.map((worker, index) =>
    planWorker(`W${index + 1}`, settings, { startWhen: at(0), waitMs: MARGIN_MS, workMs: 0, ...worker }),
  );
  const lengthsMs = plans.map(
    ({ startWhen, waitMs }) => waitMs + (startWhen.kind === "after" ? (startWhen.delayMs ?? 0) : 0),
  );
  const plan = withPromises({
    version: 1,
    scenario: "measure",
    variant: "healthy",
    seed: "1",
    nodes: nodeNames(nodeCount),
    strategy,
    settings,
    workers: plans,
    faults,
    staging: [],
    demands: { contention: false, events: [] },
    limitMs: lengthsMs.reduce((sum, ms) => sum + ms, MARGIN_MS),
  });
  const reason = backend.whyNot(plan);
  if (reason !== undefined) throw new UnsupportedError(reason);
  return plan;
}

/** A run in which W1 works for longer than its lease. There is none if real servers would take too long. */
function* holdingPastLease(
  lock: LockToMeasure,
  survey: CompletedRun,
  leaseMs: number,
): Experiment<CompletedRun | undefined> {
  const isSurveyed = leaseMs <= 1.05 * TTLS_MS[0];
  if (!isSurveyed && (leaseMs === Infinity || !lock.backend.isDeterministic)) return undefined;
  return isSurveyed ? survey : yield* outlast(lock, leaseMs);
}

/** A timer whose interval is the TTL comes too late to renew. But a timer that releases looks the same, so this is only a note. */
function lateCommandTexts(run: CompletedRun): readonly string[] {
  const [hold] = holdsOf(run);
  if (hold === undefined) return [];
  const keys = keysOf(run, hold);
  const marginMs = run.header.nodeStampUncertaintyMs;
  const expiredMs = Math.min(...keys.map(({ toMs }) => toMs));
  // The acquire may reach the slower nodes after the grant.
  const acquiredMs = Math.max(
    hold.granted.atMs,
    ...keys.map(({ fromMs }) => fromMs).filter((ms) => ms < expiredMs),
  );
  const leftMs = hold.actual.at(-1)?.to.atMs ?? 0;
  const commands = eventsOf(run, "command-run").filter(
    ({ worker, atMs }) => worker === hold.worker && acquiredMs + marginMs < atMs && atMs < leftMs - marginMs,
  );
  // If a command came in time and renewed nothing, a shorter interval would not help.
  const isLate =
    commands.every(({ atMs }) => expiredMs < atMs) && commands.some(({ isRead }) => isRead !== true);
  return isLate
    ? [
        "It sent a command just after its key had expired. If that is meant to renew the key, send it after a third of the TTL",
      ]
    : [];
}

function renewalShownBy(run: CompletedRun, lock: LockToMeasure): Renewal | undefined {
  const [, rival] = eventsOf(run, "acquire-granted");
  const release = eventsOf(run, "release-invoked").find(({ worker }) => worker === "W1");
  if (release === undefined) return undefined;
  // On a busy machine, the holder's writes tell more than the time at which the rival got in.
  const hasSenders = eventsOf(run, "key-set").some(({ by }) => by?.worker !== undefined);
  if (hasSenders && !lock.backend.isDeterministic) return renewalIn(run) ?? "none";
  return rival !== undefined && rival.seq < release.seq ? "none" : renewalKindOf(run);
}

function keysText({ header, keyLayout = NO_KEY }: CompletedRun): string {
  const { resource } = WORKER_DEFAULTS;
  const where = header.nodes.length === 1 ? "on one server (--nodes 1)" : "on several servers";
  if (keyLayout.keyPrefix === NO_KEY.keyPrefix)
    return `no single key is the lock while a caller holds it, so only what callers see is checked. If the lock is not on the lab's servers, no fault of a node or a link reaches it`;
  const database = keyLayout.database === undefined ? "" : ` in database ${keyLayout.database}`;
  const type = keyLayout.isOpaque === true ? ", a collection, so only what callers see is checked" : "";
  return `the lock uses the key "${keyOfResource(keyLayout, resource)}"${database} ${where}${type}`;
}

function blockingText(...lengthsMs: readonly number[]): string {
  if (lengthsMs.every((ms, at) => ms === TTLS_MS[at])) return "A holder that dies blocks others for one TTL";
  if (lengthsMs.every((ms) => ms === Infinity))
    return "A holder that dies blocks others for longer than the lab waits";
  return `A holder that dies blocks others ${TTLS_MS.map((ttlMs, at) => `for ${blockedText(lengthsMs[at] ?? Infinity)} at a TTL of ${blockedText(ttlMs)}`).join(", and ")}`;
}

/** To three digits, and no finer than the 10 ms that a round trip can blur. */
const rounded = (ms: number): number => Number((Math.round(ms / 10) * 10).toPrecision(3));
const blockedText = (ms: number): string =>
  ms === Infinity ? "longer than the lab waits" : durationText(ms);
