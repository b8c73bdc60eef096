/** Lays out the table of a decision for the terminal. `textTable` wraps only one column, and here any cell may wrap. */
import { WIDTH_DEFAULT, wrapLines } from "../../../report/text.ts";
import { type Decision, RISKS_HEADING } from "../answer/decision.ts";

/** A longer label reaches into the first column, whose cells are mostly short. */
const LABEL_WIDTH_MIN = 12;
const LABEL_WIDTH_MAX = 24;
/** Further columns continue in another table below. */
const COLUMNS_MAX = 5;
const COLUMN_WIDTH_MAX = 24;
const COLUMN_GAP = 2;
const CELL_WIDTH_MIN = 10;

interface Layout {
  readonly columnWidth: number;
  /** The right edge of the first column after the labels. */
  readonly firstColumnEnd: number;
}

export function decisionTable(decision: Decision): readonly string[] {
  const rows = rowsOf(decision);
  const tableCount = Math.ceil(decision.headings.length / COLUMNS_MAX);
  const columnsPerTable = Math.ceil(decision.headings.length / tableCount);
  const layout = layoutOf(columnsPerTable);
  const lines: string[] = [];
  for (let table = 0; table < tableCount; table++) {
    if (table > 0) lines.push("");
    const from = table * columnsPerTable;
    for (const [label = "", ...cells] of rows)
      lines.push(...rowLines(label, cells.slice(from, from + columnsPerTable), layout));
  }
  return lines;
}

function rowsOf({ headings, figures, operations, risks }: Decision): readonly (readonly string[])[] {
  const rows = [["", ...headings], ...figures, ...operations];
  if (risks.length === 0) return rows;
  const riskRows = risks.map(({ label, cells }) => [`  ${label}`, ...cells.map(({ text }) => text)]);
  return [...rows, [RISKS_HEADING], ...riskRows];
}

function layoutOf(columnCount: number): Layout {
  const roomPerColumn = Math.floor((WIDTH_DEFAULT - LABEL_WIDTH_MIN) / columnCount);
  const columnWidth = Math.min(COLUMN_WIDTH_MAX, roomPerColumn);
  const labelWidth = Math.min(LABEL_WIDTH_MAX, WIDTH_DEFAULT - columnCount * columnWidth);
  return { columnWidth, firstColumnEnd: labelWidth + columnWidth };
}

/** The cells are aligned right. A label that leaves the first cell no room gets its own lines. */
function rowLines(
  label: string,
  cells: readonly string[],
  { columnWidth, firstColumnEnd }: Layout,
): readonly string[] {
  const [firstCell = "", ...otherCells] = cells;
  const cellWidth = columnWidth - COLUMN_GAP;
  const roomBesideLabel = firstColumnEnd - label.length - 1;
  const first = wrapLines(firstCell, Math.min(cellWidth, Math.max(roomBesideLabel, CELL_WIDTH_MIN)));
  const others = otherCells.map((text) => wrapLines(text, cellWidth));
  const fitsBesideLabel = (first[0] ?? "").length <= roomBesideLabel;
  const height = Math.max(1, first.length, ...others.map(({ length }) => length));
  const lines = Array.from({ length: height }, (_, line) => {
    const left = line === 0 && fitsBesideLabel ? label : "";
    const middle = (first[line] ?? "").padStart(firstColumnEnd - left.length);
    const right = others.map((cell) => ` ${cell[line] ?? ""}`.padStart(columnWidth)).join("");
    return (left + middle + right).trimEnd();
  });
  return fitsBesideLabel ? lines : [...wrapLines(label, WIDTH_DEFAULT), ...lines];
}
