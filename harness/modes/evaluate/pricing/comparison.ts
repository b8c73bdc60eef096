/**
 * The one rule of `evaluate`: the column with the lowest yearly cost wins. The HTML report bundles this file.
 *
 * For example, a replica needs two servers at 600 USD, and is down for two minutes at 50 USD. That is 1,300 USD. Redlock
 * on three servers is hardly ever down, but its servers cost 1,800 USD. So the replica wins.
 *
 * A missing number is not zero. Without the failover time, the replica costs 1,200 USD or more, so either could win.
 * Of the columns that could win, the choice is then the one that the team runs, or else the one with the fewest servers.
 */
import {
  CANDIDATES,
  extraServersOf,
  isNewSystem,
  OWN_LOCK,
  SAFE_RESTART,
  withSafeRestart,
} from "../candidates.ts";
import type { Parameters } from "../evaluation.ts";
import { assess, type Assessment, type Case, missesRecoveryLimit, needsRepair } from "./assessment.ts";
import { riskyFaults } from "./cell.ts";
import { estimate, isPriced } from "./costs.ts";
import type { CandidateResult } from "./results.ts";
import { sum } from "./statistics.ts";

const PRICES = [
  "costPerServerPerYear",
  "costPerMinuteDown",
  "costPerIncident",
  "costPerNewSystemPerYear",
] as const;
export type Price = (typeof PRICES)[number];

/** Why a column cannot win. */
export type Exclusion = "bug" | "limit" | "broken" | "stuck" | "undecided" | "unchecked" | "unpriced";

export interface Column extends CandidateResult, Assessment {
  /** What each price is paid for in a year: extra servers, minutes down, second holders and new systems. NaN if unknown. */
  readonly amounts: Readonly<Record<Price, number>>;
  readonly exclusion: Exclusion | undefined;
  /** Whether the team runs it today. */
  readonly isRunning: boolean;
}

interface CostTable {
  readonly forCase: Case;
  readonly parameters: Parameters;
  readonly columns: readonly Column[];
}

export interface Comparison extends CostTable {
  /** Undefined if no column qualifies. */
  readonly choice: Column | undefined;
  /** Whether another column could cost less, at some value of a missing number. */
  readonly isOpen: boolean;
}

const USUAL_COLUMNS = ["single", "replicated", "redlock-3", "redlock-5"];
const WASTE_MAX = 0.1;
/** Costs are whole, unless a server costs less than this. The profile then counts in thousands, for example. */
const WHOLE_FROM = 100;

export function compare(all: readonly CandidateResult[], forCase: Case, parameters: Parameters): Comparison {
  const wanted = [
    OWN_LOCK,
    ...(forCase === "transactional" || namesCandidates(parameters) ? parameters.candidates : USUAL_COLUMNS),
    ...withSafeRestart(parameters.alreadyRuns ?? []),
  ];
  const columns = measuredFor(all, forCase)
    .filter(({ name }) => wanted.includes(name))
    .map((result) => columnOf(result, forCase, parameters));
  const shown = forCase === "transactional" ? suitable(columns) : guardedOnly(columns, parameters);
  return choose({ forCase, parameters, columns: shown });
}

/** The set-up without its guard stays if the user chose the columns, or if the guarded one is ruled out. */
function guardedOnly(columns: readonly Column[], parameters: Parameters): readonly Column[] {
  const hasGuarded = columns.some((own) => own.name === SAFE_RESTART.guarded && qualifies(own));
  return hasGuarded && !namesCandidates(parameters)
    ? columns.filter(({ name }) => name !== SAFE_RESTART.plain)
    : columns;
}

/** Files before 0.8.0 do not record it. A run with the default candidates has every design on plain Redis. */
function namesCandidates({ hasNamedCandidates, candidates }: Parameters): boolean {
  return (
    hasNamedCandidates ??
    CANDIDATES.some(({ name, system }) => system === "redis" && !candidates.includes(name))
  );
}

/** A database's own techniques answer only the transactional case, and separate locks only the others. */
export function measuredFor(all: readonly CandidateResult[], forCase: Case): readonly CandidateResult[] {
  return all.filter(
    ({ design, notMeasured }) =>
      notMeasured === undefined && (design === "database") === (forCase === "transactional"),
  );
}

/** The case in which separate locks are priced. Without a case, the resource is taken to check tokens. */
export function lockCaseOf({ purpose, resource }: Parameters): Case {
  if (purpose === "efficiency") return purpose;
  return resource === "neither" ? resource : "fenceable";
}

function columnOf(result: CandidateResult, forCase: Case, parameters: Parameters): Column {
  const { alreadyRuns = [], faultsPerServerPerYear, repairMs } = parameters;
  const perYear = estimate(result, { ...parameters, isFenced: forCase === "fenceable" });
  const assessed = { ...result, ...assess(result, forCase, parameters), perYear };
  const extraServers = extraServersOf(result, alreadyRuns);
  // Without these two numbers, the estimate leaves out the crashes.
  const year = faultsPerServerPerYear === undefined || repairMs === undefined ? undefined : perYear;
  return {
    ...assessed,
    amounts: {
      costPerServerPerYear: extraServers,
      costPerMinuteDown: (year?.downtimeSeconds ?? NaN) / 60,
      costPerIncident: year?.incidents?.high ?? NaN,
      costPerNewSystemPerYear: Number(isNewSystem(result, alreadyRuns)),
    },
    exclusion: exclusionOf(assessed, forCase, parameters),
    isRunning:
      result.name === OWN_LOCK ? extraServers === 0 : withSafeRestart(alreadyRuns).includes(result.name),
  };
}

function exclusionOf(
  result: CandidateResult & Assessment,
  forCase: Case,
  parameters: Parameters,
): Exclusion | undefined {
  const { search, status, cells, perYear, failsOpen } = result;
  if (search?.bugs[0] !== undefined) return "bug";
  if (missesRecoveryLimit(result, parameters)) return "limit";
  if (status !== "meets") return status === "fails" ? "broken" : "undecided";
  // Its downtime is unknown because it has no end, so it must not count as one that might be short.
  const isStuck = cells.some(({ availability }) => availability?.recoveryMs === null);
  if (isStuck && perYear.downtimeSeconds === undefined) return "stuck";
  if (failsOpen !== true) return undefined;
  if (forCase === "neither" || parameters.resource === "neither") return "unchecked";
  return parameters.costPerIncident === undefined || !isPriced(parameters) ? "unpriced" : undefined;
}

/** A version column wastes work under contention, and a unique key serves only jobs. They are the last resort. */
function suitable(databases: readonly Column[]): readonly Column[] {
  const general = databases.filter(
    ({ contention, workloads }) =>
      contention !== undefined &&
      contention.wasted <= WASTE_MAX * contention.sections &&
      workloads.length > 1,
  );
  return general.some(qualifies) ? general : databases;
}

export function qualifies({ exclusion }: Column): boolean {
  return exclusion === undefined;
}

/** At equal cost, fewer extra servers win. Next comes a lock that works during a repair, then the safer one. */
export function choose(table: CostTable): Comparison {
  const { parameters } = table;
  const isTie = (one: Column, other: Column): boolean =>
    totalOf(one, parameters) === totalOf(other, parameters);
  const rivals = table.columns.filter(qualifies);
  const [choice] = rivals
    .filter((own) => !rivals.some((other) => leastSaving({ from: own, to: other }, parameters) > 0))
    .toSorted(
      (left, right) =>
        left.amounts.costPerServerPerYear - right.amounts.costPerServerPerYear ||
        Number(needsRepair(left) ?? true) - Number(needsRepair(right) ?? true) ||
        // At the same total, the safer column wins. If a total is unknown, the team keeps what it runs.
        (isTie(left, right) ? riskCount(left, parameters) - riskCount(right, parameters) : 0) ||
        Number(right.isRunning) - Number(left.isRunning),
    );
  const isOpen =
    choice !== undefined &&
    rivals.some((from) => from !== choice && leastSaving({ from, to: choice }, parameters) < 0);
  return { ...table, choice, isOpen };
}

/** What a move between two columns saves, whatever the missing numbers are. */
function leastSaving({ from, to }: Record<"from" | "to", Column>, parameters: Parameters): number {
  const savings = countedPrices(parameters).map((price) => {
    if (parameters[price] === undefined)
      return (from.amounts[price] || 0) >= to.amounts[price] ? 0 : -Infinity;
    const saving = (costOf(from, price, parameters) || 0) - costOf(to, price, parameters);
    return Number.isNaN(saving) ? -Infinity : saving;
  });
  return rounded(sum(savings), parameters);
}

/** The rows of the sum. Damage and a new system count only if the team has priced them. */
export function countedPrices(parameters: Parameters): readonly Price[] {
  return PRICES.filter(
    (price) =>
      price === "costPerServerPerYear" || price === "costPerMinuteDown" || parameters[price] !== undefined,
  );
}

/** One cell of the table, or NaN. It is rounded as printed, so that a reader who adds up the rows gets the same winner. */
export function costOf({ amounts }: Column, price: Price, parameters: Parameters): number {
  if (amounts[price] === 0 || parameters[price] === 0) return 0;
  return rounded(amounts[price] * (parameters[price] ?? NaN), parameters);
}

export function totalOf(column: Column, parameters: Parameters): number {
  return sum(countedPrices(parameters).map((price) => costOf(column, price, parameters)));
}

function rounded(cost: number, { costPerServerPerYear = 0 }: Parameters): number {
  const hasCents = costPerServerPerYear > 0 && costPerServerPerYear < WHOLE_FROM;
  return Number(cost.toFixed(hasCents ? 2 : 0));
}

/** The faults that can give it two holders, without those that the team rates as never happening. */
export function riskCount(column: Column, { faultsPerYear = {} }: Parameters): number {
  return riskyFaults(column).filter((fault) => faultsPerYear[fault] !== 0).length;
}
