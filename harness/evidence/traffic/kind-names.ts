/**
 * Groups keys into kinds by the part of their names that varies.
 *
 * No rule can see that `ann` in `user:ann:lock` is an id. But after `user:bob:lock` and many more, it is clear that
 * the second word varies. So the names are kept in a tree of words. A place in it that has seen many different words
 * holds an id, and all further names go into `user:*:lock`.
 *
 * Names share a tree only if they have the same punctuation and a similar TTL. That keeps unrelated keys apart.
 */
import { detached } from "./monitor-line.ts";

/** The words that have been seen at one place, each with the place after it. */
type Place = Map<string, Place>;

export interface KindName {
  /** Equal for the keys of one kind. */
  readonly id: string;
  /** The name with a `*` for each id that was known when the kind began. */
  readonly pattern: string;
  /** The name to show. The first names of a tree are kinds of their own, but in the end they show its `*` too. */
  readonly shown: () => string;
}

const WORD = /[\p{L}\p{M}]+/gu;
const WORDS_MAX = 10;
/** `lock:order:*` and `lock:user:*` already have an id. Their words are more likely to name different locks. */
const WORDS_BESIDE_ID_MAX = 30;
/** Names without any pattern must not fill the memory. Beyond this many kinds, only the TTL tells them apart. */
const KINDS_MAX = 2_000;

export class KindNames {
  /** By punctuation, and then by the magnitude of the TTL. */
  readonly #trees = new Map<string, Map<number, Place>>();
  readonly #kinds = new Map<string, KindName>();

  /** The kind of a key that is being created. @param name with its obvious ids masked. */
  add(name: string, ttlMs: number): KindName {
    const known = this.#kinds.get(name);
    if (known !== undefined) return known;
    const magnitude = Math.round(Math.log2(ttlMs));
    if (this.#kinds.size >= KINDS_MAX)
      return this.find(name) ?? { id: `${magnitude} *`, pattern: "*", shown: () => "*" };
    const root = this.#treeOf(name, magnitude);
    const pattern = patternOf(name, root, { grows: true });
    const id = pattern === name ? pattern : `${magnitude} ${pattern}`;
    const example = detached(name);
    const kind = this.#kinds.get(id) ?? {
      id: detached(id),
      pattern: detached(pattern),
      shown: () => shownName(example, root),
    };
    this.#kinds.set(kind.id, kind);
    return kind;
  }

  /** The kind of a key whose TTL is not known, if similar keys have been created. */
  find(name: string): KindName | undefined {
    let kind = this.#kinds.get(name);
    if (kind !== undefined) return kind;
    for (const [magnitude, root] of this.#trees.get(punctuationOf(name)) ?? [])
      kind ??= this.#kinds.get(`${magnitude} ${patternOf(name, root, { grows: false })}`);
    return kind;
  }

  #treeOf(name: string, magnitude: number): Place {
    const punctuation = detached(punctuationOf(name));
    const trees = this.#trees.get(punctuation) ?? new Map<number, Place>();
    const root = trees.get(magnitude) ?? new Map<string, Place>();
    this.#trees.set(punctuation, trees.set(magnitude, root));
    return root;
  }
}

const punctuationOf = (name: string): string => name.replace(WORD, "w");

/** The name with a `*` for each word at a place that is full. */
function patternOf(name: string, root: Place, { grows }: { readonly grows: boolean }): string {
  const wordsMax = name.includes("*") ? WORDS_BESIDE_ID_MAX : WORDS_MAX;
  let place = root;
  return name.replace(WORD, (word) => {
    const isId = place.has("*") || (place.size >= wordsMax && !place.has(word));
    const label = isId ? "*" : word;
    const next = place.get(label) ?? new Map<string, Place>();
    if (grows && !place.has(label)) place.set(detached(label), next);
    place = next;
    return label;
  });
}

function shownName(name: string, root: Place): string {
  let places = [root];
  const pattern = name.replace(WORD, (word) => {
    const isId = places.some((place) => place.has("*"));
    places = places.flatMap((place) => [place.get(word) ?? [], place.get("*") ?? []].flat());
    return isId ? "*" : word;
  });
  // An id may be several words, as in `post:my-first-post`.
  return pattern === name ? name : pattern.replaceAll(/\*(?:[^:/{}\p{L}]?\*)+/gu, "*");
}
