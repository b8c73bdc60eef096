/** Parsers for option values. */
import { InvalidArgumentError, Option } from "commander";

export interface NumberRange {
  readonly min: number;
  readonly max: number;
}

interface Units {
  readonly factors: Readonly<Record<string, number>>;
  /** Follows the range in an error message. */
  readonly hint: string;
}

const COUNT: Units = { factors: { k: 1000, m: 1_000_000 }, hint: "" };
export const MILLISECONDS: Units = {
  factors: { ms: 1, s: 1000, m: 60_000, min: 60_000 },
  hint: " (milliseconds), or a duration such as 2s",
};
export const SECONDS: Units = {
  factors: { s: 1, m: 60, min: 60, h: 3600 },
  hint: " (seconds), or a duration such as 5m",
};

/** An option that takes a whole number of a range. */
export function numberOption(flags: string, meaning: string, range: NumberRange): Option {
  return new Option(flags, meaning).argParser(wholeNumber(range));
}

/** A duration in milliseconds, or with a unit: `500ms`, `2s`, `1m`. */
export function durationOption(flags: string, meaning: string, range: NumberRange): Option {
  return new Option(flags, meaning).argParser(wholeNumber(range, MILLISECONDS));
}

/** An option that takes one of the lower-case `choices`, typed in any case. */
export function choiceOption(flags: string, meaning: string, choices: readonly string[]): Option {
  return new Option(flags, meaning).choices(choices).argParser((text) => {
    if (choices.includes(text.toLowerCase())) return text.toLowerCase();
    throw new InvalidArgumentError(`Allowed choices are ${choices.join(", ")}.`);
  });
}

export function commaList(text: string): readonly string[] {
  return text
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "");
}

/** Reports a parser's error as a commander argument error. */
export function parsed<Value>(text: string, parse: (text: string) => Value): Value {
  try {
    return parse(text);
  } catch (cause) {
    throw new InvalidArgumentError(cause instanceof Error ? cause.message : String(cause));
  }
}

/** Parses decimal digits with an optional unit. The result must be whole: `1.5k` is valid, `1.5` is not. */
export function wholeNumber(
  { min, max }: NumberRange,
  { factors, hint }: Units = COUNT,
): (text: string) => number {
  return (text) => {
    const [, whole, fraction = "", unit] =
      /^(\d+(?:_\d{3})*)(?:\.(\d{1,6}))?([a-z]{1,3})?$/.exec(text.toLowerCase()) ?? [];
    const factor = unit === undefined ? 1 : (factors[unit] ?? NaN);
    // Dividing last keeps 1.001s exact.
    const value = (Number(whole?.replaceAll("_", "").concat(fraction)) * factor) / 10 ** fraction.length;
    const isAmbiguous = fraction !== "" && unit === undefined;
    if (Number.isInteger(value) && !isAmbiguous && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`Give a whole number from ${min} to ${max}${hint}.`);
  };
}

export function decimalNumber({ min, max }: NumberRange): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d*\.?\d+$/.test(text) && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`Give a number from ${min} to ${max}.`);
  };
}
