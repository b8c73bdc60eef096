/** Follows the brackets of a document that spans lines or chunks, and cuts a large one into small valid ones. */
import { JSON_START } from "../../../evidence/logs/log-line.ts";
import { lineBreaksIn } from "../../../evidence/logs/places.ts";

interface Bracket {
  readonly closer: "]" | "}";
  /** Positions in the text. */
  start: number;
  lastComma: number | undefined;
}

/** Bounds the memory for a line of brackets that never close. */
const DEPTH_MAX = 10_000;

export class OpenDocument {
  text = "";
  /**
   * The line number of the start of `text`. Each `cut` adds the lines that it removed, so that the elements that remain
   * keep their true line numbers.
   */
  line: number;
  wasCut = false;
  readonly #open: Bracket[] = [];
  /** The end of the last complete value, if several follow each other. */
  #closedAt = 0;
  #quote: string | undefined;
  #isEscaped = false;

  constructor(line: number) {
    this.line = line;
  }

  get isOpen(): boolean {
    return this.#open.length > 0;
  }

  add(text: string): void {
    const offset = this.text.length;
    for (let at = 0; at < text.length; at += 1) {
      const character = text[at];
      if (this.#quote === undefined) this.#follow(character, offset + at);
      else if (this.#isEscaped) this.#isEscaped = false;
      else if (character === "\\") this.#isEscaped = true;
      else if (character === this.#quote || character === "\n") this.#quote = undefined;
    }
    this.text += text;
  }

  /**
   * Removes the complete elements of the outermost array that has any, and returns them in their envelope:
   * `{"host":"a","events":[1,2,3` returns `{"host":"a","events":[1,2]}` and keeps `{"host":"a","events":[3`.
   */
  cut(): string | undefined {
    if (this.#closedAt > 0) return this.#remove(0, this.#closedAt);
    const depth = this.#open.findIndex(({ closer, lastComma }) => closer === "]" && lastComma !== undefined);
    const array = this.#open[depth];
    if (array?.lastComma === undefined || !JSON_START.test(this.text)) return undefined;
    const closers = this.#open.slice(0, depth + 1).map(({ closer }) => closer);
    return this.#remove(array.start + 1, array.lastComma + 1).slice(0, -1) + closers.reverse().join("");
  }

  /** Returns the unfinished line, and forgets its brackets. */
  removeLastLine(): string {
    const { text } = this;
    const start = text.lastIndexOf("\n") + 1;
    this.clear();
    this.add(text.slice(0, start));
    return text.slice(start);
  }

  clear(): void {
    this.#closedAt = 0;
    this.#quote = undefined;
    this.#isEscaped = false;
    this.text = "";
    this.#open.length = 0;
  }

  #follow(character: string | undefined, at: number): void {
    if ((character === "{" || character === "[") && this.#open.length < DEPTH_MAX)
      this.#open.push({ closer: character === "{" ? "}" : "]", start: at, lastComma: undefined });
    const inner = this.#open[this.#open.length - 1];
    if (inner === undefined) return;
    if (character === '"' || character === "'") this.#quote = character;
    else if (character === ",") inner.lastComma = at;
    else if (character === inner.closer) {
      this.#open.pop();
      if (character === "}" && !this.isOpen) this.#closedAt = at + 1;
    }
  }

  /** Returns the former text up to `to`. */
  #remove(from: number, to: number): string {
    const head = this.text.slice(0, to);
    this.line += lineBreaksIn(head.slice(from));
    this.text = this.text.slice(0, from) + this.text.slice(to);
    for (const bracket of this.#open) {
      const { start, lastComma = 0 } = bracket;
      if (start >= to) bracket.start -= to - from;
      bracket.lastComma = lastComma >= to ? lastComma - (to - from) : undefined;
    }
    this.#closedAt = 0;
    this.wasCut = true;
    return head;
  }
}
