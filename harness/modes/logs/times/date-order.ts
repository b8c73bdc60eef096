/** Decides whether a log's numeric dates, such as `04/03/2026`, begin with the day or with the month. */
import { DAY_MS } from "../../../model/time-units.ts";
import type { LogFile } from "../reading/log-file.ts";
import type { Notes } from "../../../evidence/logs/notes.ts";
import type { Source } from "../reading/source.ts";

/** Swapping a day with its month moves a date by at least this much. */
const SWAP_MIN_MS = 27 * DAY_MS;

/**
 * A date such as `25/03/2026` shows the order, because 25 is no month. If no date shows it, the order that keeps the
 * lines closest together in time is taken.
 *
 * The parser has already read each ambiguous date day first. If the month comes first, this function moves those lines.
 */
export function orderDates(parts: readonly LogFile[], notes: Notes): void {
  const sources = parts.flatMap((part) => part.sources);
  const ambiguous = sources.filter((source) => shiftMs(source) !== 0);
  if (ambiguous[0] === undefined) return;
  const shown = new Set(sources.flatMap(({ origin }) => origin.date?.first ?? []));
  const [dayFirstMs, monthFirstMs] = [spanMs(sources, 0), spanMs(sources, 1)];
  const isMonthFirst = shown.size === 1 ? shown.has("month") : monthFirstMs < dayFirstMs;
  const isDecided =
    shown.size === 1 || (shown.size === 0 && Math.min(dayFirstMs, monthFirstMs) < SWAP_MIN_MS);
  // A full event also has a deadline, which may be written in another form and could not be moved with its date. So
  // events that would need moving are treated like dates of unknown order.
  if (!isDecided || (isMonthFirst && ambiguous.some(({ origin }) => origin.isEvent))) {
    for (const source of ambiguous) source.isUntimed = true;
    notes.add("date-order", ambiguous[0].origin);
    return;
  }
  notes.add(isMonthFirst ? "month-first" : "day-first", ambiguous[0].origin);
  if (!isMonthFirst) return;
  for (const source of ambiguous) {
    source.fromMs += shiftMs(source);
    source.toMs += shiftMs(source);
  }
  for (const { marks } of parts) for (const mark of marks) mark.atMs += shiftMs(mark.source);
}

const shiftMs = ({ origin }: Source): number => origin.date?.shiftMs ?? 0;

function spanMs(sources: readonly Source[], shiftFactor: 0 | 1): number {
  const times = sources.map((source) => source.fromMs + shiftFactor * shiftMs(source));
  times.sort((left, right) => left - right);
  return (times.at(-1) ?? 0) - (times[0] ?? 0);
}
