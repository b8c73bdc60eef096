/** Puts logged events and their deadlines on one axis of milliseconds. A wrong unit would hide or invent overlaps. */
import { UsageError } from "../../../model/errors.ts";
import { type LoggedEvent, type Segment, TIME_KEYS } from "../reading/log-file.ts";
import { isEpochMs, originText, parseTime, sinceOrigin } from "../../../evidence/logs/log-time.ts";
import type { Notes } from "../../../evidence/logs/notes.ts";

/**
 * Seconds and milliseconds differ by a factor of 1,000. A lease that is off by this factor or more is taken for a wrong
 * unit. A smaller error is left to the checkers, because it may be a bug of the lock.
 */
const UNIT_FACTOR_MIN = 300;
/**
 * If the first event is later than this, the times do not count from the start of the run, and `rebase` shifts them.
 */
const START_MS_MAX = 1e7;

type Times = Partial<Record<(typeof TIME_KEYS)[number], number | null>>;

/** Converts in place. Throws a `UsageError` if the times contradict the durations. */
export function convertTimes({ file, events }: Segment, ttlMs: number, notes: Notes): void {
  // A number such as 1,700,000,000 may be a date in seconds, or a monotonic clock in milliseconds. If a lease has about
  // its stated length when its times are read as milliseconds, they are milliseconds.
  const isInMs = events.some(
    (event) => !isEpochMs(event.atMs) && Math.abs(Math.log10(leaseRatio(event, ttlMs) ?? 0)) < 1,
  );
  const convert = (value: number): number => {
    const time = parseTime(value);
    if (time === undefined || isInMs || time.form === "exact" || time.form === "relative") return value;
    notes.add(time.form, file);
    return time.ms;
  };
  const offsetsMs = new Map<string, number>();
  for (const event of events) {
    mapTimes(event, convert);
    if (!("deadlineMs" in event) || typeof event.deadlineMs !== "number") continue;
    if (!isEpochMs(event.atMs) || isEpochMs(event.deadlineMs)) continue;
    if ("remainingMs" in event)
      offsetsMs.set(event.worker, event.atMs + event.remainingMs - event.deadlineMs);
    mapTimes(event, (ms) => (isEpochMs(ms) ? ms : ms + (offsetsMs.get(event.worker) ?? 0)));
    notes.add("relative-deadline", file);
  }
  const problem = axisProblem(events, ttlMs) ?? unitProblem(events, ttlMs);
  if (problem !== undefined) throw new UsageError(`${file}: ${problem}.`);
}

/** A grant's lease on the time axis, divided by its stated duration. It is about 1 in milliseconds. */
function leaseRatio(event: LoggedEvent, ttlMs: number): number | undefined {
  if (event.kind !== "acquire-granted" || typeof event.deadlineMs !== "number") return undefined;
  const ratio = (event.deadlineMs - event.atMs) / (event.remainingMs ?? ttlMs);
  return ratio > 0 && ratio < Infinity ? ratio : undefined;
}

function axisProblem(events: readonly LoggedEvent[], ttlMs: number): string | undefined {
  const invokedMs = new Map<string, number>();
  let longestMs = ttlMs;
  for (const event of events) {
    if ("ttlMs" in event) longestMs = Math.max(longestMs, event.ttlMs);
    if (event.kind === "acquire-invoked") invokedMs.set(event.worker + event.call, event.atMs);
    if (event.kind === "acquire-failed") invokedMs.delete(event.worker + event.call);
    if (event.kind !== "acquire-granted" && event.kind !== "extend-granted") continue;
    const { worker, call, hold, atMs, deadlineMs } = event;
    const earliestMs = Math.min(atMs, invokedMs.get(worker + call) ?? -Infinity);
    invokedMs.delete(worker + call);
    if (typeof deadlineMs !== "number") continue;
    const isFar = longestMs > 0 && deadlineMs - atMs > UNIT_FACTOR_MIN * longestMs;
    if (isFar || deadlineMs < earliestMs || isEpochMs(deadlineMs) !== isEpochMs(atMs)) {
      return `the deadline of ${hold} is on another time axis or in another unit: deadlineMs is ${deadlineMs} while atMs is ${atMs}; write both in milliseconds from one origin`;
    }
  }
  return undefined;
}

function unitProblem(events: readonly LoggedEvent[], ttlMs: number): string | undefined {
  const askedMs = new Map<string, number>();
  let example: string | undefined;
  for (const event of events) {
    if (event.kind === "acquire-invoked") askedMs.set(event.worker, event.ttlMs);
    if (event.kind !== "acquire-granted") continue;
    const statedMs = event.remainingMs ?? askedMs.get(event.worker) ?? ttlMs;
    const ratio = leaseRatio(event, statedMs);
    if (ratio === undefined) continue;
    if (ratio > 1 / UNIT_FACTOR_MIN) return undefined;
    example ??= `deadlineMs - atMs of ${event.hold} is ${sinceOrigin(ratio * statedMs, 0)} for a lease of ${statedMs} ms`;
  }
  return example === undefined
    ? undefined
    : `the times seem to be in seconds: ${example}; write milliseconds`;
}

/** Makes the sorted events count from the first one, and returns the time that was subtracted. */
export function rebase(events: readonly LoggedEvent[], name: string, notes: Notes): number {
  const [originMs, lastMs] = [events[0]?.atMs ?? 0, events.at(-1)?.atMs ?? 0];
  if (isEpochMs(originMs) !== isEpochMs(lastMs)) {
    throw new UsageError(
      `${name}: atMs ${originMs} and ${lastMs} are not on one time axis; count all times from one origin.`,
    );
  }
  if (originMs <= START_MS_MAX) return 0;
  notes.add("origin", originText(originMs));
  for (const event of events) mapTimes(event, (ms) => sinceOrigin(ms, originMs));
  return originMs;
}

function mapTimes(event: Times, map: (value: number) => number): void {
  for (const key of TIME_KEYS) {
    const value = event[key];
    if (typeof value === "number") event[key] = map(value);
  }
}
