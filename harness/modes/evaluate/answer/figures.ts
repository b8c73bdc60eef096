/** The rows of the decision's table that say what a lock costs to own and to operate. The HTML report bundles this file. */
import { listText } from "../../../model/list-text.ts";
import { hasFollowers, OWN_LOCK } from "../candidates.ts";
import type { Parameters } from "../evaluation.ts";
import { FAULT_NAMES, faultLabel, type FaultName } from "../fault-list.ts";
import { needsRepair } from "../pricing/assessment.ts";
import {
  type Column,
  type Comparison,
  costOf,
  countedPrices,
  type Price,
  qualifies,
  totalOf,
} from "../pricing/comparison.ts";
import { guardWaitMs, teamLease } from "../pricing/team-lease.ts";
import { downtimeText, duration, figure, priceText, stopText } from "./phrases.ts";

/** A label, and one cell for each column. */
export type Row = readonly [label: string, ...cells: string[]];

const COST_LABELS: Readonly<Record<Exclude<Price, "costPerIncident">, string>> = {
  costPerServerPerYear: "Extra server cost",
  costPerMinuteDown: "Downtime cost",
  costPerNewSystemPerYear: "New system cost",
};

/** A row is left out if the profile lacks its numbers. */
export function costRows({ columns, parameters }: Comparison): readonly Row[] {
  const row = (label: string, textOf: (own: Column) => string): Row => [label, ...columns.map(textOf)];
  const counted = countedPrices(parameters);
  const given = counted.filter((price) => parameters[price] !== undefined);
  const hasDowntime = columns.some(({ amounts }) => amounts.costPerMinuteDown >= 0);
  const labelOf = (price: Price): string =>
    price === "costPerIncident" ? damageLabel(parameters) : COST_LABELS[price];
  const total = row(`Total ${parameters.currency ?? "cost"} a year`, (own) =>
    qualifies(own) ? priceText(totalOf(own, parameters)) : "ruled out",
  );
  return [
    row("Extra servers", ({ amounts }) => String(amounts.costPerServerPerYear)),
    hasDowntime
      ? row("Downtime a year", ({ perYear }) => downtimeText(perYear))
      : row("Stop on a crash", (own) => stopText(own, "server-killed")),
    ...given.map((price) => row(labelOf(price), (own) => priceText(costOf(own, price, parameters)))),
    ...(given.length === counted.length ? [total] : []),
    ...(given.length === counted.length || columns.every(qualifies)
      ? []
      : [row("Ruled out", (own) => (qualifies(own) ? "no" : "yes"))]),
  ];
}

/** A fault without a rate costs nothing here, so the label names the others. Otherwise a 0 would read as "safe". */
function damageLabel({ faultsPerYear = {} }: Parameters): string {
  const rated = FAULT_NAMES.filter((fault) => (faultsPerYear[fault] ?? 0) > 0);
  return `Damage, ${listText([...new Set(["crashes", ...rated.map(pluralOf)])])} only`;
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
    ["Rolling restart waits", ...columns.map((own) => rollingRestartText(own, parameters))],
    ["Locking in a restart", ...columns.map(lockingText)],
  ];
}

/** The sum of the waits when all servers restart in turn. We do not know how long a server takes to start. */
function rollingRestartText(column: Column, parameters: Parameters): string {
  const { servers, design, name } = column;
  if (name === OWN_LOCK) return "unknown";
  if (hasFollowers(column)) {
    const failoverMs = design === "primary-replica" ? parameters.failoverMs : undefined;
    return failoverMs === undefined ? "one failover" : `${duration(failoverMs)} (failover)`;
  }
  const waitMs = servers * guardWaitMs(column, teamLease(parameters).ttlMs);
  return waitMs > 0 ? duration(waitMs) : "0 s";
}

/** One server is away at a time, as in the trials of a server crash. */
function lockingText(column: Column): string {
  if (column.failsOpen === true) return "is skipped";
  if (column.servers === 1 || hasFollowers(column) || needsRepair(column) === true) return "stops";
  return needsRepair(column) === undefined ? "not measured" : "goes on";
}
