/**
 * With `grantsMax: 1`, the workers of the short run have finished after 400 ms, so a fault at 2,600 ms never comes. The
 * long run for that time does test the fault. A test is judged by all its runs, so one run may leave out what another has.
 */
import type { CheckerName } from "../../model/checker-name.ts";
import { evaluateVerdicts } from "../../verdict/check-run.ts";
import { VALID } from "../../verdict/checker.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import { checkVacuity, missingEvents } from "../../verdict/vacuity.ts";
import { fixedTimeOf } from "./fault-times.ts";
import type { Runs } from "./workloads.ts";

/**
 * A run is inconclusive if its workers finished before a fault, or before they could recover from it. This makes those
 * verdicts valid if a long run has tested the fault or the recovery.
 * @param runs the short run first.
 */
export function withSharedCoverage(runs: Runs): Runs {
  const [short, ...long] = runs;
  const complete = long.filter((run) => verdictOf(run, "vacuity")?.kind === "valid");
  if (complete.length === 0) return runs;
  const hasRecovered = complete.some((run) => verdictOf(run, "recovery")?.kind === "valid");
  const covered = (run: RunResult): RunResult => {
    const withFaults = endedBeforeFault(run) ? withValid(run, "vacuity") : run;
    const isUntried = verdictOf(run, "recovery")?.kind === "unknown" && hasFinished(run);
    return hasRecovered && isUntried ? withValid(withFaults, "recovery") : withFaults;
  };
  return [covered(short), ...long.map(covered)];
}

const verdictOf = (
  { checkers }: RunResult,
  name: CheckerName,
): RunResult["checkers"][number]["verdict"] | undefined =>
  checkers.find(({ checker }) => checker === name)?.verdict;

const hasFinished = ({ events }: RunResult): boolean =>
  events.some((event) => event.kind === "story-ended" && event.cause === "done");

/** Whether the run's only gap is that its workers had finished before a fault with a fixed time. */
function endedBeforeFault(run: RunResult): boolean {
  const { plan, header, events } = run;
  const given = verdictOf(run, "vacuity");
  if (plan === undefined || header === undefined || given?.kind !== "unknown" || !hasFinished(run))
    return false;
  const history = { header, events };
  const isFixed = (id: string | undefined): boolean =>
    plan.faults.some((planned) => planned.id === id && fixedTimeOf(planned, plan.faults) !== undefined);
  const own = checkVacuity(history, plan.demands);
  const others = missingEvents(history, plan.demands).filter(({ fault }) => !isFixed(fault));
  // The lab may have replaced the checker's reason, for example because a fault came too late. That verdict must stay.
  const hasCheckerReason = own.kind === "unknown" && own.reason === given.reason;
  return hasCheckerReason && checkVacuity(history, { ...plan.demands, events: others }).kind === "valid";
}

function withValid(run: RunResult, name: CheckerName): RunResult {
  const expected = Object.fromEntries(run.checkers.map((one) => [one.checker, one.expected]));
  const verdicts = run.checkers.map((one) => (one.checker === name ? { ...one, verdict: VALID } : one));
  const evaluation = evaluateVerdicts(verdicts, expected);
  // If the outcome has a reason outside the checkers, such as a stalled process, keep that outcome.
  const isByCheckers = evaluateVerdicts(run.checkers, expected).reason === run.reason;
  return isByCheckers ? { ...run, ...evaluation } : { ...run, checkers: evaluation.checkers };
}
