/** Finds the lock records in one line of a service's output, inside the prefixes and envelopes that loggers add. */
import { EVENT_KINDS } from "../history/event-schema.ts";
import { type Fencing, fencingIn } from "./fencing.ts";

export type Fields = Readonly<Record<string, unknown>>;

export interface LogRecord {
  readonly kind: "marker" | "event" | "header";
  readonly fields: Fields;
  /** The objects and text prefixes around the record, innermost first. They may hold its time and host. */
  readonly context: readonly (Fields | string)[];
}

export interface ParsedLine {
  readonly records: LogRecord[];
  /** Part of the line looks like a lock record but cannot be parsed. */
  isDamaged: boolean;
}

export interface Marker extends Fencing {
  readonly lock: "enter" | "leave";
  readonly resource: string;
  readonly holder: string | undefined;
}

const DEPTH_MAX = 16;
/** Bounds the quadratic search in a line of unbalanced braces. */
const FAILURES_MAX = 32;
const MAY_HOLD_RECORD = /lock|kind|atMs|seq|version/i;
const RECORD_FRAGMENT =
  /\block[\\"']*\s*[:=]\s*[\\"']*(?:enter|leave)\b|"lock\\*"\s*(?::\s*[\\"]*\w*)?$|"atMs\\*"|^\{"seq"|"version":\s*1,\s*"scenario"|"kind\\*":\s*\\*"(?:acquire|extend|release|section|belief|write|key)-/i;
/** Python's `json` writes these, although JSON lacks them. */
const PYTHON_NUMBER = /(?<=[:,[] ?)(?:NaN|-?Infinity)(?=[,\]}])/g;
const COLOUR = /\p{Cc}\[[\d;]*m/gu;
const LOGFMT_PAIR = /(?<=^|\s)([\w.@]+)=("(?:[^"\\]|\\.)*"|\S*)/g;

export function parseLogLine(line: string): ParsedLine {
  const found: ParsedLine = { records: [], isDamaged: false };
  searchText(line, [], found);
  return found;
}

/** Returns `undefined` unless the record is an enter or leave line that names its resource. */
export function markerOf({ fields, context }: LogRecord): Marker | undefined {
  const lock = actionOf(fields);
  const resource = nameIn([fields, ...context], ["resource"]);
  if (lock === undefined || resource === undefined) return undefined;
  return { lock, resource, holder: nameIn([fields, ...context], ["holder"]), ...fencingIn(fields) };
}

/** The first of these fields that holds a name. Elastic Common Schema nests them: `host.name`, `process.pid`. */
export function nameIn(layers: LogRecord["context"], keys: readonly string[]): string | undefined {
  for (const layer of layers) {
    if (typeof layer === "string") continue;
    for (const key of keys) {
      const field = layer[key];
      const value = isFields(field) ? (field["pid"] ?? field["name"] ?? field["hostname"]) : field;
      if (typeof value === "number" || (typeof value === "string" && value !== "")) return String(value);
    }
  }
  return undefined;
}

function actionOf({ lock }: Fields): Marker["lock"] | undefined {
  const action = typeof lock === "string" ? lock.trim().toLowerCase() : undefined;
  return action === "enter" || action === "leave" ? action : undefined;
}

function kindOf(fields: Fields): LogRecord["kind"] | undefined {
  if (actionOf(fields) !== undefined) return "marker";
  if ("atMs" in fields && ("kind" in fields || "seq" in fields)) return "event";
  const { kind } = fields;
  if (typeof kind === "string" && (EVENT_KINDS.has(kind) || "hold" in fields)) return "event";
  return "version" in fields && "scenario" in fields ? "header" : undefined;
}

function searchValue(value: unknown, context: LogRecord["context"], found: ParsedLine): void {
  if (typeof value === "string") searchText(value, context, found);
  if (!isFields(value)) return;
  const kind = kindOf(value);
  if (kind !== undefined) found.records.push({ kind, fields: value, context });
  else if (context.length < DEPTH_MAX)
    for (const inner of Object.values(value)) searchValue(inner, [value, ...context], found);
}

function searchText(raw: string, context: LogRecord["context"], found: ParsedLine): void {
  if (!MAY_HOLD_RECORD.test(raw)) return;
  const whole = raw.startsWith("{") ? parseJson(raw) : undefined;
  if (whole !== undefined) {
    searchValue(whole, context, found);
    return;
  }
  const text = raw.replaceAll(COLOUR, "");
  const before = found.records.length;
  const rest = searchObjects(text, context, found);
  if (!RECORD_FRAGMENT.test(rest)) return;
  const pairs = [...text.matchAll(LOGFMT_PAIR)];
  const hasJson = found.records.length > before;
  if (!hasJson && pairs.filter(([, key]) => key === "lock").length < 2) {
    const entries = pairs.map(
      ([, key = "", value = ""]) => [key, value.startsWith('"') ? parseJson(value) : value] as const,
    );
    searchValue(Object.fromEntries(entries), [text.slice(0, pairs[0]?.index), ...context], found);
  }
  found.isDamaged ||= hasJson || found.records.length === before;
}

/** Searches every complete JSON object in the text, and returns the text outside them. */
function searchObjects(text: string, context: LogRecord["context"], found: ParsedLine): string {
  let rest = "";
  let done = 0;
  let start = text.indexOf("{");
  for (let failures = 0; start >= 0 && failures < FAILURES_MAX; ) {
    const end = objectEnd(text, start);
    const value = end === undefined ? undefined : parseJson(text.slice(start, end));
    if (end === undefined || value === undefined) failures += 1;
    else {
      const prefix = text.slice(done, start);
      searchValue(value, [prefix.trim() === "" ? rest : prefix, rest, ...context], found);
      rest += prefix;
      done = end;
    }
    start = text.indexOf("{", Math.max(done, start + 1));
  }
  return rest + text.slice(done);
}

function objectEnd(text: string, start: number): number | undefined {
  let depth = 0;
  let isQuoted = false;
  for (let at = start; at < text.length; at += 1) {
    const character = text[at];
    if (character === "\\") at += 1;
    else if (character === '"') isQuoted = !isQuoted;
    else if (!isQuoted && character === "{") depth += 1;
    else if (!isQuoted && character === "}" && --depth === 0) return at + 1;
  }
  return undefined;
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    const standard = text.replaceAll(PYTHON_NUMBER, "null");
    return standard === text ? undefined : parseJson(standard);
  }
}

export function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null;
}
