/** Mutual exclusion of leases and of critical sections. A section lasts until its worker leaves or dies, or the run ends. */
import { hasEvent } from "../../model/history/events-of.ts";
import { hasOneOrder, type History, workersApartMs } from "../../model/history/history.ts";
import { type Hold, holdsOf } from "../../evidence/leases/holds.ts";
import type { Span } from "../../evidence/moment.ts";
import { listText } from "../../model/list-text.ts";
import {
  type Evidence,
  EVIDENCE_MAX,
  formatMs,
  unknown,
  type Verdict,
  verdictFromEvidence,
} from "../checker.ts";
import { findUnlockedReruns } from "../redis/failed-jobs.ts";
import { findFalseGrants, findLateExtensions } from "./false-grants.ts";
import { emptyIntervalTable, findOverlappingRows, type IntervalTable } from "./interval-overlap.ts";

/** The `declared` checker: leases must not overlap, and every grant must be valid. An empty lease overlaps nothing. */
export function checkDeclaredOverlap(history: History): Verdict {
  const overlap = checkOverlap(history, QUERIES.declared);
  const falseGrants = [
    ...findFalseGrants(history),
    ...findLateExtensions(history),
    ...findUnlockedReruns(history),
  ];
  if (falseGrants.length === 0) return overlap;
  return verdictFromEvidence([...(overlap.kind === "invalid" ? overlap.evidence : []), ...falseGrants]);
}

/** The `actual` checker: critical sections must not overlap, whatever the deadlines. */
export function checkActualOverlap(history: History): Verdict {
  const wasHeld = hasEvent(history, "acquire-granted");
  const wasEntered = hasEvent(history, "section-entered");
  if (wasHeld && !wasEntered) return unknown("no worker ever entered the critical section");
  return checkOverlap(history, QUERIES.actual);
}

/**
 * Finds an overlap that the clock uncertainty may have hidden, by checking as if the workers' clocks were exact.
 * Returns the longest among the overlaps that fit into one verdict.
 */
export function findApparentOverlap(history: History, checker: keyof typeof QUERIES): Evidence | undefined {
  const verdict = checkOverlap(history, QUERIES[checker], 0);
  if (verdict.kind !== "invalid") return undefined;
  return verdict.evidence.reduce((best, next) =>
    next.toMs - next.fromMs > best.toMs - best.fromMs ? next : best,
  );
}

const QUERIES: Readonly<Record<"declared" | "actual", OverlapQuery>> = {
  declared: {
    spansOf: ({ declared }) => declared,
    overMs: ({ believedUntil }) => believedUntil.atMs,
    code: "lease-overlap",
    verb: "held a lease on",
  },
  actual: {
    spansOf: ({ actual }) => actual,
    overMs: ({ actual }) => actual.at(-1)?.to.atMs ?? -Infinity,
    code: "section-overlap",
    verb: "were in the critical section of",
  },
};

export interface OverlapQuery {
  readonly spansOf: (hold: Hold) => readonly Span[];
  /** Upper bound on the end of the hold's spans. */
  readonly overMs: (hold: Hold) => number;
  readonly code: string;
  /** The verb phrase for the evidence. */
  readonly verb: string;
}

/** Spans in columns; each owner is an index into the compared holds. */
interface Rows {
  readonly spans: Span[];
  readonly owners: number[];
}

/**
 * Finds overlaps between different holds. A hold is known by its id, because two holds can have the same value or
 * token.
 */
function checkOverlap(history: History, query: OverlapQuery, apartMs = workersApartMs(history)): Verdict {
  const holds = holdsOf(history);
  if (holds.length === 0) return unknown("no worker ever held a resource");
  const areShortened = apartMs > 0 || (query === QUERIES.actual && !hasOneOrder(history));
  const evidence: Evidence[] = [];
  for (const [resource, { candidates }] of queuesByResource(holds, query.overMs)) {
    if (candidates.length === 0) continue;
    const rows = rowsOf(candidates, query.spansOf);
    const table = tableOf(rows, history, apartMs);
    for (const { earlier, later } of findOverlappingRows(
      table,
      EVIDENCE_MAX - evidence.length,
      areShortened,
    )) {
      const both = [earlier, later].flatMap((row) => heldSpanAt(row, rows, candidates));
      evidence.push({ code: query.code, ...evidenceFrom(both, `both ${query.verb} ${resource}`) });
    }
  }
  return verdictFromEvidence(evidence);
}

/** Sweep state for one resource. */
interface Queue {
  /** The holds that may overlap: each hold that began before an earlier one had ended, and those earlier ones. */
  readonly candidates: Hold[];
  /** The latest hold, if it began after all others had ended. */
  alone: Hold | undefined;
  overMs: number;
}

/** Expects holds in the order of their grants. */
function queuesByResource(
  holds: readonly Hold[],
  overMs: OverlapQuery["overMs"],
): ReadonlyMap<string, Queue> {
  const queues = new Map<string, Queue>();
  for (const hold of holds) {
    const queue = queues.get(hold.resource);
    if (queue === undefined) {
      queues.set(hold.resource, { candidates: [], alone: hold, overMs: overMs(hold) });
    } else if (queue.overMs < hold.granted.atMs) {
      queue.alone = hold;
      queue.overMs = overMs(hold);
    } else {
      if (queue.alone !== undefined) queue.candidates.push(queue.alone);
      queue.candidates.push(hold);
      queue.alone = undefined;
      queue.overMs = Math.max(queue.overMs, overMs(hold));
    }
  }
  return queues;
}

function rowsOf(holds: readonly Hold[], spansOf: OverlapQuery["spansOf"]): Rows {
  const rows: Rows = { spans: [], owners: [] };
  for (const [owner, hold] of holds.entries()) {
    for (const span of spansOf(hold)) {
      rows.spans.push(span);
      rows.owners.push(owner);
    }
  }
  return rows;
}

interface HeldSpan {
  readonly hold: Hold;
  readonly span: Span;
}

function heldSpanAt(row: number, { spans, owners }: Rows, holds: readonly Hold[]): readonly HeldSpan[] {
  const span = spans[row];
  const hold = holds[owners[row] ?? -1];
  return span === undefined || hold === undefined ? [] : [{ hold, span }];
}

/** Shortens spans by the uncertainty between worker clocks, so that a remaining overlap is certain. */
function tableOf({ spans, owners }: Rows, history: History, apartMs: number): IntervalTable {
  const isOrdered = hasOneOrder(history);
  const table = emptyIntervalTable(spans.length);
  table.owner.set(owners);
  for (const [index, span] of spans.entries()) {
    table.startMs[index] = span.from.atMs;
    table.endMs[index] = span.to.atMs - apartMs;
    if (!isOrdered) continue;
    table.startSeq[index] = span.from.seq;
    table.endSeq[index] = span.to.seq;
  }
  return table;
}

export function evidenceFrom(both: readonly HeldSpan[], what: string): Evidence {
  const fromMs = Math.max(...both.map(({ span }) => span.from.atMs));
  const toMs = Math.min(...both.map(({ span }) => span.to.atMs));
  const names = both.map(({ hold }) => `${hold.worker} (${hold.id})`);
  return {
    sentence: `${listText(names)} ${what} from ${formatMs(fromMs)} to ${formatMs(toMs)} ms`,
    fromMs,
    toMs,
    seqs: both
      .flatMap(({ span }) => [span.from.seq, span.to.seq])
      .filter((seq) => seq >= 0)
      .sort((left, right) => left - right),
  };
}
