/**
 * The part of an evaluation that a team forwards: the answer, what five servers buy, the choice in each case, and what it
 * rests on. The terminal, the Markdown report, the README and the page all show this. The HTML report bundles this file.
 *
 * The figures leave out the resource that the lock protects. A transaction needs only that resource, so it has none.
 */
import { listText } from "../../../model/list-text.ts";
import { countText } from "../../../model/number-text.ts";
import { type Answer, answerOf, FIRST_CHOICE, GUARD_ADVICE, requestedCases } from "./answers.ts";
import { decidingGaps, leftOut, missingPricesText, numbersText } from "./assumptions.ts";
import { OWN_LOCK } from "../candidates.ts";
import { cellOf, riskyFaults, unsafeFaults } from "../pricing/cell.ts";
import { isPriced } from "../pricing/costs.ts";
import { doubtsAbout, judgementsAbout } from "./doubts.ts";
import type { Parameters } from "../evaluation.ts";
import { FAULT_NAMES, faultLabel, type FaultName } from "../fault-list.ts";
import { lockCaseOf, payOffPrice, QUESTION, verdictOf } from "./masters.ts";
import { searchText, switchingAnswer } from "./own-options.ts";
import { capital, faultsText, grouped, money, priceText, stopText } from "./phrases.ts";
import { type Assessed, type Case, type Field, fieldOf, ranked } from "../pricing/ranking.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { type SideBySide, sideBySideOf } from "./side-by-side.ts";
import {
  failsOverAfterLease,
  restartsWithinLease,
  teamStopMs,
  untriedLeaseText,
} from "../pricing/team-lease.ts";
import {
  type Alternative,
  alternativesOf,
  costText,
  dismantledName,
  downtimeText,
  unpricedText,
} from "./trade-offs.ts";

export interface Decision {
  /** What the search found in the user's lock. A bug comes before the answer. */
  readonly bug: { readonly text: string; readonly replay: string } | undefined;
  readonly headline: string;
  /** Follows the headline. */
  readonly lead: string;
  readonly sideBySide: SideBySide | undefined;
  /** How to get the restart guard. Empty if no set-up in the answer has it. */
  readonly guard: string;
  /** The choice of each case in a sentence, for places that have no room for the table. */
  readonly choices: readonly string[];
  readonly head: readonly string[];
  readonly rows: readonly DecisionRow[];
  /** Empty if nothing would change the answer. */
  readonly change: string;
  /** The part of `change` that fits on one screen with the table. */
  readonly payOff: string;
  /** What the run left out, and other gaps that may have decided. */
  readonly doubts: readonly string[];
  readonly numbers: string;
  /** What the figures leave out, and what the lab judged by the design. */
  readonly notes: readonly string[];
}

export interface DecisionRow {
  /** In the table of all cases: the case that this row answers. */
  readonly condition?: string;
  /** What to do instead of a lock. The cells are then the second choice. */
  readonly advice?: string;
  readonly isChoice: boolean;
  /** A case without a choice has one cell, which says why. */
  readonly cells: readonly string[];
}

/** One case, with everything that its table and its chart show. */
export interface Comparison {
  readonly field: Field;
  readonly answer: Answer;
  /** Undefined if the answer is no separate lock, or none. */
  readonly best: Assessed | undefined;
  readonly alternatives: readonly Alternative[];
  /** The best few options, Redlock, and what the team runs. */
  readonly shown: readonly Assessed[];
}

type Candidates = readonly CandidateResult[];

const NOTABLE_DOWNTIME_SECONDS = 60;
const BEST_SHOWN = 3;
const ALWAYS_SHOWN = [OWN_LOCK, "redlock-3", "redlock-5"];

/** The table of all cases has no headline for each, so its conditions must say what else the choice needs. */
const CONDITIONS: Readonly<Partial<Record<Case, string>>> = {
  fenceable: "If the resource's database issues tokens and checks them on reads and writes",
};

export function decisionOf(candidates: Candidates, parameters: Parameters): Decision {
  const cases = requestedCases(parameters).map((forCase) => comparisonOf(candidates, forCase, parameters));
  const answers = cases.map(({ answer }) => answer);
  const verdict = `${QUESTION} ${verdictOf(candidates, parameters, answers)}`;
  const only = cases.length === 1 ? cases[0] : undefined;
  const own = candidates.find(({ name }) => name === OWN_LOCK);
  const replay = own?.search?.bugs[0]?.replay;
  const search = searchText(candidates).join(" ");
  const ownLock =
    own === undefined || replay !== undefined ? [] : [search, ...switchingAnswer(candidates, parameters)];
  const listed = only?.shown ?? cases.flatMap(({ best }) => best ?? []);
  const sideBySide = sideBySideOf(candidates, parameters);
  const hasGuard = sideBySide !== undefined || listed.some(({ settings }) => settings.restartGuard === true);
  const fivePayOff = payOffText(candidates, cases, parameters);
  return {
    bug: replay === undefined ? undefined : { text: search, replay },
    headline: only === undefined ? verdict : caseHeadline(only.answer),
    lead: only === undefined ? "" : [...caseLead(only), verdict].join(" "),
    sideBySide,
    guard: hasGuard ? GUARD_ADVICE : "",
    choices: choiceTexts(cases),
    head: [
      only === undefined ? "Use" : "Option",
      "Extra servers",
      ...(isPriced(parameters) ? ["Yearly downtime", "Extra cost a year"] : ["Outage after a crash"]),
      "What still gives two holders",
    ],
    rows:
      only?.shown.map((result) => ({ isChoice: result === only.best, cells: cellsOf(result, parameters) })) ??
      cases.map(caseRow),
    change: [...changeTexts(cases), ...fivePayOff].join(" "),
    payOff: [...changeTexts(cases.map(onFirstScreen)), ...fivePayOff].join(" "),
    doubts: [
      ...ownLock,
      ...leftOut(candidates, parameters),
      ...byCase(cases, (...choice) => [...decidingGaps(...choice), ...doubtsAbout(...choice)]),
      ...missingPricesText(parameters),
    ],
    numbers: numbersText(parameters),
    notes: [
      ...untriedLeaseText(parameters),
      ...unpricedText(listed, parameters),
      ...(listed.length === 0 ? [] : ["The figures leave out the protected resource."]),
      ...byCase(cases, judgementsAbout),
    ],
  };
}

export function comparisonOf(candidates: Candidates, forCase: Case, parameters: Parameters): Comparison {
  const field = fieldOf(candidates, forCase, parameters);
  const answer = answerOf(candidates, forCase, parameters);
  const order = ranked(field);
  const [best] = order;
  if (best === undefined || best.design === "database")
    return { field, answer, best: undefined, alternatives: [], shown: [] };
  const alternatives = alternativesOf(best, field, answer.breakEvens);
  const few = new Set([best, ...alternatives.map(({ choice }) => choice), ...order].map(({ name }) => name));
  const names = [
    ...[...few].slice(0, Math.max(BEST_SHOWN, 1 + alternatives.length)),
    ...ALWAYS_SHOWN,
    ...(parameters.alreadyRuns ?? []),
  ];
  const shown = [...new Set([...order, ...field.pool])].filter(({ name }) => names.includes(name));
  return { field, answer, best, alternatives, shown };
}

function caseHeadline({ condition, headline }: Answer): string {
  return `${condition}: ${headline.replace(/^(Use|No|You|Undecided)\b/, (word) => word.toLowerCase())}`;
}

function caseLead({ answer }: Comparison): readonly string[] {
  if (answer.choice === undefined) return answer.reasons;
  return answer.case === "fenceable" ? ["If reads check the token too, a second holder does no damage."] : [];
}

/** The question is about five servers, so their break-even is given even if another one is nearer. */
function payOffText(
  candidates: Candidates,
  cases: readonly Comparison[],
  parameters: Parameters,
): readonly string[] {
  const index = cases.findIndex(({ field }) => field.forCase === lockCaseOf(parameters));
  const { best, alternatives = [] } = cases[index] ?? {};
  const price = payOffPrice(candidates, 5, parameters);
  if (price === undefined || price.value < (parameters.costPerMinuteDown ?? 0) || best?.servers === 5)
    return [];
  if (alternatives.some(({ breakEven }) => breakEven?.value === price.value)) return [];
  const where = cases.length > 1 ? ` in case ${index + 1}` : "";
  return [
    `Five servers pay off${where} if a minute down costs over ${money(priceText(price.rounded), parameters)}.`,
  ];
}

/** Keeps the alternatives that a missing number decides, the safer lock, and more servers for dearer downtime. */
function onFirstScreen(comparison: Comparison): Comparison {
  const { alternatives, best, field } = comparison;
  const isKept = ({ choice, breakEven }: Alternative): boolean => {
    if (breakEven === undefined || breakEven.of === "incidentsPerYear")
      return breakEven === undefined && choice.failsOpen !== true;
    if (breakEven.of === "costPerMinuteDown" && choice.servers > (best?.servers ?? 0)) return true;
    return breakEven.side === "over" && field.parameters[breakEven.of] === undefined;
  };
  return { ...comparison, alternatives: alternatives.filter(isKept) };
}

function choiceTexts(cases: readonly Comparison[]): readonly string[] {
  const options = cases.map(({ best, field }) => best && optionText(best, field.parameters));
  const [only, other] = cases;
  if (only !== undefined && other === undefined) {
    if (options[0] !== undefined) return [`The choice is ${options[0]}.`];
    return only.answer.choice === undefined ? [] : only.answer.reasons.slice(0, 1);
  }
  return cases.map((comparison, index) => {
    const condition = conditionOf(comparison.answer, index);
    const option = options[index];
    if (option === undefined) return `${condition}: ${caseRow(comparison, index).cells.join()}`;
    const first = options.indexOf(option);
    const choice = first < index ? (comparison.best?.title ?? option) : option;
    return comparison.answer.case === "neither"
      ? `${condition}: ${FIRST_CHOICE} If you cannot, use ${choice}.`
      : `${condition}: Use ${choice}.`;
  });
}

function optionText(best: Assessed, parameters: Parameters): string {
  const { servers, extraServers } = best;
  const count = countText(extraServers, extraServers < servers ? "extra server" : "server");
  const dismantled = dismantledName(best, parameters);
  const facts = [
    (extraServers === 0 ? "no extra server" : count) + (dismantled && ` if you dismantle ${dismantled}`),
    ...(isPriced(parameters) ? [`${costText(best, parameters)} a year${includedText(best)}`] : []),
    ...untriedText(best),
  ];
  return `${best.title} (${facts.join(", ")})`;
}

/** Names the parts of a cost that the number of servers does not explain. */
function includedText({ perYear }: Assessed): string {
  const { downtimeSeconds = 0, newSystemCost = 0 } = perYear;
  const parts = [
    ...(downtimeSeconds >= NOTABLE_DOWNTIME_SECONDS ? [`${downtimeText({ perYear })} down`] : []),
    ...(newSystemCost > 0 ? ["the work of a new system"] : []),
  ];
  return parts.length === 0 ? "" : ` with ${listText(parts)}`;
}

/** The faults under which it ranks as safe by its design alone. */
function untriedText({ cells }: Assessed): readonly string[] {
  const untried = cells.filter(({ isSafeByDesign }) => isSafeByDesign).map(({ fault }) => fault);
  return untried.length === 0 ? [] : [`safe by design under ${faultsText(untried)}, but not measured`];
}

function conditionOf(answer: Answer, index: number): string {
  return `${index + 1}. ${CONDITIONS[answer.case] ?? answer.condition}`;
}

function caseRow({ answer, best, field }: Comparison, index: number): DecisionRow {
  const condition = conditionOf(answer, index);
  const why = answer.choice === undefined ? answer.reasons.slice(-1) : [];
  if (best === undefined) return { condition, isChoice: false, cells: [[answer.headline, ...why].join(" ")] };
  const cells = cellsOf(best, field.parameters);
  if (answer.case === "neither")
    return { condition, advice: `${FIRST_CHOICE} If you cannot, use:`, isChoice: true, cells };
  if (answer.case === "fenceable" && riskyFaults(best).length > 0)
    return {
      condition,
      isChoice: true,
      cells: cells.with(-1, `${cells.at(-1) ?? ""}; the tokens stop the damage`),
    };
  return { condition, isChoice: true, cells };
}

function optionName(result: Assessed, parameters: Parameters): string {
  const dismantled = dismantledName(result, parameters);
  return result.title + (dismantled && ` (after dismantling ${dismantled})`);
}

function cellsOf(result: Assessed, parameters: Parameters): readonly string[] {
  const name = capital(optionName(result, parameters));
  if (result.search?.bugs[0] !== undefined)
    return [
      name,
      String(result.extraServers),
      ...(isPriced(parameters) ? ["-", "-"] : ["-"]),
      "bug in its code",
    ];
  const amounts = isPriced(parameters)
    ? [downtimeText(result), costText(result, parameters)]
    : [crashStopText(result, parameters)];
  const isEveryFault = FAULT_NAMES.every((fault) => fault === "none" || parameters.faults.includes(fault));
  const risks = riskLabels(result, parameters);
  return [
    result.status === "meets" ? name : `${name} (${result.status === "fails" ? "ruled out" : "undecided"})`,
    String(result.extraServers),
    ...amounts,
    [
      risks.join(", ") || (isEveryFault ? "none found" : "none of the faults tried"),
      ...untriedText(result),
    ].join("; "),
  ];
}

function crashStopText(result: Assessed, parameters: Parameters): string {
  const cell = cellOf(result, "server-killed");
  if (cell?.availability === undefined) return stopText(result, "server-killed");
  const { fault, availability } = cell;
  const stoppedMs = teamStopMs(result, { ...availability, fault }, parameters);
  return stopText({ ...result, cells: [{ ...cell, availability: { ...availability, stoppedMs } }] }, fault);
}

function riskLabels(result: Assessed, parameters: Parameters): readonly string[] {
  const labelOf = (fault: FaultName): string => {
    const isPlanned = fault === "server-killed" && failsOverAfterLease(result, parameters);
    const label = isPlanned ? "planned failover" : faultLabel(fault);
    return unsafeFaults(result).includes(fault) ? label : `${label} (not measured)`;
  };
  const quickRestart = restartsWithinLease(result, parameters) ? [faultLabel("server-killed")] : [];
  return [...new Set([...quickRestart, ...riskyFaults(result).map(labelOf)])];
}

/** With all cases, those that change alike share a sentence. */
function changeTexts(cases: readonly Comparison[]): readonly string[] {
  const clauses = cases.flatMap(({ alternatives, best, field: { parameters } }, index) => {
    // The choice has said so already, if it needs the same.
    const nameOf = ({ choice }: Alternative): string =>
      best && dismantledName(best, parameters) === "" ? optionName(choice, parameters) : choice.title;
    return grouped(alternatives, nameOf).map(([name, some]) => ({
      clause: `${name} if ${some.map(({ condition }) => condition).join(", or if ")}`,
      number: String(index + 1),
    }));
  });
  if (cases.length === 1) return clauses.map(({ clause }) => `Use ${clause}.`);
  const shared = grouped(clauses, ({ clause }) => clause).map(([clause, some]) => ({
    clause,
    where: casesText(some),
  }));
  return grouped(shared, ({ where }) => where).map(
    ([where, some]) => `In ${where}, use ${some.map(({ clause }) => clause).join(", and ")}.`,
  );
}

function casesText(cases: readonly { readonly number: string }[]): string {
  return `case${cases.length > 1 ? "s" : ""} ${listText(cases.map(({ number }) => number))}`;
}

/** With all cases, the doubts about the same cases stand together, after the numbers of those cases. */
function byCase(cases: readonly Comparison[], textsOf: typeof doubtsAbout): readonly string[] {
  const doubts = cases.flatMap(({ best, field, answer }, index) =>
    best === undefined
      ? []
      : textsOf(best, field, answer.tiedWith).map((text) => ({ text, number: String(index + 1) })),
  );
  const texts = grouped(doubts, ({ text }) => text).map(([text, some]) => ({ text, where: casesText(some) }));
  return grouped(texts, ({ where }) => where).map(
    ([where, some]) =>
      (cases.length > 1 ? `${capital(where)}: ` : "") + some.map(({ text }) => text).join(" "),
  );
}
