/** Proportions with exact confidence intervals, and order statistics. */

export interface Range {
  readonly low: number;
  readonly high: number;
}

/** `count` of `of` independent trials, with the two-sided 95% Clopper-Pearson interval. */
export interface Proportion extends Range {
  readonly count: number;
  readonly of: number;
}

const TAIL = 0.025;
const BISECTIONS = 30;
/** Student's t for ten values. It is a little too cautious for more. */
const T_OF_TEN = 2.26;

export function proportion(count: number, of: number): Proportion {
  return { count, of, low: 1 - upperBound(of - count, of), high: upperBound(count, of) };
}

/** The probability at which `count` or fewer successes become as unlikely as `TAIL`. */
function upperBound(count: number, of: number): number {
  let [low, high] = [0, 1];
  for (let step = 0; step < BISECTIONS && count < of; step++) {
    const middle = (low + high) / 2;
    if (binomialAtMost(count, of, middle) > TAIL) low = middle;
    else high = middle;
  }
  return high;
}

/** Terms are kept as logarithms, because the first ones underflow for large samples. */
function binomialAtMost(count: number, of: number, chance: number): number {
  let logTerm = of * Math.log1p(-chance);
  let total = 0;
  for (let successes = 0; successes <= count; successes++) {
    total += Math.exp(logTerm);
    logTerm += Math.log(((of - successes) / (successes + 1)) * (chance / (1 - chance)));
  }
  return total;
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

export function mean(values: readonly number[]): number {
  return sum(values) / values.length;
}

/** The 95% interval of the mean of ten or more values. */
export function meanInterval(values: readonly number[]): Range {
  const centre = mean(values);
  const variance = sum(values.map((value) => (value - centre) * (value - centre))) / (values.length - 1);
  const margin = T_OF_TEN * Math.sqrt(variance / values.length);
  return { low: centre - margin, high: centre + margin };
}
