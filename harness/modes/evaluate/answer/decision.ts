/**
 * The part of an evaluation that a team forwards: the answer, its table, and what no lock gives. The terminal, the
 * Markdown report, the README and the page all show this. The HTML report bundles this file.
 */
import { countText } from "../../../model/number-text.ts";
import { isRedlock, OWN_LOCK } from "../candidates.ts";
import type { Parameters } from "../evaluation.ts";
import { type Case, CASES } from "../pricing/assessment.ts";
import { breakEvensOf } from "../pricing/break-evens.ts";
import {
  type Column,
  compare,
  type Comparison,
  costOf,
  countedPrices,
  lockCaseOf,
  type Price,
  qualifies,
  totalOf,
} from "../pricing/comparison.ts";
import type { CandidateResult } from "../pricing/results.ts";
import { leftOut } from "./assumptions.ts";
import { caveatsOf } from "./caveats.ts";
import { breakEvenText, headlineOf, redlockServersText } from "./headline.ts";
import { capital, downtimeText, priceText, stopText } from "./phrases.ts";
import { type SafetyRow, safetyRows } from "./safety-rows.ts";

/** A label, and one cell for each column. */
type Row = readonly [label: string, ...cells: string[]];

export interface Decision {
  readonly comparison: Comparison;
  /** What the search found in the user's lock. A bug comes before the answer. */
  readonly bug: { readonly text: string; readonly replay: string } | undefined;
  readonly headline: string;
  /** The choice among the locks, if the headline is the transaction. Otherwise empty. */
  readonly lead: string;
  readonly headings: readonly string[];
  readonly figures: readonly Row[];
  readonly risks: readonly SafetyRow[];
  /** Empty if there is none, as are `guard` and `pointer`. */
  readonly breakEven: string;
  readonly caveats: readonly string[];
  /** What Redlock's safety comes from, and what its servers add. */
  readonly guard: string;
  /** What no lock gives. */
  readonly protections: readonly string[];
  readonly pointer: string;
}

export const QUESTION = "Is Redlock worth five servers?";
export const PROTECTIONS_HEADING = "No lock stops a paused holder, so protect the data too:";
export const RISKS_HEADING = "Two holders after";

export const CONDITIONS: Readonly<Record<Case, string>> = {
  transactional: "If all effects are in one database",
  fenceable: "If the resource can check a token",
  neither: "If the resource cannot check a token (an email, a payment API)",
  efficiency: "If a duplicate only wastes work",
};

export const TRANSACTION =
  "Use a transaction, and no separate lock. A failover must lose no commit, so any standby must be synchronous.";

export const PROTECTIONS: Readonly<Record<Case, readonly string[]>> = {
  transactional: ["If all effects are in one database that loses no commit, use a transaction."],
  fenceable: ["If the resource can issue fencing tokens, check them on reads and writes."],
  neither: ["Without tokens, use an idempotency key, or record what was sent and skip it."],
  efficiency: [],
};

const GUARD =
  "Redlock survives lost data because a restarted server waits one TTL. One Redis would too with that wait. More servers keep locking while a minority restarts.";

const COST_LABELS: Readonly<Record<Price, string>> = {
  costPerServerPerYear: "Extra server cost",
  costPerMinuteDown: "Downtime cost",
  costPerIncident: "Damage, at most",
  costPerNewSystemPerYear: "New system cost",
};

export function decisionOf(candidates: readonly CandidateResult[], parameters: Parameters): Decision {
  const comparison = compare(candidates, lockCaseOf(parameters), parameters);
  const { columns, choice } = comparison;
  const own = candidates.find(({ name }) => name === OWN_LOCK);
  const replay = own?.search?.bugs[0]?.replay;
  const isTransactional = parameters.resource === "transactional";
  const [breakEven] = breakEvensOf("costPerMinuteDown", comparison);
  const risks = safetyRows(columns, candidates);
  const lostData = risks.find(({ mechanism }) => mechanism === "lost-data");
  const hasGuard = columns.some(
    ({ name }, index) => isRedlock(name) && lostData?.cells[index]?.risk === "no",
  );
  const hasConsensus = candidates.some((one) => one.design === "consensus" && one.notMeasured === undefined);
  const report = hasConsensus ? "the full report" : "the report of `evaluate --from`";
  return {
    comparison,
    bug: own && replay !== undefined ? { text: searchText(own), replay } : undefined,
    headline: isTransactional ? TRANSACTION : headlineOf(comparison),
    lead:
      isTransactional && choice
        ? `You need none of the locks below. Among them, ${choice.title} would win.`
        : "",
    headings: columns.map(({ title }) => capital(title)),
    figures: figuresOf(comparison),
    risks,
    breakEven: breakEven === undefined ? "" : breakEvenText(breakEven, comparison),
    caveats: [
      ...(own && replay === undefined ? [searchText(own)] : []),
      ...redlockServersText(comparison),
      ...caveatsOf(comparison),
      ...otherCaseTexts(comparison),
      ...leftOut(parameters),
    ],
    guard: hasGuard && !isTransactional ? GUARD : "",
    protections: isTransactional ? [] : requestedCases(parameters).flatMap((forCase) => PROTECTIONS[forCase]),
    pointer:
      isTransactional || choice?.design === "consensus"
        ? ""
        : `For more safety, see etcd and ZooKeeper in ${report}.`,
  };
}

/** The cases that the user asked about. */
export function requestedCases({ purpose, resource }: Parameters): readonly Case[] {
  if (purpose === "efficiency") return ["efficiency"];
  return resource === undefined ? CASES : [resource];
}

/** The cases share a winner, unless only some of them rule out a column, such as a lock that fails open. */
function otherCaseTexts({ columns, parameters, choice, forCase }: Comparison): readonly string[] {
  return requestedCases(parameters)
    .filter((other) => other !== forCase && other !== "transactional")
    .map((other) => compare(columns, other, parameters))
    .filter((other) => other.choice?.name !== choice?.name)
    .map((other) => `${CONDITIONS[other.forCase]}: ${headlineOf(other)}`);
}

/** A row is left out if the profile lacks its numbers. */
function figuresOf({ columns, parameters }: Comparison): readonly Row[] {
  const row = (label: string, textOf: (own: Column) => string): Row => [label, ...columns.map(textOf)];
  const counted = countedPrices(parameters);
  const given = counted.filter((price) => parameters[price] !== undefined);
  const hasDowntime = columns.some(({ amounts }) => amounts.costPerMinuteDown >= 0);
  const total = row(`Total ${parameters.currency ?? "cost"} a year`, (own) =>
    qualifies(own) ? priceText(totalOf(own, parameters)) : "ruled out",
  );
  return [
    row("Extra servers", ({ amounts }) => String(amounts.costPerServerPerYear)),
    hasDowntime
      ? row("Downtime a year", ({ perYear }) => downtimeText(perYear))
      : row("Stop after a crash", (own) => stopText(own, "server-killed")),
    ...given.map((price) => row(COST_LABELS[price], (own) => priceText(costOf(own, price, parameters)))),
    ...(given.length === counted.length ? [total] : []),
    ...(given.length === counted.length || columns.every(qualifies)
      ? []
      : [row("Ruled out", (own) => (qualifies(own) ? "no" : "yes"))]),
  ];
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
