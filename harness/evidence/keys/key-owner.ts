/**
 * Finds the owner value in what a lock's commands store, and in their arguments. Real and simulated nodes share these
 * rules.
 */

const ID_LENGTH_MIN = 8;

/** Whether a word may be an owner's id. A shorter word or a small number, such as a TTL, may match a value by chance. */
export const isId = (word: string): boolean => word.length >= ID_LENGTH_MIN && !/^[\d.]{1,9}$/.test(word);

/** Whether a value is a small number, such as a rate limit's count. An argument that equals it proves no owner check. */
export const isCount = (value: string): boolean => /^\d{1,3}$/.test(value);

/** Whether the name of a hash field may be an owner's id. A plain word, such as `owner`, is not: all clients use it. */
export const isOwnerField = (field: string): boolean => !/^[a-z_]{1,12}$/i.test(field);

/**
 * Picks the text that identifies the owner of a hash. In `{ "9f2c41d7": 1 }` that is the field's name. In
 * `{ owner: "9f2c41d7" }` and `{ index: 7 }` it is the value.
 *
 * The candidates are the field names that are not plain words, and the values that are not numbers. The longest
 * candidate wins. If there is no candidate, the longest value wins.
 */
export function hashOwner(entries: Iterable<readonly [string, string]>): string {
  const longest = (texts: readonly string[]): string =>
    texts.reduce((best, text) => (text.length > best.length ? text : best), "");
  const all = [...entries];
  const ids = all.flatMap(([field, value]) => [
    isOwnerField(field) ? field : "",
    /^[\d.]*$/.test(value) ? "" : value,
  ]);
  return longest(ids) || longest(all.map(([, value]) => value));
}

/** Whether a write put another id in the place of a hash's owner. A number that changes is a count or a deadline. */
export function hasReplacedOwner(
  old: { readonly value: string; readonly fields?: ReadonlyMap<string, string> },
  fields: ReadonlyMap<string, string>,
): boolean {
  const isIn = (hash: ReadonlyMap<string, string> = new Map()): boolean =>
    [...hash].flat().includes(old.value);
  return isIn(old.fields) && !isIn(fields) && !/^[\d.]*$/.test(hashOwner(fields));
}

/**
 * The owner value that a script presented. `claims` are its arguments, and `value` is what the key stores.
 *
 * An argument matches if it equals the stored value, or if one contains the other, as when a key stores JSON with the
 * caller's id in it. The result is then the stored value. If no argument matches, the result is the first argument.
 */
export function claimOn(claims: readonly string[], value: string): string | undefined {
  const names = (claim: string): boolean => claim === value || isPart(claim, value) || isPart(value, claim);
  return claims.some(names) ? value : claims[0];
}

const isPart = (part: string, whole: string): boolean => isId(part) && whole.includes(part);

/**
 * Whether two values differ only in their numbers and dates. A process that replaces its value in this way has renewed
 * its lease. Otherwise it may have handed the key to another of its callers.
 */
export const hasSameOwner = (old: string, next: string): boolean =>
  wordsOf(old) !== "" && wordsOf(old) === wordsOf(next);

/**
 * The words of a value, without its numbers and dates. They are sorted, because a Lua script may encode the fields of a
 * table in any order.
 */
function wordsOf(value: string): string {
  const withoutDates = value.replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z?/g, "");
  const words = withoutDates.match(/[a-z\d]+/gi) ?? [];
  return words
    .filter((word) => !/^\d+$/.test(word))
    .sort()
    .join();
}
