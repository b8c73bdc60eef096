/**
 * Hides the ids in the name of a key: `session:k3v9q0m7h2rtu5n8_LOCK` becomes `session:*_LOCK`. An id may be a login
 * cookie or an e-mail address, so no report may show it. traffic/kind-names.ts finds the ids that look like words.
 */
import { kindOfKey } from "../../../evidence/traffic/names.ts";
import { detached, unquote } from "../../../evidence/traffic/monitor-line.ts";

/** Java's serializer, which is Spring's default, writes a header and a length of two bytes before a string. */
const JAVA_HEADER = /\\xac\\xed\\x00\\x05t(?:\\x..|\\.|.){2}/g;
/** Escaped bytes, and the bytes among them that are printable by chance. */
const BINARY = /(?:(?<=^|:)[^\\:]{1,3})?(?:(?:\\x..|\\.)(?:[^\\]{0,4}(?=\\|$))?)+/g;
const PADDED_BASE64 = /[a-z\d+/]{19,}={1,2}(?![\w=])/gi;
const ADDRESS = /([^\s:/|{}@]+)(?:@|%40)[\p{L}\d-]+(?:\.[\p{L}\d-]+)*/gu;
/** `signup_lock_ann@example.com` is a valid address too. A word for a lock shows where the real address begins. */
const LOCK_PREFIX = /^(?:.*[_.-])?(?:[a-z]*Locks?|(?:red)?[Ll]ocks?|LOCKS?|[Mm]utex|MUTEX)[_-]/;
const LOCK_SUFFIX = /[.-](?:lock|mutex)$/i;
/** So many different addresses must begin with the same words before those count as the name of the lock. */
const ADDRESSES_MIN = 3;
/** A run of the characters of base64 and similar encodings that is long enough for a secret. */
const TOKEN = /[\w+=,%-]{16,}/g;
const ID_LENGTH_MIN = 12;
const NAME_LENGTH_MAX = 200;

/** @param quoted the name with the escapes of MONITOR. It keeps them if it is not printable text. */
export function readableName(quoted: string): string {
  if (!quoted.includes("\\")) return quoted;
  const bare = quoted.replace(JAVA_HEADER, "");
  const text = unquote(bare);
  return /[\p{Cc}\uFFFD]/u.test(text) ? bare : text;
}

/** @param name a result of `readableName`. */
export function maskedName(name: string): string {
  let text = name.slice(0, NAME_LENGTH_MAX);
  if (text.includes("\\x")) text = text.replace(BINARY, "*");
  if (/@|%40/.test(text)) text = text.replace(ADDRESS, maskedAddress);
  if (text.includes("=")) text = text.replace(PADDED_BASE64, "*");
  return kindOfKey(text.replace(TOKEN, maskedToken)).replaceAll(/\*{2,}/g, "*");
}

const maskedAddress = (address: string, local: string): string =>
  `${LOCK_PREFIX.exec(local)?.[0] ?? ""}*${LOCK_SUFFIX.exec(address)?.[0] ?? ""}`;

/** Learns the name of a lock from its keys: `reset_ann@a.org`, `reset_bob@b.org` and so on are `reset_*`. */
export class AddressPrefix {
  readonly #locals = new Set<string>();
  /** What all keys have in common before their `@`. */
  #common: string | undefined;

  note(name: string): void {
    const at = name.search(/@|%40/);
    if (at < 0) return;
    const local = name.slice(0, Math.min(at, NAME_LENGTH_MAX));
    const common = this.#common ?? local;
    let length = 0;
    while (length < common.length && common[length] === local[length]) length += 1;
    if (length !== this.#common?.length) this.#common = detached(common.slice(0, length));
    if (this.#locals.size < ADDRESSES_MIN) this.#locals.add(detached(local));
  }

  /** @param masked the name of the kind, in which the whole address is one `*`. */
  restore(masked: string): string {
    const [, head = "", words] =
      /^(.*[\s:/|{}])?([^\s:/|{}]*[_-])[^\s:/|{}]*$/.exec(this.#common ?? "") ?? [];
    const lost = `${maskedName(head)}*`;
    if (words === undefined || this.#locals.size < ADDRESSES_MIN || !masked.startsWith(lost)) return masked;
    return `${maskedName(head + words)}*${masked.slice(lost.length)}`;
  }
}

/** A random id may contain dashes, so each run of pieces that are no words is one id. */
function maskedToken(token: string): string {
  let masked = "";
  let from = 0;
  const maskUntil = (to: number): void => {
    const run = token.slice(from, to);
    const isId = run.length >= ID_LENGTH_MIN && /[a-z]/i.test(run);
    masked += isId ? `${from > 0 ? run.charAt(0) : ""}*${to < token.length ? run.slice(-1) : ""}` : run;
  };
  for (const { 0: piece, index } of token.matchAll(/[a-z\d]+/gi)) {
    if (!isWords(piece)) continue;
    maskUntil(index);
    masked += piece;
    from = index + piece.length;
  }
  maskUntil(token.length);
  return masked;
}

/** Whether it reads like `payout`, `LOCK` or `sendSMSReminder`. Random letters change case often, or lack vowels. */
function isWords(piece: string): boolean {
  if (/\d|^(?:[a-f]{4}|[a-f]{8,})$/i.test(piece)) return false;
  const words = piece.match(/[A-Z]?[a-z]+|[A-Z]+(?![a-z])/g) ?? [];
  const vowelCount = piece.replaceAll(/[^aeiouy]/gi, "").length;
  if (piece.length >= ID_LENGTH_MIN && 4 * vowelCount < piece.length) return false;
  return piece.length >= 4 * words.length - 1 && !words.some((word) => /.{21}|[^aeiouy]{6}/i.test(word));
}
