/**
 * The part of an evaluation that a team forwards: the answer, its table, and what could change it. The terminal, the
 * Markdown report, the README and the page all show this. The HTML report bundles this file.
 */
import { countText } from "../../../model/number-text.ts";
import { isRedlock, OWN_LOCK } from "../candidates.ts";
import type { Parameters } from "../evaluation.ts";
import { type BreakEven, breakEvenOf, type UncertainPrice } from "../pricing/break-evens.ts";
import { choose, type Column, compare, type Comparison, lockCaseOf } from "../pricing/comparison.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { teamLease } from "../pricing/team-lease.ts";
import { notComparedText, readingText } from "../products.ts";
import { isPurchaseInDoubt, shortAdviceText } from "./advice.ts";
import { inputsOf, leftOut } from "./assumptions.ts";
import { type Ask, askInProfile, caveatsOf } from "./caveats.ts";
import { costRows, countedDamageText, operationRows, questionMarkText, type Row } from "./figures.ts";
import { fiveServersText, isRedlockOnFive, isRedlockOnThree } from "./five-servers.ts";
import { capital, duration, faultsText, money, sentence } from "./phrases.ts";
import { isPresent, needOf, type Plan, planOf } from "./plan.ts";
import { plannedComparison } from "./renewed-ttl.ts";
import { type SafetyRow, safetyRows } from "./safety-rows.ts";
import { transactionText, withTransaction } from "./transaction.ts";

export interface Decision {
  readonly comparison: Comparison;
  /** What the search found in the user's lock. A bug comes before the answer. */
  readonly bug: { readonly text: string; readonly replay: string } | undefined;
  /** The question, and its verdict. */
  readonly headline: string;
  /** Whether the verdict is a plain yes or no. */
  readonly isDecided: boolean;
  readonly plan: Plan;
  /** The advised column. Undefined if there is none. */
  readonly highlighted: Column | undefined;
  /** What the team said about itself, and how the lab read that. */
  readonly inputs: string;
  readonly headings: readonly string[];
  /** The yearly costs. */
  readonly figures: readonly Row[];
  readonly operations: readonly Row[];
  readonly risks: readonly SafetyRow[];
  /** Empty if there is none. */
  readonly breakEven: string;
  readonly caveats: readonly string[];
}

interface Verdict {
  readonly text: string;
  readonly isDecided: boolean;
}

interface PriceBreakEven extends BreakEven {
  readonly of: UncertainPrice;
}

const NO_SEPARATE_LOCK: Verdict = { text: "No: one database needs no separate lock.", isDecided: true };

export const QUESTION = "Is Redlock worth five servers?";
/** The label of each row below completes it, as in "Two holders after lost data". */
export const RISKS_HEADING = "Two holders after";
export const OPERATION_HEADING = "Operation and risks";
export const UPKEEP = "A server's price should include the work of upgrading and watching it.";

const PRICED = { costPerMinuteDown: "a minute down", costPerIncident: "a second holder" } as const;

export function decisionOf(
  candidates: readonly CandidateResult[],
  parameters: Parameters,
  ask: Ask = askInProfile,
): Decision {
  const given = compare(candidates, lockCaseOf(parameters), parameters);
  const needsLock = needOf(parameters) !== "transactional";
  const planned = needsLock ? plannedComparison(given, parameters) : given;
  const breakEvens = needsLock ? breakEvensOf(planned) : [];
  const shown = needsLock ? withNamedLocks(planned, breakEvens) : withTransaction(given, candidates);
  const ownLock = candidates.find(({ name }) => name === OWN_LOCK);
  const bug = ownLock && bugOf(ownLock);
  const { text: verdict, isDecided } = needsLock ? verdictOf(given, planned) : NO_SEPARATE_LOCK;
  return {
    comparison: shown,
    bug,
    headline: `${QUESTION} ${verdict}`,
    isDecided,
    plan: planOf(given, planned, ask),
    highlighted: needsLock || shown.choice?.design === "database" ? shown.choice : undefined,
    inputs: [...inputsOf(parameters), ...readingText(parameters), ...notComparedText(parameters)].join(" "),
    headings: shown.columns.map((lock) => capital(lock.title) + (isPresent(lock) ? " (today)" : "")),
    figures: costRows(shown),
    operations: operationRows(shown),
    risks: safetyRows(shown, candidates),
    breakEven: needsLock ? breakEvenTexts(shown, breakEvens).join(" ") : "",
    caveats: [
      ...transactionText(shown, candidates),
      ...hostedText(shown),
      ...(planned === given ? [] : [`The table is for the plan's TTL of ${ttlText(planned)}.`]),
      ...(needsLock && shown.isOpen ? [] : questionMarkText(shown)),
      ...countedDamageText(shown, needsLock),
      ...(ownLock && bug === undefined ? [searchText(ownLock)] : []),
      ...caveatsOf(shown, ask),
      ...leftOut(parameters),
    ],
  };
}

const ttlText = ({ parameters }: Comparison): string => duration(teamLease(parameters).ttlMs);

function hostedText({ columns, parameters }: Comparison): readonly string[] {
  const hasHosted = columns.some(({ isManaged }) => isManaged === true) || readingText(parameters).length > 0;
  return hasHosted ? ["We tested no hosted service."] : [];
}

/** Each lock that wins at another price gets a column, which shows its own risks. */
function withNamedLocks(planned: Comparison, breakEvens: readonly PriceBreakEven[]): Comparison {
  const names = breakEvens.map(({ choice }) => choice.name);
  const isShown = (lock: Column): boolean => planned.columns.includes(lock) || names.includes(lock.name);
  return { ...planned, columns: planned.options.filter(isShown) };
}

function bugOf(ownLock: CandidateResult): Decision["bug"] {
  const replay = ownLock.search?.bugs[0]?.replay;
  return replay === undefined ? undefined : { text: searchText(ownLock), replay };
}

function breakEvensOf(planned: Comparison): readonly PriceBreakEven[] {
  const prices = (planned.parameters.costPerIncident ?? 0) > 0 ? ["costPerIncident" as const] : [];
  return ["costPerMinuteDown" as const, ...prices].flatMap((of) => {
    const breakEven = breakEvenOf(of, planned);
    return breakEven === undefined ? [] : { ...breakEven, of };
  });
}

function breakEvenTexts(shown: Comparison, breakEvens: readonly PriceBreakEven[]): readonly string[] {
  const nearest = breakEvens.map(({ of, choice, side, price }) =>
    sentence(`${choice.title} wins if ${PRICED[of]} costs ${side} ${money(price, shown.parameters)}`),
  );
  // Five servers are weighed against three wherever three are named, even if they win only at another price.
  const redlocks = choose({ ...shown, options: shown.options.filter(({ name }) => isRedlock(name)) });
  const namesThree = breakEvens.some(({ choice }) => isRedlockOnThree(choice));
  return [...nearest, ...fiveServersText(namesThree ? redlocks : shown)];
}

/** Answers "Is Redlock worth five servers?", and names the plan's lock. */
function verdictOf(given: Comparison, planned: Comparison): Verdict {
  const { choice, columns, parameters } = planned;
  if (!columns.some(isRedlockOnFive))
    return { text: `Not measured: ${absenceText("redlock-5", parameters)}.`, isDecided: false };
  if (choice === undefined) return { text: "Undecided.", isDecided: false };
  const advice =
    shortAdviceText(choice, parameters) + (planned === given ? "" : `, with a TTL of ${ttlText(planned)}`);
  if (isPurchaseInDoubt(planned))
    return { text: "It depends on missing numbers. Buy no server yet.", isDecided: false };
  const doubt = doubtText(choice, planned);
  if (doubt !== undefined) return { text: `${doubt} For now, ${advice}.`, isDecided: false };
  const no = isRedlock(choice.name) ? "No, three are enough" : "No";
  return { text: `${isRedlockOnFive(choice) ? "Yes" : no}: ${advice}.`, isDecided: true };
}

/** Why the costs give no plain yes or no. */
function doubtText(choice: Column, comparison: Comparison): string | undefined {
  const { columns, parameters } = comparison;
  const isFive = isRedlockOnFive(choice);
  if (comparison.isOpen) return "It depends on missing numbers.";
  const unmeasuredFault = columns.find(isRedlockOnFive)?.perYear.assumed?.fault;
  if (unmeasuredFault !== undefined) return `Not measured under ${faultsText([unmeasuredFault])}.`;
  if (!isFive || columns.some(isRedlockOnThree)) return undefined;
  return `Not measured against three: ${absenceText("redlock-3", parameters)}.`;
}

/** A candidate that was asked for has no trials if the run was interrupted, for example. */
function absenceText(name: string, { candidates }: Parameters): string {
  return candidates.includes(name) ? `no trial of ${name} has finished` : `add ${name} to --candidates`;
}

/** What the search for bugs found in the user's lock. */
function searchText({ search }: CandidateResult): string {
  if (search === undefined) return undecidedSearchText("No search for bugs has run.");
  const { bugs, schedules, whyUndecided } = search;
  const [bug] = bugs;
  if (bug !== undefined)
    return `Your lock has a bug, so fix or replace it first. In a short search, ${bug.cause}. Fix: ${bug.fix}.`;
  if (whyUndecided !== undefined) return undecidedSearchText(whyUndecided);
  return `A short search (${countText(schedules, "schedule")}) found no bug in your lock.`;
}

function undecidedSearchText(reason: string): string {
  return `Your lock may have bugs that these trials miss: run \`redlock-lab explore\` on it. ${reason}`;
}
