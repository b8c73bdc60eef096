/**
 * The one place that hides secrets. Everything that the lab prints, throws or stores passes through it.
 *
 * Suppose that the user gave `--nodes redis://:lock@db:6379`. To replace each `lock` would ruin the report and the
 * stored history, and the gaps would give the password away. So a secret is hidden in up to three ways:
 *
 * | Where | Which secrets | Example |
 * |---|---|---|
 * | In the place of a password, in any text | All, also unknown ones | `redis://:***@db`, `password=***` |
 * | Anywhere, in any text | Known ones that cannot be a word of the lab | `Xy7@k2pq`, but not `lock` |
 * | As a word, in the output of the user's program | All known ones | `cannot log in with ***1***` |
 *
 * In a program's output, each hidden text has a number of its own. Two of them may be the names of two locks.
 *
 * `given-secrets.ts` finds the known secrets. They belong to the process, and are never forgotten.
 */
const MASK = "***";

/** A text that is hidden, from its first character to just after its last. */
export interface Span {
  readonly from: number;
  readonly to: number;
}

/** No pattern crosses a quotation mark or a backslash, so a line of JSON stays valid. Each has the secret in a group. */
const UNKNOWN_PASSWORDS = [
  /(?<=:\/\/)[^\s"\\/?#:]*:(?!\d+[/?,;')])((?:(?!:\/\/)[^\s"\\])+)(?=@)/dg,
  /(?<=:\/\/)([^\s"'\\/?#:,]+)(?=@)/dg,
  /(?:password|passwd|(?<=;)pwd)=([^\s"'`\\&;,]+)/dgi,
  // In a connection string, such as `Password=abc 9;Database=shop`, a blank does not end the value.
  /(?<![\w$-])(?:password|pwd)=([^"'\\;=\n]+);(?=[\w ]+=|["'\\]|$)/dgim,
];
const MAY_HAVE_PASSWORD = /@|(?:password|passwd|pwd)=/i;
const NUMBERED_MASK = /\*\*\*\d+\*\*\*/g;
const IS_MASK = /^\*\*\*\d+\*\*\*$/;

/** The sources of regular expressions, each of which matches one known secret, with that secret's length. */
const everywhere = new Map<string, number>();
const inQuotes = new Map<string, number>();
const secretOptions = new Set<string>();
const shellReferences = new Set<string>();
const maskNumbers = new Map<string, number>();
let patterns: { readonly everywhere: RegExp; readonly inQuotes: RegExp } | undefined;

const DISTINCT_LENGTH_MIN = 6;
const PLAIN_PART = /^(?:[A-Z]?[a-z]{0,15}|[A-Z]{1,7}|[A-Z]\d{1,2}|\d{1,13})$/;

/** Whether it could be a word, a name or a number of the lab, such as `redlock-lab`, `S01-plain-1` or `127.0.0.1`. */
export function isPlain(value: string): boolean {
  return (
    value.length < DISTINCT_LENGTH_MIN || value.split(/[-_:./ *]/).every((part) => PLAIN_PART.test(part))
  );
}

export function addSecret(secret: string): void {
  addPrivateValue(secret);
  if (!isPlain(secret)) addSecretInPlace("", secret, "");
}

/** Hides a secret between these two texts, however plain it is. */
export function addSecretInPlace(before: string, secret: string, after: string): void {
  if (secret === "") return;
  for (const spell of SPELLINGS) {
    const [start, hidden, end] = [before, secret, after].map((part) => RegExp.escape(spell(part)));
    everywhere.set(`${hidden}(?<=${start}${hidden})(?=${end})`, spell(secret).length);
  }
  patterns = undefined;
}

/** In a printed command, a shell would replace a bare mask by the names of files. So the mask gets quotes there. */
export function addSecretArgument(option: string): void {
  secretOptions.add(option);
}

/** A value that may be a secret, or just as well the name of a key. Only a program's output hides it. */
export function addPrivateValue(value: string): void {
  if (value.trim() === "") return;
  for (const spell of SPELLINGS) inQuotes.set(RegExp.escape(spell(value)), spell(value).length);
  patterns = undefined;
}

/** As it is, and as it appears in JSON, in a shell's quotes and in a URL. */
const SPELLINGS: readonly ((text: string) => string)[] = [
  (text) => encodeURIComponent(text.toWellFormed()),
  (text) => JSON.stringify(text).slice(1, -1),
  (text) => text.replaceAll("'", `'\\''`),
  (text) => text,
];

function knownPatterns(): NonNullable<typeof patterns> {
  patterns ??= {
    everywhere: new RegExp(`(${anyOf(everywhere)})`, "dg"),
    // The `1` in `127.0.0.1` is no word.
    inQuotes: new RegExp(String.raw`(?<!\w|\w[.-])(${anyOf(inQuotes)})(?!\w|[.-]\w)`, "dg"),
  };
  return patterns;
}

/** The longest comes first, because one secret may contain another. */
function anyOf(sources: ReadonlyMap<string, number>): string {
  const sorted = [...sources].sort(([, left], [, right]) => right - left);
  return sorted.length === 0 ? "(?!)" : sorted.map(([source]) => source).join("|");
}

/** Call it before a text is cut, wrapped or escaped. After that, a secret may no longer be recognisable. */
export function masked(text: string): string {
  let hidden = withMasks(text, joined(secretsAnywhere(text)), () => MASK);
  for (const option of secretOptions) hidden = hidden.replaceAll(`${option} ${MASK}`, `${option} '${MASK}'`);
  return hidden;
}

/** For what a user's program has printed. */
export function maskedQuote(text: string): string {
  return withMasks(text, secretsInQuote(text), maskOf);
}

/** What `maskedQuote` hides, in order. */
export function secretsInQuote(text: string): readonly Span[] {
  const passwords = secretsAnywhere(text).filter(({ from, to }) => !IS_MASK.test(text.slice(from, to)));
  const found = [...passwords, ...spansOf(text, knownPatterns().inQuotes)];
  if (found.length === 0) return found;
  // A text may be masked twice, and the number of a mask may equal a secret.
  const masks = [...text.matchAll(NUMBERED_MASK)];
  const isInMask = ({ from, to }: Span): boolean =>
    masks.some(({ index, 0: mask }) => index < from && to < index + mask.length);
  return joined(found.filter((span) => !isInMask(span)));
}

/** The same text always gets the same mask, and no other text gets it. */
export function maskOf(secret: string): string {
  return `${MASK}${maskNumbers.getOrInsert(secret, maskNumbers.size + 1)}${MASK}`;
}

function secretsAnywhere(text: string): readonly Span[] {
  const known = everywhere.size === 0 ? [] : spansOf(text, knownPatterns().everywhere);
  if (!MAY_HAVE_PASSWORD.test(text)) return known;
  const unknown = UNKNOWN_PASSWORDS.flatMap((pattern) => spansOf(text, pattern));
  return [...known, ...unknown.filter(({ from, to }) => !isReference(text.slice(from, to)))];
}

function spansOf(text: string, pattern: RegExp): readonly Span[] {
  return [...text.matchAll(pattern)].map(({ indices }) => {
    const [from = 0, to = 0] = indices?.[1] ?? [];
    return { from, to };
  });
}

/** Sorts the spans, and joins those that overlap. */
function joined(spans: readonly Span[]): readonly Span[] {
  const result: Span[] = [];
  for (const span of spans.toSorted((left, right) => left.from - right.from)) {
    const last = result.at(-1);
    if (last === undefined || last.to <= span.from) result.push(span);
    else result[result.length - 1] = { from: last.from, to: Math.max(last.to, span.to) };
  }
  return result;
}

function withMasks(text: string, spans: readonly Span[], mask: (secret: string) => string): string {
  let hidden = "";
  let done = 0;
  for (const { from, to } of spans) {
    hidden += text.slice(done, from) + mask(text.slice(from, to));
    done = to;
  }
  return hidden + text.slice(done);
}

/** Outside a shell command, a word such as `$ecret` may be a password. */
export function addShellReference(reference: string): void {
  shellReferences.add(reference);
}

/** Whether a shell or the lab puts the value there later. A printed command must keep that, or it would not work. */
export function isReference(text: string): boolean {
  if (shellReferences.has(text)) return true;
  return /^\$(?:\{\w+(?::\?)?\}|[A-Z]+(?:_[A-Z]+)+|[A-Z]*PASSWORD|\([a-z]+(?: .*)?)$/.test(text);
}

/** A replay needs these as they are. They hold a schedule, or name a file, and never hold an address. */
const KEPT_FIELDS = new Set(["plan", "strategy", "scenario", "variant", "folder", "folderForServers"]);

/**
 * Masks each string in plain data. What has no secret is returned as it is, without a copy.
 * Two strings that differ only in a secret stay different: they may be two keys, and a history must keep its verdict.
 */
export function maskedData<Data>(data: Data): Data {
  const aliases = new Map<string, string>();
  const counts = new Map<string, number>();

  function aliasOf(text: string): string {
    const hidden = masked(text);
    if (hidden === text) return text;
    const known = aliases.get(text);
    if (known !== undefined) return known;
    const count = (counts.get(hidden) ?? 0) + 1;
    const alias = count === 1 ? hidden : `${hidden} (${count})`;
    counts.set(hidden, count);
    aliases.set(text, alias);
    return alias;
  }

  function walk(value: unknown): unknown {
    if (typeof value === "string") return aliasOf(value);
    if (typeof value !== "object" || value === null) return value;
    let copy: object | undefined;
    for (const [name, field] of Object.entries(value)) {
      const hidden = KEPT_FIELDS.has(name) ? (field as unknown) : walk(field);
      if (Object.is(hidden, field)) continue;
      copy ??= Array.isArray(value) ? value.slice() : { ...value };
      Reflect.set(copy, name, hidden);
    }
    return copy ?? value;
  }

  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- only the content of strings changes
  return walk(data) as Data;
}
