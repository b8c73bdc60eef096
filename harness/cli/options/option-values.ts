/** Parsers for option values. */
import { InvalidArgumentError, Option } from "commander";
import { messageOf } from "../../model/errors.ts";
import {
  COUNT,
  MILLISECONDS,
  numberFromText,
  type NumberRange,
  type Units,
} from "../../model/parse-number.ts";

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
    throw new InvalidArgumentError(messageOf(cause));
  }
}

export function wholeNumber({ min, max }: NumberRange, units: Units = COUNT): (text: string) => number {
  return (text) => {
    const value = numberFromText(text, units);
    if (value !== undefined && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`Give a whole number from ${min} to ${max}${units.hint}.`);
  };
}

export function decimalNumber({ min, max }: NumberRange): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d*\.?\d+$/.test(text) && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`Give a number from ${min} to ${max}.`);
  };
}
