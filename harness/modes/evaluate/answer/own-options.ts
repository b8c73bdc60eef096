/** Answers the questions about the team's own lock and TTL. The HTML report bundles this file. */
import { countText } from "../../../model/number-text.ts";
import { answerOf, requestedCases } from "./answers.ts";
import { extraServersOf, OWN_LOCK } from "../candidates.ts";
import { cellOf, unsafeFaults } from "../pricing/cell.ts";
import { estimate } from "../pricing/costs.ts";
import type { Parameters } from "../evaluation.ts";
import type { FaultName } from "../fault-list.ts";
import { amountText, duration, faultsText, money } from "./phrases.ts";
import { needsRepair } from "../pricing/ranking.ts";
import { renewalMs } from "../trials/renewal.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { teamLease, teamStopMs } from "../pricing/team-lease.ts";

type Candidates = readonly CandidateResult[];

/** The share of a lease that the clients reserve for clock drift. */
const DRIFT_FACTOR = 0.01;

/** What the search for bugs found in the user's lock. It leads the answer, because a bug outweighs every figure. */
export function searchText(candidates: Candidates): readonly string[] {
  const own = candidates.find(({ name }) => name === OWN_LOCK);
  if (own === undefined) return [];
  const {
    bugs = [],
    schedules = 0,
    whyUndecided,
  } = own.search ?? { whyUndecided: "No search for bugs has run." };
  const [bug] = bugs;
  if (bug === undefined) {
    return whyUndecided === undefined
      ? [`A short search (${countText(schedules, "schedule")}) found no bug in your lock.`]
      : [
          `Your lock may have bugs that these trials miss: run \`redlock-lab explore\` on it. ${whyUndecided}`,
        ];
  }
  return [
    "Your lock has a bug, so fix or replace it first.",
    `In a short search, ${bug.cause}.`,
    `Fix: ${bug.fix}.`,
  ];
}

/** Compares the user's lock with the best other lock of each case. Empty without `--strategy` or `--exec`. */
export function switchingAnswer(candidates: Candidates, parameters: Parameters): readonly string[] {
  const own = candidates.find(({ name }) => name === OWN_LOCK);
  if (own === undefined) return [];
  if (own.notMeasured !== undefined) return [`Your lock was not measured: ${own.notMeasured}`];
  // A lock that needs too few votes keeps working without a majority. That is its bug, and no advantage.
  if (own.search?.bugs[0] !== undefined) return searchText(candidates);
  const others = candidates.filter((result) => result !== own);
  const choices = requestedCases(parameters).map((forCase) => answerOf(others, forCase, parameters).choice);
  const unsafe = unsafeFaults(own);
  const open = own.cells.filter(({ safety }) => safety === "undecided").map(({ fault }) => fault);
  const stuck = own.cells
    .filter(({ availability }) => availability?.recoveryMs === null)
    .map(({ fault }) => fault);
  const facts = [
    unsafe.length === 0 ? "had one holder in every trial" : `had two holders under ${faultsText(unsafe)}`,
    ...(stuck.length === 0 ? [] : [`did not resume after ${faultsText(stuck)}`]),
    ...(open.length === 0 ? [] : [`is undecided under ${faultsText(open)}`]),
  ];
  return [
    `Your lock (${countText(own.servers, "server")}) ${facts.join("; it ")}.`,
    ...others
      .filter(({ name }) => choices.includes(name))
      .map((other) => {
        const [gains, losses] = [advantages(other, own, parameters), advantages(own, other, parameters)];
        const gained = gains.length === 0 ? "nothing that was measured" : gains.join("; ");
        return `Switching to ${other.title} would gain ${gained}.${losses.length === 0 ? "" : ` It would give up ${losses.join("; ")}.`}`;
      }),
  ];
}

function advantages(
  better: CandidateResult,
  worse: CandidateResult,
  parameters: Parameters,
): readonly string[] {
  const under = (what: string, test: (fault: FaultName) => boolean): readonly string[] => {
    const faults = better.cells.map(({ fault }) => fault).filter(test);
    return faults.length === 0 ? [] : [`${what} ${faultsText(faults)}`];
  };
  const isSafe = (fault: FaultName): boolean =>
    cellOf(better, fault)?.safety === "held" && !unsafeFaults(better).includes(fault);
  const recoveryMs = (result: CandidateResult, fault: FaultName): number | null | undefined =>
    cellOf(result, fault)?.availability?.recoveryMs;
  const saved =
    (estimate(worse, parameters).totalCost ?? NaN) - (estimate(better, parameters).totalCost ?? NaN);
  const spared =
    extraServersOf(worse, parameters.alreadyRuns) - extraServersOf(better, parameters.alreadyRuns);
  return [
    ...under("safety under", (fault) => unsafeFaults(worse).includes(fault) && isSafe(fault)),
    ...under(
      "work during",
      (fault) => needsRepair(worse, fault) === true && needsRepair(better, fault) === false,
    ),
    ...under(
      "recovery after",
      (fault) => recoveryMs(worse, fault) === null && typeof recoveryMs(better, fault) === "number",
    ),
    ...(saved >= 1 ? [`a saving of ${money(amountText(saved), parameters)} a year`] : []),
    ...(Number.isNaN(saved) && spared > 0 ? [`a saving of ${countText(spared, "server")}`] : []),
  ];
}

/** The two sides of the TTL. The pause follows from the settings, and the wait from the trials. */
export function leaseText(candidates: Candidates, parameters: Parameters): readonly string[] {
  const { rttMs } = parameters;
  const { ttlMs, holdMs } = teamLease(parameters);
  const everyMs = renewalMs({ ttlMs, holdMs, rttMs });
  const pauseMs = (1 - DRIFT_FACTOR) * ttlMs - (everyMs || holdMs) - rttMs;
  const work = everyMs > 0 ? `, renewed every ${duration(everyMs)},` : ` with ${duration(holdMs)} of work`;
  const waitsMs = candidates
    .filter(({ system }) => system === "redis")
    .flatMap((result) => {
      const stop = cellOf(result, "holder-killed")?.availability;
      return stop === undefined ? [] : teamStopMs(result, { ...stop, fault: "holder-killed" }, parameters);
    });
  const wait =
    waitsMs.length === 0
      ? "the wait for a killed holder was not measured"
      : `a killed holder blocks others on Redis for up to ${duration(Math.max(...waitsMs))}`;
  return [`A TTL of ${duration(ttlMs)}${work} survives pauses of up to ${duration(pauseMs)}, and ${wait}.`];
}
