/**
 * Hides the ids in the name of a key. An id may be a login cookie or an e-mail address, so no report may show it.
 *
 * `maskedName` replaces each id with `*`, in five steps:
 *
 *     step                      before                               after
 *     1. binary data            lock:\x01\x9f\x02                    lock:*
 *     2. e-mail addresses       signup_lock_ann@example.com          signup_lock_*
 *     3. base64 with padding    lock:q83vEjRWeJCrze8SNFZ4kA==        lock:*
 *     4. long random text       session:k3v9q0m7h2rtu5n8_LOCK        session:*_LOCK
 *     5. numbers and other ids  order:17                             order:*
 *
 * These steps look at one name alone. Two other rules compare many names: `AddressPrefix` below, and
 * evidence/traffic/kind-names.ts, which finds the ids that look like words.
 */
import { kindOfKey } from "../../../evidence/traffic/names.ts";
import { detached, unquote } from "../../../evidence/traffic/monitor-line.ts";

/** Java's serializer, which is Spring's default, writes a header and a length of two bytes before a string. */
const JAVA_HEADER = /\\xac\\xed\\x00\\x05t(?:\\x..|\\.|.){2}/g;
/**
 * A run of escaped bytes. It includes up to four printable characters after each, because random bytes may be
 * printable.
 */
const BINARY = /(?:(?<=^|:)[^\\:]{1,3})?(?:(?:\\x..|\\.)(?:[^\\]{0,4}(?=\\|$))?)+/g;
const PADDED_BASE64 = /[a-z\d+/]{19,}={1,2}(?![\w=])/gi;
const AT_SIGN = /@|%40/;
/** An e-mail address. The group is its local part, which stands before the `@`. */
const ADDRESS = /([^\s:/|{}@]+)(?:@|%40)[\p{L}\d-]+(?:\.[\p{L}\d-]+)*/gu;
/**
 * `signup_lock_ann@example.com` is a valid address as a whole. The real address begins after the word "lock" or
 * "mutex".
 */
const LOCK_PREFIX = /^(?:.*[_.-])?(?:[a-z]*Locks?|(?:red)?[Ll]ocks?|LOCKS?|[Mm]utex|MUTEX)[_-]/;
const LOCK_SUFFIX = /[.-](?:lock|mutex)$/i;
/** Splits `app:reset_an` into the namespace `app:` and the words `reset_`. The rest may be the start of an address. */
const NAMESPACE_AND_WORDS = /^(.*[\s:/|{}])?([^\s:/|{}]*[_-])[^\s:/|{}]*$/;
/** A prefix counts as the name of the lock once this many different addresses share it. */
const ADDRESSES_MIN = 3;
/** A run of the characters of base64 and similar encodings that is long enough for a secret. */
const TOKEN = /[\w+=,%-]{16,}/g;
const ID_LENGTH_MIN = 12;
const NAME_LENGTH_MAX = 200;

const UNPRINTABLE = /[\p{Cc}\uFFFD]/u;
/** A group of a UUID, or a longer hexadecimal number, that happens to have no digit. */
const HEX_LETTERS = /^(?:[a-f]{4}|[a-f]{8,})$/i;
/** Splits `sendSMSReminder` into `send`, `SMS` and `Reminder`. */
const CAMEL_CASE_WORD = /[A-Z]?[a-z]+|[A-Z]+(?![a-z])/g;
const SIX_CONSONANTS = /[^aeiouy]{6}/i;
const WORD_LENGTH_MAX = 20;
const VOWEL_SHARE_MIN = 0.25;

/** Decodes the escapes with which MONITOR prints a name. A name that is not printable text keeps its escapes. */
export function readableName(quoted: string): string {
  if (!quoted.includes("\\")) return quoted;
  const escaped = quoted.replace(JAVA_HEADER, "");
  const decoded = unquote(escaped);
  return UNPRINTABLE.test(decoded) ? escaped : decoded;
}

/** @param name a result of `readableName`. */
export function maskedName(name: string): string {
  let text = name.slice(0, NAME_LENGTH_MAX);
  if (text.includes("\\x")) text = text.replace(BINARY, "*");
  if (AT_SIGN.test(text)) text = text.replace(ADDRESS, maskedAddress);
  if (text.includes("=")) text = text.replace(PADDED_BASE64, "*");
  text = text.replace(TOKEN, maskedToken);
  return kindOfKey(text).replaceAll(/\*{2,}/g, "*");
}

function maskedAddress(address: string, localPart: string): string {
  const prefix = LOCK_PREFIX.exec(localPart)?.[0] ?? "";
  const suffix = LOCK_SUFFIX.exec(address)?.[0] ?? "";
  return `${prefix}*${suffix}`;
}

/**
 * Keeps the words of a token, and masks the ids between them: `job-k3v9q0m7-h2rtu5n8-lock` becomes `job-*-lock`. A random
 * id may contain dashes, so all the text between two words counts as one id.
 */
function maskedToken(token: string): string {
  let masked = "";
  let lastWordEnd = 0;
  for (const match of token.matchAll(/[a-z\d]+/gi)) {
    const [piece] = match;
    if (!looksLikeWords(piece)) continue;
    masked += maskedGap(token, { from: lastWordEnd, to: match.index }) + piece;
    lastWordEnd = match.index + piece.length;
  }
  return masked + maskedGap(token, { from: lastWordEnd, to: token.length });
}

/** Masks the text between two words of a token, if it is an id. The separator next to each word stays. */
function maskedGap(token: string, { from, to }: { readonly from: number; readonly to: number }): string {
  const gap = token.slice(from, to);
  const isId = gap.length >= ID_LENGTH_MIN && /[a-z]/i.test(gap);
  if (!isId) return gap;
  const separatorBefore = from > 0 ? gap.charAt(0) : "";
  const separatorAfter = to < token.length ? gap.slice(-1) : "";
  return `${separatorBefore}*${separatorAfter}`;
}

/** Whether the piece reads like `payout`, `LOCK` or `sendSMSReminder`, and not like random letters. */
function looksLikeWords(piece: string): boolean {
  if (/\d/.test(piece) || HEX_LETTERS.test(piece)) return false;

  const vowelCount = piece.replaceAll(/[^aeiouy]/gi, "").length;
  if (piece.length >= ID_LENGTH_MIN && vowelCount < VOWEL_SHARE_MIN * piece.length) return false;

  // Random letters change case often, and so split into short words. Real words average about four letters or more.
  const words = piece.match(CAMEL_CASE_WORD) ?? [];
  if (piece.length < 4 * words.length - 1) return false;

  return words.every((word) => word.length <= WORD_LENGTH_MAX && !SIX_CONSONANTS.test(word));
}

/**
 * Recovers the part of a lock's name that was masked together with an address.
 *
 * `maskedName` turns `reset_ann@a.org` into `*`, because the whole name may be an address. If the lock also has the keys
 * `reset_bob@b.org` and `reset_eve@c.org`, then `reset_` belongs to no address, and a report may say `reset_*`.
 */
export class AddressPrefix {
  /** The text before the `@`, for the first few keys that differ in it. */
  readonly #samples = new Set<string>();
  /** The longest prefix that all keys share before their `@`. */
  #sharedPrefix: string | undefined;

  /** Call this with the unmasked name of each key of the lock. */
  note(name: string): void {
    const atSignIndex = name.search(AT_SIGN);
    if (atSignIndex < 0) return;
    const beforeAtSign = name.slice(0, Math.min(atSignIndex, NAME_LENGTH_MAX));
    const shared = commonPrefix(this.#sharedPrefix ?? beforeAtSign, beforeAtSign);
    if (shared !== this.#sharedPrefix) this.#sharedPrefix = detached(shared);
    if (this.#samples.size < ADDRESSES_MIN) this.#samples.add(detached(beforeAtSign));
  }

  /** Puts the shared words back into the lock's masked name: `app:*` becomes `app:reset_*`. */
  restore(masked: string): string {
    if (this.#samples.size < ADDRESSES_MIN) return masked;
    const [, namespace = "", words] = NAMESPACE_AND_WORDS.exec(this.#sharedPrefix ?? "") ?? [];
    if (words === undefined) return masked;
    const oldStart = `${maskedName(namespace)}*`;
    const newStart = `${maskedName(namespace + words)}*`;
    return masked.startsWith(oldStart) ? newStart + masked.slice(oldStart.length) : masked;
  }
}

function commonPrefix(left: string, right: string): string {
  let length = 0;
  while (length < left.length && left[length] === right[length]) length += 1;
  return left.slice(0, length);
}
