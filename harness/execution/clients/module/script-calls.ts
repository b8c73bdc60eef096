/** Reads the commands in the text of a Lua script, without running it. */
import { keysNamedBy } from "../../../evidence/commands/command-table.ts";
import type { Words } from "./sent-commands.ts";

export interface ScriptCall {
  /** An argument that the script computes is given as its source text, in parentheses. So is a computed name of a command. */
  readonly words: Words;
  /** False if the script computes the first key. */
  readonly isKeyKnown: boolean;
}

/**
 * For `local key = KEYS[1] redis.call("incr", key .. ":token")`, sent with the key `orders`, this gives `incr orders:token`.
 * @param sent the EVAL or EVALSHA.
 */
export function scriptCalls(script: string, sent: Words): readonly ScriptCall[] {
  const known = namedValues(script, sent);
  return [...script.matchAll(/\.p?call\b\s*(\()?/g)].map((call) => {
    const sources = call[1] === undefined ? [] : argumentsAt(script.slice(call.index + call[0].length));
    const values = sources.map((source) => valueOf(source, known));
    return {
      words: sources.map((source, index) => values[index] ?? `(${source})`),
      isKeyKnown: values[1] !== undefined,
    };
  });
}

/** The values of KEYS and ARGV, and of each local variable that is assigned only once, from those or from literals. */
function namedValues(script: string, sent: Words): ReadonlyMap<string, string> {
  const keys = keysNamedBy(sent);
  const known = new Map<string, string>([
    ...keys.map((key, index) => [`KEYS[${index + 1}]`, key] as const),
    ...sent.slice(3 + keys.length).map((arg, index) => [`ARGV[${index + 1}]`, arg] as const),
  ]);
  for (const [, names = "", sources = ""] of script.matchAll(LOCALS)) {
    const values = argumentsAt(`${sources})`).map((source) => valueOf(source, known));
    for (const [index, name] of names.split(/\s*,\s*/).entries()) {
      const value = values[index];
      const assignmentCount =
        script.split(new RegExp(String.raw`\b${name}(?:\s*,\s*\w+)*\s*=(?!=)`)).length - 1;
      if (value !== undefined && assignmentCount === 1) known.set(name, value);
    }
  }
  return known;
}

const TERM = String.raw`(?:\w+(?:\[\d+\])?|"[^"]*"|'[^']*')`;
const LOCALS = new RegExp(
  String.raw`\blocal\s+(\w+(?:\s*,\s*\w+)*)\s*=\s*(${TERM}(?:\s*(?:\.\.|,)\s*${TERM})*)`,
  "g",
);

/** Evaluates literals and known names that are joined with `..`. */
function valueOf(source: string, known: ReadonlyMap<string, string>): string | undefined {
  const parts = source
    .split(/\s*\.\.\s*/)
    .map((term) => /^(["'])([^"']*)\1$/.exec(term)?.[2] ?? known.get(term));
  return parts.includes(undefined) ? undefined : parts.join("");
}

/** @param text starts after the opening parenthesis of a call. */
function argumentsAt(text: string): Words {
  const sources: string[] = [];
  let depth = 0;
  let start = 0;
  for (const { 0: mark, index } of text.matchAll(/"[^"]*"|'[^']*'|[(){},]/g)) {
    if (mark === "(" || mark === "{") depth += 1;
    if (mark === ")" || mark === "}") depth -= 1;
    if (depth < 0 || (depth === 0 && mark === ",")) {
      sources.push(text.slice(start, index).trim());
      start = index + 1;
    }
    if (depth < 0) break;
  }
  return sources;
}
