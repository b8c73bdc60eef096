/** Reads whole numbers as people type them, in options and in profiles: `100k`, `1.5s`, `10_000`. */

export interface NumberRange {
  readonly min: number;
  readonly max: number;
}

export interface Units {
  readonly factors: Readonly<Record<string, number>>;
  /** Follows the range in an error message. */
  readonly hint: string;
}

export const COUNT: Units = { factors: { k: 1000, m: 1_000_000 }, hint: "" };
export const MILLISECONDS: Units = {
  factors: { ms: 1, s: 1000, m: 60_000, min: 60_000 },
  hint: " (milliseconds), or a duration such as 2s",
};
export const SECONDS: Units = {
  factors: { s: 1, m: 60, min: 60, h: 3600 },
  hint: " (seconds), or a duration such as 5m",
};

/** Returns `undefined` unless the result is whole: `1.5k` is valid, `1.5` is not. */
export function numberFromText(text: string, { factors }: Pick<Units, "factors">): number | undefined {
  const [, whole, fraction = "", unit] =
    /^(\d+(?:_\d{3})*)(?:\.(\d{1,6}))?([a-z]{1,3})?$/.exec(text.toLowerCase()) ?? [];
  const factor = unit === undefined ? 1 : (factors[unit] ?? NaN);
  // Dividing last keeps 1.001s exact.
  const value = (Number(whole?.replaceAll("_", "").concat(fraction)) * factor) / 10 ** fraction.length;
  const isAmbiguous = fraction !== "" && unit === undefined;
  return Number.isInteger(value) && !isAmbiguous ? value : undefined;
}
