/**
 * Masks a service's log so that `check` still reads the same from it.
 *
 * Suppose that the user gave `--env PIN=1700000000` and `--env FIELD=resource`. A mask in place of each would break
 * `{"lock":"enter","resource":"orders","time":1700000000}`. So in a lock record, a mask stays only if the record still
 * has its facts. What remains visible is a word or a number that the record has for its own reasons.
 */
import { FieldLines } from "../../evidence/logs/field-lines.ts";
import { parseLogLine } from "../../evidence/logs/log-line.ts";
import { markersOf } from "../../evidence/logs/log-record.ts";
import { stampOf } from "../../evidence/logs/log-stamp.ts";
import { maskedQuote, maskOf, secretsInQuote, type Span } from "../../model/secrets/mask.ts";
import { withoutColour } from "../../model/text-decoding.ts";

/** A line, with the indented lines after it. */
const RECORD = /.+(?:\r?\n {4}.*)*/g;
const MAY_BE_LOCK_RECORD = /enter|leave/i;
const WORD = /[\p{L}\p{N}]+/gu;
/** Each try reads the record again, so a record with more secrets loses all of them at once. */
const SECRETS_MAX = 200;

export function maskedLines(text: string): string {
  let hidden = "";
  let done = 0;
  // A secret may have several lines, so the text between two lock records is masked as a whole.
  for (const { 0: record, index } of secretsInQuote(text).length === 0 ? [] : text.matchAll(RECORD)) {
    const facts = MAY_BE_LOCK_RECORD.test(record) ? factsOf(record) : undefined;
    if (facts === undefined) continue;
    hidden += maskedQuote(text.slice(done, index)) + maskedRecord(record, facts);
    done = index + record.length;
  }
  return hidden + maskedQuote(text.slice(done));
}

function maskedRecord(record: string, facts: string): string {
  const secrets = secretsInQuote(record);
  const whole = maskedQuote(record);
  if (whole === record || secrets.length > SECRETS_MAX || factsOf(whole) === facts) return whole;
  let hidden = record;
  const tryMask = ({ from, to }: Span): boolean => {
    const mask = maskOf(record.slice(from, to));
    // In place of a number or an object, JSON needs a string.
    const tries = [mask, `"${mask}"`, `\\"${mask}\\"`].map(
      (one) => hidden.slice(0, from) + one + hidden.slice(to),
    );
    const fitting = tries.find((one) => factsOf(one) === facts);
    hidden = fitting ?? hidden;
    return fitting !== undefined;
  };
  // From the end, so that the places of the other secrets stay.
  for (const secret of secrets.toReversed()) {
    if (tryMask(secret)) continue;
    for (const word of wordsIn(record, secret).toReversed()) tryMask(word);
  }
  return hidden;
}

function wordsIn(record: string, { from, to }: Span): readonly Span[] {
  const words = [...record.slice(from, to).matchAll(WORD)];
  return words.map(({ 0: word, index }) => ({ from: from + index, to: from + index + word.length }));
}

/**
 * All that `check` reads from a record, except the spelling of its names. Masks keep equal names equal, and different
 * names different.
 * @returns `undefined` if it is no lock record.
 */
function factsOf(record: string): string | undefined {
  const parsed = joinedLines(record).map((line) => parseLogLine(line));
  const facts = parsed.flatMap(({ records }) =>
    records.flatMap((one) => {
      const { time, host, instance, process } = stampOf(one);
      const stamp = [time?.ms, time?.form, host?.field, instance?.field, process?.field];
      return markersOf(one).map(({ lock, token, wrote, holder }) => [
        lock,
        token,
        wrote,
        holder === undefined,
        ...stamp,
      ]);
    }),
  );
  if (facts.length === 0) return undefined;
  return [...facts.flat(), ...parsed.map(({ isDamaged }) => isDamaged)].map(String).join();
}

function joinedLines(record: string): readonly string[] {
  const lines: string[] = [];
  const fields = new FieldLines<undefined>((line) => lines.push(line));
  for (const line of withoutColour(record).split(/\r?\n/))
    if (!fields.extend(line) && !fields.begin(line, undefined)) lines.push(line);
  fields.flush();
  return lines;
}
