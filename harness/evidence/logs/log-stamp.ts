/**
 * Finds the time and the process of a record. Either may be in the record itself, or in the *layers* around it: the
 * logger's object, a collector's envelope, or a text prefix. A line often has several times, and this file chooses one.
 */
import { fieldName, type Role } from "./field-names.ts";
import { type Fields, fieldsOf, type LogRecord, nameOf } from "./log-record.ts";
import { isEpochMs, type LogTime, parseTime, timeIn, timeOfDayIn } from "./log-time.ts";

/** The user's choice of fields, as names or dotted paths. The first that a record has wins. */
export interface FieldChoice {
  readonly timeField?: readonly string[] | undefined;
  readonly hostField?: readonly string[] | undefined;
}

export interface StampTime extends LogTime {
  readonly field: string;
  /** A collector's time is when it received the line. */
  readonly writer: "logger" | "collector" | "unknown";
  /** A local time that a daylight saving change skips or repeats. */
  readonly isAmbiguous?: boolean;
  /**
   * Set if the field may be business data, such as the time of an order, and not the time of logging. `rival` is
   * another time on the same line. `isCertain` means that the logger's own time contradicts the field.
   */
  readonly ambiguity?: { readonly rival: StampTime | undefined; readonly isCertain: boolean } | undefined;
}

interface Name {
  readonly text: string;
  readonly field: string;
  readonly depth: number;
  readonly rank: number;
}

export interface Stamp {
  readonly time: StampTime | undefined;
  readonly host: Name | undefined;
  readonly instance: Name | undefined;
  readonly process: Name | undefined;
}

interface Candidate {
  readonly time: LogTime | undefined;
  readonly field: string;
  readonly depth: number;
  readonly rank: number;
  readonly isCollector: boolean;
}

/** The times and names that were found in the layers of one record. Depth 0 is the record itself. */
interface Offers {
  readonly times: Candidate[];
  host: Name | undefined;
  instance: Name | undefined;
  process: Name | undefined;
  /** The innermost layer that has a level. Layers inside it are the message, and those outside are envelopes. */
  loggerDepth: number;
}

export const PREFIX_FIELD = "prefix";
/** The smallest difference between two time zones. */
const ZONE_STEP_MS = 900_000;
const ZONE_MAX_MS = 14 * 3_600_000;
/** Two times of one line agree within this, even if one has whole seconds. */
const AGREEMENT_MS = 2000;
const COLLECTOR_LAG_MS = 60_000;
const AMBIGUOUS_RANK = 100;
const PATH_DEPTH_MAX = 4;

const HOST_PREFIXES = [
  /^\[pod\/([^\]]+)\] /,
  /^([a-z][\w.-]*) +\| /i,
  // Syslog, in both forms.
  /(?:^|\s)([\w.-]+) [\w.-]+\[(\d+)\]: /,
  /^<\d+>1 \S+ (\S+) \S+ (\S+) /,
  // `aws logs tail`.
  /^\S+\.\d{6}\+00:00 (\S+\/\S+|i-[\da-f]+) /,
];
/**
 * Matches a prefix that a collector added. In order: a container runtime, which writes nanoseconds; syslog;
 * `aws logs tail`; and Fluent Bit.
 */
const COLLECTOR_PREFIX =
  /\.\d{9}(?:Z|[+-]\d\d:\d\d) (?:std(?:out|err) [FP] )?|:\d\d\S* [\w.-]+ [\w.-]+\[\d+\]: |^\S+\.\d{6}\+00:00 (?:\S+\/\S+|i-[\da-f]+) |: \[+\d{10}\.\d+,/;
/** pino-pretty's `INFO (name/4711):`. */
const PID_PREFIX = /\] [A-Z]+ \((?:\S+\/)?(\d+(?: on \S+)?)\):/;
/**
 * Prefixes that have the process id at a fixed place: PostgreSQL, Gunicorn, Ruby's Logger, Spring Boot and nginx. A
 * number in brackets is not enough, because log4net prints the thread in that way.
 */
const PID_LAYOUTS = [
  /\[(\d+)(?:-\d+)?\].*\b(?:LOG|INFO|NOTICE|WARNING|DEBUG): {2}/,
  /\d\] \[(\d+)\] \[[A-Z]+\] /,
  /^[A-Z], \[[^\]]* #(\d+)\] /,
  /\b[A-Z]{4,5} +(\d+) --- \[/,
  /\] (\d+)#\d+: /,
];
const EPOCH_PREFIX = /^(?:\S+ )?(?:\S+: )?\[*(\d{10}\.\d+|\d{13})\b/;
const LEVEL = /\b(?:trace|debug|info|notice|warn|warning|error|INF|DBG|WRN)\b/i;

export function stampOf({ fields, context }: LogRecord, choice: FieldChoice = {}): Stamp {
  const layers = [fields, ...context];
  const offers: Offers = {
    times: [],
    host: undefined,
    instance: undefined,
    process: undefined,
    loggerDepth: Infinity,
  };
  for (const [depth, layer] of layers.entries())
    if (typeof layer !== "string") readFields(layer, depth, offers);
  for (const [depth, layer] of layers.entries())
    if (typeof layer === "string") readPrefix(layer, depth, offers);
  const time = chosenTime(layers, choice.timeField, offers) ?? bestTime(offers) ?? timeOfDay(layers);
  const host = chosenHost(layers, choice.hostField);
  return {
    time,
    host: host ?? offers.host,
    instance: host ? undefined : offers.instance,
    process: offers.process ?? ((host ?? offers.host ?? offers.instance) ? undefined : pidIn(layers)),
  };
}

/** Tells the processes of one file apart, if nothing else does. */
function pidIn(layers: Layers): Name | undefined {
  for (const [depth, layer] of layers.entries()) {
    if (typeof layer !== "string" || layer === "") continue;
    for (const pattern of PID_LAYOUTS) {
      const text = pattern.exec(layer)?.[1];
      if (text !== undefined) return { text, field: PREFIX_FIELD, depth, rank: 0 };
    }
  }
  return undefined;
}

/** A field whose name is not known, and whose value is a date and time. Only the user can tell whose time it is. */
export function possibleTimeField({ fields, context }: LogRecord): string | undefined {
  return [fields, ...context]
    .flatMap((layer) => (typeof layer === "string" ? [] : Object.entries(layer)))
    .find(([name, value]) => name !== "token" && isEpochMs(parseTime(value)?.ms ?? 0))?.[0];
}

/** The time that the service's logger wrote, in a field or in the prefix. A collector's time may be late. */
export function ownTimeOf(record: LogRecord): LogTime | undefined {
  const { time } = stampOf(record);
  return time?.writer === "collector" || time?.form === "relative" ? timeOfDay(record.context) : time;
}

/** The default prefixes of pino-pretty and Logback have no date. */
function timeOfDay(layers: Layers): StampTime | undefined {
  const [time] = layers.flatMap((layer) => (typeof layer === "string" && timeOfDayIn(layer)) || []);
  return time && { ...time, field: PREFIX_FIELD, writer: "logger" };
}

function readFields(layer: Fields, depth: number, offers: Offers): void {
  const keys = Object.keys(layer);
  let [isEnvelope, hasLevel] = [false, false];
  for (const key of keys) {
    const name = fieldName(key);
    isEnvelope ||= name.isEnvelope;
    hasLevel ||= name.role === "level";
  }
  // Envelope fields usually mean that a collector wrote this layer. But a collector may also merge its fields into the
  // logger's object. If the record itself has a log level, it is still the logger's.
  const isCollector = isEnvelope && !(hasLevel && depth === 0);
  if (hasLevel && !isCollector) offers.loggerDepth = Math.min(offers.loggerDepth, depth);
  for (const field of keys) {
    const { role, rank, isGroup } = fieldName(field);
    const value = layer[field];
    if (role === "time") offers.times.push({ time: parseTime(value), field, depth, rank, isCollector });
    else if (role === "date")
      offers.times.push({ time: parseTime(value), field, depth, rank: rank + AMBIGUOUS_RANK, isCollector });
    else if (isGroup || isName(role)) readName({ value, field, depth }, offers);
  }
}

function isName(role: Role | undefined): role is "host" | "instance" | "process" {
  return role === "host" || role === "instance" || role === "process";
}

function readName(
  { value, field, depth }: { value: unknown; field: string; depth: number },
  offers: Offers,
): void {
  const { role, rank, isGroup } = fieldName(field);
  const group = isGroup ? fieldsOf(value) : undefined;
  if (group !== undefined && field.split(".").length < PATH_DEPTH_MAX) {
    for (const key of Object.keys(group))
      readName({ value: group[key], field: `${field}.${key}`, depth }, offers);
  } else if (isName(role)) {
    const [text, best] = [nameOf(value), offers[role]];
    const isBetter = best === undefined || (depth === best.depth && rank < best.rank);
    if (text !== undefined && isBetter) offers[role] = { text, field, depth, rank };
  }
}

function readPrefix(text: string, depth: number, offers: Offers): void {
  if (text.length < 3) return;
  const field = PREFIX_FIELD;
  const parts = text.split(COLLECTOR_PREFIX);
  const own = parts.at(-1) ?? "";
  if (LEVEL.test(own)) offers.loggerDepth = Math.min(offers.loggerDepth, depth);
  for (const [rank, part] of (parts.length > 1 ? [own, text] : [own]).entries()) {
    const time = timeIn(part) ?? parseTime(EPOCH_PREFIX.exec(part)?.[1]);
    offers.times.push({ time, field, depth, rank, isCollector: rank > 0 });
  }
  const process = PID_PREFIX.exec(own)?.[1];
  if (process !== undefined) offers.process ??= { text: process, field, depth, rank: 0 };
  if (offers.host !== undefined && offers.host.field !== field) return;
  for (const pattern of HOST_PREFIXES) {
    const [, host, pid] = pattern.exec(text) ?? [];
    if (host === undefined || LEVEL.exec(host)?.[0] === host) continue;
    offers.host = { text: pid === undefined ? host : `${host}:${pid}`, field, depth, rank: 0 };
    return;
  }
}

type Time = Pick<Candidate, "depth" | "rank"> & StampTime;

function timesOf(candidates: readonly Candidate[], loggerDepth: number): Time[] {
  const times: Time[] = [];
  for (const { time, field, depth, rank, isCollector } of candidates) {
    if (time === undefined) continue;
    // A time is the logger's if it is in the record, or no further out than the log level. A prefix without a zone is
    // the logger's too, because collectors always state the zone in theirs.
    const isOwn =
      depth === 0 ||
      (depth <= loggerDepth && loggerDepth < Infinity) ||
      (field === PREFIX_FIELD && time.form === "no-zone");
    const writer = isCollector ? "collector" : isOwn ? "logger" : "unknown";
    const { ms, form, written, date } = time;
    times.push({ field, depth, rank, ms, form, written, date, writer });
  }
  return times;
}

/**
 * Chooses one of a line's times. The innermost time wins, because it was taken closest to the event. A field that may
 * be business data ranks lower. A number that is too small for a date ranks last, because it may be a duration.
 */
function bestTime(offers: Offers): StampTime | undefined {
  const grade = ({ form, field, rank }: Time): number =>
    form === "relative" && field !== "atMs" ? 2 : Number(rank >= AMBIGUOUS_RANK);
  const times = timesOf(offers.times, offers.loggerDepth).sort(
    (left, right) => grade(left) - grade(right) || left.depth - right.depth || left.rank - right.rank,
  );
  const [first] = times;
  if (first === undefined || first.field === "atMs") return first;
  // A field such as `datetime` may be business data. If a time further out agrees with it, it is the logger's time
  // after all.
  const confirmed = times.find((time) => time.depth < first.depth && grade(time) === 1 && agree(time, first));
  const best = first.writer === "logger" ? first : (confirmed ?? first);
  const others = times.filter((time) => time !== best && time.form !== "relative" && isEpochMs(time.ms));
  const { ms, form, written, date, field, writer } = withZone(best, others);
  const logged = others.find((time) => time.depth === offers.loggerDepth && grade(time) === 0);
  const isCertain = logged?.writer === "logger" && logged.depth > best.depth && !agree(best, logged);
  const rival = isCertain ? logged : others.find((time) => grade(time) === 0);
  const isUncertain = rival !== undefined || grade(best) === 1;
  return {
    ms,
    form,
    written,
    date,
    field,
    writer,
    ambiguity: isUncertain ? { rival, isCertain } : undefined,
  };
}

function agree(one: LogTime, other: LogTime): boolean {
  const isZoned = one.form !== "no-zone" && other.form !== "no-zone";
  return Math.abs(one.ms - other.ms - (isZoned ? 0 : zoneOffsetMs(one, other))) <= AGREEMENT_MS;
}

function zoneOffsetMs(local: LogTime, other: LogTime): number {
  const offsetMs = Math.round((local.ms - other.ms) / ZONE_STEP_MS) * ZONE_STEP_MS;
  return Math.abs(offsetMs) <= ZONE_MAX_MS ? offsetMs : 0;
}

/**
 * Gives a zone to a local time, if the same line has a second time that is exact: the *witness*. That is a collector's
 * time, or the `created` that Python logs beside `asctime`. The difference between the two times is the zone's offset.
 */
function withZone(time: Time, others: readonly Time[]): StampTime {
  if (time.form !== "no-zone") return time;
  const witness = others.find(
    ({ form, writer, field }) =>
      form !== "no-zone" &&
      (writer !== "logger" || (field === "created" && form === "seconds" && time.field === "asctime")),
  );
  if (witness === undefined) return time;
  // A date such as `04/03/2026` has two readings. The one that lies close to the witness is right.
  const ms = [time.ms, time.ms + (time.date?.shiftMs ?? 0)]
    .map((localMs) => localMs - zoneOffsetMs({ ...time, ms: localMs }, witness))
    .find((exactMs) => Math.abs(exactMs - witness.ms) <= COLLECTOR_LAG_MS);
  return ms === undefined ? time : { ...time, ms, form: "exact", date: undefined };
}

type Layers = readonly (Fields | string)[];

function chosenTime(layers: Layers, paths: FieldChoice["timeField"], offers: Offers): StampTime | undefined {
  for (const field of paths ?? []) {
    const known = offers.times.filter((time) => time.field === field).sort((a, b) => a.depth - b.depth);
    const other = { time: parseTime(valueAt(layers, field)), field, depth: 0, rank: 0, isCollector: false };
    const [time] = timesOf([...known, other], offers.loggerDepth);
    if (time !== undefined) return time.writer === "unknown" ? { ...time, writer: "logger" } : time;
    if (field === PREFIX_FIELD && timeOfDay(layers) !== undefined) return timeOfDay(layers);
  }
  return undefined;
}

function chosenHost(layers: Layers, paths: FieldChoice["hostField"]): Name | undefined {
  for (const field of paths ?? []) {
    const text = nameOf(valueAt(layers, field));
    if (text !== undefined) return { text, field, depth: 0, rank: 0 };
  }
  return undefined;
}

/** A dot may separate nested fields or be part of a name. */
function valueAt(layers: Layers, path: string): unknown {
  for (const layer of layers) {
    if (typeof layer === "string") continue;
    if (Object.hasOwn(layer, path)) return layer[path];
    for (let dot = path.indexOf("."); dot >= 0; dot = path.indexOf(".", dot + 1)) {
      const value = valueAt([fieldsOf(layer[path.slice(0, dot)]) ?? ""], path.slice(dot + 1));
      if (value !== undefined) return value;
    }
  }
  return undefined;
}
