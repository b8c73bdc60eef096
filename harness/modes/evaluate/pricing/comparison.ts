/**
 * The one rule of `evaluate`: the column with the lowest yearly cost wins. The HTML report bundles this file.
 *
 * For example, a replica needs two servers at 600 USD, and is down for two minutes at 50 USD. That is 1,300 USD. Redlock
 * on three servers is hardly ever down, but its servers cost 1,800 USD. So the replica wins.
 *
 * A team that has a lock also pays for each change to it: see changes.ts.
 *
 * A missing number is not zero. Without the failover time, the replica costs 1,200 USD or more, so either could win.
 * The team then keeps what it runs for now. It is never told to buy a lock without a total, if another lock has one.
 *
 * A column shows the cheapest setting of its servers. If lost data is costly, one Redis therefore competes with fsync.
 * A setting competes only if it is as safe as the present one, and saves more than the trials vary.
 */
import { hostsOwnReplica, isOffered, teamTitle } from "../products.ts";
import {
  CANDIDATES,
  extraServersOf,
  isNewSystem,
  isRedlock,
  OWN_LOCK,
  paidServersOf,
} from "../candidates.ts";
import { settingsOf } from "../settings.ts";
import type { Parameters } from "../evaluation.ts";
import { assess, type Assessment, type Case, missesRecoveryLimit, needsRepair } from "./assessment.ts";
import { riskyFaults } from "./cell.ts";
import { changesOf, hasLock } from "./changes.ts";
import { estimate, isPriced } from "./costs.ts";
import type { CandidateResult } from "./results.ts";
import { sum } from "./statistics.ts";
import { runningOf } from "./team-faults.ts";

const PRICES = [
  "costPerServerPerYear",
  "costPerMinuteDown",
  "costPerIncident",
  "costPerNewSystemPerYear",
  "costPerChange",
] as const;
export type Price = (typeof PRICES)[number];

/** Why a column cannot win. */
export type Exclusion = "bug" | "limit" | "broken" | "stuck" | "undecided" | "unchecked" | "unpriced";

export interface Column extends CandidateResult, Assessment {
  /** What each price is paid for in a year: servers, minutes down, second holders, new systems and changes. NaN if unknown. */
  readonly amounts: Readonly<Record<Price, number>>;
  /** The servers that the team would have to buy. */
  readonly newServers: number;
  readonly exclusion: Exclusion | undefined;
  /** Whether the team runs it today. */
  readonly isRunning: boolean;
}

interface CostTable {
  readonly forCase: Case;
  readonly parameters: Parameters;
  /** For each column, the names of the settings that it may show. */
  readonly groups: readonly (readonly string[])[];
  /** Those settings. */
  readonly options: readonly Column[];
}

export interface Comparison extends CostTable {
  /** The options that the table shows. They include the choice, and what the team runs. */
  readonly columns: readonly Column[];
  /** Undefined if no column qualifies. */
  readonly choice: Column | undefined;
  /** Whether another column could cost less, at some value of a missing number. */
  readonly isOpen: boolean;
}

const USUAL_COLUMNS = ["single", "replicated", "redlock-3", "redlock-5"];
const LATER_CANDIDATES = ["replicated-guarded", "redlock-3-unguarded", "redlock-3-fsync"];
/** Less downtime a year than this is no reason to change a setting. */
const SAVED_SECONDS_MIN = 1;
const WASTE_MAX = 0.1;
/** Costs are whole, unless a server costs less than this. The profile then counts in thousands, for example. */
const WHOLE_FROM = 100;

export function compare(all: readonly CandidateResult[], forCase: Case, parameters: Parameters): Comparison {
  const groups = groupsOf(forCase, parameters);
  const options = measuredFor(all, forCase)
    .filter((own) => groups.flat().includes(own.name) && isOffered(own, parameters))
    .map((result) => columnOf(result, forCase, parameters));
  const suited = forCase === "transactional" ? suitable(options) : options;
  return choose({ forCase, parameters, groups, options: suited });
}

function groupsOf(forCase: Case, parameters: Parameters): CostTable["groups"] {
  const { candidates, alreadyRuns = [] } = parameters;
  if (forCase === "transactional" || namesCandidates(parameters))
    return [OWN_LOCK, ...candidates, ...alreadyRuns].map((name) => [name]);
  const runsPostgres = runningOf(parameters).some(({ system }) => system === "postgres");
  const withinReach = [
    ...(runsPostgres ? ["postgres-advisory"] : []),
    ...(hostsOwnReplica(parameters) ? ["sentinel"] : []),
  ];
  return [OWN_LOCK, ...USUAL_COLUMNS, ...alreadyRuns, ...withinReach].map(settingsOf);
}

/** Files before 0.8.0 do not record it. Their default candidates were all designs on plain Redis, except the later ones. */
function namesCandidates({ hasNamedCandidates, candidates }: Parameters): boolean {
  return (
    hasNamedCandidates ??
    CANDIDATES.some(
      ({ name, system }) =>
        system === "redis" && !LATER_CANDIDATES.includes(name) && !candidates.includes(name),
    )
  );
}

/** A database's own techniques answer only the transactional case, and separate locks only the others. */
function measuredFor(all: readonly CandidateResult[], forCase: Case): readonly CandidateResult[] {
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
  const assessed = {
    ...result,
    ...assess(result, forCase, parameters),
    title: teamTitle(result, parameters),
    perYear,
  };
  const newServers = extraServersOf(result, alreadyRuns);
  // Without these two numbers, the estimate leaves out the crashes.
  const year = faultsPerServerPerYear === undefined || repairMs === undefined ? undefined : perYear;
  return {
    ...assessed,
    amounts: {
      costPerServerPerYear: paidServersOf(result, parameters),
      costPerMinuteDown: (year?.downtimeSeconds ?? NaN) / 60,
      costPerIncident: year?.incidents?.high ?? NaN,
      costPerNewSystemPerYear: Number(isNewSystem(result, alreadyRuns)),
      costPerChange: changesOf(result, parameters),
    },
    newServers,
    exclusion: exclusionOf(assessed, forCase, parameters),
    isRunning: result.name === OWN_LOCK ? newServers === 0 : alreadyRuns.includes(result.name),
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

export function choose(table: CostTable): Comparison {
  const { parameters, groups, options } = table;
  const rivals = rivalsOf(table);
  const choice = cheapest(withoutUnpricedPurchases(rivals, parameters), parameters);
  // A missing number, such as the failover time, can also lower a lock's damage.
  const atBest = (lock: Column): Column => (hasTotal(lock, parameters) ? lock : atLowDamage(lock));
  const isOpen =
    choice !== undefined &&
    rivals.some((own) => own !== choice && leastSaving({ from: atBest(own), to: choice }, parameters) < 0);
  const shown = groups.map((names) => {
    const settings = rivals.filter(({ name }) => names.includes(name));
    return (
      settings.find((own) => own === choice) ??
      cheapest(settings, parameters) ??
      presentSetting(names, options)
    );
  });
  return {
    ...table,
    columns: options.filter((own) => own === choice || own.isRunning || shown.includes(own)),
    choice,
    isOpen,
  };
}

/** If no lock has a total, the numbers that the team gave must do. */
function withoutUnpricedPurchases(rivals: readonly Column[], parameters: Parameters): readonly Column[] {
  if (!isPriced(parameters) || !rivals.some((own) => hasTotal(own, parameters))) return rivals;
  return rivals.filter((own) => hasTotal(own, parameters) || own.newServers === 0);
}

export function hasTotal(column: Column, parameters: Parameters): boolean {
  return !Number.isNaN(totalOf(column, parameters));
}

/** The options that can win: each column's present setting, and those that improve on it. */
export function rivalsOf({ groups, options, parameters }: CostTable): readonly Column[] {
  const qualified = options.filter(qualifies);
  return qualified.filter((own) => {
    const present = presentSetting(groups.find((names) => names.includes(own.name)) ?? [], qualified) ?? own;
    return own === present || own.isRunning || improves({ from: present, to: own }, parameters);
  });
}

/** The setting that the team runs, or else the usual one. */
function presentSetting(names: readonly string[], options: readonly Column[]): Column | undefined {
  const settings = options.filter(({ name }) => names.includes(name));
  return settings.findLast(({ isRunning }) => isRunning) ?? settings[0];
}

/** A setting must be as safe, and save damage or downtime. A saving that other trials could undo does not count. */
function improves({ from, to }: Record<"from" | "to", Column>, parameters: Parameters): boolean {
  if (riskCount(to, parameters) > riskCount(from, parameters)) return false;
  // Protecting a Redlock needs no saving, so it also wins a tie.
  if (isRedlock(to.name) && riskCount(to, parameters) < riskCount(from, parameters)) return true;
  const savedSeconds = (from.perYear.downtimeRange?.low ?? NaN) - (to.perYear.downtimeRange?.high ?? NaN);
  return (
    ((parameters.costPerIncident ?? 0) > 0 && to.amounts.costPerIncident < from.amounts.costPerIncident) ||
    ((parameters.costPerMinuteDown ?? 0) > 0 && savedSeconds >= SAVED_SECONDS_MIN)
  );
}

/** At equal cost, fewer extra servers win. Next comes a lock that works during a repair, then the safer one. */
export function cheapest(rivals: readonly Column[], parameters: Parameters): Column | undefined {
  const isTie = (one: Column, other: Column): boolean =>
    totalOf(one, parameters) === totalOf(other, parameters);
  const [choice] = rivals
    .filter((own) => !rivals.some((other) => leastSaving({ from: own, to: other }, parameters) > 0))
    .toSorted(
      (left, right) =>
        left.amounts.costPerServerPerYear - right.amounts.costPerServerPerYear ||
        Number(needsRepair(left) ?? true) - Number(needsRepair(right) ?? true) ||
        // At the same total, the safer column wins. If a total is unknown, the team keeps what it runs.
        (isTie(left, right) ? riskCount(left, parameters) - riskCount(right, parameters) : 0) ||
        Number(right.isRunning) - Number(left.isRunning) ||
        left.amounts.costPerMinuteDown - right.amounts.costPerMinuteDown,
    );
  return choice;
}

/** What a move between two columns saves, whatever the missing numbers are. */
function leastSaving({ from, to }: Record<"from" | "to", Column>, parameters: Parameters): number {
  const savings = countedPrices(parameters).map((price) => {
    if (priceOf(price, parameters) === undefined)
      return (from.amounts[price] || 0) >= to.amounts[price] ? 0 : -Infinity;
    const saving = (costOf(from, price, parameters) || 0) - costOf(to, price, parameters);
    return Number.isNaN(saving) ? -Infinity : saving;
  });
  return rounded(sum(savings), parameters);
}

/** The rows of the sum. Damage and a new system count only if the team has priced them. */
export function countedPrices(parameters: Parameters): readonly Price[] {
  return PRICES.filter((price) => {
    if (price === "costPerChange") return hasLock(parameters);
    return (
      price === "costPerServerPerYear" || price === "costPerMinuteDown" || parameters[price] !== undefined
    );
  });
}

/** A profile has no price for a change, so that costs as much as a server. */
export function priceOf(price: Price, parameters: Parameters): number | undefined {
  return parameters[price === "costPerChange" ? "costPerServerPerYear" : price];
}

/** One cell of the table, or NaN. It is rounded as printed, so that a reader who adds up the rows gets the same winner. */
export function costOf({ amounts }: Column, price: Price, parameters: Parameters): number {
  const each = priceOf(price, parameters) ?? NaN;
  if (amounts[price] === 0 || each === 0) return 0;
  return rounded(amounts[price] * each, parameters);
}

export function totalOf(column: Column, parameters: Parameters): number {
  return sum(countedPrices(parameters).map((price) => costOf(column, price, parameters)));
}

/** The column with the low end of its damage. The choice uses the high end. */
export function atLowDamage(column: Column): Column {
  const costPerIncident = Math.min(column.amounts.costPerIncident, column.perYear.incidents?.low ?? NaN);
  return { ...column, amounts: { ...column.amounts, costPerIncident } };
}

function rounded(cost: number, { costPerServerPerYear = 0 }: Parameters): number {
  const hasCents = costPerServerPerYear > 0 && costPerServerPerYear < WHOLE_FROM;
  return Number(cost.toFixed(hasCents ? 2 : 0));
}

/** The faults that can give it two holders, without those that the team rates as never happening. */
function riskCount(column: Column, { faultsPerYear = {} }: Parameters): number {
  return riskyFaults(column).filter((fault) => faultsPerYear[fault] !== 0).length;
}
