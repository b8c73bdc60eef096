/** Follows a line that is too long to keep, and tells whether a lock record may have been in it. */
import { EVENT_KINDS } from "../../../model/history/event-schema.ts";

/** Longer than any match below, so that a match on the border of two pieces is whole in the second. */
const TAIL_CHARACTERS = 1024;
/** Colours and escapes can put a letter directly before a word. */
const ESCAPE = /\[[\d;]{0,20}m|\\(?:u[\da-f]{4}|x[\da-f]{2}|[nrt])/gi;
const LOCK = "(?<![a-z])lock(?![a-z])";
const ACTION = "(?<![a-z])(?:enter|leave)(?![a-z])";
/** The line is not parsed, so these are wider than the forms that log-line.ts reads. */
const SIGNS = new RegExp(
  [
    // `lock=enter`, or `{"key":"lock","value":{"stringValue":"enter"}}` in either order.
    String.raw`${LOCK}\W{1,100}(?:\w{0,10}value\W{1,100}){0,2}${ACTION}`,
    String.raw`${ACTION}\W{1,100}(?:key|field|name)\W{1,100}${LOCK}`,
    // A record with another word, such as `lock=taken resource=orders`.
    String.raw`${LOCK}[\\"' ]{0,20}[=:].{0,200}resource`,
    String.raw`\bkind\W{1,100}(?:${[...EVENT_KINDS].join("|")})\b|\batMs[\\"']`,
    // journald's message as an array of bytes.
    String.raw`"MESSAGE" ?: ?\[ ?\d`,
  ].join("|"),
  "i",
);
/** In a table, only the header has the names of the fields. */
const CELL = new RegExp(
  String.raw`(?:^|[,;\t])[" ]{0,20}(?:enter|leave|${[...EVENT_KINDS].join("|")})[" ]{0,20}(?:$|[,;\t])`,
  "i",
);

export class LongLine {
  mayHoldRecord = false;
  readonly #isRow: boolean;
  /** The indent, and the name of a JSON field. */
  readonly #start: string;
  #tail = "";

  constructor(head: string, { isRow }: { readonly isRow: boolean }) {
    this.#isRow = isRow;
    this.#start = /^\s*(?:"[^"]*"\s*:)?/.exec(head.slice(0, TAIL_CHARACTERS))?.[0] ?? "";
    this.add(head);
  }

  /** Takes the line's place in an indented JSON document, so that the rest of the document can be read. */
  get placeholder(): string {
    return `${this.#start}null${this.#tail.trimEnd().endsWith(",") ? "," : ""}`;
  }

  add(piece: string): void {
    const text = this.#tail + piece;
    this.mayHoldRecord ||= SIGNS.test(text.replaceAll(ESCAPE, " ")) || (this.#isRow && CELL.test(text));
    this.#tail = text.slice(-TAIL_CHARACTERS);
  }
}
