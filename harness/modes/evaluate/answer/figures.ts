/** The rows of the decision's table that say what a lock costs to own and to operate. The HTML report bundles this file. */
import { listText } from "../../../model/list-text.ts";
import { hasFollowers, OWN_LOCK } from "../candidates.ts";
import type { Parameters } from "../evaluation.ts";
import { FAULT_NAMES, faultLabel, type FaultName } from "../fault-list.ts";
import { needsRepair } from "../pricing/assessment.ts";
import {
  atLowDamage,
  type Column,
  type Comparison,
  costOf,
  countedPrices,
  hasTotal,
  type Price,
  priceOf,
  qualifies,
  totalOf,
} from "../pricing/comparison.ts";
import { isPriced } from "../pricing/costs.ts";
import { assumesRestart, REPLICA_LAG_MS, withAssumed } from "../pricing/team-faults.ts";
import { guardWaitMs, needsRenewal, teamLease } from "../pricing/team-lease.ts";
import { downtimeText, duration, figure, priceText, stopText } from "./phrases.ts";

/** A label, and one cell for each column. */
export type Row = readonly [label: string, ...cells: string[]];

const COST_LABELS: Readonly<Record<Price, string>> = {
  costPerServerPerYear: "Server cost",
  costPerMinuteDown: "Downtime cost",
  costPerIncident: "Damage cost",
  costPerNewSystemPerYear: "New system cost",
  costPerChange: "Change cost",
};

export const LAG_TEXT = `A replica is assumed to lag by ${REPLICA_LAG_MS / 1000} s.`;

/** The first rows count the servers and the downtime. The others are money. */
const AMOUNT_ROWS = 2;

/** A row is left out if the profile lacks its numbers. */
export function costRows({ columns, parameters }: Comparison): readonly Row[] {
  const row = (label: string, textOf: (own: Column) => string): Row => [label, ...columns.map(textOf)];
  const counted = countedPrices(parameters);
  const given = counted.filter((price) => priceOf(price, parameters) !== undefined);
  const hasDowntime = columns.some(({ amounts }) => amounts.costPerMinuteDown >= 0);
  const total = row(`Total ${parameters.currency ?? "cost"} a year`, (own) =>
    qualifies(own) ? totalText(own, parameters) : "ruled out",
  );
  return [
    row("Paid servers", ({ amounts }) => String(amounts.costPerServerPerYear)),
    hasDowntime
      ? row("Downtime a year", ({ perYear }) => downtimeText(perYear))
      : row("Stop on a crash", (own) => stopText(own, "server-killed")),
    ...given.map((price) => row(COST_LABELS[price], (own) => costText(own, price, parameters))),
    ...(given.length === counted.length ? [total] : []),
    ...(given.length === counted.length || columns.every(qualifies)
      ? []
      : [row("Ruled out", (own) => (qualifies(own) ? "no" : "yes"))]),
  ];
}

/** The one table of an answer, which has a row for each lock. With prices it has only money, and `rest` has the amounts. */
export function lockTable(
  headings: readonly string[],
  figures: readonly Row[],
  parameters: Parameters,
): { readonly head: Row; readonly rows: readonly Row[]; readonly rest: readonly Row[] } {
  const restCount = isPriced(parameters) ? AMOUNT_ROWS : 0;
  const costs = figures.slice(restCount);
  return {
    head: ["Lock", ...costs.map(([label]) => (restCount > 0 ? label.replace(/ cost$/, "") : label))],
    rows: headings.map((lock, at) => [lock, ...costs.map((row) => row[at + 1] ?? "")]),
    rest: figures.slice(0, restCount),
  };
}

export function costText(column: Column, price: Price, parameters: Parameters): string {
  return rangeText(column, (end) => costOf(end, price, parameters));
}

export function totalText(column: Column, parameters: Parameters): string {
  return rangeText(column, (end) => totalOf(end, parameters));
}

function rangeText(column: Column, costAt: (end: Column) => number): string {
  const [low, high] = [priceText(costAt(atLowDamage(column))), priceText(costAt(column))];
  return low === high || high === "?" ? high : `${low} to ${high}`;
}

/** Only the team knows how long its provider's failover takes, so a managed lock has no total without that time. */
export function questionMarkText({ columns, parameters }: Comparison): readonly string[] {
  if (!isPriced(parameters) || parameters.failoverMs !== undefined) return [];
  const managed = columns.filter((own) => own.isManaged === true && qualifies(own));
  if (managed.every((own) => hasTotal(own, parameters))) return [];
  return [`A "?" depends on your failover time, which you did not give.`];
}

/** A fault without a rate costs nothing here, so this names the others. Otherwise a 0 would read as "safe". */
export function countedDamageText(
  { columns, parameters }: Comparison,
  hasChoice: boolean,
): readonly string[] {
  const { faultsPerYear = {}, costPerIncident } = parameters;
  if (costPerIncident === undefined || columns.length === 0) return [];
  const hasAssumedRestart = columns.some((own) => assumesRestart(own, parameters));
  const rated = FAULT_NAMES.filter(
    (fault) => (faultsPerYear[fault] ?? 0) > 0 || (fault === "empty-restart" && hasAssumedRestart),
  );
  const counted = `The damage counts only ${listText([...new Set(["crashes", ...rated.map(pluralOf)])])}.`;
  const hasRange = columns.some(
    (own) => atLowDamage(own).amounts.costPerIncident < own.amounts.costPerIncident,
  );
  const harm = needsRenewal(parameters) ? "stops the renewals of your long work" : "can give one";
  if (!hasChoice || !hasRange || costPerIncident === 0) return [counted];
  const range = `The choice assumes the worst case: a second holder after each fault that ${harm}.`;
  const outlastsLag = teamLease(parameters).holdMs > REPLICA_LAG_MS;
  const countsLag = outlastsLag && columns.some(({ design }) => design === "primary-replica");
  return [[counted, range, ...(countsLag ? [LAG_TEXT] : [])].join(" ")];
}

function pluralOf(fault: FaultName): string {
  const irregular: Partial<Record<FaultName, string>> = {
    "server-killed": "crashes",
    "two-servers-lost": "double crashes",
    "power-loss": "power losses",
    "majority-lost": "lost majorities",
  };
  return irregular[fault] ?? `${faultLabel(fault)}s`;
}

export function operationRows({ columns, parameters }: Comparison): readonly Row[] {
  return [
    [
      parameters.backend === "simulated" ? "Acquire, simulated" : "Time to acquire",
      ...columns.map(({ performance }) => (performance ? `${figure(performance.p50Ms)} ms` : "not measured")),
    ],
    ["Waiting time to restart all servers", ...columns.map((own) => rollingRestartText(own, parameters))],
    ["A restart stops locking", ...columns.map(lockingText)],
  ];
}

/** The sum of the waits when all servers restart in turn. We do not know how long a server takes to start. */
function rollingRestartText(column: Column, parameters: Parameters): string {
  const { servers, design, name } = column;
  if (name === OWN_LOCK) return "unknown";
  const waitMs = guardWaitMs(column, teamLease(parameters).ttlMs);
  if (!hasFollowers(column)) return waitMs > 0 ? duration(servers * waitMs) : "0 s";
  const failoverMs = design === "primary-replica" ? withAssumed(column, parameters).failoverMs : undefined;
  if (waitMs > 0)
    return failoverMs === undefined ? `failover + ${duration(waitMs)}` : duration(failoverMs + waitMs);
  return failoverMs === undefined ? "one failover" : `${duration(failoverMs)} (failover)`;
}

/**
 * One server is away at a time, as in the trials of a server crash. So a restart does not stop locking if work went on
 * in those trials, without a failover.
 */
function lockingText(column: Column): string {
  if (column.failsOpen === true) return "yes, but work goes on";
  if (hasFollowers(column) && needsRepair(column) !== true)
    return column.settings.restartGuard === true ? "yes" : "until failover";
  if (column.servers === 1 || needsRepair(column) === true) return "yes";
  return needsRepair(column) === undefined ? "not measured" : "no";
}
