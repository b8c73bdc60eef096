/** Reads the rows that follow a CSV or TSV header. Lines that are not rows stay ordinary lines. */
import Papa from "papaparse";
import { isKnownField } from "../../../evidence/logs/field-names.ts";
import { JSON_START } from "../../../evidence/logs/log-line.ts";
import type { Fields } from "../../../evidence/logs/log-record.ts";

type Emit = (frame: { content: string | Fields; line: number; flaw?: "misfit" }) => void;

const DELIMITERS = [",", ";", "\t"];
/** A title or a comment may precede the header. */
const HEADER_LINE_MAX = 20;
const HEADER_CHARACTERS_MAX = 65_536;
/** Such as `@timestamp`, `TimeGenerated [UTC]`, `labels['app']`, `CPU %` or `[Log Message]`. */
const COLUMN_NAME = /^(?:[\p{L}_@$#][\p{L}\d_@$#. ()[\]'%+/-]{0,199}|\[[\p{L}_][\p{L}\d_. ]{0,199}\])?$/u;
const ROW_LINES_MAX = 1000;

export class CsvRows {
  readonly #emit: Emit;
  readonly #chosen: readonly string[];
  #table: { readonly parser: Papa.Parser; readonly columns: readonly string[] } | undefined;
  /** The lines of a row whose quoted cell has not ended. */
  readonly #pending: string[] = [];
  #line = 0;

  constructor(emit: Emit, chosenColumns: readonly string[]) {
    this.#emit = emit;
    this.#chosen = chosenColumns;
  }

  get hasTable(): boolean {
    return this.#table !== undefined;
  }

  /** Returns false if the line is not part of a table. */
  take(text: string, line: number): boolean {
    if (this.#pending.length === 0) {
      if (this.#table === undefined) return line <= HEADER_LINE_MAX && this.#takeHeader(text, line === 1);
      if (JSON_START.test(text)) return false;
      // A file may be several exports joined together, each with its own header. So a line without digits may start a
      // new table.
      if (!/\d/.test(text) && this.#takeHeader(text)) return true;
      this.#line = line;
    }
    this.#pending.push(text);
    if (this.#pending.length === 1 || text.includes('"')) this.#takeRow();
    if (this.#pending.length >= ROW_LINES_MAX) this.flush();
    return true;
  }

  flush(): void {
    for (const [index, content] of this.#pending.splice(0).entries())
      this.#emit({ content, line: this.#line + index, flaw: "misfit" });
  }

  #takeRow(): void {
    if (this.#table === undefined) return;
    const { parser, columns } = this.#table;
    const cells = cellsOf(parser, this.#pending.join("\n"));
    if (cells === undefined) return;
    if (cells.length !== columns.length) {
      this.flush();
      return;
    }
    const content: Record<string, string> = {};
    for (const [index, column] of columns.entries()) {
      const cell = cells[index]?.trim() ?? "";
      if (cell !== "") content[column] = cell;
    }
    this.#pending.length = 0;
    this.#emit({ content, line: this.#line });
  }

  #takeHeader(text: string, isFirst = false): boolean {
    if (text.length > HEADER_CHARACTERS_MAX) return false;
    for (const delimiter of DELIMITERS) {
      const parser = new Papa.Parser({ delimiter, newline: "\n" });
      const columns = cellsOf(parser, text.replace(/^\uFEFF/, ""))?.map((cell) => cell.trim()) ?? [];
      if (columns.length < 2 || !columns.every((name) => COLUMN_NAME.test(name))) continue;
      // A first line without spaces is taken for a header, because a sentence with commas would have spaces. Any other
      // line must name a known column.
      const isPlain = isFirst && !text.includes(" ") && !columns.includes("");
      if (!isPlain && !columns.some((name) => isKnownField(name) || this.#chosen.includes(name))) continue;
      this.#table = { parser, columns };
      return true;
    }
    return false;
  }
}

/** Returns `undefined` if a quoted cell goes on in the next line. */
function cellsOf(parser: Papa.Parser, text: string): readonly string[] | undefined {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- The library declares `any`.
  const { data, errors } = parser.parse(text, 0, false) as Papa.ParseResult<string[]>;
  return errors.some(({ code }) => code === "MissingQuotes") ? undefined : (data[0] ?? []);
}
