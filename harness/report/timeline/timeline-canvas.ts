/** Rows of cells: bars and marks are drawn over each other, and colours are put on when the row is done. */
import type { SpanMs } from "../../evidence/moment.ts";
import { type Palette, plainText } from "../text.ts";

/** A palette colour, or a worker's index. */
export type Tint = "bad" | "notable" | "faint" | "good" | number;

export interface Bar extends SpanMs {
  readonly glyph: Glyph;
  readonly tint: Tint;
  /** Drawn at the start of the bar if it fits. */
  readonly label?: string;
  /** Replaces a label that does not fit. */
  readonly initial?: string;
}

export interface Mark {
  readonly atMs: number;
  readonly glyph: Glyph;
  readonly tint: Tint;
}

/** A labelled mark, with an optional bar for its duration. */
export interface Note extends Mark {
  readonly text: string;
  readonly lasts?: { readonly untilMs: number; readonly healed: boolean };
}

export interface CanvasLane {
  readonly label: string;
  /** Drawn in this order. */
  readonly bars?: readonly Bar[];
  readonly marks?: readonly Mark[];
  /** Spread over as many rows as they need. */
  readonly notes?: readonly Note[];
}

export interface Canvas {
  readonly scale: Scale;
  readonly glyphs: GlyphSet;
  /** Collects the glyphs that the legend must explain. */
  readonly used: Set<Glyph>;
}

export interface Cell {
  readonly text: string;
  readonly tint?: Tint;
}

export type Row = Cell[];

interface NoteRow {
  readonly cells: Row;
  /** The first column that no note has taken. */
  free: number;
}

const NOTE_ROWS_MAX = 8;

/** The rows of a lane, at least one. */
export function drawLane(lane: CanvasLane, canvas: Canvas): readonly Row[] {
  const row = emptyRow(canvas);
  for (const bar of lane.bars ?? []) drawBar(row, bar, canvas);
  for (const mark of lane.marks ?? []) drawMark(row, mark, canvas);
  const noteRows = drawNotes(lane.notes ?? [], canvas);
  return lane.bars === undefined && lane.marks === undefined && noteRows.length > 0
    ? noteRows
    : [row, ...noteRows];
}

/** The row as text, neighbours of one tint painted together, without blanks at its end. */
export function rowText(row: Row, palette: Palette): string {
  const end = row.findLastIndex(({ text }) => text !== " ") + 1;
  let painted = "";
  let start = 0;
  while (start < end) {
    const tint = row[start]?.tint;
    let stop = start + 1;
    while (stop < end && row[stop]?.tint === tint) stop += 1;
    const text = row
      .slice(start, stop)
      .map((cell) => cell.text)
      .join("");
    painted += tint === undefined ? text : paintOf(tint, palette)(text);
    start = stop;
  }
  return painted;
}

function emptyRow({ scale }: Canvas): Row {
  return Array.from({ length: scale.columnCount }, () => ({ text: " " }));
}

function drawBar(row: Row, bar: Bar, canvas: Canvas): void {
  const columns = columnsOf(bar, canvas.scale);
  if (columns === undefined) return;
  const { first, last } = columns;
  canvas.used.add(bar.glyph);
  const text = canvas.glyphs(bar.glyph);
  for (let column = first; column <= last; column += 1) row[column] = { text, tint: bar.tint };
  const length = last - first + 1;
  const label = bar.label !== undefined && bar.label.length < length ? bar.label : bar.initial;
  if (label !== undefined && label.length <= length) write(row, first, { text: label, tint: bar.tint });
}

function drawMark(row: Row, { atMs, glyph, tint }: Mark, canvas: Canvas): void {
  if (!isInWindow(atMs, canvas.scale)) return;
  canvas.used.add(glyph);
  row[columnAt(atMs, canvas.scale)] = { text: canvas.glyphs(glyph), tint };
}

function drawNotes(notes: readonly Note[], canvas: Canvas): readonly Row[] {
  const rows: NoteRow[] = [];
  for (const note of notes) {
    const place = placeOf(note, canvas);
    if (place === undefined) continue;
    const target = rows.find(({ free }) => place.first >= free) ?? addRow(rows, canvas);
    drawNote(target.cells, { note, first: place.first }, canvas);
    target.free = place.last + 2;
  }
  return rows.map(({ cells }) => cells);
}

/** Reuses the last row once the limit is reached. */
function addRow(rows: NoteRow[], canvas: Canvas): NoteRow {
  const last = rows.at(-1);
  if (last !== undefined && rows.length === NOTE_ROWS_MAX) return last;
  const added = { cells: emptyRow(canvas), free: 0 };
  rows.push(added);
  return added;
}

/** Places a note at its time, or further left if its text would not fit. */
function placeOf(
  note: Note,
  { scale }: Canvas,
): { readonly first: number; readonly last: number } | undefined {
  const columns = columnsOf({ fromMs: note.atMs, toMs: note.lasts?.untilMs ?? note.atMs }, scale);
  if (columns === undefined) return undefined;
  const length = note.text.length + 1;
  const first = Math.max(0, Math.min(columns.first, scale.columnCount - length));
  return { first, last: Math.max(first + length - 1, columns.last) };
}

function drawNote(
  row: Row,
  { note, first }: { readonly note: Note; readonly first: number },
  canvas: Canvas,
): void {
  if (note.lasts !== undefined) {
    drawBar(row, { fromMs: note.atMs, toMs: note.lasts.untilMs, glyph: "faultOn", tint: "faint" }, canvas);
  }
  canvas.used.add(note.glyph);
  write(row, first, { text: `${canvas.glyphs(note.glyph)}${note.text}`, tint: note.tint });
  const { lasts } = note;
  if (lasts === undefined || !lasts.healed || !isInWindow(lasts.untilMs, canvas.scale)) return;
  const end = columnAt(lasts.untilMs, canvas.scale);
  if (end > first + note.text.length) {
    canvas.used.add("faultEnd");
    write(row, end, { text: canvas.glyphs("faultEnd"), tint: note.tint });
  }
}

/** Each character into a cell of its own, from a column on. */
function write(row: Row, first: number, { text, tint }: Cell & { readonly tint: Tint }): void {
  for (const [index, character] of Array.from(plainText(text)).entries()) {
    if (first + index < row.length) row[first + index] = { text: character, tint };
  }
}

function paintOf(tint: Tint, palette: Palette): (text: string) => string {
  if (typeof tint === "string") return palette[tint];
  return palette.workers[tint % palette.workers.length] ?? palette.workers[0];
}

export const GLYPHS = {
  asking: ["·", ".", "acquiring"],
  failed: ["×", "x", "acquire failed"],
  lease: ["━", "=", "holds a lease"],
  deadline: ["┤", "]", "deadline"],
  section: ["█", "#", "critical section"],
  paused: ["░", ":", "paused"],
  dead: ["†", "+", "killed"],
  key: ["─", "-", "key, with its owner"],
  down: ["╳", "%", "down"],
  stalled: ["≈", "~", "stalled"],
  clockForward: ["»", ">", "clock jumps forward"],
  clockBack: ["«", "<", "clock jumps back"],
  faultStart: ["▼", "v", "fault"],
  faultOn: ["┄", "_", "fault active"],
  faultEnd: ["▲", "^", "healed"],
  accepted: ["✓", "o", "write accepted"],
  refused: ["✗", "r", "write rejected"],
  stale: ["‼", "S", "stale write accepted"],
  conflict: ["!", "!", "violation"],
} as const satisfies Readonly<Record<string, readonly [plain: string, ascii: string, meaning: string]>>;

export type Glyph = keyof typeof GLYPHS;

type GlyphSet = (glyph: Glyph) => string;

export const plainGlyphs: GlyphSet = (glyph) => GLYPHS[glyph][0];
export const asciiGlyphs: GlyphSet = (glyph) => GLYPHS[glyph][1];

/** The meanings of the signs that were used, broken into lines. */
export function legendLines(used: ReadonlySet<Glyph>, glyphs: GlyphSet, width: number): readonly string[] {
  const entries = glyphNames().filter((glyph) => used.has(glyph));
  const lines: string[] = [];
  for (const glyph of entries) {
    const entry = `${glyphs(glyph)} ${GLYPHS[glyph][2]}`;
    const last = lines.at(-1);
    if (last !== undefined && last.length + GAP.length + entry.length <= width) {
      lines[lines.length - 1] = `${last}${GAP}${entry}`;
    } else lines.push(entry);
  }
  return lines;
}

const GAP = "   ";

function glyphNames(): readonly Glyph[] {
  return Object.keys(GLYPHS).filter((name): name is Glyph => name in GLYPHS);
}

export interface Scale extends SpanMs {
  readonly columnCount: number;
}

/** The columns that a span covers, at least one. `undefined` if it is outside the window. */
export function columnsOf(
  { fromMs, toMs }: SpanMs,
  scale: Scale,
): { readonly first: number; readonly last: number } | undefined {
  if (toMs < scale.fromMs || fromMs > scale.toMs) return undefined;
  const first = columnAt(fromMs, scale);
  const last = Math.ceil(position(toMs, scale)) - 1;
  return { first, last: Math.max(first, Math.min(last, scale.columnCount - 1)) };
}

/** The column of an instant, kept inside the window. */
export function columnAt(atMs: number, scale: Scale): number {
  return Math.max(0, Math.min(Math.floor(position(atMs, scale)), scale.columnCount - 1));
}

function isInWindow(atMs: number, { fromMs, toMs }: SpanMs): boolean {
  return atMs >= fromMs && atMs <= toMs;
}

/** Round times, far enough apart that their labels do not touch. */
export function tickTimesMs(scale: Scale): readonly number[] {
  const spanMs = scale.toMs - scale.fromMs;
  const ticksMax = Math.max(1, Math.floor(scale.columnCount / TICK_COLUMNS_MIN));
  const stepMs = roundStepMs(spanMs / ticksMax);
  const firstMs = Math.ceil(scale.fromMs / stepMs) * stepMs;
  const count = Math.floor((scale.toMs - firstMs) / stepMs) + 1;
  return Array.from({ length: Math.max(0, count) }, (_, index) => firstMs + index * stepMs);
}

const TICK_COLUMNS_MIN = 9;
const ROUND_FACTORS = [1, 2, 5, 10];

function position(atMs: number, { fromMs, toMs, columnCount }: Scale): number {
  return toMs === fromMs ? 0 : ((atMs - fromMs) / (toMs - fromMs)) * columnCount;
}

/** The next 1, 2 or 5 times a power of ten, at least 1 ms. */
function roundStepMs(leastMs: number): number {
  const powerMs = 10 ** Math.max(0, Math.floor(Math.log10(Math.max(leastMs, 1))));
  const factor = ROUND_FACTORS.find((candidate) => candidate * powerMs >= leastMs) ?? 10;
  return factor * powerMs;
}
