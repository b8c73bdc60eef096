/**
 * Recognises a lock record that a logger has broken at the width of its console. The pieces are not joined, because a
 * break may fall inside a name, and other columns may stand between them.
 */

const LOCK_RECORD = /\block\b.*\b(?:enter|leave)\b/is;
const PIECES_MAX = 12;

export class WrappedLines {
  #open: { readonly line: number; text: string } | undefined;

  /** Takes each line that has no record. Returns the first line of the wrapped lock record that this line ends. */
  take(text: string, line: number): number | undefined {
    const open = this.#open;
    const [opensAt, closesAt] = [text.lastIndexOf("{"), text.lastIndexOf("}")];
    if (opensAt > closesAt) this.#open = { line, text: text.slice(opensAt) };
    else if (open === undefined || opensAt >= 0 || line - open.line >= PIECES_MAX) this.#open = undefined;
    else if (closesAt < 0) open.text += ` ${text}`;
    else {
      this.#open = undefined;
      if (LOCK_RECORD.test(`${open.text} ${text}`)) return open.line;
    }
    return undefined;
  }
}
