/**
 * Finds the numbers at which the choice changes. The HTML report bundles this file.
 *
 * A formula for two candidates would miss a third that beats both. So this file varies one number, asks the ranking
 * again each time, and narrows in on the value at which its answer changes.
 */
import { isPriced } from "./costs.ts";
import { roughly } from "../answer/phrases.ts";
import { type Assessed, bestOf, type Field, meets, pricedAt, pricesIncidents } from "./ranking.ts";

type Price = "costPerMinuteDown" | "costPerIncident";

export interface BreakEven {
  /** `incidentsPerYear` is the true rate of the second holders of `choice`, within its range. */
  readonly of: Price | "incidentsPerYear";
  readonly side: "under" | "over";
  readonly value: number;
  /** The value as the report prints it. */
  readonly rounded: number;
  /** The choice on that side of the value. */
  readonly choice: string;
}

/** A value at which the choice changes. */
export interface Flip {
  readonly value: number;
  readonly under: Assessed;
  readonly over: Assessed;
}

interface Point {
  readonly value: number;
  readonly choice: Assessed | undefined;
}

type Chooser = (value: number) => Assessed | undefined;

/** Four prices that divide one power of ten into equal ratios. */
const STEPS = [1, 1.8, 3.2, 5.6];

/**
 * From a hundredth of a cent to a trillion, in four steps for each power of ten. They are read from decimal text,
 * because the last digit of `10 ** x` differs between versions of Node.js, and so would the stored break-evens.
 */
const PRICES = Array.from({ length: 65 }, (_, at) => Number(`${STEPS[at % 4]}e${Math.floor(at / 4) - 4}`));
/** Nobody's price is wrong by a larger factor. */
const DISTANCE_MAX = 10_000;
const PRECISION = 1e-5;
/** A rival that wins only below this rate of second holders never wins. */
const VALUE_MIN = 1e-9;
/** An assumed downtime of up to this share of a difference does not change its first digit. */
const ASSUMED_SHARE_MAX = 0.05;

/** The nearest break-evens on both sides of each of the team's numbers. */
export function breakEvensOf(best: Assessed, field: Field): readonly BreakEven[] {
  const prices = (["costPerMinuteDown", "costPerIncident"] as const).flatMap((of) =>
    nearest(of, best, field),
  );
  return [...rateBreakEven(best, field), ...prices];
}

/** Every change of the choice as one price rises. Empty if the profile lacks another number. */
export function flipsOf(price: Price, field: Field): readonly Flip[] {
  if (!isPriced(pricedAt(field, { [price]: 1 }).parameters)) return [];
  const choose: Chooser = (value) => bestOf(pricedAt(field, { [price]: value }))[0];
  const own = field.parameters[price] ?? 0;
  const values = [...PRICES, ...(own > 0 ? [own] : [])].toSorted((left, right) => left - right);
  return flipsAmong(values, choose);
}

/** Halves each interval whose ends have different choices, until it is narrower than the precision. */
function flipsAmong(values: readonly number[], choose: Chooser): readonly Flip[] {
  const pointAt = (value: number): Point => ({ value, choice: choose(value) });
  const between = (from: Point, to: Point): readonly Flip[] => {
    const [under, over] = [from.choice, to.choice];
    if (under === undefined || over === undefined || under.name === over.name) return [];
    const value = (from.value + to.value) / 2;
    if (to.value - from.value <= PRECISION * value || value < VALUE_MIN) return [{ value, under, over }];
    const middle = pointAt(value);
    return [...between(from, middle), ...between(middle, to)];
  };
  const points = values.map(pointAt);
  return points.slice(1).flatMap((to, index) => between(points[index] ?? to, to));
}

/** A flip says nothing if it rests on the assumed downtime of a fault that was not measured. */
export function isMeasured({ under, over }: Flip): boolean {
  const savedSeconds = Math.abs((under.perYear.downtimeSeconds ?? 0) - (over.perYear.downtimeSeconds ?? 0));
  return [under, over].every(
    ({ perYear }) => (perYear.assumed?.seconds ?? 0) <= ASSUMED_SHARE_MAX * savedSeconds,
  );
}

function nearest(of: Price, best: Assessed, field: Field): readonly BreakEven[] {
  const own = field.parameters[of];
  const all = flipsOf(of, field);
  // Without this price in the profile, the choice stands where it wins. If it wins nowhere, the first flip decides.
  const wins = all.some(({ under, over }) => under === best || over === best);
  const start = own ?? all.find(({ over }) => over === best)?.value ?? 0;
  const flips = all.filter(
    (flip) =>
      (of === "costPerIncident" || !isSameSetUp(flip.under, flip.over)) &&
      (!own || Math.max(flip.value / own, own / flip.value) < DISTANCE_MAX),
  );
  const sides = {
    under: own === undefined && !wins ? flips[0] : flips.findLast(({ value }) => value <= start),
    over: flips.find(({ value }) => value > start),
  };
  const found = (["under", "over"] as const).flatMap((side) => {
    const flip = sides[side];
    if (flip === undefined || flip[side] === best || (of === "costPerMinuteDown" && !isMeasured(flip)))
      return [];
    return { of, side, value: flip.value, rounded: roundedPrice(flip, side, all), choice: flip[side].name };
  });
  // "Under 5" and "over 5" would leave no price for the choice itself.
  return found.filter(
    ({ value }, index) => index === found.findIndex((other) => roughly(other.value) === roughly(value)),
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

/** A low rate is printed as "once in so many years". */
function roundedRate(perYear: number): number {
  return perYear > 0.5 ? roundTowards("under", perYear, 2) : 1 / roundTowards("over", 1 / perYear, 2);
}

function roundTowards(side: BreakEven["side"], value: number, digits: number): number {
  const exponent = Math.floor(Math.log10(value)) - digits + 1;
  const units = value / Number(`1e${exponent}`);
  return Number(`${side === "over" ? Math.ceil(units) : Math.floor(units)}e${exponent}`);
}

/** The same servers with other settings. Their measured stops differ by chance, so a flip between them is no advice. */
export function isSameSetUp(one: Assessed, other: Assessed): boolean {
  const traits = ({ system, design, servers, failsOpen }: Assessed): string =>
    [system, design, servers, failsOpen].join();
  return traits(one) === traits(other);
}

/** The cost takes the upper end of each range. This finds the rival that needs the least luck to win within its range. */
function rateBreakEven(best: Assessed, field: Field): readonly BreakEven[] {
  if (!pricesIncidents(field.parameters)) return [];
  const flips = field.pool
    .filter((rival) => meets(rival) && rival.failsOpen !== true && !isHitAlike(rival, best))
    .flatMap((rival) => {
      const { low = 0, high = 0 } = rival.perYear.incidents ?? {};
      const choose: Chooser = (rate) => bestOf(withIncidentRate(field, rival.name, rate))[0];
      return flipsAmong([low, high], choose).filter(
        ({ under, value }) => under.name === rival.name && value >= VALUE_MIN,
      );
    });
  const highest = Math.max(...flips.map(({ value }) => value));
  // Of the rivals that need about the same luck, the one with the fewest risks.
  const [first] = flips
    .filter(({ value }) => value >= 0.99 * highest)
    .toSorted((left, right) => left.under.risks - right.under.risks);
  if (first === undefined) return [];
  return [
    {
      of: "incidentsPerYear",
      side: "under",
      value: first.value,
      rounded: roundedRate(first.value),
      choice: first.under.name,
    },
  ];
}

/** Fsync cannot stop a clock jump. Two set-ups of the same servers have the same true rate, whatever it is. */
function isHitAlike(one: Assessed, other: Assessed): boolean {
  return isSameSetUp(one, other) && one.perYear.incidents?.high === other.perYear.incidents?.high;
}

export function withIncidentRate(field: Field, name: string, rate: number): Field {
  const incidents = { low: rate, expected: rate, high: rate };
  const pool = field.pool.map((own) =>
    own.name === name ? { ...own, perYear: { ...own.perYear, incidents } } : own,
  );
  return { ...field, pool };
}
