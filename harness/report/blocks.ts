/** A report as a list of headings, paragraphs and tables. Blocks hold plain text: the writers here escape and wrap it. */
import { markdownTable, textTable } from "./table.ts";
import {
  type Layout,
  markdownCode,
  markdownText,
  type Palette,
  paragraphs,
  plainText,
  wrapLines,
} from "./text.ts";

type Rows = readonly (readonly string[])[];
/** A colour in the terminal. In Markdown, `good` and `bad` are bold. */
type Tone = Exclude<keyof Palette, "workers">;

export type Block =
  | { readonly kind: "heading"; readonly level: 1 | 2; readonly text: string; readonly tone: Tone }
  | { readonly kind: "text"; readonly text: string; readonly tone?: Tone }
  | { readonly kind: "list"; readonly items: readonly string[] }
  /** The last `numberCount` columns are aligned to the right. */
  | {
      readonly kind: "table";
      readonly head: readonly string[];
      readonly rows: Rows;
      readonly numberCount?: number;
      readonly boldRows?: readonly boolean[];
    }
  /** Aligned columns without a head, such as a story. */
  | { readonly kind: "columns"; readonly rows: Rows }
  /** Text that is already laid out. */
  | { readonly kind: "lines"; readonly lines: readonly string[] }
  /** It is never wrapped, so that it can be pasted. */
  | { readonly kind: "command"; readonly text: string }
  /** The terminal puts no blank lines between its parts. With a `fold`, Markdown hides them behind that line. */
  | {
      readonly kind: "group";
      readonly blocks: readonly Block[];
      readonly fold?: { readonly text: string; readonly isOpen: boolean };
    };

/** A paragraph, or nothing if the text is empty. */
export const textBlock = (text: string | null | undefined, tone?: Tone): readonly Block[] =>
  text ? [{ kind: "text", text, ...(tone && { tone }) }] : [];

export function blocksMarkdown(blocks: readonly Block[]): string {
  return paragraphs(blocks.map(markdownOf));
}

function markdownOf(block: Block): readonly string[] {
  const cell = (text: string, isBold = false): string =>
    isBold ? `**${markdownText(text)}**` : markdownText(text);
  switch (block.kind) {
    case "heading":
      return [`${"#".repeat(block.level)} ${cell(block.text)}`];
    case "text":
      return [cell(block.text, block.tone === "good" || block.tone === "bad")];
    case "list":
      return block.items.map((item) => `- ${cell(item)}`);
    case "table": {
      const rows = block.rows.map((row, at) => row.map((text) => cell(text, block.boldRows?.[at])));
      return rows.length === 0 ? [] : markdownTable(block.head, rows);
    }
    case "columns":
      return textTable(block.rows, { indent: 4 });
    case "lines":
      return block.lines.map((line) => `    ${plainText(line)}`);
    case "command":
      return [markdownCode(block.text)];
    case "group": {
      const { fold, blocks } = block;
      if (fold === undefined) return blocks.length === 0 ? [] : [blocksMarkdown(blocks)];
      const head = [fold.isOpen ? "<details open>" : "<details>", `<summary>${cell(fold.text)}</summary>`];
      return [...head, "", blocksMarkdown(blocks), "", "</details>"];
    }
  }
}

export function blocksText(blocks: readonly Block[], layout: Layout): string {
  return paragraphs(blocks.map((block) => textOf(block, layout)));
}

function textOf(block: Block, layout: Layout): readonly string[] {
  const { width, palette } = layout;
  switch (block.kind) {
    case "heading":
    case "text":
      return wrapLines(block.text, width).map((line) => (block.tone ? palette[block.tone](line) : line));
    case "list":
      return textTable(
        block.items.map((item) => ["-", item]),
        { width },
      );
    case "table": {
      const { head, rows, numberCount = 0 } = block;
      const right = [...head.keys()].slice(head.length - numberCount);
      return rows.length === 0 ? [] : textTable([head, ...rows], { right, paints: [palette.faint] });
    }
    case "columns":
      return textTable(block.rows, { width, indent: 2 });
    case "lines":
      return block.lines;
    case "command":
      return [`  ${palette.strong(plainText(block.text))}`];
    case "group":
      return block.blocks.flatMap((part) => textOf(part, layout));
  }
}
