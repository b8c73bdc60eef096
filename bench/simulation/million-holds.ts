/** Measures the time to find one overlap among many holds, in an interval table and in a full history. */
import { median } from "../../harness/model/quantile.ts";
import { simulate } from "../../harness/execution/simulation/engine/simulated-run.ts";
import {
  emptyIntervalTable,
  findOverlappingRows,
  type IntervalTable,
} from "../../harness/verdict/exclusion/interval-overlap.ts";
import type { HistoryEvent } from "../../harness/model/history/event.ts";
import type { History } from "../../harness/model/history/history.ts";
import { ALL_CHECKERS } from "../../harness/verdict/all-checkers.ts";
import { secondsOf } from "./measure.ts";
import { referencePlan } from "./reference-plan.ts";

export interface CheckingSpeed {
  readonly holdCount: number;
  readonly eventCount: number;
  /** From the table of intervals to the pair. */
  readonly sweptS: number;
  /** From events to verdict: validating the history, deriving the leases and finding overlaps. */
  readonly checkedS: number;
}

const ROUND_COUNT = 3;
const HOLD_MS = 8;
const CYCLE_MS = 10;

export function measureChecking(holdCount: number): CheckingSpeed {
  const sweeps = Array.from({ length: ROUND_COUNT }, () => {
    const table = longTable(holdCount);
    return secondsOf(() => assertOne(findOverlappingRows(table, holdCount).length));
  });
  const { header, events } = longHistory(holdCount);
  // Use a new object each time, because derived data is cached per history.
  const rounds = Array.from({ length: ROUND_COUNT }, () => secondsOf(() => findOverlap({ header, events })));
  return { holdCount, eventCount: events.length, sweptS: median(sweeps), checkedS: median(rounds) };
}

/** The intervals of the same holds. */
function longTable(holdCount: number): IntervalTable {
  const table = emptyIntervalTable(holdCount);
  const late = Math.floor(holdCount / 2);
  for (let index = 0; index < holdCount; index += 1) {
    table.startMs[index] = index * CYCLE_MS + 2;
    table.endMs[index] = index * CYCLE_MS + (index === late ? CYCLE_MS + 3 : HOLD_MS);
    table.owner[index] = index;
  }
  return table;
}

function findOverlap(history: History): void {
  const verdict = ALL_CHECKERS.declared(history, { contention: false, events: [] });
  assertOne(verdict.kind === "invalid" ? verdict.evidence.length : 0);
}

function assertOne(foundCount: number): void {
  if (foundCount !== 1) throw new Error(`expected one overlap, found ${foundCount}`);
}

/** Three workers hold the lock one after another. One hold in the middle ends late. */
function longHistory(holdCount: number): History {
  const { header } = simulate(referencePlan("1"));
  const late = Math.floor(holdCount / 2);
  const events: HistoryEvent[] = [];
  for (let index = 0; index < holdCount; index += 1) {
    const atMs = index * CYCLE_MS;
    addAcquire(events, index, atMs);
    if (index === late + 1) addRelease(events, late, atMs + 3);
    if (index !== late) addRelease(events, index, atMs + HOLD_MS);
  }
  return { header, events };
}

function addAcquire(events: HistoryEvent[], index: number, atMs: number): void {
  const worker = workerOf(index);
  const call = `${worker}#${2 * index}`;
  const resource = "orders";
  const seq = events.length;
  events.push(
    { kind: "acquire-invoked", worker, call, resource, ttlMs: 300, waitMs: 0, seq, atMs },
    {
      kind: "acquire-granted",
      worker,
      call,
      hold: `${worker}/${index}`,
      resource,
      value: `value ${index}`,
      deadlineMs: atMs + 300,
      remainingMs: 298,
      votes: VOTES,
      seq: seq + 1,
      atMs: atMs + 2,
    },
  );
}

function addRelease(events: HistoryEvent[], index: number, atMs: number): void {
  const worker = workerOf(index);
  const call = `${worker}#${2 * index + 1}`;
  const hold = `${worker}/${index}`;
  const seq = events.length;
  events.push(
    { kind: "release-invoked", worker, call, hold, seq, atMs },
    {
      kind: "release-returned",
      worker,
      call,
      hold,
      outcome: "released",
      votes: VOTES,
      seq: seq + 1,
      atMs: atMs + 1,
    },
  );
}

const workerOf = (index: number): string => `W${(index % 3) + 1}`;

const VOTES = ["A", "B", "C"].map((node) => ({ kind: "granted", node, roundTripMs: 4 }) as const);
