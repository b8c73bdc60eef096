/** Joins the long lines that container runtimes store in parts. The parts of the two output streams may interleave. */

const CRI = /^(\S+ (std(?:out|err)) )([FP])(?: |$)(.*)$/s;
const DOCKER = /^(\{"log":")(.*)(","stream":"(std(?:out|err))",.*\})$/s;
/**
 * Docker splits a long line into parts of this size, and only the last part ends in a line break. Some collectors strip
 * line breaks, so a shorter part counts as the last even without one.
 */
const DOCKER_PART_BYTES = 16_384;
const ESCAPED_LINE_END = /(?<!\\)(?:\\\\)*\\n$/;

interface Part {
  readonly stream: string;
  readonly before: string;
  readonly text: string;
  readonly after: string;
  readonly isLast: boolean;
}

export class SplitLines {
  readonly #open = new Map<string, Part>();

  get pendingLength(): number {
    return [...this.#open.values()].reduce((sum, { text }) => sum + text.length, 0);
  }

  /** Returns the whole line with the time of its first part, or `undefined` if more parts follow. */
  join(line: string): string | undefined {
    const part = line.startsWith("{") ? dockerPart(line) : criPart(line);
    if (part === undefined) return line;
    const first = this.#open.get(part.stream);
    const joined = first === undefined ? part : { ...first, text: first.text + part.text };
    if (!part.isLast) {
      this.#open.set(part.stream, joined);
      return undefined;
    }
    return this.#open.delete(part.stream) ? lineOf(joined) : line;
  }

  /** Returns the lines whose last part is missing. */
  flush(): readonly string[] {
    const lines = [...this.#open.values()].map(lineOf);
    this.#open.clear();
    return lines;
  }
}

function criPart(line: string): Part | undefined {
  const match = CRI.exec(line);
  if (match === null) return undefined;
  const [, prefix = "", stream = "", tag, text = ""] = match;
  return { stream, before: `${prefix}F `, text, after: "", isLast: tag === "F" };
}

function dockerPart(line: string): Part | undefined {
  const match = DOCKER.exec(line);
  if (match === null) return undefined;
  const [, before = "", text = "", after = "", stream = ""] = match;
  const isLast = ESCAPED_LINE_END.test(text) || new TextEncoder().encode(text).length < DOCKER_PART_BYTES;
  return { stream, before, text, after, isLast };
}

function lineOf({ before, text, after }: Part): string {
  return before + text + after;
}
