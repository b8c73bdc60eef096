/**
 * Counts what a lock was *exposed* to: the situations that met a lock or a call, and those after which two clients
 * held it or the data was damaged. A summary rests on these counts. For example, S14 cuts some links and then restarts
 * a node empty, and two clients hold the lock:
 *
 *     cut-link        met 1   harmed 0
 *     empty-restart   met 1   harmed 1
 *
 * The restart can defeat a lease, so it alone is counted as harmful. If there is harm but no such fault, all
 * the milder faults are counted as harmful.
 */
import { z } from "zod";
import { renewalGapIn, tightestGap } from "../evidence/leases/renewal-gap.ts";
import { renewalIn } from "../evidence/leases/self-renewals.ts";
import { unloadedScripts } from "../evidence/lost-scripts.ts";
import type { CheckerId } from "../model/checker-name.ts";
import { splitsVote } from "../model/faults/fault.ts";
import { situationOf, SITUATIONS } from "../model/faults/situations.ts";
import type { EventOf } from "../model/history/event.ts";
import { eventsOf } from "../model/history/events-of.ts";
import { hasCalls, type History } from "../model/history/history.ts";
import { RENEWALS } from "../model/locks/renewal.ts";
import type { DataOf } from "../model/plan/plan-schema.ts";
import type { RunPlan } from "../model/plan/run-plan.ts";
import type { Evidence } from "./checker.ts";
import { checkActualOverlap } from "./exclusion/mutual-exclusion.ts";
import { type Incident, testedBy } from "./tested-situations.ts";
import { lateHolderIn } from "./late-holders.ts";
import { lastingFaults, relevantFaults } from "./relevant-faults.ts";
import type { CheckerResult, RunResult } from "./run-result.ts";
import { isForeignLock } from "../model/locks/libraries.ts";

const count = z.int().min(0);

export const EXPOSURE = z.object({
  /** By situation. */
  situations: z.record(z.string(), z.object({ met: count, harmed: count })),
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

interface JudgedRun {
  readonly history: History;
  readonly plan: RunPlan | undefined;
  readonly checkers: readonly Pick<CheckerResult, "checker" | "verdict">[];
}

export function exposureOf(judged: JudgedRun): Exposure {
  const run = withOverlaps(judged);
  const { header } = run.history;
  const incidents = incidentsOf(run);
  const blamed = new Set(harmsOf(run).flatMap((harm) => blamedFor(harm, incidents, run.history)));
  const isSaved = isDataSaved({ header, checkers: run.checkers });
  const situations: Record<string, { met: number; harmed: number }> = {};
  for (const incident of incidents) {
    const situation = blamed.has(incident) ? incident.situation : testedBy(incident, incidents, run.history);
    if (situation === undefined) continue;
    const counts = (situations[situation] ??= { met: 0, harmed: 0 });
    counts.met += 1;
    // Flushed scripts harm only a lock that does not send them again, whether or not any work overlaps.
    const isHarmed =
      situation === "lost-scripts"
        ? unloadedScripts(run.history).length > 0
        : blamed.has(incident) && !isSaved;
    if (isHarmed) counts.harmed += 1;
  }
  const late = checkerEvidence(run, "actual").flatMap((overlap) => lateHolderIn(overlap, run.history) ?? []);
  const renewal = renewalIn(run.history);
  const renewalGap = renewal && renewalGapIn(run.history);
  return {
    situations,
    ...(late.length > 0 && { lateHolders: Object.fromEntries(late.map((why) => [why, 1])) }),
    ...(renewal && { renewal }),
    ...(renewalGap && { renewalGap }),
    ...(gaveTokens(run) && { hasTokens: true }),
    overlapCount: checkerEvidence(run, "actual").length > 0 ? 1 : 0,
    nodeCounts: [header.nodes.length, header.nodes.length],
    ttlsMs: [header.ttlMs, header.ttlMs],
  };
}

export function addExposures(left: Exposure | undefined, right: Exposure | undefined): Exposure | undefined {
  if (left === undefined || right === undefined) return left ?? right;
  const situations = { ...left.situations };
  for (const [name, { met, harmed }] of Object.entries(right.situations)) {
    const before = situations[name];
    situations[name] = { met: met + (before?.met ?? 0), harmed: harmed + (before?.harmed ?? 0) };
  }
  const range = (name: "nodeCounts" | "ttlsMs"): [number, number] => [
    Math.min(left[name][0], right[name][0]),
    Math.max(left[name][1], right[name][1]),
  ];
  const overlapCount = left.overlapCount + right.overlapCount;
  const lateHolders = { ...left.lateHolders };
  for (const [why, runCount] of Object.entries(right.lateHolders ?? {}))
    lateHolders[why] = runCount + (lateHolders[why] ?? 0);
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

/** A search leaves out the checker of overlapping sections, because they cannot fail it. */
function withOverlaps(run: JudgedRun): JudgedRun {
  if (run.checkers.some(({ checker }) => checker === "actual")) return run;
  const actual = { checker: "actual", verdict: checkActualOverlap(run.history) } as const;
  return { ...run, checkers: [...run.checkers, actual] };
}

function incidentsOf({ history, plan }: JudgedRun): readonly Incident[] {
  const { header } = history;
  const applied = eventsOf(history, "fault-applied").filter(({ fault }) => !splitsVote(fault, plan));
  const relevant = relevantFaults(history, lastingFaults(plan));
  const expiries = applied.filter(({ faultKind }) => faultKind === "expire-early");
  const incidentOf = (event: EventOf<"fault-applied">): readonly Incident[] => {
    const usual = situationOf(event, { header, plan });
    const span = { fromMs: event.atMs, toMs: event.atMs + (event.forMs ?? 0) };
    const endsLease = expiries.some(({ atMs }) => span.fromMs <= atMs && atMs <= span.toMs);
    const situation = usual === "short-pause" && endsLease ? "long-pause" : usual;
    // `chaos` passes only if each chosen fault hit a holder, so its faults count. But it also makes short pauses that
    // nobody chose, and those count only if they met a lock or a call.
    const hasMet = relevant.has(event.fault) || (!hasCalls(header) && situation !== "short-pause");
    const { nodes, workers } = event;
    const fault = plan?.faults.find(({ id }) => id === event.fault)?.fault;
    return situation !== undefined && hasMet ? [{ situation, nodes, workers, fault, ...span }] : [];
  };
  const failedJobs = eventsOf(history, "job").filter(({ step }) => step === "threw");
  return [
    ...applied.flatMap(incidentOf),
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

interface Harm {
  readonly evidence: Evidence;
  /**
   * What failed: a `lease` lost its protection, or a `holder` worked beyond a sound lease. `undefined` if the evidence
   * does not show which.
   */
  readonly defeated: "holder" | "lease" | undefined;
}

/** An overlap is no harm if fencing tokens or `--verify` show that the data is whole. */
export function isDataSaved(run: Pick<JudgedRun, "checkers"> & Pick<RunResult, "header">): boolean {
  const isVerified = run.checkers.some(
    ({ checker, verdict }) => checker === "service:verify" && verdict.kind === "valid",
  );
  return checkerEvidence(run, "stale").length === 0 && (run.header?.fencing === true || isVerified);
}

function harmsOf(run: JudgedRun): readonly Harm[] {
  const { header } = run.history;
  const stale = checkerEvidence(run, "stale");
  const ofLeases = [...checkerEvidence(run, "declared"), ...checkerEvidence(run, "danger")];
  const defeated = hasCalls(header) && ofLeases.length === 0 ? "holder" : undefined;
  return [
    ...ofLeases.map((evidence) => ({ evidence, defeated: "lease" }) as const),
    ...[...checkerEvidence(run, "actual"), ...stale].map((evidence) => ({ evidence, defeated }) as const),
  ];
}

/** A service meets one fault after another, so only those during the cited holds can have done the harm. */
function blamedFor(
  { evidence, defeated }: Harm,
  all: readonly Incident[],
  history: History,
): readonly Incident[] {
  const fromMs = Math.min(
    evidence.fromMs,
    ...evidence.seqs.map((seq) => history.events[seq]?.atMs ?? Infinity),
  );
  const incidents = hasCalls(history.header)
    ? all
    : all.filter((one) => one.fromMs <= evidence.toMs && fromMs <= one.toMs);
  const suspects = incidents.filter(({ situation }) => {
    const { defeats } = SITUATIONS[situation];
    if (defeats === undefined) return false;
    return defeated === undefined || defeats === defeated;
  });
  // Suppose that a node is flushed, and its clock also jumps by 1 ms. The jump expired no key, so only the flush is
  // blamed.
  const effective = suspects.filter(
    (one) => SITUATIONS[one.situation].defeats !== "lease" || testedBy(one, all, history) !== undefined,
  );
  if (suspects.length > 0) return effective.length > 0 ? effective : suspects;
  return incidents.filter(({ situation }) => SITUATIONS[situation].defeats === undefined);
}
