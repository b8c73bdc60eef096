/** Collects the input that was skipped and the assumptions that were made in reading a log. */
import { UsageError } from "../../model/errors.ts";

export interface Place {
  readonly file: string;
  /** Counts from 1. */
  readonly line: number;
}

export interface LogNote {
  readonly code: NoteCode;
  readonly count: number;
  /** Evidence is missing, so the log can show a violation but cannot pass. */
  readonly isGap: boolean;
  readonly text: string;
}

export const AMBIGUOUS_LIST_NOTE =
  'Sections overlap if their lists hold several resources, and the log does not show whether a list is one name or several; log one name as a string, and several as "resources"';

const GAPS = {
  damaged: "Skipped a truncated or malformed lock line; restore or remove it",
  "long-lock-line":
    "Skipped a line of more than 16 million characters that may hold a lock record; shorten it, or put each record on its own line",
  wrapped:
    "A logger wrapped a lock record over several lines; turn its wrapping off, or give it a wider console (for Python's rich, set COLUMNS=1000)",
  "extra-marker": "Skipped enter and leave lines beside full events; check them in a file of their own",
  "cut-archive":
    "A gzip file is truncated or followed by other data; restore it, or join files with `zcat -f`",
  "cut-history":
    'A history of the lab ends before its "run-ended" event, so a violation may be in the missing part; restore the file, or repeat the run',
  "missing-enter": "A leave has no enter, so earlier sections may overlap it; add the older log",
  "missing-leave":
    "An enter has no leave, so later sections may overlap it; add the newer log, or a leave at the time of the crash",
  "missing-event":
    "Skipped an event whose call or grant is missing; add the other parts of the log with --merge",
  "missing-seq": "Events are missing from the numbering; add the other parts of the log with --merge",
  "missing-workers": "Only one of the header's workers has events; add the other logs with --merge",
  "misspelt-field": "Ignored a field that looks misspelt; rename it",
  "misspelt-resource": "Unpaired lines spell one resource in two ways; log the same name in both",
  "coarse-time":
    "Two workers were inside within one tick of the log's clock, such as one second; log milliseconds (SSS in most time formats)",
  "date-order":
    "The dates do not show whether the day or the month comes first; log the year first, as in ISO 8601",
  "unknown-word":
    'Skipped a line whose "lock" is neither "enter" nor "leave"; use those words for a section, and another field for other events',
  "joined-resources":
    'A resource looks like several names joined by commas; log them as a list in "resources"',
  "resource-list": AMBIGUOUS_LIST_NOTE,
  "mixed-zones":
    "Times without a zone may not be in the zone of the others; log the UTC offset, or give --timezone",
  "clock-change": "A local time falls into a daylight saving change, so it is ambiguous; log the UTC offset",
  "no-date":
    "Times have no date, and the lines may be of several days; log the date, or check one day's lines",
  "business-time": "The time field looks like business data; name the logger's time with --time-field",
  buffered:
    "The lines have only a collector's time and arrived in bursts, as buffered output does; log a time in each line, or name it with --time-field",
  "no-duration":
    "Every enter has the time of its leave, so no overlap could show; the time may be a collector's or business data: name the logger's with --time-field, or log microseconds",
  "collector-overlap":
    "Sections overlap only by as much as a collector's time can be late; log a time in each line",
  copies:
    "Two sections begin and end together: one was logged twice, or two holders overlapped; check one log per process, and log a host and a holder",
  "lost-lines":
    "Unpaired lines show that lines were lost, so two sections can look like one; turn off the logger's sampling, add every rotated file, and log the leave in a finally block",
  "no-resource": 'Skipped a lock line that names no resource; log "lock" and "resource" on one line',
  "cut-document": "An export ends before its closing bracket; export it again",
  "unread-file":
    "A file has no readable lock record; convert it (docs/guides/testing-your-service.md#formats), or leave it out if its host never locked",
  unmerged: "Files that look like parts of one run were checked separately; add --merge",
} as const;

const REMARKS = {
  "other-line": "Skipped a line without a lock record",
  "long-line": "Skipped a line of more than 16 million characters that shows no lock record",
  "cut-line": "Skipped a truncated last line that shows no lock record",
  "empty-file": "A file has no lock records",
  nul: "Skipped NUL bytes; copytruncate leaves them and can lose lines",
  duplicate: "Skipped a duplicate record",
  "extra-field": "Ignored an unknown field",
  "unreadable-write":
    'Ignored a "wrote" that is neither null nor a version; print integers above 2^53 as strings',
  "token-only":
    'A token alone does not make an overlap harmless; log "wrote" on every leave line (docs/guides/testing-your-service.md#fencing)',
  "list-as-name": 'Read a list as one name; log several resources as "resources"',
  merged: "Merged several files into one history",
  headers: "Merged several headers, taking all workers and the largest bounds",
  "newest-first": "Read a file that lists the newest line first",
  sorted: "Sorted the events by time",
  "late-start": "The numbering starts late, so earlier events were not checked",
  "silent-worker": "A worker in the header has no events",
  "added-worker": "Added a worker that is not in the header",
  "reused-id": "Renamed a call or hold whose id was already used",
  "added-call": "Assumed that a call without an invocation took no time",
  "open-start": "A leave has no enter; no other section precedes it",
  "open-end": "An enter has no leave; no other section follows it",
  "open-lease": "Assumed that a lease without a release lasted until its deadline",
  nested:
    "A process entered twice before leaving, which counts as an overlap; log only the outermost level of a reentrant lock",
  fields: "Fields used",
  "file-as-host":
    "Took the file name as the host of a line that names none; --host-field names another source",
  "one-holder":
    "All lines seem to come from one process; add the other hosts' logs, or name the host with --host-field",
  rotated: "Took numbered files with disjoint times for one holder; if they are different hosts, log a host",
  "same-holder": "Took files that repeat each other's records for one holder",
  sampling:
    "A logger that samples or drops lines can make two sections look like one that overlaps; make sure that it keeps every lock line",
  "collector-time": "Used the log collector's time, which can be late, for a line without its own",
  seconds: "Read a time as seconds since 1970",
  microseconds: "Read a time as microseconds since 1970",
  nanoseconds: "Read a time as nanoseconds since 1970",
  relative: "Read a time as milliseconds from an origin that all workers share",
  "no-zone": "Read a time without a zone as UTC; --timezone sets another",
  "one-zone": "No time has a zone, so all hosts were assumed to share one; --timezone sets it for each",
  "day-first": "Read an ambiguous date as day, then month",
  "month-first": "Read an ambiguous date as month, then day",
  "one-day": "Times have no date, so all lines were assumed to be of one day",
  "relative-deadline": "Placed a relative deadline on the time axis by its remainingMs",
  origin: "Times count in milliseconds from the first event",
  "exact-clocks": "Assumed that the workers' clocks agree; --clock-uncertainty sets an error bound",
  excerpt: "All sections were compared, but the report and its counts cover an excerpt",
} as const;

export type NoteCode = keyof typeof GAPS | keyof typeof REMARKS;

const TEXTS = { ...GAPS, ...REMARKS };

/** Keeps a count and the first example for each code, so its size does not depend on the log's. */
export class Notes {
  readonly #entries = new Map<NoteCode, { count: number; readonly example: string }>();

  add(code: NoteCode, example: Place | string | (() => string) = "", count = 1): void {
    const entry = this.#entries.get(code);
    if (entry !== undefined) entry.count += count;
    else if (typeof example === "object") this.#entries.set(code, { count, example: placeText(example) });
    else this.#entries.set(code, { count, example: typeof example === "string" ? example : example() });
  }

  addAll(other: Notes): void {
    for (const [code, { example, count }] of other.#entries) this.add(code, example, count);
  }

  list(): readonly LogNote[] {
    return [...this.#entries].map(([code, { count, example }]) => {
      const detail = example === "" ? "" : ` (${example}${count > 1 ? `, and ${count - 1} more` : ""})`;
      return { code, count, isGap: code in GAPS, text: `${TEXTS[code]}${detail}.` };
    });
  }
}

function placeText({ file, line }: Place): string {
  return `${file}, line ${line}`;
}

export function errorAt(place: Place, problem: string): UsageError {
  return new UsageError(`${placeText(place)}: ${problem}.`);
}
