/** Turns a search into counterexamples. A user's lock gets one for each cause, and is probed for missing safeguards. */
import type { Searched } from "../searcher.ts";
import { type Counterexample, describeFailure } from "./counterexample.ts";
import { findsEveryCause, scheduleExposure, addTallies, finalTally, tallyOf } from "../explore-range.ts";
import { safeguardProbes } from "../schedules/safeguard-probes.ts";
import { allEnded } from "../../../execution/infra/async.ts";
import { historyDigest } from "../../../model/history/digest.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { isAtLeast } from "../../../model/severity.ts";
import { withoutSymptoms, worstFirst } from "../../../verdict/causes/cause.ts";
import { addExposures, type Exposure } from "../../../verdict/exposure.ts";
import { violationsOf } from "../../../verdict/violations.ts";
import {
  type ExploreParameters,
  type ExploreReport,
  type Found,
  rankFindings,
  consequencesInSearch,
} from "../output/explore-report.ts";
import { type SavePlace, saveCounterexample } from "./save-counterexample.ts";
import { withoutAbsent } from "../../../model/without-absent.ts";
import { type CheckedSchedule, checkHistory, failingOn } from "../check-schedule.ts";
import { type TriedRun, faultExperiments } from "../fault-experiments.ts";
import { faultTrials } from "../schedules/fault-trials.ts";
import { minorityTrials } from "../schedules/minority-trials.ts";
import { isTestOf } from "../../../model/faults/fault.ts";
import { worstMinorities } from "../../../report/summary/minorities.ts";
import { failuresIn, minorityOutcomeOf } from "../../../verdict/redis/minority-down.ts";
import { runFolder } from "../../../verdict/run-result.ts";

interface Finished extends Searched {
  readonly question: ExploreParameters;
  /** The lock crashed in this plan while it was measured. */
  readonly crashedPlan: RunPlan | undefined;
  /** Whether to probe for missing safeguards. */
  readonly probes: boolean;
  /** Neither Ctrl-C nor the time limit has stopped the search. */
  readonly isComplete: boolean;
}

type Show = Omit<SavePlace, "index">;

type Shown = Pick<
  ExploreReport,
  "found" | "findings" | "accepted" | "safeguards" | "probed" | "experiments" | "minorities"
>;

/** A search goes on to its trials, and one of them may still fail it. Those for the table of faults need a pass. */
export async function showFindings(finished: Finished, show: Show): Promise<Shown> {
  const { question, tally, isComplete } = finished;
  const isClean = tally.failedIndex === undefined && isComplete;
  const seeksMore = tally.failedIndex === undefined || findsEveryCause(question);
  const withMinority = seeksMore ? await minorityRunsOf(finished) : [];
  const tried = await runTrials(isClean ? trialsOfPass(finished) : [], finished);
  const trials = tried.filter((checked) => !blamesClientClock(checked, question));
  // Whatever else these trials show, a search that has failed has most likely shown already.
  const telling = withMinority.filter((checked) => isClean || failuresIn(checked).length > 0);
  const searched = withFailedTrials(finished, [...trials, ...telling]);
  const { probes, accepted: probed = [], ...failures } = await showFailures(searched, show);
  const accepted = [...(await shrinkAccepted(searched, show)), ...probed];
  const shown = { ...failures, ...(accepted.length > 0 && { accepted }) };
  if (!isClean || shown.found !== null) return shown;

  const undisturbed = withMinority.filter(({ isVacuous }) => !isVacuous);
  const runs = [...probes, ...[...trials, ...undisturbed].map((checked) => ({ checked }))];
  const minorities = worstMinorities(undisturbed.flatMap((checked) => minorityOutcomeOf(checked) ?? []));
  return {
    ...shown,
    ...(minorities.length > 0 && { minorities }),
    experiments: await faultExperiments(runs, { ...searched, show }),
  };
}

async function minorityRunsOf(finished: Finished): Promise<readonly CheckedSchedule[]> {
  const { minorityRuns, isComplete, question } = finished;
  return minorityRuns ?? (await runTrials(isComplete ? minorityTrials(question) : [], finished));
}

function trialsOfPass({ question, crashedPlan }: Finished): readonly RunPlan[] {
  const plans = question.backend === undefined ? faultTrials(question) : [];
  return crashedPlan === undefined ? plans : [...plans, crashedPlan];
}

/** A lock may trust its clients' clocks, unless a missing safeguard is a finding. So such a trial must not fail the search. */
function blamesClientClock(
  { history, plan }: CheckedSchedule,
  { failOn = "bug" }: ExploreParameters,
): boolean {
  const hasJump = plan.faults.some(({ fault }) => fault.kind === "jump-worker-clock");
  return hasJump && failOn === "bug" && checkHistory(history, plan).finding !== undefined;
}

async function runTrials(
  plans: readonly RunPlan[],
  { probe }: Finished,
): Promise<readonly CheckedSchedule[]> {
  return (await allEnded(plans.map(probe))).filter((checked) => checked !== undefined);
}

/**
 * A trial counts as one more schedule if it keeps to `--faults-max`, and fails by the search's standard or is the first to
 * show an accepted cause.
 */
function withFailedTrials(searched: Finished, trials: readonly CheckedSchedule[]): Finished {
  const { question, tally, planOf, shrink } = searched;
  const showsNewCause = ({ evaluation: { accepted = [] } }: CheckedSchedule): boolean =>
    accepted.some((code) => tally.accepted?.[code] === undefined);
  const failed = trials
    .filter(
      (one) => (one.finding !== undefined || showsNewCause(one)) && keepsToFaultsMax(one.plan, question),
    )
    .map(({ history, plan }) => checkHistory(history, plan, question))
    .filter((one) => (one.finding === undefined ? showsNewCause(one) : one.finding.kind !== "unchecked"));
  if (failed.length === 0) return searched;
  const tallies = failed.map((checked, place) => tallyOf(question.schedules + place, checked, question));
  return {
    ...searched,
    tally: finalTally(tallies.reduce(addTallies, tally)),
    planOf: (index, code) => failed[index - question.schedules]?.plan ?? planOf(index, code),
    shrink: async (plan, index, code) => {
      const trial = failed[index - question.schedules];
      if (trial === undefined || question.backend === undefined) return await shrink(plan, index, code);
      // On real servers, a trial is not worth the time that shrinking takes.
      const checked = failingOn(trial, code);
      return (
        checked.finding &&
        describeFailure({ plan, checked, triesCount: 0 }, checked.finding, { ...question, code })
      );
    },
  };
}

/** `minorityTrials` keeps to the limit by itself. The witnesses of such a trial add faults, but only to explain it. */
function keepsToFaultsMax(plan: RunPlan, { faultsMax }: ExploreParameters): boolean {
  return isTestOf("minority", plan) || plan.faults.length <= faultsMax;
}

async function showFailures(
  searched: Finished,
  show: Show,
): Promise<Shown & { readonly probes: readonly TriedRun[] }> {
  const {
    question,
    tally: { failedIndex: index },
  } = searched;
  if (!findsEveryCause(question)) {
    if (index === undefined) return { found: null, probes: [] };
    return { found: saveCounterexample(await shrunk(searched, { index }), { ...show, index }), probes: [] };
  }
  const { failOn, accept = [] } = question;
  const found = await shrinkEach(searched, show);
  const { missing = [], probes = [] } = searched.probes ? await probeSafeguards(searched, show) : {};
  const exposure = probes
    .map(({ checked }) => scheduleExposure(checked))
    .reduce<Exposure | undefined>(addExposures, undefined);
  const known = [...found.map(({ cause }) => cause?.code), ...Object.keys(searched.tally.accepted ?? {})];
  const probed = missing.filter(({ cause }) => !known.includes(cause?.code));
  const fails = ({ cause }: Found): boolean =>
    failOn !== undefined && isAtLeast(cause?.severity ?? "bug", failOn);
  const isAccepted = ({ cause }: Found): boolean => accept.includes(cause?.code ?? "");
  const findings = rankFindings([...found, ...probed.filter((one) => fails(one) && !isAccepted(one))]);
  const accepted = probed.filter((one) => fails(one) && isAccepted(one));
  const safeguards = probed.filter((one) => !fails(one));
  return {
    found: findings[0] ?? null,
    findings,
    accepted,
    safeguards,
    probes,
    ...(exposure && { probed: exposure }),
  };
}

/** Each cause after the first gets a folder with its code as the variant. */
async function shrinkEach(searched: Searched, show: Show): Promise<readonly Found[]> {
  const sightings = Object.entries(searched.tally.causes ?? {}).map(([code, sighting]) => ({
    code,
    ...sighting,
  }));
  const ordered = worstFirst(withoutSymptoms(sightings.sort((left, right) => left.index - right.index)));
  const examples: (Counterexample & { readonly index: number })[] = [];
  for (const { code, index } of ordered)
    examples.push({
      index,
      ...(await shrunk(searched, { index, code, ...(examples.length > 0 && { variant: code }) })),
    });
  const consequences = consequencesInSearch(
    examples.map(({ finding: { kind }, cause }) => withoutAbsent({ kind, cause })),
  );
  return examples.map(({ index, ...example }, place) =>
    saveCounterexample(example, { ...show, index, consequences, hasOwnVariant: place > 0 }),
  );
}

/** An accepted cause gets a counterexample too, so that a report can show it. */
async function shrinkAccepted(searched: Searched, show: Show): Promise<readonly Found[]> {
  const accepted: Found[] = [];
  for (const [code, index] of Object.entries(searched.tally.accepted ?? {}).sort()) {
    const example = await shrunk(searched, { index, code, variant: `accepted-${code}` });
    accepted.push(saveCounterexample(example, { ...show, index, hasOwnVariant: true }));
  }
  return accepted;
}

async function shrunk(
  { planOf, shrink }: Searched,
  { index, code, variant }: { readonly index: number; readonly code?: string; readonly variant?: string },
): Promise<Counterexample> {
  const plan = planOf(index, code);
  const counterexample =
    plan && (await shrink(variant === undefined ? plan : { ...plan, variant }, index, code));
  if (counterexample === undefined) throw new Error(`schedule ${index} failed once but passed when repeated`);
  return counterexample;
}

async function probeSafeguards(
  { question, probe }: Finished,
  show: Show,
): Promise<{ readonly missing: readonly Found[]; readonly probes: readonly TriedRun[] }> {
  const found: Found[] = [];
  const probes = await allEnded(
    safeguardProbes(question).map(async (one) => ({ ...one, checked: await probe(one.plan) })),
  );
  for (const [place, { plan, codes, evidence, checked }] of probes.entries()) {
    if (checked === undefined) continue;
    const seen = violationsOf(checked.evaluation).flatMap((violation) => violation.evidence);
    if (evidence !== undefined && !seen.some(({ code }) => code === evidence)) continue;
    for (const code of codes) {
      const failed = failingOn(checked, code);
      if (failed.finding === undefined || found.some(({ cause }) => cause?.code === code)) continue;
      const shown = describeFailure({ plan, checked: failed, triesCount: 0 }, failed.finding, {
        allow: [],
        failOn: "safeguard",
        accept: question.accept,
        code,
      });
      if (shown.cause?.severity !== "safeguard") continue;
      const again = question.backend === undefined ? await probe(plan) : undefined;
      const isDeterministic = again === undefined ? null : historyDigest(again.history) === shown.digest;
      found.push(
        saveCounterexample(
          { ...shown, isDeterministic },
          { ...show, index: question.schedules + place, hasOwnVariant: true },
        ),
      );
    }
  }
  const placeOf = ({ plan }: CheckedSchedule): Found | undefined =>
    found.find(({ folder }) => folder === runFolder({ ...plan, repetition: 1 }));
  return {
    missing: found,
    probes: probes.flatMap(({ checked }) => (checked ? { checked, place: placeOf(checked) } : [])),
  };
}
