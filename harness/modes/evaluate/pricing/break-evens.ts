/**
 * Finds the prices at which the choice changes. The HTML report bundles this file.
 *
 * As one price rises, each column's cost follows a straight line. The choice changes where two lines cross, unless a
 * third line is lower there.
 */
import type { Parameters } from "../evaluation.ts";
import { choose, type Column, type Comparison, countedPrices, priceOf, rivalsOf } from "./comparison.ts";
import { sum } from "./statistics.ts";

/** The prices that a team can only estimate. */
export type UncertainPrice = "costPerMinuteDown" | "costPerIncident";

export interface BreakEven {
  readonly side: "under" | "over";
  /** The price as the report prints it. */
  readonly price: number;
  /** The choice on that side of the price. */
  readonly choice: Column;
}

/** A price at which the choice changes. */
export interface Flip {
  readonly value: number;
  readonly under: Column;
  readonly over: Column;
}

/** An assumed downtime of up to this share of a difference does not change its first digit. */
const ASSUMED_SHARE_MAX = 0.05;
/** No team reaches a price of this many times its own, and of as many servers for a year. */
const REACH = 1000;
/** Amounts that differ by less are equal, apart from rounding errors. */
const AMOUNT_MIN = 1e-9;
/** The table rounds its costs, so two locks can take turns near a break-even. The winner is checked at these distances. */
const JUST_INSIDE = [0.001, 0.01];

/** The price nearest to the team's at which another lock wins. */
export function breakEvenOf(of: UncertainPrice, comparison: Comparison): BreakEven | undefined {
  const flips = flipsOf(of, comparison);
  const own = comparison.parameters[of] ?? 0;
  const distance = ({ value }: Flip): number => (own === 0 ? value : Math.max(value / own, own / value));
  const priceMax = REACH * Math.max(own, comparison.parameters.costPerServerPerYear ?? 0);
  const reachable = flips.filter(({ value }) => value <= priceMax);
  for (const flip of reachable.toSorted((left, right) => distance(left) - distance(right))) {
    const side = flip.value >= own ? "over" : "under";
    const price = roundedPrice(flip, side, flips);
    const choice = flip[side];
    const winsAt = (share: number): boolean => {
      const parameters = {
        ...comparison.parameters,
        [of]: price * (side === "over" ? 1 + share : 1 - share),
      };
      return choose({ ...comparison, parameters }).choice === choice;
    };
    if (choice !== comparison.choice && JUST_INSIDE.every(winsAt)) return { side, price, choice };
  }
  return undefined;
}

/** Every change of the choice as one price rises. Empty if another number is missing. */
export function flipsOf(price: UncertainPrice, comparison: Comparison): readonly Flip[] {
  const { parameters, choice } = comparison;
  // A setting that saves damage or downtime competes as soon as that has any price.
  const priced = (parameters[price] ?? 0) > 0 ? parameters : { ...parameters, [price]: Number.MIN_VALUE };
  const rivals = rivalsOf({ ...comparison, parameters: priced });
  // Of two equal lines, the first counts.
  const lines = [...new Set([choice ?? [], rivals].flat())].map((column) => ({
    column,
    base: exactCost(column, { ...parameters, [price]: 0 }),
    slope: column.amounts[price],
  }));
  if (lines.some(({ base, slope }) => Number.isNaN(base + slope))) return [];
  const flipsAfter = (lowest: (typeof lines)[number] | undefined): readonly Flip[] => {
    if (lowest === undefined) return [];
    const [next] = lines
      .filter(({ slope }) => slope < lowest.slope - AMOUNT_MIN)
      .map((line) => ({ ...line, value: (line.base - lowest.base) / (lowest.slope - line.slope) }))
      .toSorted((left, right) => left.value - right.value || left.slope - right.slope);
    if (next === undefined) return [];
    return [{ value: next.value, under: lowest.column, over: next.column }, ...flipsAfter(next)];
  };
  return flipsAfter(lines.toSorted((left, right) => left.base - right.base)[0]).filter(
    (flip) => flip.value > 0 && (price !== "costPerMinuteDown" || isMeasured(flip)),
  );
}

/** The total without the table's rounding, or NaN. */
export function exactCost({ amounts }: Column, parameters: Parameters): number {
  return sum(countedPrices(parameters).map((price) => amounts[price] * (priceOf(price, parameters) ?? NaN)));
}

/** A flip says nothing if it rests on the assumed downtime of a fault that was not measured. */
function isMeasured({ under, over }: Flip): boolean {
  const savedSeconds = Math.abs((under.perYear.downtimeSeconds ?? 0) - (over.perYear.downtimeSeconds ?? 0));
  return [under, over].every(
    ({ perYear }) => (perYear.assumed?.seconds ?? 0) <= ASSUMED_SHARE_MAX * savedSeconds,
  );
}

/**
 * If the choice changes at 314, "over 310" is false for 312. So the price is rounded towards the side that the advice
 * is for, with as many digits as it takes to stay short of the next change.
 */
export function roundedPrice({ value }: Flip, side: BreakEven["side"], all: readonly Flip[]): number {
  const skipsFlip = (rounded: number): boolean =>
    all.some((other) => (other.value - value) * (rounded - other.value) > 0);
  return (
    [2, 3, 4, 5].map((digits) => roundTowards(side, value, digits)).find((own) => !skipsFlip(own)) ?? value
  );
}

function roundTowards(side: BreakEven["side"], value: number, digits: number): number {
  const exponent = Math.floor(Math.log10(value)) - digits + 1;
  const units = value / Number(`1e${exponent}`);
  return Number(`${side === "over" ? Math.ceil(units) : Math.floor(units)}e${exponent}`);
}
