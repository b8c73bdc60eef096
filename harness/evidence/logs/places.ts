/** Remembers where each record of a file stands, so that a report can point to it. */

export interface RecordPlace {
  readonly file: string;
  /** Counts from 1. In a JSON document that spans lines, it is the line of the record's time. */
  readonly line: number;
  /** `enter`, `leave`, or the kind of an event. */
  readonly kind: string;
  /** As written in the file. */
  readonly time: string;
}

/** Places are joined into one string for every so many of them. A million places then take about 35 MB. */
const BATCH = 256;
/**
 * A time that was parsed as a number may have been rounded. Only this many leading characters are sure to match the
 * file.
 */
const EXACT_CHARACTERS = 15;

export class Places {
  readonly #file: string;
  readonly #batches: string[] = [];
  readonly #pending: string[] = [];
  /** The part of the current frame that follows the previous record's time. */
  #frame = { text: "", line: 0 };

  constructor(file: string) {
    this.#file = file;
  }

  beginFrame(text: string, line: number): void {
    this.#frame = { text, line };
  }

  /** Returns the number of the place. Expects the records of a frame in their order. */
  add(written: string | number, kind = ""): number {
    const time = this.#advanceTo(written).replaceAll(/[\n\0]/g, " ");
    const index = this.#batches.length * BATCH + this.#pending.push(`${this.#frame.line}\0${kind}\0${time}`);
    if (this.#pending.length === BATCH) this.#batches.push(this.#pending.splice(0).join("\n"));
    return index - 1;
  }

  at(index: number): RecordPlace {
    const batch = this.#batches[Math.floor(index / BATCH)]?.split("\n") ?? this.#pending;
    const [line, kind = "", time = ""] = batch[index % BATCH]?.split("\0") ?? [];
    return { file: this.#file, line: Number(line), kind, time };
  }

  #advanceTo(written: string | number): string {
    const frame = this.#frame;
    const start = typeof written === "number" ? String(written).slice(0, EXACT_CHARACTERS) : written;
    const at = frame.text.indexOf(start);
    // If the time is not found, the rest of the frame is dropped. Searching it again for every record would take
    // quadratic time.
    const [before, rest] = at < 0 ? ["", ""] : [frame.text.slice(0, at), frame.text.slice(at)];
    frame.line += lineBreaksIn(before);
    frame.text = rest.slice(start.length);
    return (typeof written === "number" && /^[\d.]+/.exec(rest)?.[0]) || String(written);
  }
}

export function lineBreaksIn(text: string): number {
  let count = 0;
  for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) count += 1;
  return count;
}

export const recordText = ({ file, line, kind, time }: RecordPlace): string =>
  `${file}:${line}: ${kind} at ${time}`;
