/** Evaluates a run against a matcher's requirement and explains a failure. */
import { acceptHint } from "../../report/accepted-text.ts";
import { checkHistory, judgedAgain } from "../../modes/explore/check-schedule.ts";
import { scheduleRun } from "../schedule-run.ts";
import { findAbort } from "../../verdict/liveness/settling.ts";
import { explainCauses } from "../../modes/explore/shrinking/counterexample.ts";
import { UsageError } from "../../model/errors.ts";
import type { CheckerName } from "../../model/checker-name.ts";
import type { Expectation, Expectations } from "../../model/plan/scenario.ts";
import { explainRun } from "../../report/explain.ts";
import { findingsText, findingText } from "../../report/finding-text.ts";
import { failingCauses } from "../../verdict/findings.ts";
import { unexpectedViolations } from "../../verdict/violations.ts";
import type { CheckerResult, RunResult, Threshold, ThresholdResult } from "../../verdict/run-result.ts";
import { msText } from "../../report/text.ts";
import { checkThresholds } from "../../report/threshold.ts";
import { timelineText } from "../../report/timeline/timeline.ts";
import { checkRun, decisiveViolation, evaluateVerdicts } from "../../verdict/check-run.ts";
import type { History } from "../../model/history/history.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import { serviceJudgeOf } from "../cluster/service-verdict.ts";
import { withSharedCoverage } from "../lab/covered-runs.ts";
import { withoutHarmlessGrants } from "../lab/harmless-grants.ts";
import { addedRunsOf, isWorse, runsOf } from "../lab/lab.ts";
import { splitVoteText } from "../lab/split-vote.ts";
import { masked } from "../../model/secrets/mask.ts";

const NO_SHORT_RUN =
  "On real servers, generated faults meet only long holds, which make every rival wait. To measure times, pass workload: { workMs: 100 } to useLab.";

/** Required verdicts. Other checkers are ignored. */
export type RequiredVerdicts = Readonly<Partial<Record<CheckerName, Exclude<Expectation, "any">>>>;

export interface Requirement {
  /** Completes "Expected the run to", for example `keep mutual exclusion`. */
  readonly goal: string;
  readonly required: RequiredVerdicts;
  /** With `.not`. */
  readonly requiredIfNegated: RequiredVerdicts;
  /** The run counts only if workers contended for the lock. */
  readonly needsContention?: boolean;
  /** Must be met or, with `.not`, exceeded. */
  readonly limit?: Limit;
}

export interface Limit extends Threshold {
  /** The text before the measured time, for example `it took`. */
  readonly measured: string;
  /** Why a run may have nothing to measure. */
  readonly unmeasured: string;
  /** Describes a breach that the measured times cannot show. */
  readonly breachIn?: (history: History) => string | undefined;
  /** Says why times within the limit would prove nothing. */
  readonly gapIn?: (history: History, plan: RunPlan) => string | undefined;
  /** Sentences that follow the measured time. */
  readonly detailIn?: (history: History) => readonly string[];
}

export interface ExpectationResult {
  readonly isMet: boolean;
  /** The run, evaluated against the matcher's expectations. */
  readonly run: RunResult;
  /** The reason for a failure, as a clause that follows "but". */
  readonly reason: string;
  readonly thresholds?: readonly ThresholdResult[];
}

/** The runs that count for these checkers, without their harmless late grants, which only `toHaveNoBug` reports. */
export function exclusionRunsOf(verdict: RunResult, asked: readonly string[]): readonly RunResult[] {
  const added = addedRunsOf(verdict).filter(({ checkers }) => checkers.some((name) => asked.includes(name)));
  return [...added.map(({ run }) => run).reverse(), ...withSharedCoverage(runsOf(verdict))].map((run) => {
    const { header, events } = run;
    if (header === undefined) return run;
    const checkers = run.checkers.map((one) =>
      one.checker === "declared"
        ? { ...one, verdict: withoutHarmlessGrants(one.verdict, { header, events }) }
        : one,
    );
    return { ...run, checkers };
  });
}

export function evaluate(requirement: Requirement, verdict: RunResult, isNot: boolean): ExpectationResult {
  // A crash fails every matcher, whichever checkers its run was added for.
  const aborted = addedRunsOf(verdict).find(({ run }) => abortOf(run) !== undefined);
  if (aborted !== undefined) return evaluateRun(requirement, aborted.run, isNot);
  // A long hold makes its rivals wait, so a limit is measured with short holds.
  if (requirement.limit !== undefined) {
    const [short] = runsOf(verdict);
    if (short.hasLongHolds === true) throw new UsageError(NO_SHORT_RUN);
    return evaluateRun(requirement, short, isNot);
  }
  const required = isNot ? requirement.requiredIfNegated : requirement.required;
  const evaluations = exclusionRunsOf(verdict, Object.keys(required)).map((run) =>
    evaluateRun(requirement, run, isNot),
  );
  return decisive(evaluations, Object.values(required).includes("invalid"));
}

export function evaluateBugs(
  verdict: RunResult,
  isNot: boolean,
  accept?: readonly string[],
): ExpectationResult {
  const service = serviceJudgeOf(verdict)?.judge({ failOn: "bug", accept });
  if (service !== undefined) return bugsResultOf(service, isNot);
  const evaluations = withSharedCoverage(runsOf(verdict)).map((run) => evaluateBugsOfRun(run, isNot, accept));
  const added = addedRunsOf(verdict).flatMap(({ run, isUnconfirmed }): readonly ExpectationResult[] => {
    const evaluation = evaluateBugsOfRun(run, isNot, accept);
    if (decisiveViolation(evaluation.run.checkers) === undefined) return [];
    return [isUnconfirmed ? { isMet: false, run, reason: reasonOf(run) } : evaluation];
  });
  return decisive([...added, ...evaluations], isNot);
}

/** A service's history has no calls, so only the time of its next grant can show that it has recovered. */
export function evaluateRecovery(run: RunResult, isNot: boolean, withinMs: number): ExpectationResult {
  const recoveryMs = serviceJudgeOf(run)?.recoveryMs;
  if (recoveryMs === undefined)
    return { isMet: false, run, reason: "no fault has ended. Inject one, and heal it" };
  const vacuity = vacuityOf(run);
  if (recoveryMs < Infinity && vacuity?.kind === "unknown")
    return { isMet: false, run, reason: `the run is inconclusive: ${vacuity.reason}` };
  const reason =
    recoveryMs === Infinity ? "nobody acquired after the last fault" : `it took ${msText(recoveryMs)}`;
  return { isMet: (recoveryMs < Infinity && recoveryMs <= withinMs) !== isNot, run, reason };
}

/** One run is enough to show a violation, but a guarantee must hold in every run. Of equal runs, the last is shown. */
function decisive(evaluations: readonly ExpectationResult[], seeksViolation: boolean): ExpectationResult {
  const deciding = evaluations.filter(({ isMet }) => isMet === seeksViolation);
  return (deciding.length > 0 ? deciding : evaluations).reduce((worst, next) =>
    isWorse(worst.run, next.run) ? worst : next,
  );
}

function abortOf({ header, events }: RunResult): ReturnType<typeof findAbort> {
  return header && findAbort({ header, events });
}

/** An inconclusive or aborted run meets neither a requirement nor its negation. */
function evaluateRun(requirement: Requirement, run: RunResult, isNot: boolean): ExpectationResult {
  const history = run.header && { header: run.header, events: run.events };
  const abort = abortOf(run);
  if (abort !== undefined) return { isMet: false, run, reason: abort.sentence };
  const required = isNot ? requirement.requiredIfNegated : requirement.required;
  const verdicts =
    requirement.needsContention === true && run.service === undefined
      ? run.checkers.map(requiringContention(run))
      : run.checkers;
  const checked = { ...run, ...evaluateVerdicts(verdicts, expectationsOf(required, run)) };
  const isMatched = checked.outcome === "matched";
  const { limit } = requirement;
  if (limit === undefined) return { isMet: isMatched, run: checked, reason: reasonOf(checked) };

  const breach = history && limit.breachIn?.(history);
  if (breach !== undefined) return { isMet: isNot, run: checked, reason: breach };
  const isShown = isMatched && Object.keys(required).length > 0;
  const thresholds = checkThresholds([{ name: limit.name, limitMs: limit.limitMs }], [run]);
  const [result] = thresholds;
  const isMet = isNot ? isShown || result?.outcome === "breached" : isMatched && result?.outcome === "kept";
  const measuredMs = result?.worst?.measuredMs;
  const gap = history && run.plan && limit.gapIn?.(history, run.plan);
  if (gap !== undefined && result?.outcome !== "breached")
    return { isMet: false, run: checked, reason: `the run is inconclusive: ${gap}` };
  const details = (history && limit.detailIn?.(history)) ?? [];
  const measurement =
    measuredMs === undefined
      ? limit.unmeasured
      : [`${limit.measured} ${msText(measuredMs)}`, ...details].join(". ");
  return { isMet, run: checked, reason: isMatched || isNot ? measurement : reasonOf(checked), thresholds };
}

/** `judge` has held a generated schedule to the standard of `explore`. A lab's run is checked again, for bugs alone. */
function evaluateBugsOfRun(
  given: RunResult,
  isNot: boolean,
  accept: readonly string[] | undefined,
): ExpectationResult {
  const { plan, header, events } = given;
  const isJudged = header === undefined || plan?.promises !== undefined;
  const vacuity = vacuityOf(given);
  // Another run of the test may have settled whether the lock recovers.
  const recovery = given.checkers.find(({ checker }) => checker === "recovery")?.verdict;
  const observed = { ...(vacuity && { vacuity }), ...(recovery?.kind === "valid" && { recovery }) };
  const run = isJudged
    ? withAccepted(given, accept)
    : {
        ...given,
        ...checkRun({ history: { header, events }, plan, failOn: "bug", accept, observed }),
      };
  return bugsResultOf(run, isNot);
}

function bugsResultOf(run: RunResult, isNot: boolean): ExpectationResult {
  const isMet = isNot ? decisiveViolation(run.checkers) !== undefined : run.outcome === "matched";
  return { isMet, run, reason: run.outcome === "matched" ? "no bug was found" : reasonOf(run) };
}

function withAccepted(run: RunResult, accept: readonly string[] | undefined): RunResult {
  const { plan, header, events } = run;
  if (accept === undefined || plan === undefined || header === undefined || run.outcome === "matched")
    return run;
  const history = { header, events };
  // Only a simulated run can be repeated here, with the rival that a lead may need.
  const checked =
    header.backend === "simulated"
      ? judgedAgain({ plan, history }, { accept })
      : checkHistory(history, plan, { accept });
  return scheduleRun(checked);
}

/** Rechecks coverage, because the plan of a single-worker lab does not require contention. */
function requiringContention({ plan, header, events }: RunResult): (result: CheckerResult) => CheckerResult {
  return (result) => {
    const isCovered = result.checker === "vacuity" && result.verdict.kind === "valid";
    if (!isCovered || plan === undefined || header === undefined) return result;
    const { checkers } = checkRun({
      history: { header, events },
      demands: { contention: true, events: [] },
    });
    return checkers.find(({ checker }) => checker === "vacuity") ?? result;
  };
}

function vacuityOf({ checkers }: RunResult): CheckerResult["verdict"] | undefined {
  return checkers.find(({ checker }) => checker === "vacuity")?.verdict;
}

function reasonOf(run: RunResult): string {
  switch (run.outcome) {
    case "violated":
    case "late":
      return explainRun(run) ?? run.reason;
    case "not-reproduced": {
      const vacuity = vacuityOf(run);
      if (vacuity?.kind === "unknown") return `the run is inconclusive: ${vacuity.reason}`;
      return "no violation of that kind was found";
    }
    default:
      return `the run is inconclusive: ${run.reason}`;
  }
}

function expectationsOf(required: RequiredVerdicts, { checkers }: RunResult): Expectations {
  return { ...Object.fromEntries(checkers.map(({ checker }) => [checker, "any"])), ...required };
}

/**
 * Whether `replay` fails this run for the matcher's reason. It finds violations, but knows nothing of a matcher's limit.
 * It holds a generated schedule to the lock's promises, whatever the matcher asked.
 */
export function failsOnReplay({ checkers, plan, header, events, accept, service }: RunResult): boolean {
  const checker = decisiveViolation(checkers)?.checker;
  if (checker === undefined || header === undefined || service !== undefined) return false;
  if (plan?.promises === undefined) return true;
  return unexpectedViolations(checkRun({ history: { header, events }, plan, accept })).some(
    (violation) => violation.checker === checker,
  );
}

const matcherOption = (code: string): string => `toHaveNoBug({ accept: ["${code}"] })`;

const CAUSES_MAX = 12;
const LEASE_CHECKERS: readonly CheckerName[] = ["declared", "danger"];

/**
 * Builds the failure message: expectation, causes, timeline and replay command.
 * @param goal completes "Expected the run", for example `to recover`.
 * @param replay the replay command, or the reason why the run was not saved.
 */
export function failureText(goal: string, { run, reason }: ExpectationResult, replay: string): string {
  const parts = [
    asSentence(`Expected the run ${goal}, but ${reason}`),
    splitVoteText(run) ?? "",
    causesText(run),
    findingsText(failingCauses(run), (one) => [...findingText(one), ...acceptHint(one, matcherOption)]).join(
      "\n",
    ),
    timelineText(run),
    run.service === undefined ? `Seed ${run.seed}, ${run.backend}. ${replay}` : replay,
  ];
  return masked(parts.filter((part) => part !== "").join("\n\n"));
}

/** Lists grants and key losses, which explain only lease violations. */
function causesText(run: RunResult): string {
  const { header, events } = run;
  const finding = unexpectedViolations(run).find(({ checker }) =>
    LEASE_CHECKERS.some((name) => name === checker),
  );
  if (header === undefined || finding === undefined) return "";
  // The last entry is the outcome, which the headline already states.
  const causes = explainCauses({ header, events }, { evidence: finding.evidence[0] }).slice(0, -1);
  return causes
    .slice(-CAUSES_MAX)
    .map((cause) => `- ${asSentence(cause)}`)
    .join("\n");
}

function asSentence(text: string): string {
  return text.endsWith(".") ? text : `${text}.`;
}
