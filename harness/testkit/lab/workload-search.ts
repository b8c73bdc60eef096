/**
 * Runs the workloads of workload-variations.ts. Such an *added run* counts only for the checkers that it violates, because most
 * of them miss their fault, and would make a safe test inconclusive.
 *
 * The search is always simulated. A test on real servers then runs only the workload that it found.
 * If the servers do not reproduce that failure, the test is inconclusive.
 */
import { nextTurn } from "../../execution/infra/poll.ts";
import type { CheckerId } from "../../model/checker-name.ts";
import { isForeignLock } from "../../model/locks/libraries.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { ATTEMPTS_MAX } from "../../runner/attempts.ts";
import { unknown } from "../../verdict/checker.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { violationsOf } from "../../verdict/violations.ts";
import { bringsFaultsCloser } from "./fault-times.ts";
import { setsHold, setsStart } from "./long-holds.ts";
import type { Variation } from "./workload-variations.ts";
import { planVariation } from "./plan-variation.ts";
import { passesScreening, screeningPlan } from "./screening.ts";
import { splitVoteText } from "./split-vote.ts";
import { breaksExclusion, type Runs, type Workloads } from "./workloads.ts";

export interface AddedRun {
  readonly run: RunResult;
  /** The checkers for which it counts. */
  readonly checkers: readonly CheckerId[];
  /** Real servers did not confirm this simulated run, so those checkers are undecided. */
  readonly isUnconfirmed?: true;
}

export interface Found extends AddedRun {
  readonly variation: Variation;
}

/** The limits are counts, so that a seed gives the same verdict on every machine. */
const RUNS_MAX = 48;
const RUNS_PER_TIME = 8;
/** The search stops after this many events, or after as many as the usual runs had, if that is more. */
const EVENTS_MAX = 15_000;

const EXCLUSION: readonly CheckerId[] = ["declared", "danger"];
const HARMS: readonly CheckerId[] = [...EXCLUSION, "actual", "stale", "tokens"];

/**
 * The checkers that the run violates. A slow call or a leftover key counts only if it is rated as a bug, because the
 * lab's own choice of workload may cause the milder cases.
 */
const violatedIn = (run: RunResult): readonly CheckerId[] =>
  violationsOf(run)
    .filter(({ checker, evidence }) => HARMS.includes(checker) || evidence[0].severity === "bug")
    .map(({ checker }) => checker);

export async function addedRun(plan: RunPlan, parts: Workloads): Promise<AddedRun> {
  const run = await parts.run(plan, { needsTimelyFaults: false });
  const vote = splitVoteText(run);
  // If the test sets the length of the work, that work may rely on renewals. It does not stop when the lock is lost,
  // so it would overlap with a rival even under a correct lock.
  const excused = setsHold(parts.lease.options) && !breaksExclusion(run) ? ["actual", "stale"] : [];
  return {
    run: vote === undefined ? run : { ...run, notes: [vote, ...(run.notes ?? [])] },
    checkers: violatedIn(run).filter((checker) => !excused.includes(checker)),
  };
}

export async function searchWorkloads(
  variations: readonly Variation[],
  parts: Workloads,
  usual: Runs,
): Promise<{ readonly found: readonly Found[]; readonly triedCount: number }> {
  const { plan } = parts;
  const runsMax = Math.min(RUNS_MAX, RUNS_PER_TIME * (1 + new Set(variations.map(({ atMs }) => atMs)).size));
  const eventsMax = Math.max(
    EVENTS_MAX,
    usual.reduce((sum, { events }) => sum + events.length, 0),
  );
  const found: Found[] = [];
  let [triedCount, eventCount] = [0, 0];
  for (const variation of variations.slice(0, runsMax)) {
    if (eventCount > eventsMax) break;
    const added = await runVariation(variation, parts);
    if (added.checkers.length > 0 && !bringsFaultsCloser(added.run, usual, plan))
      found.push({ ...added, variation });
    triedCount += 1;
    eventCount += added.run.events.length;
    // The simulator blocks this thread, in which other tests may be timing real faults.
    await nextTurn();
  }
  return { found, triedCount };
}

async function runVariation(variation: Variation, parts: Workloads): Promise<AddedRun> {
  const plan = planVariation(variation, parts);
  const { first, followsRenewals } = variation;
  if (
    first !== undefined &&
    followsRenewals &&
    isForeignLock(plan.strategy) &&
    !setsStart(parts.lease.options)
  ) {
    const run = await parts.run(screeningPlan(plan, first), { needsTimelyFaults: false });
    if (passesScreening(run)) return { run, checkers: [] };
  }
  return await addedRun(plan, parts);
}

/**
 * Runs on real servers the worst workload that the simulator found, unless their usual runs have shown the same harm.
 * What they do not confirm stays undecided.
 */
export async function confirmOnServers(
  found: readonly Found[],
  parts: Workloads,
  usual: Runs,
): Promise<readonly AddedRun[]> {
  const confirmed: AddedRun[] = [];
  const newViolationsOf = ({ checkers }: AddedRun): readonly CheckerId[] => {
    const runs = [...usual, ...confirmed.map(({ run }) => run)];
    const known = [...runs.flatMap(violatedIn), ...(runs.some(breaksExclusion) ? EXCLUSION : [])];
    return checkers.filter((checker) => !known.includes(checker));
  };
  const isUnsafe = (one: AddedRun): boolean =>
    newViolationsOf(one).some((checker) => EXCLUSION.includes(checker));
  const ranked = found
    .filter((one) => newViolationsOf(one).length > 0)
    .sort((left, right) => newViolationsOf(right).length - newViolationsOf(left).length);
  const worst = ranked.find(isUnsafe) ?? ranked[0];
  if (worst === undefined) return [];
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
    const plan = planVariation(worst.variation, parts, attempt);
    if (parts.backend.whyNot(plan) === undefined) confirmed.push(await addedRun(plan, parts));
    // Only an unconfirmed violation of mutual exclusion is worth another attempt.
    if (!isUnsafe(worst)) break;
  }
  const open = ranked
    .filter((one) => newViolationsOf(one).length > 0)
    .map((one) => unconfirmed(one.run, newViolationsOf(one)));
  return [...confirmed.filter(({ checkers }) => checkers.length > 0), ...open];
}

function unconfirmed(run: RunResult, names: readonly CheckerId[]): AddedRun {
  const sentence = violationsOf(run).find(({ checker }) => names.includes(checker))?.evidence[0].sentence;
  const reason = `the simulator found a violation that the real servers did not reproduce. In the simulated run, ${sentence}. ${[splitVoteText(run) ?? [], "To see it fail"].flat().join(" ")}, use backend: "simulated"`;
  const checkers = run.checkers.map((one) =>
    one.verdict.kind === "invalid" ? { ...one, verdict: unknown(reason), met: false } : one,
  );
  return { run: { ...run, checkers, outcome: "inconclusive", reason }, checkers: names, isUnconfirmed: true };
}
