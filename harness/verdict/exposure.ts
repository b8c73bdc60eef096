/**
 * Counts what a lock was *exposed* to. A summary rests on these counts. A situation is *met* if it comes while a lock is
 * held or a call is running. It has *harmed* if it is blamed for a violation, or was active during one. Two holders
 * do not count if the data is known to be whole. For example, a run cuts some links and heals them. It then restarts a node
 * empty, and two clients hold the lock:
 *
 *     cut-link        met 1   harmed 0
 *     empty-restart   met 1   harmed 1
 *
 * An empty restart can break even a correct lock, so it alone is blamed. A cut link cannot: it is a *mild* fault.
 * Mild faults are blamed only if no other fault explains the harm. Had the links still been cut, both would have harmed.
 */
import { z } from "zod";
import { renewalGapIn, tightestGap } from "../evidence/leases/renewal-gap.ts";
import { renewalIn } from "../evidence/leases/self-renewals.ts";
import { unloadedScripts } from "../evidence/lost-scripts.ts";
import { contains, touches } from "../evidence/reachability.ts";
import type { SpanMs } from "../evidence/moment.ts";
import type { CheckerId } from "../model/checker-name.ts";
import { splitsVote } from "../model/faults/fault.ts";
import { situationOf } from "../model/faults/situation-of.ts";
import { type Situation, SITUATIONS } from "../model/faults/situations.ts";
import type { EventOf } from "../model/history/event.ts";
import { eventsOf } from "../model/history/events-of.ts";
import { hasCalls, type History } from "../model/history/history.ts";
import { RENEWALS } from "../model/locks/renewal.ts";
import type { DataOf } from "../model/plan/plan-schema.ts";
import type { RunPlan } from "../model/plan/run-plan.ts";
import { type Evidence, EVIDENCE_MAX } from "./checker.ts";
import { checkActualOverlap } from "./exclusion/mutual-exclusion.ts";
import { type Incident, testedBy } from "./tested-situations.ts";
import { lateHolderIn } from "./late-holders.ts";
import { lastingFaults, relevantFaults } from "./relevant-faults.ts";
import type { CheckerResult, RunResult } from "./run-result.ts";
import { isForeignLock } from "../model/locks/libraries.ts";

const TWO_HOLDERS: readonly string[] = ["declared", "danger", "actual"] satisfies CheckerId[];

const count = z.int().min(0);

export const EXPOSURE = z.object({
  /** By situation. `expired` counts the faults during which the lab expired a key early, so that no lease ran out. */
  situations: z.record(
    z.string(),
    z.object({
      met: count,
      harmed: count,
      expired: count.exactOptional(),
      /** The same incidents as `harmed`, by their `HarmKind`. Absent up to 0.13.0. */
      harms: z.record(z.string(), count).exactOptional(),
    }),
  ),
  /** The runs in which two critical sections overlapped. */
  overlapCount: count,
  /** The runs in which a holder was late, by what had happened to it (late-holders.ts). */
  lateHolders: z.record(z.string(), count).exactOptional(),
  /** Set if the lock was seen to renew itself. */
  renewal: z.enum(RENEWALS).exactOptional(),
  /** The renewal that came closest to the expiry, without a fault. */
  renewalGap: z.object({ ttlMs: z.number(), intervalMs: z.number() }).exactOptional(),
  /** Set if a user's lock gave a fencing token with a grant. */
  hasTokens: z.literal(true).exactOptional(),
  /** The minimum and the maximum over all runs. */
  nodeCounts: z.tuple([count, count]),
  ttlsMs: z.tuple([z.number(), z.number()]),
});

export type Exposure = DataOf<typeof EXPOSURE>;

/**
 * How a fault took part in a violation:
 * - `alone`: it gave two holders, and no other fault explains that.
 * - A situation: that other fault gave two holders.
 * - `paused` or `cut-off`: a holder was late for this reason. `late`: for another reason, or an unknown one.
 * - `delay`: a call or a recovery was late.
 * - `outage`: an outage of another kind was active too, and may have done the harm.
 * - `other`: any other check failed.
 */
export type HarmKind = Situation | "alone" | "paused" | "cut-off" | "late" | "delay" | "outage" | "other";

type Counts = Exposure["situations"][string];

interface JudgedRun {
  readonly history: History;
  readonly plan: RunPlan | undefined;
  readonly checkers: readonly Pick<CheckerResult, "checker" | "verdict">[];
}

export function exposureOf(judged: JudgedRun): Exposure {
  const run = withOverlapVerdict(judged);
  const { header } = run.history;
  const situations = countSituations(run);
  const overlaps = overlappingWork(run);
  const late = overlaps.flatMap((overlap) => lateHolderIn(overlap, run.history) ?? []);
  const renewal = renewalIn(run.history);
  const renewalGap = renewal && renewalGapIn(run.history);
  return {
    situations,
    ...(late.length > 0 && { lateHolders: Object.fromEntries(late.map((why) => [why, 1])) }),
    ...(renewal && { renewal }),
    ...(renewalGap && { renewalGap }),
    ...(gaveTokens(run) && { hasTokens: true }),
    overlapCount: overlaps.length > 0 ? 1 : 0,
    nodeCounts: [header.nodes.length, header.nodes.length],
    ttlsMs: [header.ttlMs, header.ttlMs],
  };
}

function countSituations(run: JudgedRun): Exposure["situations"] {
  const { history, checkers } = run;
  const incidents = incidentsOf(run);
  const harms = harmsOf(run).map((harm) => ({ ...harm, blamed: blamedFor(harm, incidents, history) }));
  const isSaved = isDataSaved({ header: history.header, checkers });
  const spans = violationSpans(run, isSaved);
  const expiries = eventsOf(history, "fault-applied").filter(({ faultKind }) => faultKind === "expire-early");
  const situations: Record<string, Counts> = {};
  for (const incident of incidents) {
    const isBlamed = harms.some(({ blamed }) => blamed.includes(incident));
    // A harmless incident counts only as what it tested. An empty restart that freed no lock tested only a crash.
    const situation = isBlamed ? incident.situation : testedBy(incident, incidents, history);
    if (situation === undefined) continue;
    // Flushed scripts harm only a lock that does not send them again, whether or not any work overlaps.
    const isCause = situation === "lost-scripts" ? unloadedScripts(history).length > 0 : isBlamed && !isSaved;
    const active = incident.active ?? incident;
    const hasHarmed = isCause || spans.some((span) => isActiveIn(span, incident));
    const violations = { harms: isSaved ? [] : harms, spans, incidents };
    const kind = hasHarmed ? harmKindOf(incident, violations, history) : undefined;
    situations[situation] = addCounts(situations[situation], {
      met: 1,
      harmed: kind === undefined ? 0 : 1,
      ...(kind !== undefined && { harms: { [kind]: 1 } }),
      ...(expiries.some(({ atMs }) => contains(active, atMs)) && { expired: 1 }),
    });
  }
  return situations;
}

type BlamedHarm = Harm & { readonly blamed: readonly Incident[] };
type ViolationSpan = SpanMs & { readonly checker: string };

const LATENESS: readonly string[] = ["settling", "recovery", "progress"] satisfies CheckerId[];

interface Violations {
  readonly harms: readonly BlamedHarm[];
  readonly spans: readonly ViolationSpan[];
  readonly incidents: readonly Incident[];
}

const isActiveIn = (span: SpanMs, incident: Incident): boolean => touches(span, incident.active ?? incident);
/** A fault between a holder and its servers. */
const isOutage = ({ situation }: Incident): boolean => SITUATIONS[situation].stopsRenewal === true;

function harmKindOf(incident: Incident, { harms, spans, incidents }: Violations, history: History): HarmKind {
  const kinds = harms
    .filter(({ blamed, evidence }) => blamed.includes(incident) || isActiveIn(evidence, incident))
    .map((harm) => partIn(harm, incident, history));
  const [first] = kinds;
  if (first !== undefined) return kinds.includes("alone") ? "alone" : first;
  const own = spans.filter((span) => isActiveIn(span, incident));
  if (own.length === 0 || own.some(({ checker }) => !LATENESS.includes(checker))) return "other";
  const hasOtherOutage = (span: SpanMs): boolean =>
    incidents.some(
      (other) => other.situation !== incident.situation && isOutage(other) && isActiveIn(span, other),
    );
  return own.every(hasOtherOutage) ? "outage" : "delay";
}

function partIn({ blamed, evidence, defeated }: BlamedHarm, incident: Incident, history: History): HarmKind {
  const [strong] = blamed.filter((one) => !isMild(one));
  if (strong !== undefined) return blamed.includes(incident) ? "alone" : strong.situation;
  if (defeated !== "holder") return isOutage(incident) || !blamed.some(isOutage) ? "alone" : "outage";
  const why = lateHolderIn(evidence, history);
  if (why === "paused") return incident.situation === "short-pause" ? "alone" : why;
  return why === "cut-off" ? why : "late";
}

/** When the run was in violation. A full list of evidence may have dropped some, which could lie anywhere. */
function violationSpans({ checkers }: JudgedRun, isSaved: boolean): readonly ViolationSpan[] {
  return checkers.flatMap(({ checker, verdict }) => {
    if (verdict.kind !== "invalid" || (isSaved && TWO_HOLDERS.includes(checker))) return [];
    const spans = verdict.evidence.length < EVIDENCE_MAX ? verdict.evidence : [{ fromMs: 0, toMs: Infinity }];
    return spans.map(({ fromMs, toMs }) => ({ checker, fromMs, toMs }));
  });
}

function addCounts(left: Counts | undefined, right: Counts): Counts {
  if (left === undefined) return right;
  const expired = (left.expired ?? 0) + (right.expired ?? 0);
  return {
    met: left.met + right.met,
    harmed: left.harmed + right.harmed,
    ...(expired > 0 && { expired }),
    ...((left.harms ?? right.harms) && { harms: addByName(left.harms, right.harms) }),
  };
}

type ByName = Readonly<Record<string, number>>;

function addByName(left: ByName = {}, right: ByName = {}): ByName {
  const sum = { ...left };
  for (const [name, own] of Object.entries(right)) sum[name] = own + (sum[name] ?? 0);
  return sum;
}

export function addExposures(left: Exposure | undefined, right: Exposure | undefined): Exposure | undefined {
  if (left === undefined || right === undefined) return left ?? right;
  const situations = { ...left.situations };
  for (const [name, counts] of Object.entries(right.situations))
    situations[name] = addCounts(situations[name], counts);
  const range = (name: "nodeCounts" | "ttlsMs"): [number, number] => [
    Math.min(left[name][0], right[name][0]),
    Math.max(left[name][1], right[name][1]),
  ];
  const overlapCount = left.overlapCount + right.overlapCount;
  const lateHolders = addByName(left.lateHolders, right.lateHolders);
  // If the two differ, the kind that comes first in `RENEWALS` wins.
  const renewal = RENEWALS.find((kind) => kind === left.renewal || kind === right.renewal);
  const renewalGap = tightestGap([left.renewalGap, right.renewalGap]);
  return {
    situations,
    ...((left.lateHolders ?? right.lateHolders) && { lateHolders }),
    ...(renewal && { renewal }),
    ...(renewalGap && { renewalGap }),
    ...((left.hasTokens ?? right.hasTokens) && { hasTokens: true }),
    overlapCount,
    nodeCounts: range("nodeCounts"),
    ttlsMs: range("ttlsMs"),
  };
}

function gaveTokens({ history, plan }: JudgedRun): boolean {
  if (plan === undefined || !isForeignLock(plan.strategy)) return false;
  return eventsOf(history, "acquire-granted").some(({ fencingToken }) => fencingToken !== undefined);
}

/** `explore` does not fail on overlapping work, so it skips that checker. The counts need its verdict. */
function withOverlapVerdict(run: JudgedRun): JudgedRun {
  if (run.checkers.some(({ checker }) => checker === "actual")) return run;
  const actual = { checker: "actual", verdict: checkActualOverlap(run.history) } as const;
  return { ...run, checkers: [...run.checkers, actual] };
}

function incidentsOf(run: JudgedRun): readonly Incident[] {
  return [...faultIncidents(run), ...jobIncidents(run.history)];
}

type AppliedFault = EventOf<"fault-applied">;

function faultIncidents(run: JudgedRun): readonly Incident[] {
  const { history, plan } = run;
  // The test kit adds the faults that split a vote. They only prepare the test's own faults.
  const applied = eventsOf(history, "fault-applied").filter(({ fault }) => !splitsVote(fault, plan));
  const lasting = lastingFaults(plan);
  const relevant = relevantFaults(history, lasting);
  const healedMs = new Map(eventsOf(history, "fault-healed").map(({ fault, atMs }) => [fault, atMs]));
  const expiries = applied.filter(({ faultKind }) => faultKind === "expire-early");
  return applied.flatMap((event): readonly Incident[] => {
    const situation = situationGivenExpiries(event, expiries, run);
    if (situation === undefined) return [];
    const isMet = relevant.has(event.fault) || isAssumedMet(situation, history);
    if (!isMet) return [];
    const fault = plan?.faults.find(({ id }) => id === event.fault)?.fault;
    const span = spanOf(event);
    const toMs = healedMs.get(event.fault) ?? (lasting.has(event.fault) ? Infinity : span.toMs);
    const { nodes, workers } = event;
    return [{ situation, nodes, workers, fault, ...span, active: { ...span, toMs } }];
  });
}

const spanOf = ({ atMs, forMs }: AppliedFault): SpanMs => ({ fromMs: atMs, toMs: atMs + (forMs ?? 0) });

/** If the lab expires the key during a short pause, that pause outlasts the lease, and so counts as a long one. */
function situationGivenExpiries(
  event: AppliedFault,
  expiries: readonly AppliedFault[],
  { history, plan }: JudgedRun,
): Situation | undefined {
  const usual = situationOf(event, { header: history.header, plan });
  const { fromMs, toMs } = spanOf(event);
  const endsLease = expiries.some(({ atMs }) => fromMs <= atMs && atMs <= toMs);
  return usual === "short-pause" && endsLease ? "long-pause" : usual;
}

/** `chaos` runs a user's service, which reports its critical sections but not its calls to the lock. */
const isService = ({ header }: History): boolean => !hasCalls(header);

/**
 * A service passes only if each fault that the user chose hit a holder, and a summary lists situations only for a pass.
 * Short pauses are the exception, because `chaos` also makes some that nobody chose.
 */
function isAssumedMet(situation: Situation, history: History): boolean {
  return isService(history) && situation !== "short-pause";
}

function jobIncidents(history: History): readonly Incident[] {
  const failedJobs = eventsOf(history, "job").filter(({ step }) => step === "threw");
  return [
    ...failedJobs.map(({ atMs }) => ({ situation: "failed-job", fromMs: atMs, toMs: atMs }) as const),
    ...eventsOf(history, "job-threw-at-once").map(
      ({ atMs }) => ({ situation: "sudden-throw", fromMs: atMs, toMs: atMs }) as const,
    ),
  ];
}

function checkerEvidence({ checkers }: Pick<JudgedRun, "checkers">, name: CheckerId): readonly Evidence[] {
  const verdict = checkers.find(({ checker }) => checker === name)?.verdict;
  return verdict?.kind === "invalid" ? verdict.evidence : [];
}

const overlappingWork = (run: JudgedRun): readonly Evidence[] => checkerEvidence(run, "actual");
const staleWrites = (run: Pick<JudgedRun, "checkers">): readonly Evidence[] => checkerEvidence(run, "stale");

/** During a lease, a second client got the lock (`declared`), or could have got it (`danger`). */
function brokenLeases(run: JudgedRun): readonly Evidence[] {
  return [...checkerEvidence(run, "declared"), ...checkerEvidence(run, "danger")];
}

interface Harm {
  readonly evidence: Evidence;
  /** What failed: a `lease` lost its protection, or a `holder` worked beyond a sound lease. */
  readonly defeated: "holder" | "lease" | "unknown";
}

/** An overlap is no harm if fencing tokens or `--verify` show that the data is whole. */
export function isDataSaved(run: Pick<JudgedRun, "checkers"> & Pick<RunResult, "header">): boolean {
  const isVerified = run.checkers.some(
    ({ checker, verdict }) => checker === "service:verify" && verdict.kind === "valid",
  );
  return staleWrites(run).length === 0 && (run.header?.fencing === true || isVerified);
}

function harmsOf(run: JudgedRun): readonly Harm[] {
  const broken = brokenLeases(run);
  const consequences = [...overlappingWork(run), ...staleWrites(run)];
  const areLeasesProvenSound = hasCalls(run.history.header) && broken.length === 0;
  const defeated = areLeasesProvenSound ? "holder" : "unknown";
  return [
    ...broken.map((evidence): Harm => ({ evidence, defeated: "lease" })),
    ...consequences.map((evidence): Harm => ({ evidence, defeated })),
  ];
}

function blamedFor(harm: Harm, all: readonly Incident[], history: History): readonly Incident[] {
  // A service meets one fault after another, so only those during the cited holds can have done the harm.
  const candidates = isService(history) ? incidentsDuring(harm.evidence, all, history) : all;
  const suspects = candidates.filter((incident) => canCause(incident, harm));
  if (suspects.length === 0) return candidates.filter(isMild);
  const effective = suspects.filter((incident) => tookEffect(incident, all, history));
  return effective.length > 0 ? effective : suspects;
}

function incidentsDuring(
  evidence: Evidence,
  all: readonly Incident[],
  history: History,
): readonly Incident[] {
  const citedTimesMs = evidence.seqs.map((seq) => history.events[seq]?.atMs ?? Infinity);
  const fromMs = Math.min(evidence.fromMs, ...citedTimesMs);
  return all.filter((incident) => incident.fromMs <= evidence.toMs && fromMs <= incident.toMs);
}

const isMild = ({ situation }: Incident): boolean => SITUATIONS[situation].defeats === undefined;

function canCause(incident: Incident, { defeated }: Harm): boolean {
  if (defeated === "unknown") return !isMild(incident);
  return SITUATIONS[incident.situation].defeats === defeated;
}

/** Suppose that a node is flushed, and its clock also jumps by 1 ms. The jump expires no key, so it has no effect. */
function tookEffect(incident: Incident, all: readonly Incident[], history: History): boolean {
  if (SITUATIONS[incident.situation].defeats !== "lease") return true;
  return testedBy(incident, all, history) !== undefined;
}
