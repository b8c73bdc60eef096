/** A lock record that log-line.ts has found, and how to read its fields. */
import { type Fencing, fencingIn } from "./fencing.ts";
import { objectAt } from "./key-values.ts";
import { resourceNames } from "./resource-names.ts";

export type Fields = Readonly<Record<string, unknown>>;

export interface LogRecord {
  /** A marker is a service's enter or leave line. Events and headers are the lines of a history. */
  readonly kind: "marker" | "event" | "header";
  readonly fields: Fields;
  /** The objects and text prefixes around the record, innermost first. They may hold its time and host. */
  readonly context: readonly (Fields | string)[];
}

export interface Marker extends Fencing {
  readonly lock: "enter" | "leave";
  readonly resource: string;
  readonly holder: string | undefined;
}

export type Context = LogRecord["context"];

/** A smaller number is not taken for a Unix time. */
const TIMESTAMP_MIN = 1e9;

/** Returns one marker for each resource that an enter or leave line names. */
export function markersOf({ fields, context }: LogRecord): readonly Marker[] {
  const lock = actionOf(fields["lock"]);
  const layers = [fields, ...context];
  if (lock === undefined) return [];
  const { token, wrote } = fencingIn(fields);
  const holder = nameIn(layers, ["holder"]);
  return loggedResources(layers).map((resource) => ({ lock, resource, holder, token, wrote }));
}

/**
 * The resources that a record names. A logger may put the fields of a request, such as Java's MDC, in a nested object
 * beside the message. So nested objects are searched if no layer names a resource itself.
 */
export function loggedResources(layers: Context): readonly string[] {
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

/** An array may be one record: `[time, line, labels]`, or a list of fields with different names. */
export function joinedFields(items: readonly unknown[]): Fields | undefined {
  const [first, line, labels] = items;
  const beginsWithTime = !isFields(first) && Number(first) >= TIMESTAMP_MIN;
  if (beginsWithTime && items.length <= 3) return { timestamp: first, line, labels };
  const joined: Record<string, unknown> = {};
  for (const item of items) {
    const [key, value] = singleFieldOf(item) ?? [];
    if (key === undefined || Object.hasOwn(joined, key)) return undefined;
    // OpenTelemetry wraps each value in its type.
    joined[key] = isFields(value) ? (value["stringValue"] ?? value["intValue"] ?? value) : value;
  }
  return joined;
}

/** Reads `{"lock":"enter"}` or `{"key":"lock","value":"enter"}`. */
function singleFieldOf(item: unknown): readonly [string, unknown] | undefined {
  if (!isFields(item) || Array.isArray(item)) return undefined;
  const entries = Object.entries(item);
  if (entries.length === 1) return entries[0];
  if (entries.length !== 2 || !("value" in item)) return undefined;
  const name = nameIn([item], ["key", "field", "name"]);
  return name === undefined ? undefined : [name, item["value"]];
}

export function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null;
}

function childrenOf(layer: Fields | string): readonly Fields[] {
  return typeof layer === "string" ? [] : Object.values(layer).map((value) => fieldsOf(value) ?? {});
}

export function actionOf(lock: unknown): Marker["lock"] | undefined {
  const action = typeof lock === "string" ? lock.trim().toLowerCase() : undefined;
  return action === "enter" || action === "leave" ? action : undefined;
}
