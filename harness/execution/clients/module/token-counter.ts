/**
 * Tells whether a command only raises a lock's counter of fencing tokens.
 *
 * Suppose that a lock sends `INCR token:orders` and `INCR invoices:next` to the user's Redis. The second is the user's
 * data. A lock has one counter for each resource, so a lock that raises more may not write there. The field of a hash is
 * part of a counter's name. A lock may also give a missing counter its first value, as with SETNX.
 */
import { actOf, isScript, keysNamedBy } from "../../../evidence/commands/command-table.ts";
import { hasRandomName, LAB_KEY_PREFIX } from "../worker-lock.ts";
import { type ScriptCall, scriptCalls } from "./script-calls.ts";
import { countsUp, isSeed, mayWrite, NEGATIVE, type Words } from "./sent-commands.ts";

export interface Counter {
  readonly key: string;
  /** The field of a hash, or the member of a sorted set. */
  readonly field?: string | undefined;
}

interface Reading {
  /** The text of the command's script, if the lab has seen it. */
  readonly script: string | undefined;
  /** The lock needs the user's counter. A script that reads that counter and sets a higher value then raises it too. */
  readonly isSeeded: boolean;
}

/** The counters that a command raises or seeds; none for a read. @returns `undefined` if it may change anything else. */
export function countersOf(words: Words, reading: Reading): readonly Counter[] | undefined {
  const [name = ""] = words;
  if (!mayWrite(words)) return [];
  if (isScript(name)) return countersOfScript(words, reading);
  const isRaise = countsUp(name) && !words.some((word) => NEGATIVE.word.test(word));
  return isRaise || isSeed(words) ? namedBy(words) : undefined;
}

/** The keys of a command, with its field if it has one. A lock may have escaped the colon of a throw-away name. */
export function namedBy(words: Words): readonly Counter[] {
  const [name = "", , second, third] = words;
  const field = /^h(get|exists|incrby|setnx)$/i.test(name)
    ? second
    : /^zincrby$/i.test(name)
      ? third
      : undefined;
  return keysNamedBy(words).map((key) => ({ key, field: field?.replaceAll("%3A", ":") }));
}

function countersOfScript(words: Words, { script = "", isSeeded }: Reading): readonly Counter[] | undefined {
  const calls = scriptCalls(script, words);
  if (calls.length === 0) return undefined;
  const writes = calls.filter((call) => mayWrite(call.words));
  if (writes.length === 0) return [];
  if (NEGATIVE.inScript.test(script) || words.some((word) => NEGATIVE.word.test(word))) return undefined;

  const increments = writes.some((call) => countsUp(call.words[0]));
  const computesHigherValue = increments || /\+|math\.max/.test(script);
  const isForToken = ({ words: [name = "", key, ...rest] }: ScriptCall): boolean => {
    if (countsUp(name)) return true;
    if (/^(h?setnx .*|set \S* nx)$/is.test([name, ...rest].join(" "))) return increments;
    const isPlainSet = /^set$/i.test(name) && rest.length === 1;
    return isPlainSet && isSeeded && computesHigherValue && calls.some((call) => showsValueOf(key, call));
  };
  // In a loop, one call can raise many fields.
  const mayRepeat = /\b(for|while|repeat|function)\b/.test(script);
  const hasManyFields = (call: ScriptCall): boolean =>
    mayRepeat && namedBy(call.words)[0]?.field?.startsWith("(") === true;
  if (!writes.every(isForToken) || writes.some(hasManyFields)) return undefined;
  // A key that the script computes may be any of those that it was given.
  const given = keysNamedBy(words).map((key) => ({ key }));
  return writes.flatMap((call) => (call.isKeyKnown || given.length < 2 ? namedBy(call.words) : given));
}

const showsValueOf = (key: string | undefined, { words: [name, named] }: ScriptCall): boolean =>
  named === key && (countsUp(name) || actOf(name) === "read");

/** A throw-away name of a warm-up, after any key prefix of the run. */
const RESOURCE_IN_NAME = new RegExp(
  `^(.*?)${LAB_KEY_PREFIX}(?:.*${LAB_KEY_PREFIX})?(?:[\\da-f]{8}|warm-up:\\w+)(?::\\d\\b)*(.*)$`,
);

/**
 * If `orders` is one of the run's resources, `token:orders` is the same counter as `token:redlock-lab:9f2c41d7`.
 * `token:visits` is not.
 * @param first the counter that the lock raised in its warm-up.
 */
export function isSameCounter(counter: Counter, first: Counter, resources: readonly string[]): boolean {
  const isSameName = (name = "", firstName = ""): boolean => {
    const [, prefix, suffix = ""] = RESOURCE_IN_NAME.exec(firstName) ?? [];
    if (prefix === undefined) return name === firstName;
    if (hasRandomName(name)) return name.startsWith(prefix) && name.endsWith(suffix);
    return resources.some((resource) => name === prefix + resource + suffix);
  };
  // A key that is only the resource's name may be the user's data.
  const isBare = counter.key !== first.key && resources.includes(counter.key);
  return !isBare && isSameName(counter.key, first.key) && isSameName(counter.field, first.field);
}
