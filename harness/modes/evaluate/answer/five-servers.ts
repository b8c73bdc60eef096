/**
 * Says when Redlock is worth five servers instead of three. The HTML report bundles this file.
 *
 * Three servers stop when two of them fail together, and five go on. Independent crashes hardly ever overlap, so the
 * answer depends on shared causes, such as a rack. This file applies the table's own rule to the rates that a sentence
 * can state exactly, so the advice holds as printed.
 */
import { isRedlock } from "../candidates.ts";
import { cellOf } from "../pricing/cell.ts";
import { choose, type Column, type Comparison, qualifies, totalOf } from "../pricing/comparison.ts";
import { estimate } from "../pricing/costs.ts";
import { frequencyText } from "./phrases.ts";

const FAULT = "two-servers-lost";
const DAILY = 365;
/** The numbers from 0.1 to nearly a billion that have two significant digits. */
const ROUND = Array.from({ length: 900 }, (_, at) => Number(`${10 + (at % 90)}e${Math.floor(at / 90) - 2}`));
/** Yearly rates in rising order: "once in N years", "once in N months", and then "N times a year". */
const RATES = [
  ...ROUND.flatMap((years) => (years >= 2 ? 1 / years : [])).toReversed(),
  ...Array.from({ length: 11 }, (_, at) => 12 / (23 - at)),
  ...ROUND.filter((times) => times >= 1 && times < DAILY),
];

export function isRedlockOnFive({ name, servers }: Pick<Column, "name" | "servers">): boolean {
  return isRedlock(name) && servers === 5;
}

export function isRedlockOnThree({ name, servers }: Pick<Column, "name" | "servers">): boolean {
  return isRedlock(name) && servers === 3;
}

/** Empty unless Redlock on three servers wins. */
export function fiveServersText(comparison: Comparison): readonly string[] {
  const { choice, columns, isOpen, parameters } = comparison;
  if (choice === undefined || !isRedlockOnThree(choice) || isOpen) return [];
  const five = columns.filter(isRedlockOnFive);
  if (five.length === 0 && !parameters.candidates.includes("redlock-5"))
    return ["To see when five servers win, add redlock-5 to --candidates."];
  if (!five.some(qualifies)) return [];
  if (cellOf(choice, FAULT) === undefined)
    return [`To see when five servers win, measure the fault ${FAULT}.`];
  const rate = lowestWinningRate(comparison);
  if (rate !== undefined && rate > possibleRate(choice, comparison))
    return ["Five servers do not pay at these prices, even if servers always fail in pairs."];
  if (rate !== undefined)
    return [
      `Five servers beat three if one fault, such as a rack outage, stops two servers at least ${rateText(rate)}.`,
    ];
  const daily = atRate(DAILY, comparison);
  return daily.isOpen ||
    daily.columns.some((own) => qualifies(own) && Number.isNaN(totalOf(own, daily.parameters)))
    ? ["These numbers and trials do not show when five servers would win."]
    : ["Five servers do not pay, even if two fail together on most days."];
}

/** The double failures that the profile gives, and those that its crashes would be if they all came in pairs. */
function possibleRate({ servers }: Column, { parameters }: Comparison): number {
  const { faultsPerServerPerYear = Infinity, faultsPerYear = {} } = parameters;
  const crashes = servers * faultsPerServerPerYear + (faultsPerYear["server-killed"] ?? 0);
  return (faultsPerYear[FAULT] ?? 0) + crashes / 2;
}

function rateText(perYear: number): string {
  return perYear > 0.5 && perYear < 1 ? `once in ${Math.round(12 / perYear)} months` : frequencyText(perYear);
}

function lowestWinningRate(comparison: Comparison): number | undefined {
  const rates = RATES.filter((rate) => rate > (comparison.parameters.faultsPerYear?.[FAULT] ?? 0));
  let [losing, winning] = [-1, rates.length];
  while (winning - losing > 1) {
    const middle = Math.floor((losing + winning) / 2);
    const { choice, isOpen } = atRate(rates[middle] ?? DAILY, comparison);
    if (choice !== undefined && isRedlockOnFive(choice) && !isOpen) winning = middle;
    else losing = middle;
  }
  return rates[winning];
}

/** The same columns, each with the servers that it already pays for. */
function atRate(rate: number, comparison: Comparison): Comparison {
  const { forCase, options, parameters: before } = comparison;
  const parameters = { ...before, faultsPerYear: { ...before.faultsPerYear, [FAULT]: rate } };
  const repriced = options.map((own) => {
    const perYear = estimate(own, {
      ...parameters,
      isFenced: forCase === "fenceable",
    });
    const { downtimeSeconds = NaN, incidents } = perYear;
    const changed = { costPerMinuteDown: downtimeSeconds / 60, costPerIncident: incidents?.high ?? NaN };
    return { ...own, perYear, amounts: { ...own.amounts, ...changed } };
  });
  return choose({ ...comparison, parameters, options: repriced });
}
