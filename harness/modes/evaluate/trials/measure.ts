/** Decides whether the history of a trial is evidence, and extracts its measurements. */
import { quantile } from "../../../model/quantile.ts";
import { callsOf } from "../../../evidence/leases/calls.ts";
import { eventsOf } from "../../../model/history/events-of.ts";
import type { History } from "../../../model/history/history.ts";
import { holdsOf } from "../../../evidence/leases/holds.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { type ShopTotals, shopTotals } from "../../../model/workload/shop.ts";
import { excuseAmong } from "../../../verdict/lateness.ts";
import { unmetConditions } from "../../../runner/preconditions.ts";
import type { Contention, Measurement, Trial, Unlocked } from "../evaluation.ts";
import { causesFailover, hitsHolder, REPAIRED } from "../fault-list.ts";
import { HOLDER, RIVAL } from "./faults.ts";
import { renewalMs } from "./renewal.ts";
import { isSampled, isTimed, outageMs, paceMs, TESTED, type TrialSpec, windowMs } from "./trial-plans.ts";

export type Outcome = Pick<Trial, "status" | "reason" | "measurement" | "performance" | "contention">;

interface Section {
  readonly worker: string;
  readonly fromMs: number;
  readonly toMs: number;
}

const WARM_UP_SHARE = 0.09;
const HEAL_DELAY_MAX_MS = 1000;
const SAMPLES_MIN = 10;
/** The longest gap in the work that retry pauses and scheduling explain. */
const NORMAL_GAP_MS = 500;

export function measure(spec: TrialSpec, plan: RunPlan, history: History): Outcome {
  const error = eventsOf(history, "run-ended")[0]?.error;
  if (error !== undefined) return { status: "failed", reason: error };
  if (spec.timing === "latency") return measureLatency(spec, history);
  const isLock = spec.candidate.design !== "database";
  const totals = isLock ? lockTotals(spec, history) : databaseTotals(history);
  if (typeof totals === "string") return { status: "failed", reason: totals };
  const measurement: Measurement = {
    ...totals,
    ...(isLock ? { doubleHolders: doubleHolders(history), tokenRegressions: tokenRegressions(history) } : {}),
    ...(spec.candidate.settings.tokenSource === "quorum" && { hasQuorumTokens: true }),
    ...(isSampled(spec) ? { availability: availability(spec, history) } : {}),
  };
  // Damage answers "can it break" even if the timing was not as planned.
  const isProof = isTimed(spec) && isDamaged(totals.unfenced);
  const reason =
    whyStalled(spec, history) ??
    (isProof ? undefined : (whyVacuous(spec, plan, history) ?? whyNoPass(spec, history)));
  if (reason !== undefined) return { status: "discarded", reason };
  const contention = spec.timing === "contention" ? contentionOf(spec, history, measurement) : undefined;
  return { status: "counted", measurement, contention };
}

export function isDamaged({ stock, jobs }: ShopTotals = {}): boolean {
  return (stock?.lostUpdates ?? 0) + (stock?.oversold ?? 0) + (jobs?.duplicates ?? 0) > 0;
}

const NOT_COUNTED = "The final rows were not counted.";

/** Returns the totals, or why they cannot be trusted. */
function lockTotals({ candidate }: TrialSpec, history: History): Measurement | string {
  if (candidate.hasTokens && holdsOf(history).some(({ fencingToken }) => fencingToken === undefined))
    return "A grant had no fencing token.";
  const expected = shopTotals(history.events);
  if (history.header.backend === "simulated") return expected;
  const [rows] = eventsOf(history, "rows-counted");
  if (rows === undefined) return NOT_COUNTED;
  const numbers = ({ stock, jobs }: ShopTotals = {}): string =>
    [stock?.sales, stock?.lostUpdates, stock?.oversold, jobs?.runs, jobs?.duplicates].join("/");
  const copy = (["unfenced", "fenced", "databaseFenced"] as const).find(
    (name) => numbers(rows[name]) !== numbers(expected[name]),
  );
  if (copy === undefined) return expected;
  return `The ${copy} rows (${numbers(rows[copy])}) disagree with the history (${numbers(expected[copy])}).`;
}

/** A write without a reply may have committed, so the history gives only bounds. */
function databaseTotals(history: History): Measurement | string {
  const unfenced = eventsOf(history, "rows-counted")[0]?.unfenced ?? {};
  const counts = [unfenced.stock?.sales, unfenced.jobs?.runs].filter((rows) => rows !== undefined);
  if (counts.length === 0) return NOT_COUNTED;
  const [least, most] = [updateTimes(history).length, eventsOf(history, "write-invoked").length];
  const rows = Math.max(...counts);
  if (rows > most) return `There are ${rows} rows, but the history has only ${most} writes.`;
  // An acknowledged write without a row is damage: the sale is lost, and the job is due again.
  const lost = (found: number): number => Math.max(0, least - found);
  const { stock, jobs } = unfenced;
  return {
    unfenced: {
      ...(stock && { stock: { ...stock, lostUpdates: stock.lostUpdates + lost(stock.sales) } }),
      ...(jobs && { jobs: { ...jobs, duplicates: jobs.duplicates + lost(jobs.runs) } }),
    },
  };
}

function updateTimes(history: History): readonly number[] {
  return eventsOf(history, "write-returned").flatMap(({ accepted, atMs }) => (accepted ? [atMs] : []));
}

function sectionsOf(history: History): readonly Section[] {
  return holdsOf(history).flatMap(({ worker, actual }) =>
    actual.map(({ from, to }) => ({ worker, fromMs: from.atMs, toMs: to.atMs })),
  );
}

function doubleHolders(history: History): number {
  let busyUntilMs = 0;
  let count = 0;
  for (const { fromMs, toMs } of sectionsOf(history).toSorted((left, right) => left.fromMs - right.fromMs)) {
    if (fromMs < busyUntilMs) count += 1;
    busyUntilMs = Math.max(busyUntilMs, toMs);
  }
  return count;
}

function tokenRegressions({ events }: History): number {
  const floors = new Map<string, bigint>();
  let highest = -1n;
  let count = 0;
  for (const event of events) {
    if (event.kind === "acquire-invoked") floors.set(event.call, highest);
    if (event.kind !== "acquire-granted" || event.fencingToken === undefined) continue;
    const token = BigInt(event.fencingToken);
    if (token <= (floors.get(event.call) ?? -1n)) count += 1;
    if (token > highest) highest = token;
  }
  return count;
}

/** The first sign of the fault or, without one, the first grant. */
function faultStartMs({ fault }: TrialSpec, { events }: History): number {
  const signs = fault === "none" ? ["acquire-granted"] : ["node-down", "worker-paused", "worker-killed"];
  const first = events.find(
    (event) =>
      signs.includes(event.kind) || (event.kind === "fault-applied" && event.fault.startsWith(TESTED)),
  );
  return first?.atMs ?? Infinity;
}

/** An outage is an unusually long time in which no worker does useful work. */
function availability(spec: TrialSpec, history: History): Measurement["availability"] {
  const startMs = faultStartMs(spec, history);
  const endMs = windowMs(spec);
  const inWindow = (atMs: number): number => Math.min(endMs, Math.round(atMs - startMs));
  const normalMs = NORMAL_GAP_MS + 10 * spec.parameters.rttMs + paceMs(spec);
  const outages = [];
  let fromMs = 0;
  for (const work of [...usefulWork(spec, history), { fromMs: Infinity, toMs: Infinity }]) {
    const toMs = inWindow(work.fromMs);
    if (toMs - fromMs > normalMs) outages.push({ fromMs, toMs });
    fromMs = Math.max(fromMs, inWindow(work.toMs));
  }
  // The lab replaces a managed primary and repairs nothing, so a long stop is the restart guard's wait.
  const isReplaced =
    spec.candidate.isManaged === true && causesFailover(spec.fault) && spec.timing !== "follower";
  const repairAtMs =
    REPAIRED.includes(spec.fault) && !isReplaced ? outageMs(spec.parameters.ttlMs) : undefined;
  const unlocked = spec.candidate.failsOpen === true ? unlockedWork(history, startMs + endMs) : undefined;
  return { windowMs: endMs, repairAtMs, outages, unlocked };
}

/** A grant without votes is a section without the lock. */
function unlockedWork(history: History, endMs: number): Unlocked | undefined {
  const grants = eventsOf(history, "acquire-granted");
  const unlocked = new Set(grants.flatMap(({ votes, hold }) => (votes?.length === 0 ? hold : [])));
  const own = history.events.filter((event) => "hold" in event && unlocked.has(event.hold));
  const [first, last] = [own[0], own.at(-1)];
  if (first === undefined || last === undefined) return undefined;
  const countUntil = (seq: number): Omit<Unlocked, "forMs" | "lockedCommitsPerSecond"> => {
    const { unfenced, databaseFenced } = shopTotals(history.events.slice(0, seq + 1));
    const { runs = 0, duplicates = 0 } = unfenced.jobs ?? {};
    return { sections: runs, commits: runs - duplicates, fencedCommits: databaseFenced.jobs?.runs ?? 0 };
  };
  const [before, after, all] = [countUntil(first.seq), countUntil(last.seq), countUntil(Infinity)];
  const forMs = last.atMs - first.atMs;
  const commits = after.commits - before.commits;
  return {
    forMs: Math.round(forMs),
    sections: after.sections - before.sections,
    commits,
    fencedCommits: after.fencedCommits - before.fencedCommits,
    lockedCommitsPerSecond:
      (1000 * (all.commits - commits)) / Math.max(1, endMs - (grants[0]?.atMs ?? 0) - forMs),
  };
}

/** A worker that is still waiting at the end counts with its wait so far. */
function contentionOf(spec: TrialSpec, history: History, { databaseFenced }: Measurement): Contention {
  const since = new Map<string, number>();
  const entered = new Map<string, number>();
  const waits = [];
  for (const event of history.events) {
    if (event.kind === "acquire-invoked" && !since.has(event.worker)) since.set(event.worker, event.atMs);
    if (event.kind === "section-entered") entered.set(event.worker, event.atMs);
    const isCommit = event.kind === "write-returned" && event.accepted;
    if (!isCommit && event.kind !== "worker-killed") continue;
    const untilMs = isCommit ? (entered.get(event.worker) ?? 0) : event.atMs;
    waits.push(untilMs - (since.get(event.worker) ?? untilMs));
    since.delete(event.worker);
  }
  const isLock = databaseFenced !== undefined;
  const sections = eventsOf(history, isLock ? "write-judged" : "write-returned").length;
  const commits = databaseFenced?.jobs?.runs ?? updateTimes(history).length;
  return {
    sections,
    wasted: sections - commits,
    commitsPerSecond: (1000 * commits) / windowMs(spec),
    medianWaitMs: Math.round(quantile(waits, 0.5)),
    longestWaitMs: Math.round(quantile(waits, 1)),
  };
}

/** A lock that grants nothing is safe, and a fault that disturbs no control tests nothing. */
function whyNoPass(spec: TrialSpec, history: History): string | undefined {
  if (!isTimed(spec)) return undefined;
  const sections = sectionsOf(history);
  const rival = sections.find(({ worker }) => worker === RIVAL);
  const hasCommit = updateTimes(history).some((atMs) => atMs > (rival?.fromMs ?? Infinity));
  if (!hasCommit) return "No worker was granted the lock and wrote after the fault.";
  if (spec.timing !== "control") return undefined;
  const holderEndMs = sections.find(({ worker }) => worker === HOLDER)?.toMs ?? Infinity;
  const hasStopped =
    spec.candidate.design !== "database" && (rival?.fromMs ?? 0) - holderEndMs > NORMAL_GAP_MS;
  return hasStopped ? undefined : "The control neither broke nor stopped.";
}

/**
 * Under a lock, every critical section that the fault did not stop: a slow workload database is not the lock's outage.
 * Without one, the work before each commit, and the work that the end of the run cut off.
 */
function usefulWork(spec: TrialSpec, history: History): readonly Omit<Section, "worker">[] {
  const sections = sectionsOf(history);
  if (spec.candidate.design !== "database") {
    const hit = sectionHit(spec, history);
    return sections.filter(({ fromMs }) => fromMs !== hit?.fromMs);
  }
  const { holdMs } = spec.parameters;
  const lastChanceMs = faultStartMs(spec, history) + windowMs(spec) - holdMs;
  return [
    ...updateTimes(history).map((toMs) => ({ fromMs: toMs - holdMs, toMs })),
    ...sections.filter(({ fromMs }) => fromMs > lastChanceMs),
  ].toSorted((left, right) => left.fromMs - right.fromMs);
}

/** The critical section in which the holder was paused or killed. */
function sectionHit(spec: TrialSpec, history: History): Section | undefined {
  if (!hitsHolder(spec.fault)) return undefined;
  const atMs = faultStartMs(spec, history);
  return sectionsOf(history).find(
    ({ worker, fromMs, toMs }) => worker === HOLDER && fromMs <= atMs && atMs <= toMs,
  );
}

/** An overloaded machine pauses holders too. That damage must not be blamed on the fault under test. */
function whyStalled(spec: TrialSpec, history: History): string | undefined {
  const { candidate, fault, parameters } = spec;
  if (candidate.design === "database" || fault === "holder-paused") return undefined;
  // A lease starts before its critical section, so a section close to the TTL already explains two holders.
  const leaseMs = history.header.ttlMs * (doubleHolders(history) > 0 ? 0.9 : 1);
  // A renewing holder also waits for each of its renewals.
  const limitMs = isTimed(spec) || renewalMs(parameters) === 0 ? leaseMs : leaseMs + 2 * parameters.holdMs;
  const long = sectionsOf(history).find(({ fromMs, toMs }) => toMs - fromMs > limitMs);
  if (long === undefined) return undefined;
  const excuse = excuseAmong([{ ...long, byMs: long.toMs - long.fromMs - limitMs }], history);
  return excuse === undefined
    ? `${long.worker}'s critical section outlasted its lease, although this trial pauses no holder.`
    : `The machine stalled a holder beyond its lease: ${excuse.because}. Lower --concurrency.`;
}

function whyVacuous(spec: TrialSpec, plan: RunPlan, history: History): string | undefined {
  const { fault } = spec;
  const sections = sectionsOf(history);
  if (sections.length === 0) return "No worker acquired the lock.";
  const appliedIds = eventsOf(history, "fault-applied").map((event) => event.fault);
  if (plan.faults.some(({ id }) => id.startsWith(TESTED) && !appliedIds.includes(id)))
    return "The fault was not applied.";
  const startMs = faultStartMs(spec, history);
  if (hitsHolder(fault) && sectionHit(spec, history) === undefined)
    return "The fault missed the critical section; raise --hold-ms.";
  if (!wasContended(spec, history)) return "No two workers competed for the lock.";
  const endMs = (eventsOf(history, "worker-finished")[0] ?? eventsOf(history, "story-ended")[0])?.atMs ?? 0;
  if (!isTimed(spec) && endMs + 1 < startMs + windowMs(spec)) return "The run ended too early.";
  if (isSampled(spec) && healedLate(plan, history)) return "The partition healed late; lower --concurrency.";
  return unmetConditions(history, plan.staging)[0];
}

function healedLate({ faults }: RunPlan, history: History): boolean {
  return faults.some(({ id, fault }) => {
    if (fault.kind !== "cut-link" || fault.forMs === undefined) return false;
    const timeOf = (kind: "fault-applied" | "fault-healed"): number =>
      eventsOf(history, kind).find((event) => event.fault === id)?.atMs ?? Infinity;
    return timeOf("fault-healed") - timeOf("fault-applied") > fault.forMs + HEAL_DELAY_MAX_MS;
  });
}

function wasContended({ fault }: TrialSpec, history: History): boolean {
  const acquires = callsOf(history).filter(({ kind }) => kind === "acquire");
  // A dead holder has no critical section: the rival competes with the lock that it left.
  if (fault === "holder-killed") return acquires.some(({ worker }) => worker === RIVAL);
  return sectionsOf(history).some(({ worker, fromMs, toMs }) =>
    acquires.some(
      (call) =>
        call.worker !== worker &&
        call.invoked.atMs < toMs &&
        (call.returned?.moment.atMs ?? Infinity) > fromMs,
    ),
  );
}

/** Times the acquire or, without a separate lock, the whole update. */
function measureLatency({ candidate }: TrialSpec, history: History): Outcome {
  const all: { fromMs: number; tookMs: number }[] = [];
  let fromMs = 0;
  for (const event of history.events) {
    if (event.kind === "acquire-invoked") fromMs = event.atMs;
    const isDone =
      candidate.design === "database"
        ? event.kind === "write-returned" && event.accepted
        : event.kind === "acquire-granted";
    if (isDone) all.push({ fromMs, tookMs: event.atMs - fromMs });
  }
  const cycles = all.slice(Math.ceil(WARM_UP_SHARE * all.length));
  if (cycles.length < SAMPLES_MIN)
    return { status: "discarded", reason: `Only ${all.length} acquires succeeded.` };
  const latencies = cycles.map(({ tookMs }) => tookMs);
  const [servers] = eventsOf(history, "servers-measured");
  const performance = {
    samples: cycles.length,
    p50Ms: quantile(latencies, 0.5),
    p99Ms: quantile(latencies, 0.99),
    cyclesPerSecond: (1000 * (cycles.length - 1)) / ((cycles.at(-1)?.fromMs ?? 0) - (cycles[0]?.fromMs ?? 0)),
    processes: servers?.processes,
    memoryBytes: servers?.memoryBytes,
  };
  return { status: "counted", performance };
}
