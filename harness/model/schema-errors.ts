/** Turns schema validation issues into error messages. */
import { lowerFirst } from "./letter-case.ts";
import type { z } from "zod";
import { UsageError } from "./errors.ts";

/** For `safeParse`, beside the value. A schema's own words win over these. */
export const PLAIN_ERRORS = { error: messageFor } satisfies z.core.ParseContext<z.core.$ZodIssue>;

const KINDS: Readonly<Partial<Record<string, string>>> = {
  number: "a number",
  int: "a whole number",
  string: "text",
  boolean: "true or false",
  array: "a list",
  object: "an object",
  record: "an object",
};

const VALUE_CHARACTERS_MAX = 40;

/** `undefined`: the library's own words have to do. */
function messageFor(issue: z.core.$ZodRawIssue): string | undefined {
  switch (issue.code) {
    case "invalid_type":
      return expected(KINDS[issue.expected] ?? issue.expected, issue.input);
    case "invalid_value":
      return expected(choiceText(issue.values), issue.input);
    case "too_small":
      return expected(
        boundText(issue, issue.inclusive === false ? "more than" : "at least", issue.minimum),
        issue.input,
      );
    case "too_big":
      return expected(
        boundText(issue, issue.inclusive === false ? "less than" : "at most", issue.maximum),
        issue.input,
      );
    case "unrecognized_keys":
      return `there is no field called ${issue.keys.join(" or ")}`;
    case "invalid_key":
      return issue.issues[0]?.message;
    default:
      return undefined;
  }
}

function boundText({ origin }: { readonly origin: string }, bound: string, limit: number | bigint): string {
  if (origin === "string") return `${bound} ${limit} ${limit === 1 ? "character" : "characters"}`;
  return origin === "array" ? `a list of ${bound} ${limit}` : `${bound} ${limit}`;
}

function choiceText(values: readonly unknown[]): string {
  return values.length === 1 ? String(values[0]) : `one of ${values.join(", ")}`;
}

function expected(what: string, input: unknown): string {
  return input === undefined
    ? `it is missing; expected ${what}`
    : `expected ${what}, not ${valueText(input)}`;
}

function valueText(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value.slice(0, VALUE_CHARACTERS_MAX));
  if (Array.isArray(value)) return value.length === 0 ? "an empty list" : "a list";
  if (typeof value === "object" && value !== null) return "an object";
  return typeof value === "function" ? "a function" : String(value);
}

/** @param subject starts the message, such as `Scenario S01`. */
export function messageFromIssues(subject: string, issues: readonly z.core.$ZodIssue[]): string {
  // A field that is misspelt is missing, too, under its own name.
  const first = issues.find(({ code }) => code === "unrecognized_keys") ?? issues[0];
  if (first === undefined) return `${subject} cannot be used.`;
  const reason = reasonOf(first);
  const place = first.path.map(String).join(".");
  return place === "" ? `${subject}: ${reason}.` : `${subject}: ${place} is wrong (${reason}).`;
}

/** Lists the valid kinds of a union without zod's quoting. */
function reasonOf(issue: z.core.$ZodIssue): string {
  if (issue.code !== "invalid_union" || issue.discriminator === undefined) return lowerFirst(issue.message);
  const kinds = "options" in issue && Array.isArray(issue.options) ? issue.options.map(String) : [];
  return kinds.length === 0
    ? "there is no such kind"
    : `there is no such kind; there are ${kinds.join(", ")}`;
}

/** Returns the parsed input, or throws a `UsageError` whose message begins with `subject`. */
export function parseInput<Value>(schema: z.ZodType<Value>, input: unknown, subject: string): Value {
  const { success, data, error } = schema.safeParse(input, PLAIN_ERRORS);
  if (success) return data;
  throw new UsageError(messageFromIssues(subject, error.issues));
}
