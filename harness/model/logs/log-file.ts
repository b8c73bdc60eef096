/** Reads one log or history in chunks and keeps only its lock records. */
import type { z } from "zod";
import { EVENT_SCHEMA, HEADER_SCHEMA } from "../history/event-schema.ts";
import type { HistoryHeader } from "../history/history.ts";
import { eventFrom, headerFrom } from "../history/jsonl.ts";
import { type Fields, type LogRecord, markerOf, parseLogLine } from "./log-line.ts";
import { type LogTime, parseTime, timeOf, unrotatedName, workerOf } from "./log-stamp.ts";
import { errorAt, Notes, type Place } from "./notes.ts";
import type { SectionLine } from "./pairing.ts";
import { SplitLines } from "./split-lines.ts";

/** Mutable, because a copy of a million events would double the memory. */
export type LoggedEvent = z.infer<typeof EVENT_SCHEMA>;

/** The events between one header, or the start of a file, and the next. Their times are not yet converted. */
export interface Segment {
  readonly file: string;
  readonly header: HistoryHeader | undefined;
  readonly events: LoggedEvent[];
  /** Every event has a `seq` of its own. */
  isNumbered: boolean;
}

/** Consecutive lines of one worker whose times do not decrease, with no damaged line among them. */
interface Stretch {
  readonly source: Pick<LogFile, "file" | "damagedCount">;
  readonly damagedBefore: number;
  readonly worker: string;
  readonly form: LogTime["form"];
  readonly fromMs: number;
  toMs: number;
}

/** An enter or leave line. */
export interface Mark extends SectionLine {
  readonly stretch: Stretch;
  readonly resource: string;
  readonly isEnter: boolean;
  readonly line: number;
}

export const TIME_KEYS = ["atMs", "deadlineMs", "undecidedAtMs"] as const;

const GZIP_AS_TEXT = "\u001f\ufffd\b";
const LINE_CHARACTERS_MAX = 4_194_304;
const SHARED_STRINGS_MAX = 4096;
const EXTRA_FIELDS_MAX = 1000;
const HEADER_FIELDS = Object.keys(HEADER_SCHEMA.shape);
const EVENT_FIELDS = new Map<unknown, readonly string[]>(
  EVENT_SCHEMA.options.map(({ shape }) => [shape.kind.value, Object.keys(shape)]),
);

export class LogFile implements Place {
  readonly file: string;
  line = 0;
  damagedCount = 0;
  readonly notes = new Notes();
  readonly segments: Segment[] = [];
  readonly marks: Mark[] = [];
  readonly #stretches = new Map<string, Stretch>();
  readonly #strings = new Map<string, string>();
  readonly #extraFields = new Set<string>();
  readonly #split = new SplitLines();
  #decoder: InstanceType<typeof TextDecoder> | undefined;
  #rest = "";

  constructor(file: string) {
    this.file = file;
  }

  /** Bytes are UTF-8, or UTF-16 after a byte order mark. Throws a `UsageError` for an invalid record. */
  write(chunk: Uint8Array | string): void {
    if (chunk.length === 0) return;
    const decoded = typeof chunk === "string" ? chunk : this.#decode(chunk);
    const text = decoded.replaceAll(/\0+/g, "");
    if (text.length < decoded.length) this.notes.add("nul", this.file);
    const lines = (this.#rest + text).split(/\r*\n|\r(?=[^\r\n])/);
    this.#rest = lines.pop() ?? "";
    for (const line of lines) this.#takeLine(line, "other-line");
    if (this.#rest.length + this.#split.pendingLength > LINE_CHARACTERS_MAX) {
      const place = { file: this.file, line: this.line + 1 };
      throw errorAt(place, `the line exceeds the limit of ${LINE_CHARACTERS_MAX} characters; remove it`);
    }
  }

  /** Reads a last line that lacks its line break. */
  end(): void {
    if (this.#rest !== "")
      this.#takeLine(this.#rest, /\{[^}]*$/.test(this.#rest.slice(-4096)) ? "cut-line" : "other-line");
    this.#rest = "";
    for (const line of this.#split.flush()) this.#parse(line, "cut-line");
  }

  #decode(bytes: Uint8Array): string {
    this.#decoder ??= new TextDecoder(
      bytes[0] === 0xff ? "utf-16le" : bytes[0] === 0xfe ? "utf-16be" : "utf-8",
    );
    return this.#decoder.decode(bytes, { stream: true });
  }

  #takeLine(line: string, skipped: "other-line" | "cut-line"): void {
    this.line += 1;
    this.#parse(this.#split.join(line) ?? "", skipped);
  }

  #parse(line: string, skipped: "other-line" | "cut-line"): void {
    // This also removes a byte order mark, which `cat` leaves in the middle of a file.
    const text = line.trim();
    if (text === "") return;
    if (text.includes(GZIP_AS_TEXT))
      throw errorAt(this, "the text contains gzip data; join rotated files with `zcat -f`");
    const { records, isDamaged } = parseLogLine(text);
    if (isDamaged) {
      this.notes.add("damaged", this);
      this.damagedCount += 1;
      this.#stretches.clear();
    } else if (records.length === 0) this.notes.add(skipped, this);
    for (const record of records) {
      if (record.kind === "marker") this.#takeMarker(record);
      else if (record.kind === "event") this.#takeEvent(record);
      else this.#takeHeader(record);
    }
  }

  #takeMarker(record: LogRecord): void {
    const marker = markerOf(record);
    if (marker === undefined) throw errorAt(this, 'the line names no resource; add a "resource" field');
    const { ms, form } = this.#timeOf(record);
    const worker = workerOf(record, () => {
      this.notes.add("file-as-host", this);
      return unrotatedName(this.file);
    });
    let stretch = this.#stretches.get(worker);
    if (stretch === undefined || ms < stretch.toMs || form !== stretch.form) {
      stretch = {
        source: this,
        damagedBefore: this.damagedCount,
        worker: this.#shared(worker),
        form,
        fromMs: ms,
        toMs: ms,
      };
      this.#stretches.set(worker, stretch);
    }
    stretch.toMs = ms;
    const resource = this.#shared(marker.resource);
    const { lock, token, wrote } = marker;
    const holder = marker.holder && this.#shared(marker.holder);
    const { line } = this;
    const isEnter = lock === "enter";
    if (record.fields["wrote"] !== undefined && wrote === undefined) this.notes.add("unreadable-write", this);
    // Empty fields would add a third to the memory of a large log.
    this.marks.push(
      (holder ?? token ?? wrote) === undefined
        ? { stretch, resource, isEnter, atMs: ms, line }
        : { stretch, resource, isEnter, atMs: ms, line, holder, token, wrote },
    );
  }

  #timeOf(record: LogRecord): LogTime {
    const time = timeOf(record, () => this.notes.add("collector-time", this));
    if (time === undefined) {
      throw errorAt(this, 'the line has no readable time; add "time" in ISO 8601 or as a number since 1970');
    }
    if (time.form !== "exact") this.notes.add(time.form, this);
    return time;
  }

  #takeHeader({ fields }: LogRecord): void {
    const header = headerFrom(this.#known(fields, HEADER_FIELDS));
    if (header.kind === "refused") throw errorAt(this, header.problem);
    this.#addSegment(header.value);
  }

  #addSegment(header?: HistoryHeader): Segment {
    const segment = { file: this.file, header, events: [], isNumbered: true };
    this.segments.push(segment);
    return segment;
  }

  #takeEvent(record: LogRecord): void {
    const segment = this.segments.at(-1) ?? this.#addSegment();
    const fields = this.#known(record.fields, EVENT_FIELDS.get(record.fields["kind"]) ?? ["kind"]);
    segment.isNumbered &&= "seq" in fields;
    fields["seq"] ??= 0;
    fields["atMs"] ??= this.#timeOf(record).ms;
    for (const key of TIME_KEYS) {
      const time = typeof fields[key] === "string" ? parseTime(fields[key]) : undefined;
      if (time === undefined) continue;
      if (time.form !== "exact") this.notes.add(time.form, this);
      fields[key] = time.ms;
    }
    if (Number.isSafeInteger(fields["fencingToken"])) fields["fencingToken"] = String(fields["fencingToken"]);
    const event = eventFrom(fields);
    if (event.kind === "refused") throw errorAt(this, event.problem);
    segment.events.push(this.#compact(event.value));
  }

  /** JSON.parse allocates objects of the exact size, a third smaller than those that grew field by field. */
  #compact(event: LoggedEvent): LoggedEvent {
    // eslint-disable-next-line @typescript-eslint/no-unsafe-type-assertion -- A copy of a validated event.
    const copy = JSON.parse(JSON.stringify(event)) as LoggedEvent;
    const fields: Record<string, unknown> = copy;
    for (const key of Object.keys(fields)) {
      const value = fields[key];
      if (typeof value === "string") fields[key] = this.#shared(value);
    }
    return copy;
  }

  #known(fields: Fields, keys: readonly string[]): Record<string, unknown> {
    const known: Record<string, unknown> = {};
    for (const key of Object.keys(fields)) {
      if (keys.includes(key)) known[key] = fields[key];
      else if (!this.#extraFields.has(key) && this.#extraFields.size < EXTRA_FIELDS_MAX) {
        this.#extraFields.add(key);
        const meant = keys.find(
          (other) => !(other in fields) && other !== "atMs" && stem(other) === stem(key),
        );
        if (meant === undefined) this.notes.add("extra-field", `${key} in ${this.file}`);
        else this.notes.add("misspelt-field", `${key} for ${meant} in ${this.file}`);
      }
    }
    return known;
  }

  /** Returns one copy of a recurring name. The clone keeps a substring from retaining its whole chunk. */
  #shared(text: string): string {
    const known = this.#strings.get(text);
    if (known !== undefined) return known;
    if (this.#strings.size >= SHARED_STRINGS_MAX) this.#strings.clear();
    const copy = String(JSON.parse(JSON.stringify(text)));
    this.#strings.set(copy, copy);
    return copy;
  }
}

function stem(key: string): string {
  return key.toLowerCase().replaceAll(/[_-]|ms$/g, "");
}
