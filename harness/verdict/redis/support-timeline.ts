/**
 * Tracks which nodes protected a lease over time. A node blocks other clients if it has the live key or cannot
 * vote: it is down, excluded by its guard, or stalled for the rest of the run.
 */
import type { NodeName } from "../../model/history/event.ts";
import { guardSilences } from "../../evidence/keys/guard-silences.ts";
import type { History } from "../../model/history/history.ts";
import { type Hold, holdsOf } from "../../evidence/leases/holds.ts";
import { livesOf } from "../../evidence/keys/key-lives.ts";
import { endOfRun, type SpanMs } from "../../evidence/moment.ts";
import { unreachableNodes } from "../../evidence/outages.ts";

/** A span with no changes. */
export interface SupportStep {
  readonly fromMs: number;
  readonly toMs: number;
  /** Nodes that hold the live key. */
  readonly holding: readonly NodeName[];
  /** Nodes that lack the key but cannot vote. */
  readonly away: readonly NodeName[];
}

export interface HoldSupport {
  readonly hold: Hold;
  /** Consecutive steps over the lease, up to the end of the run. */
  readonly steps: readonly SupportStep[];
}

/** A span in which a node had the key or could not vote. */
interface NodeSpan extends SpanMs {
  readonly node: NodeName;
}

/** Sweeps over the node states during each hold. */
export function supportTimeline(history: History, holds = holdsOf(history)): readonly HoldSupport[] {
  if (holds.length === 0) return [];
  const { nodes } = history.header;
  const gone = unreachableNodes(history).filter(({ kind, toMs }) => kind !== "stalled" || toMs === Infinity);
  const away = [...gone, ...guardSilences(history)];
  const runEndMs = endOfRun(history.events).atMs;
  return holds.map((hold) => {
    const live = livesOf(history, hold.value).filter(({ resource }) => resource === hold.resource);
    const steps = hold.declared.flatMap(({ from, to }) =>
      stepsWithin({ fromMs: from.atMs, toMs: Math.min(to.atMs, runEndMs) }, { nodes, live, away }),
    );
    return { hold, steps };
  });
}

/** Number of nodes that had the key for the whole lease. This fast path decides most holds. */
export function heldThroughoutCount(history: History, hold: Hold): number {
  const { resource, value, granted, believedUntil } = hold;
  const toMs = Math.min(believedUntil.atMs, endOfRun(history.events).atMs);
  let count = 0;
  for (const life of livesOf(history, value)) {
    if (life.resource === resource && life.fromMs <= granted.atMs && life.toMs >= toMs) count += 1;
  }
  return count;
}

interface NodeSpans {
  readonly nodes: readonly NodeName[];
  readonly live: readonly NodeSpan[];
  readonly away: readonly NodeSpan[];
}

/** A change of one node's state. */
interface Mark {
  readonly atMs: number;
  /** Index in the node list. */
  readonly node: number;
  readonly what: "live" | "away";
  readonly change: 1 | -1;
}

/** Number of open spans, by node index. */
type Counts = Readonly<Record<Mark["what"], number[]>>;

function stepsWithin(window: SpanMs, { nodes, live, away }: NodeSpans): readonly SupportStep[] {
  const marks: Mark[] = [];
  for (const span of live) mark(marks, { span, what: "live", node: nodes.indexOf(span.node) }, window);
  for (const span of away) mark(marks, { span, what: "away", node: nodes.indexOf(span.node) }, window);
  marks.sort((left, right) => left.atMs - right.atMs);

  const counts: Counts = { live: nodes.map(() => 0), away: nodes.map(() => 0) };
  const steps: SupportStep[] = [];
  let { fromMs } = window;
  for (const { atMs, node, what, change } of marks) {
    if (atMs > fromMs) {
      steps.push(stepOf({ fromMs, toMs: atMs }, nodes, counts));
      fromMs = atMs;
    }
    counts[what][node] = (counts[what][node] ?? 0) + change;
  }
  if (window.toMs > fromMs) steps.push(stepOf({ fromMs, toMs: window.toMs }, nodes, counts));
  return steps;
}

/** Adds both ends of a span, clipped to the window. */
function mark(
  marks: Mark[],
  { span, what, node }: Pick<Mark, "node" | "what"> & { readonly span: SpanMs },
  window: SpanMs,
): void {
  const { fromMs, toMs } = span;
  if (fromMs >= window.toMs || toMs <= window.fromMs) return;
  marks.push({ atMs: Math.max(fromMs, window.fromMs), node, what, change: 1 });
  marks.push({ atMs: Math.min(toMs, window.toMs), node, what, change: -1 });
}

function stepOf({ fromMs, toMs }: SpanMs, nodes: readonly NodeName[], { live, away }: Counts): SupportStep {
  const holds = (index: number): boolean => (live[index] ?? 0) > 0;
  return {
    fromMs,
    toMs,
    holding: nodes.filter((_, index) => holds(index)),
    away: nodes.filter((_, index) => !holds(index) && (away[index] ?? 0) > 0),
  };
}
