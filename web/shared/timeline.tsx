/** The timeline of a run, shared by reports and the playground. */
import type { VNode } from "preact";
import { useId, useMemo, useRef } from "preact/hooks";
import { countText } from "../../harness/model/number-text.ts";
import type { Lane, TimelineData, Violation } from "../../harness/report/html/timeline-data.ts";
import type { Item } from "../../harness/report/timeline/timeline-items.ts";
import type { SpanMs } from "../../harness/evidence/moment.ts";
import { type Scale, TimeAxis, millisecondsText, useWidth } from "./axis.tsx";
import { isReason, itemLabels, itemShape, Legend, LINE_PX, place, SHAPES, workerClass } from "./lanes.tsx";
import { useStateFor, useZoom, type Zoom } from "./zoom.ts";
import "./timeline.css";

interface Row extends Lane {
  readonly top: number;
  readonly bottom: number;
  readonly startsGroup: boolean;
}

/** The item whose details are shown. */
interface Cursor {
  readonly row: Row;
  readonly item: Item;
}

interface Scene {
  readonly data: TimelineData;
  readonly rows: readonly Row[];
  readonly violation: Violation | undefined;
  readonly zoom: Zoom;
  readonly width: number;
}

const HEIGHTS = { Violation: 26, Overlap: 26, Faults: 22, Workers: 43, Nodes: 29, Resource: 40 };
const REASON_ROW_PX = 50;
const HEADING_PX = 16;
const CHARACTER_PX = 8;
/** Below this width, the labels of two commands rarely fit side by side. */
const NARROW_PX = 600;
const REACH_PX = 10;

export function Timeline({ data }: { readonly data: TimelineData | undefined }): VNode | null {
  return data === undefined ? null : <Figure data={data} />;
}

function Figure({ data }: { readonly data: TimelineData }): VNode {
  const frame = useRef<HTMLDivElement>(null);
  const width = useWidth(frame);
  const [violation = data.violations[0], setViolation] = useStateFor<Violation>(data);
  const isNarrow = width < NARROW_PX;
  const rows = useMemo(() => rowsOf(data, violation, isNarrow), [data, violation, isNarrow]);
  const longest = rows.reduce((most, { name }) => Math.max(most, name.length), 0);
  const gutter = Math.max(76, Math.min(width / 4, 14 + CHARACTER_PX * longest));
  const zoom = useZoom(frame, data, [gutter, Math.max(gutter + 1, width - 4)]);
  const scene = { data, rows, violation, zoom, width };
  const hatch = useId();
  return (
    <figure class="timeline" style={{ "--hatch": `url(#${hatch})` }}>
      <Omissions data={data} />
      <div class="frame" ref={frame}>
        {width > 0 && <Plot scene={scene} hatch={hatch} />}
      </div>
      <Toolbar scene={scene} onSelect={setViolation} />
      <figcaption>
        {useMemo(
          () => (
            <Legend lanes={rows} workers={data.workers} />
          ),
          [rows],
        )}
        <Help />
      </figcaption>
    </figure>
  );
}

function Omissions({ data }: { readonly data: TimelineData }): VNode {
  return (
    <>
      {data.omitted.length > 0 && (
        <p class="note">
          This history has {data.eventCount} events. The timeline shows a window around{" "}
          {data.violations.length === 0 ? "the start and the faults" : "each finding"} and leaves out the
          hatched parts. All events were checked.
        </p>
      )}
      {data.hiddenResourceCount > 0 && (
        <p class="note">
          The timeline leaves out {countText(data.hiddenResourceCount, "resource")} that no finding names. All
          were checked.
        </p>
      )}
    </>
  );
}

function Help(): VNode {
  return (
    <details class="hint">
      <summary>How to read and zoom this timeline</summary>
      <p>
        Workers are the clients that compete for the lock. A worker asks the nodes to store its key. If enough
        vote for it, it has a lease: the time in which it believes it holds the lock. It then works and writes
        to the resource. A write is stale if a later holder got there first. A key is grey if its owner is
        unknown. A vote is drawn at the time when the worker's call returned. A dashed frame on a node's row
        says why its reply was no vote, or a late one.
      </p>
      <p>
        Hover, tap or use the arrow keys for details. Drag to pan. To zoom, pinch, scroll with Ctrl, or press
        + and −.
      </p>
    </details>
  );
}

function rowsOf(
  { lanes, violations }: TimelineData,
  selected: Violation | undefined,
  isNarrow: boolean,
): readonly Row[] {
  const items = violations
    .filter(({ label }) => label === selected?.label)
    .toSorted((left, right) => left.fromMs - right.fromMs);
  const group = selected?.kind === "harmless" ? "Overlap" : "Violation";
  const all: readonly Lane[] = items.length === 0 ? lanes : [{ group, name: "", items }, ...lanes];
  let bottom = 0;
  return all.map((lane, index) => {
    const startsGroup = lane.group !== all[index - 1]?.group;
    const top = bottom + (startsGroup ? 4 + (lane.name === "" ? 0 : HEADING_PX) : 0);
    bottom = top + heightOf(lane, isNarrow);
    return { top, bottom, startsGroup, ...lane };
  });
}

/** A node's reasons and the labels of its commands stand below its keys and votes, so such a row is higher. */
function heightOf({ group, items }: Lane, isNarrow: boolean): number {
  const commandCount = items.filter(({ kind }) => kind === "command").length;
  const leastPx = items.some(isReason) ? REASON_ROW_PX : HEIGHTS[group];
  if (commandCount === 0) return leastPx;
  const lineCount = isNarrow && commandCount > 1 ? 2 : 1;
  return Math.max(leastPx, SHAPES.command.y + (lineCount - 0.5) * LINE_PX);
}

function Toolbar({
  scene: { data, violation, zoom },
  onSelect,
}: {
  readonly scene: Scene;
  readonly onSelect: (violation?: Violation) => void;
}): VNode {
  const choose = (chosen: Violation | undefined): void => {
    onSelect(chosen);
    zoom.show(chosen?.context ?? data.opening);
  };
  return (
    <div class="toolbar row">
      {data.violations.length > 1 && (
        <select
          aria-label="Finding"
          onChange={(event) => choose(data.violations[event.currentTarget.selectedIndex])}
        >
          {data.violations.map((own) => (
            <option selected={own === violation}>
              {own.label} ({Math.round(own.fromMs)} to {Math.round(own.toMs)} ms)
            </option>
          ))}
        </select>
      )}
      <div class="buttons">
        <button type="button" aria-label="Zoom out" onClick={() => zoom.scaleBy(0.5)}>
          −
        </button>
        <button type="button" aria-label="Zoom in" onClick={() => zoom.scaleBy(2)}>
          +
        </button>
        <button type="button" onClick={() => zoom.show({ fromMs: 0, toMs: data.endMs })}>
          Whole run
        </button>
        <button type="button" onClick={() => choose(undefined)}>
          Reset
        </button>
      </div>
    </div>
  );
}

function Plot({ scene, hatch }: { readonly scene: Scene; readonly hatch: string }): VNode {
  const { rows, width, zoom } = scene;
  const [cursor, setCursor] = useStateFor<Cursor>(rows);
  const point = (event: PointerEvent & { currentTarget: Element }): void => {
    const box = event.currentTarget.getBoundingClientRect();
    setCursor(cursorAt(scene, event.clientX - box.left, event.clientY - box.top));
  };
  return (
    <div
      class="plot"
      role="application"
      aria-label="Timeline. Arrow keys move between events; plus and minus zoom."
      tabIndex={0}
      onPointerMove={point}
      onPointerDown={point}
      onPointerLeave={({ pointerType }) => setCursor(pointerType === "touch" ? cursor : undefined)}
      onFocus={({ currentTarget }) =>
        setCursor(currentTarget.matches(":focus-visible") ? firstCursor(scene) : cursor)
      }
      onBlur={() => setCursor()}
      onKeyDown={(event) => setCursor(handleKey(event, scene, cursor))}
    >
      <svg viewBox={`0 0 ${width} ${(rows.at(-1)?.bottom ?? 0) + 22}`} aria-hidden="true">
        <pattern id={hatch} width="5" height="5" patternUnits="userSpaceOnUse" patternTransform="rotate(45)">
          <rect width="5" height="5" fill="var(--surface)" />
          <rect width="1.2" height="5" fill="var(--muted)" opacity="0.6" />
        </pattern>
        {useMemo(
          () => (
            <Drawing {...scene} />
          ),
          [rows, zoom.x],
        )}
        {cursor && (
          <g transform={`translate(0 ${cursor.row.top})`}>
            {place({ ...cursor.row, items: [cursor.item] }, zoom.x).map((own) => itemShape(own, "cursor"))}
          </g>
        )}
      </svg>
      <div aria-live="polite">{cursor && <Details cursor={cursor} x={zoom.x} />}</div>
    </div>
  );
}

function Drawing({ data, rows, violation, width, zoom: { x } }: Scene): VNode {
  const height = rows.at(-1)?.bottom ?? 0;
  const clamped = x.copy().clamp(true);
  const band = ({ fromMs, toMs }: SpanMs, name: string): VNode => (
    <rect
      class={name}
      x={clamped(fromMs)}
      width={Math.max(0, clamped(toMs) - clamped(fromMs))}
      height={height}
    />
  );
  const room = Math.floor(((x.range()[0] ?? 0) - 8) / CHARACTER_PX);
  return (
    <g>
      {data.omitted.map((part) => band(part, "omitted"))}
      <TimeAxis x={x} height={height} />
      {violation && band(violation, `band of-${violation.kind}`)}
      {rows.map((row) => {
        const { group, name, top, bottom, startsGroup } = row;
        const placed = place(row, x);
        return (
          <g transform={`translate(0 ${top})`} data-group={group}>
            {startsGroup && (
              <g class="heading" transform={`translate(0 ${name === "" ? -1 : -HEADING_PX})`}>
                <line x2={width} />
                <text y={name === "" ? 18 : 13}>{group}</text>
              </g>
            )}
            <text class="name" y={group === "Workers" ? 26 : 16}>
              {name.length > room ? `…${name.slice(1 - room)}` : name}
            </text>
            {placed.map((own) => itemShape(own, workerClass(own.item, data.workers)))}
            {itemLabels(placed, x, bottom - top)}
          </g>
        );
      })}
    </g>
  );
}

function Details({ cursor: { item, row }, x }: { readonly cursor: Cursor; readonly x: Scale }): VNode {
  const { kind, fromMs, toMs, detail } = item;
  return (
    <div class="tooltip" role="tooltip" style={{ top: `${row.bottom + 2}px`, "--x": `${x(fromMs)}px` }}>
      <strong>{SHAPES[kind].name}</strong>{" "}
      <span class="muted">
        {millisecondsText(fromMs)}
        {toMs > fromMs && ` to ${millisecondsText(toMs)}`}
      </span>
      <div>{detail}</div>
    </div>
  );
}

/** The item nearest to a point, preferring the one on top. */
function cursorAt({ rows, zoom }: Scene, px: number, py: number): Cursor | undefined {
  const row = rows.find(({ top, bottom }) => top <= py && py < bottom);
  if (row === undefined) return undefined;
  let nearest: { distance: number; cursor?: Cursor } = { distance: REACH_PX };
  for (const { item, left, right } of place(row, zoom.x)) {
    const { y, height = 8 } = SHAPES[item.kind];
    const distance =
      Math.max(0, left - px - 3, px - right - 3) + Math.max(0, Math.abs(py - row.top - y) - height / 2);
    if (distance <= nearest.distance) nearest = { distance, cursor: { row, item } };
  }
  return nearest.cursor;
}

function firstCursor({ rows, violation }: Scene): Cursor | undefined {
  const row = rows.find(({ items }) => items.length > 0);
  const item = violation ?? row?.items[0];
  return row && item && { row, item };
}

const ZOOM_KEYS: Readonly<Record<string, number>> = { "+": 2, "=": 2, "-": 0.5 };

/** Returns the new cursor, and pans to keep it visible. */
function handleKey(event: KeyboardEvent, scene: Scene, cursor: Cursor | undefined): Cursor | undefined {
  const { key } = event;
  if (key === "Escape") return undefined;
  if (event.ctrlKey || event.metaKey || event.altKey) return cursor;
  const factor = ZOOM_KEYS[key];
  if (factor !== undefined) scene.zoom.scaleBy(factor, cursor?.item.fromMs);
  if (!key.startsWith("Arrow")) return cursor;
  event.preventDefault();
  const next = cursor === undefined ? firstCursor(scene) : neighbour(scene, cursor, key);
  const [fromMs = 0, toMs = 0] = scene.zoom.x.domain();
  if (next && (next.item.toMs < fromMs || next.item.fromMs > toMs)) scene.zoom.scaleBy(1, next.item.fromMs);
  return next;
}

function neighbour({ rows }: Scene, { row, item }: Cursor, key: string): Cursor {
  const step = key === "ArrowLeft" || key === "ArrowUp" ? -1 : 1;
  if (key === "ArrowLeft" || key === "ArrowRight")
    return { row, item: row.items[row.items.indexOf(item) + step] ?? item };
  const filled = rows.filter(({ items }) => items.length > 0);
  const next = filled[filled.indexOf(row) + step] ?? row;
  const distance = ({ fromMs }: Item): number => Math.abs(fromMs - item.fromMs);
  return { row: next, item: next.items.reduce((best, own) => (distance(own) < distance(best) ? own : best)) };
}
