/** Decodes one frame of a log and finds its lock records, inside the prefixes and envelopes that loggers add. */
import { EVENT_KINDS } from "../../model/history/event-schema.ts";
import { type Fencing, fencingIn } from "./fencing.ts";
import { objectAt, pairsIn, parseJson } from "./key-values.ts";
import { resourceNames } from "./resource-names.ts";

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
  /** The value of a `lock` field that names a resource but is neither `enter` nor `leave`. */
  unknownWord?: string;
}

export interface Marker extends Fencing {
  readonly lock: "enter" | "leave";
  readonly resource: string;
  readonly holder: string | undefined;
}

type Context = LogRecord["context"];

export const JSON_START = /^\s*(?:\{\s*"|\[\s*[[{"])/;

const DEPTH_MAX = 24;
/** Bounds the quadratic search in a line of unbalanced braces. */
const FAILURES_MAX = 32;
const MAY_HOLD_RECORD = /lock|kind|atMs|seq|version|"MESSAGE" ?: ?\[/i;
const RECORD_FRAGMENT =
  /(?<![?&/])\block[\\"']*\s*(?:=>?\s*[\\"']*|:\s*[\\"']+)(?:enter|leave)\b|"lock\\*"\s*(?::\s*[\\"]*\w*)?$|"atMs\\*"|^\{"seq"|"version":\s*1,\s*"scenario"|"kind\\*":\s*\\*"(?:acquire|extend|release|section|belief|write|key)-/i;
/** Matches `lock: enter`. Ordinary prose can contain that too, so it counts only in a line that also has "resource". */
const COLON_PAIR = /\block[\\"']*:\s*(?:enter|leave)\b/i;
const COLOUR = /\p{Cc}\[[\d;]*m/gu;
/** `Lock`, `_lock` or `labels.lock`, as collectors rename and flatten fields. */
const RENAMED_LOCK = /^(.*[._])?lock$/i;
const LOCK_FIELD = /^(?:.*\.|_)?lock$/i;
const OTHER_PAIRS = /^(?=.*\block[=:])(?=.*\bresources?[=:])/is;
const MARKER_FIELDS = ["lock", "resource", "holder", "token", "wrote"];

/** Takes a line, a whole document or the cells of a row. */
export function parseLogLine(line: string | Fields): ParsedLine {
  const found: ParsedLine = { records: [], isDamaged: false };
  searchValue(line, [], found);
  return found;
}

/** Returns one marker for each resource that an enter or leave line names. */
export function markersOf({ fields, context }: LogRecord): readonly Marker[] {
  const lock = actionOf(fields["lock"]);
  const layers = [fields, ...context];
  if (lock === undefined) return [];
  const { token, wrote } = fencingIn(fields);
  const holder = nameIn(layers, ["holder"]);
  return resourcesOf(layers).map((resource) => ({ lock, resource, holder, token, wrote }));
}

/**
 * The resources that a record names. A logger may put the fields of a request, such as Java's MDC, in a nested object
 * beside the message. So nested objects are searched if no layer names a resource itself.
 */
function resourcesOf(layers: Context): readonly string[] {
  return resourcesIn(layers) ?? resourcesIn(layers.flatMap(childrenOf)) ?? [];
}

function resourcesIn(layers: Context): readonly string[] | undefined {
  for (const layer of layers) {
    const names = typeof layer === "string" ? [] : resourceNames(layer);
    if (names.length > 0) return names;
  }
  return undefined;
}

/** The first of these fields that holds a name. */
export function nameIn(layers: Context, keys: readonly string[]): string | undefined {
  for (const layer of layers) {
    if (typeof layer === "string") continue;
    for (const key of keys) {
      const field = layer[key];
      const name = nameOf(isFields(field) ? field["name"] : field);
      if (name !== undefined) return name;
    }
  }
  return undefined;
}

export function nameOf(value: unknown): string | undefined {
  return typeof value === "number" || (typeof value === "string" && value !== "") ? String(value) : undefined;
}

/** Reads a nested object in any rendering. */
export function fieldsOf(value: unknown): Fields | undefined {
  const inner = typeof value === "string" && value.startsWith("{") ? objectAt(value, 0)?.value : value;
  if (Array.isArray(inner)) return joinedFields(inner);
  return isFields(inner) ? inner : undefined;
}

export function withoutColour(text: string): string {
  return text.includes("\u001b") ? text.replaceAll(COLOUR, "") : text;
}

export function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null;
}

function childrenOf(layer: Fields | string): readonly Fields[] {
  return typeof layer === "string" ? [] : Object.values(layer).map((value) => fieldsOf(value) ?? {});
}

function actionOf(lock: unknown): Marker["lock"] | undefined {
  const action = typeof lock === "string" ? lock.trim().toLowerCase() : undefined;
  return action === "enter" || action === "leave" ? action : undefined;
}

/**
 * Which kind of record these fields are, if any. An application's own lines also have fields such as `kind`, `seq` or
 * `version`. So such a name counts only with a known value, or together with other fields of the record.
 */
function kindOf(fields: Fields): LogRecord["kind"] | undefined {
  if (actionOf(fields["lock"]) !== undefined) return "marker";
  const { kind } = fields;
  if (typeof kind === "string" && EVENT_KINDS.has(kind)) return "event";
  if ("atMs" in fields && "seq" in fields) return "event";
  const hasActor = "worker" in fields || "node" in fields;
  if (kind !== undefined && hasActor && ("atMs" in fields || "hold" in fields)) return "event";
  const isHeader = "version" in fields && "scenario" in fields;
  return isHeader && ["backend", "nodes", "workers"].some((key) => key in fields) ? "header" : undefined;
}

function searchValue(value: unknown, context: Context, found: ParsedLine): void {
  if (typeof value === "string") searchText(value, context, found);
  else if (!isFields(value) || context.length >= DEPTH_MAX) return;
  else if (!Array.isArray(value)) searchFields(value, context, found);
  else {
    const joined = joinedFields(value);
    if (joined !== undefined) searchFields(joined, context, found);
    else for (const inner of value) searchValue(inner, ["", ...context], found);
  }
}

function searchFields(fields: Fields, context: Context, found: ParsedLine): void {
  const kind = kindOf(fields);
  if (kind !== undefined) {
    found.records.push({ kind, fields, context });
    return;
  }
  const layers = [fields, ...context];
  const renamed = renamedMarker(fields);
  if (renamed !== undefined) {
    found.records.push({ kind: "marker", fields: { ...fields, ...renamed }, context });
    return;
  }
  noteUnknownWord(fields, context, found);
  const before = found.records.length;
  let fruitfulCount = 0;
  for (const [key, value] of Object.entries(fields)) {
    const count = found.records.length;
    // journald stores a message that has colours as an array of bytes.
    const isBytes = key === "MESSAGE" && Array.isArray(value) && typeof value[0] === "number";
    searchValue(isBytes ? new TextDecoder().decode(Uint8Array.from(value)) : value, layers, found);
    if (found.records.length > count) fruitfulCount += 1;
  }
  if (fruitfulCount > 1 && found.records.length - before === fruitfulCount)
    found.records.push(...withoutRepetition(found.records.splice(before)));
}

function noteUnknownWord(fields: Fields, context: Context, found: ParsedLine): void {
  const key = Object.keys(fields).find((name) => LOCK_FIELD.test(name));
  const word = key === undefined ? undefined : fields[key];
  if (key === undefined || typeof word !== "string") return;
  const resource = fields[`${key.slice(0, -"lock".length)}resource`];
  if (resource !== undefined || resourcesOf([fields, ...context]).length > 0) found.unknownWord = word;
}

/**
 * A logger may write one record twice in a line: as text in the message, and as structured data. This keeps one of
 * them, and prefers the one that is nested in the most objects.
 */
function withoutRepetition(records: readonly LogRecord[]): readonly LogRecord[] {
  if (records.some(({ kind }) => kind !== "marker")) return records;
  const markers = records.map((record) =>
    markersOf(record)
      .map(({ lock, resource }) => `${lock} ${resource}`)
      .join(),
  );
  const distinct = new Set(markers.filter((text) => text !== ""));
  if (distinct.size !== 1) return records;
  const depth = ({ context }: LogRecord): number => context.filter(isFields).length - context.length / 100;
  const usable = records.filter((_, index) => markers[index] !== "");
  return usable.sort((left, right) => depth(right) - depth(left)).slice(0, 1);
}

function renamedMarker(fields: Fields): Fields | undefined {
  const keys = Object.keys(fields);
  const lockKey = keys.find((key) => RENAMED_LOCK.test(key) && actionOf(fields[key]) !== undefined);
  if (lockKey === undefined) return undefined;
  const prefix = lockKey.slice(0, -"lock".length).toLowerCase();
  const marker: Record<string, unknown> = {};
  for (const key of keys) {
    const name = key.slice(prefix.length).toLowerCase();
    if (key.toLowerCase().startsWith(prefix) && MARKER_FIELDS.includes(name)) marker[name] = fields[key];
  }
  return "resource" in marker || "resource" in fields ? marker : undefined;
}

/** An array may be one record: `[time, line]`, `[{"lock":"enter"}, ...]` or `[{"key":"lock","value":"enter"}, ...]`. */
function joinedFields(items: readonly unknown[]): Fields | undefined {
  const [first, line, labels] = items;
  if (items.length <= 3 && !isFields(first) && Number(first) >= 1e9)
    return { timestamp: first, line, labels };
  const joined: Record<string, unknown> = {};
  for (const item of items) {
    if (!isFields(item) || Array.isArray(item)) return undefined;
    const entries = Object.entries(item);
    const name =
      entries.length === 2 && "value" in item ? nameIn([item], ["key", "field", "name"]) : undefined;
    const [key, value] =
      name === undefined ? (entries.length === 1 && entries[0]) || [] : [name, item["value"]];
    if (key === undefined || Object.hasOwn(joined, key)) return undefined;
    // OpenTelemetry wraps each value in its type.
    joined[key] = isFields(value) ? (value["stringValue"] ?? value["intValue"] ?? value) : value;
  }
  return joined;
}

function searchText(raw: string, context: Context, found: ParsedLine): void {
  if (!MAY_HOLD_RECORD.test(raw) || context.length >= DEPTH_MAX) return;
  const whole = JSON_START.test(raw) ? parseJson(raw) : undefined;
  if (whole !== undefined) {
    searchValue(whole, context, found);
    return;
  }
  const text = withoutColour(raw);
  const before = found.records.length;
  const rest = text.includes("{") ? searchObjects(text, context, found) : text;
  if (!RECORD_FRAGMENT.test(rest) && !(COLON_PAIR.test(rest) && rest.includes("resource"))) {
    if (OTHER_PAIRS.test(rest)) noteUnknownWord(pairsIn(rest).fields, context, found);
    return;
  }
  const inObjects = found.records.slice(before);
  const { fields, prefix, lockCount } = pairsIn(inObjects.length > 0 ? rest : text);
  // A line may have the record as text, followed by the same record as an object. The object has already been read.
  if (lockCount === 1 && inObjects.length === 1 && inObjects[0]?.fields["lock"] === fields["lock"]) return;
  if (inObjects.length === 0 && lockCount < 2) searchFields(fields, [prefix, ...context], found);
  found.isDamaged ||= inObjects.length > 0 || found.records.length === before;
}

/** Searches every complete object in the text, and returns the text outside them. */
function searchObjects(text: string, context: Context, found: ParsedLine): string {
  const objects: { readonly value: unknown; readonly prefix: string }[] = [];
  let done = 0;
  let start = text.indexOf("{");
  for (let failures = 0; start >= 0 && failures < FAILURES_MAX; ) {
    const object = objectAt(text, start);
    if (object === undefined) failures += 1;
    else {
      objects.push({ value: object.value, prefix: text.slice(done, start) });
      done = object.end;
    }
    start = text.indexOf("{", Math.max(done, start + 1));
  }
  const rest = objects.map(({ prefix }) => prefix).join("") + text.slice(done);
  // Pairs and labels on the same line may name the time or the host.
  const beside = rest.includes("=") ? [pairsIn(rest).fields] : [];
  const lead = objects[0]?.prefix ?? "";
  for (const { value, prefix } of objects) {
    const before = found.records.length;
    searchValue(value, [...(prefix === lead ? [lead] : [prefix, lead]), ...beside, ...context], found);
    if (found.records.length === before && isFields(value) && beside.length < 3) beside.push(value);
  }
  return rest;
}
