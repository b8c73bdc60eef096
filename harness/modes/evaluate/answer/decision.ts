/**
 * The part of an evaluation that a team forwards: the answer, its table, and what could change it. The terminal, the
 * Markdown report, the README and the page all show this. The HTML report bundles this file.
 */
import { countText } from "../../../model/number-text.ts";
import { isRedlock, OWN_LOCK } from "../candidates.ts";
import type { Parameters } from "../evaluation.ts";
import { type Case, CASES } from "../pricing/assessment.ts";
import { breakEvensOf } from "../pricing/break-evens.ts";
import { compare, type Comparison, lockCaseOf } from "../pricing/comparison.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { alternativesOf } from "./alternatives.ts";
import { leftOut } from "./assumptions.ts";
import { breakEvenText, caveatsOf } from "./caveats.ts";
import { costRows, countedDamageText, operationRows, type Row } from "./figures.ts";
import { fiveServersText, isRedlockOnFive } from "./five-servers.ts";
import { type AnswerLine, lockText, needOf, openingOf } from "./opening.ts";
import { capital, faultsText } from "./phrases.ts";
import { type SafetyRow, safetyRows } from "./safety-rows.ts";
import { atFullPrice, redlockServersText, savingWithoutRedlock } from "./spare-servers.ts";
import { cheaperFallbackText, fallbackOf } from "./fallback.ts";

export interface Decision {
  readonly comparison: Comparison;
  /** What the search found in the user's lock. A bug comes before the answer. */
  readonly bug: { readonly text: string; readonly replay: string } | undefined;
  /** The question, and its verdict. */
  readonly headline: string;
  readonly lines: readonly AnswerLine[];
  readonly headings: readonly string[];
  /** The yearly costs. */
  readonly figures: readonly Row[];
  readonly operations: readonly Row[];
  readonly risks: readonly SafetyRow[];
  /** Empty if there is none. */
  readonly breakEven: string;
  readonly caveats: readonly string[];
}

export const QUESTION = "Is Redlock worth five servers?";
export const RISKS_HEADING = "Two holders after";
export const UPKEEP = "A server's price should include the work of upgrading and watching it.";

export const CONDITIONS: Readonly<Record<Case, string>> = {
  transactional: "If all effects are in one database",
  fenceable: "If the resource can check a token",
  neither: "If the resource cannot check a token (an email, a payment API)",
  efficiency: "If a duplicate only wastes work",
};

export function decisionOf(candidates: readonly CandidateResult[], parameters: Parameters): Decision {
  const locks = compare(candidates, lockCaseOf(parameters), parameters);
  const fallback = fallbackOf(locks);
  const columns = locks.options.filter(
    (lock) => locks.columns.includes(lock) || lock.name === fallback?.choice?.name,
  );
  const comparison = { ...locks, columns };
  const own = candidates.find(({ name }) => name === OWN_LOCK);
  const replay = own?.search?.bugs[0]?.replay;
  const need = needOf(parameters);
  const nearest = breakEvensOf("costPerMinuteDown", comparison).slice(0, 1);
  const fiveServers = fiveServersText(fallback?.choice?.name === "redlock-3" ? fallback : locks);
  return {
    comparison,
    bug: own && replay !== undefined ? { text: searchText(own), replay } : undefined,
    headline: `${QUESTION} ${verdictOf(locks)}`,
    lines: openingOf(locks, need),
    headings: columns.map(({ title }) => capital(title)),
    figures: costRows(comparison),
    operations: operationRows(comparison),
    risks: safetyRows(comparison, candidates),
    breakEven: [...nearest.map((one) => breakEvenText(one, comparison)), ...fiveServers].join(" "),
    caveats: [
      ...countedDamageText(comparison),
      ...(own && replay === undefined ? [searchText(own)] : []),
      ...(need === "transactional"
        ? []
        : [...cheaperFallbackText(locks), ...alternativesOf(comparison, candidates)]),
      ...redlockServersText(comparison),
      ...caveatsOf(comparison),
      ...otherCaseTexts(comparison),
      ...leftOut(parameters),
    ],
  };
}

/** Answers "Is Redlock worth five servers?". */
export function verdictOf(locks: Comparison): string {
  const { choice, columns, parameters, isOpen } = locks;
  if (parameters.resource === "transactional") return "No: one database needs no separate lock.";
  if (!columns.some(isRedlockOnFive)) return "Not measured: add redlock-5 to --candidates.";
  if (choice === undefined) return "Undecided.";
  if (isOpen || (isRedlockOnFive(choice) && atFullPrice(locks).isOpen))
    return "It depends on a number that is missing.";
  if (isRedlockOnFive(choice) && savingWithoutRedlock(locks) !== undefined)
    return "No, unless your servers have another use.";
  const { fault } = columns.find(isRedlockOnFive)?.perYear.assumed ?? {};
  if (fault !== undefined) return `Not measured under ${faultsText([fault])}.`;
  if (!isRedlockOnFive(choice))
    return isRedlock(choice.name) ? "No: three servers are enough." : "No, not with these numbers.";
  return columns.some(({ name }) => name === "redlock-3")
    ? "Yes, with these numbers."
    : "Not measured against three: add redlock-3 to --candidates.";
}

/** The cases that the user asked about. */
export function requestedCases({ purpose, resource }: Parameters): readonly Case[] {
  if (purpose === "efficiency") return ["efficiency"];
  return resource === undefined ? CASES : [resource];
}

/** The cases share a winner, unless only some of them rule out a column, such as a lock that fails open. */
function otherCaseTexts({ options, parameters, choice, forCase }: Comparison): readonly string[] {
  return requestedCases(parameters)
    .filter((other) => other !== forCase && other !== "transactional")
    .map((other) => compare(options, other, parameters))
    .filter((other) => other.choice?.name !== choice?.name)
    .map((other) => `${CONDITIONS[other.forCase]}: ${lockText(other)}`);
}

/** What the search for bugs found in the user's lock. */
export function searchText({ search }: CandidateResult): string {
  const {
    bugs = [],
    schedules = 0,
    whyUndecided,
  } = search ?? { whyUndecided: "No search for bugs has run." };
  const [bug] = bugs;
  if (bug !== undefined)
    return `Your lock has a bug, so fix or replace it first. In a short search, ${bug.cause}. Fix: ${bug.fix}.`;
  return whyUndecided === undefined
    ? `A short search (${countText(schedules, "schedule")}) found no bug in your lock.`
    : `Your lock may have bugs that these trials miss: run \`redlock-lab explore\` on it. ${whyUndecided}`;
}
