/** Draws the items of a timeline. Kinds differ in shape, so that colour is never the only clue. */
import type { VNode } from "preact";
import type { Lane } from "../../harness/report/html/timeline-data.ts";
import type { Item, ItemKind } from "../../harness/report/timeline/timeline-items.ts";
import { type Scale, textWidth } from "./axis.tsx";

/** A bar has a height, and a mark has a path relative to its centre. `y` is the centre within the lane. */
interface Shape {
  readonly name: string;
  readonly y: number;
  readonly height?: number;
  /** The bar reaches up to the top of its lane, as a frame around the keys and votes above it. */
  readonly isFrame?: boolean;
  readonly path?: string;
  /** Drawn on top of the path. */
  readonly sign?: string;
}

const circle = (r: number): string => `m${-r} 0a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;
const cross = (r: number): string => `m${-r} ${-r}l${2 * r} ${2 * r}m${-2 * r} 0l${2 * r} ${-2 * r}`;

/** In drawing order. */
export const SHAPES: Readonly<Record<ItemKind, Shape>> = {
  violation: { name: "Violation", y: 13, height: 21 },
  harmless: { name: "Overlap, data safe", y: 13, height: 21 },
  acquire: { name: "Acquiring", y: 11, height: 2 },
  lease: { name: "Lease", y: 11, height: 19 },
  section: { name: "Working", y: 31, height: 19 },
  // Thinner, so that a critical section stays visible around it.
  paused: { name: "Paused", y: 31, height: 13 },
  failed: { name: "Call failed", y: 11, path: "m0-7v14m-3-14h6m-6 14h6" },
  // Their labels are below the keys, because a node may store a key that is no vote.
  quarantine: { name: "Quarantined", y: 35, height: 20, isFrame: true },
  late: { name: "Late vote", y: 35, height: 20, isFrame: true },
  key: { name: "Key", y: 10, height: 18 },
  down: { name: "Node down", y: 10, height: 18 },
  granted: { name: "Vote for", y: 24, path: circle(3.5) },
  refused: { name: "Vote against", y: 24, path: cross(3) },
  unknown: { name: "No vote", y: 24, path: circle(3) },
  unawaited: { name: "Reply not awaited", y: 24, path: "m-4 0h8" },
  // Below the votes, because a command and its vote have almost the same time.
  command: { name: "Command", y: 35, path: "m0-6l5 9h-10z" },
  fault: { name: "Lasting fault", y: 12, height: 19 },
  strike: { name: "Instant fault", y: 12, path: "m2-9l-8 11h5l-1 7l8-11h-5z" },
  accepted: { name: "Write accepted", y: 13, path: circle(7.5), sign: "m-3.5 0l2.5 2.8l4.5-5.6" },
  rejected: { name: "Write rejected", y: 13, path: "m-7-7h14v14h-14z", sign: cross(3) },
  stale: { name: "Stale write accepted", y: 13, path: "m0-10l10 18h-20z", sign: "m0-3v4.5m0 3.5v.1" },
};

/** Whether the item says why a reply was no vote, or a late one. */
export const isReason = ({ kind }: Item): boolean => SHAPES[kind].isFrame === true;

const ORDER = Object.keys(SHAPES);
const byOrder = (left: ItemKind, right: ItemKind): number => ORDER.indexOf(left) - ORDER.indexOf(right);
/** The distance between two lines of labels. */
export const LINE_PX = 17;
const LABEL_GAP_PX = 8;
const WORKER_COLOURS = 5;

export interface Placed {
  readonly item: Item;
  readonly left: number;
  readonly right: number;
}

/** The visible items, without those that would hide behind one of their kind. The width bounds their number. */
export function place({ items }: Lane, x: Scale): readonly Placed[] {
  const [start = 0, end = 0] = x.range();
  const drawnTo = new Map<ItemKind, number>();
  const placed: Placed[] = [];
  for (const item of items) {
    const [left, right] = [Math.max(start, x(item.fromMs)), Math.min(end, x(item.toMs))];
    const spacing = SHAPES[item.kind].path === undefined ? 4 : 7;
    const isHidden = right < (drawnTo.get(item.kind) ?? -Infinity) + spacing;
    // A finding names only a few commands, and the last one is often its bug.
    if (left > right || (isHidden && item.kind !== "command")) continue;
    drawnTo.set(item.kind, right);
    placed.push({ item, left, right });
  }
  return placed.toSorted((one, other) => byOrder(one.item.kind, other.item.kind));
}

export function itemShape(
  { item: { kind }, left, right }: Placed,
  classes = "",
  shape = SHAPES[kind],
): VNode {
  const { y, height = 0, isFrame, path, sign } = shape;
  const names = `item is-${kind} ${classes}`;
  if (path === undefined) {
    const width = Math.max(2, right - left);
    const top = isFrame ? -1 : y - height / 2;
    return (
      <rect
        class={names}
        x={left}
        y={top}
        width={width}
        height={y + height / 2 - top}
        rx={kind === "key" ? 5 : 2}
      />
    );
  }
  // A transform per mark is slower to style and paint.
  const centre = `M${left} ${y}`;
  if (sign === undefined) return <path class={names} d={centre + path} />;
  return (
    <g class={names}>
      <path d={centre + path} />
      <path class="sign" d={centre + sign} />
    </g>
  );
}

export function workerClass({ worker }: Pick<Item, "worker">, workers: readonly string[]): string {
  return worker === undefined ? "" : `worker-${workers.indexOf(worker) % WORKER_COLOURS}`;
}

/** The positions that a label may take, best first. */
function labelSpots(
  { item, left, right }: Placed,
  width: number,
  x: Scale,
): readonly (readonly [number, number])[] {
  const { kind } = item;
  const [start = 0, end = 0] = x.range();
  const { y, sign } = SHAPES[kind];
  const centred = Math.max(start, Math.min(end - width, left - width / 2));
  // The mark of a write is wider than the other marks.
  const gap = LABEL_GAP_PX + (sign === undefined ? 1 : 5);
  const [after, before] = [right + gap, left - gap - width];
  const beside = [after, before]
    .filter((at) => at >= start && at + width <= end)
    .map((at) => [at, y] as const);
  if (sign !== undefined) return [...beside, [centred, y + LINE_PX + 1]];
  if (kind === "command") return [...beside, [centred, y + LINE_PX]];
  if (width + 10 <= right - left) return [[left + 6, y]];
  if (!isReason(item) && !["fault", "strike", "violation", "harmless"].includes(kind)) return [];
  return beside.length > 0 ? beside : [[Math.min(centred, end - width), y]];
}

/** On a narrow screen, a reason keeps only its cause. The tooltip has the rest. */
function labelOf(item: Item, x: Scale): string {
  const [start = 0, end = 0] = x.range();
  const { label = "" } = item;
  return isReason(item) && textWidth(label, "14px") > end - start ? label.replace(/:.*/, "") : label;
}

/**
 * Labels the items that have room within the `height` of their row. Items that are drawn on top choose their place
 * first, and so do later ones.
 */
export function itemLabels(placed: readonly Placed[], x: Scale, height: number): readonly VNode[] {
  // A label must not cover the mark of a command or a write.
  const taken = placed
    .filter(({ item: { kind } }) => kind === "command" || SHAPES[kind].sign !== undefined)
    .map(({ item, left, right }) => ({ left, right, y: SHAPES[item.kind].y }));
  return placed.toReversed().flatMap((own) => {
    const { kind } = own.item;
    const label = labelOf(own.item, x);
    if (label === "") return [];
    const width = textWidth(label, kind === "violation" || kind === "stale" ? "600 14px" : "14px");
    const isFree = (left: number, y: number): boolean =>
      taken.every(
        (other) =>
          other.y !== y || other.right + LABEL_GAP_PX < left || left + width + LABEL_GAP_PX < other.left,
      );
    const spot = labelSpots(own, width, x).find(([left, y]) => y + LINE_PX / 2 <= height && isFree(left, y));
    if (kind === "paused" || kind === "down") taken.push({ ...own, y: SHAPES[kind].y });
    if (spot === undefined) return [];
    const [left, y] = spot;
    taken.push({ left, right: left + width, y });
    return [
      <text class={`label on-${kind}`} x={left} y={y + 5}>
        {label}
      </text>,
    ];
  });
}

/** Shows each kind as its first item is drawn, and then the colour of each worker. */
export function Legend(props: {
  readonly lanes: readonly Lane[];
  readonly workers: readonly string[];
}): VNode {
  const { lanes, workers } = props;
  const items = lanes.flatMap((lane) => lane.items);
  const kinds = [...new Set(items.map(({ kind }) => kind))].toSorted(byOrder);
  return (
    <ul class="legend" aria-label="Legend">
      {kinds.map((kind) => (
        <LegendEntry items={items.filter((item) => item.kind === kind)} workers={workers} />
      ))}
      {workers
        .filter((worker) => items.some((item) => item.worker === worker))
        .map((worker) => (
          <li class={`worker ${workerClass({ worker }, workers)}`}>{worker}</li>
        ))}
    </ul>
  );
}

/** The items are all of one kind. */
function LegendEntry(props: {
  readonly items: readonly Item[];
  readonly workers: readonly string[];
}): VNode | null {
  const { items, workers } = props;
  const item = items.find(({ worker }) => worker !== undefined) ?? items[0];
  if (item === undefined) return null;
  const { name, y, path } = SHAPES[item.kind];
  // The bar of a node that is down says why, as in "killed".
  const reasons = item.kind === "down" ? [...new Set(items.map(({ label }) => label))] : [];
  return (
    <li>
      <svg width="22" height="16" viewBox={`0 ${y - 11} 30 22`} aria-hidden="true">
        {itemShape({ item, left: path === undefined ? 1 : 18, right: 29 }, workerClass(item, workers), {
          ...SHAPES[item.kind],
          isFrame: false,
        })}
      </svg>
      {reasons.length === 0 ? name : `${name}: ${reasons.join(", ")}`}
    </li>
  );
}
