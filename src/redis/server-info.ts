/** Parses the replies to INFO, ROLE and CONFIG GET. */
import type { Replica, Replication } from "../core/setups/replicas/replication.ts";
import type { NodeFacts } from "../ports/node.ts";

/** Parses the `name:value` lines of INFO; empty without a reply. */
export function infoFieldsFrom(info: unknown): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  if (typeof info !== "string") return fields;
  for (const line of info.split(/\r?\n/)) {
    const colon = line.indexOf(":");
    if (colon > 0) fields.set(line.slice(0, colon), line.slice(colon + 1));
  }
  return fields;
}

/** `standalone`, `cluster` or `sentinel`. Valkey names the field `server_mode`. */
export function modeIn(fields: ReadonlyMap<string, string>): string | undefined {
  return fields.get("redis_mode") ?? fields.get("server_mode");
}

/** Redis draws 40 hexadecimal digits. The limits leave room for servers that use a UUID. */
const RUN_ID_LENGTH_MIN = 16;
const RUN_ID_DISTINCT_MIN = 6;

/** The server's `run_id`, unless it is a placeholder such as `0`, which would stay the same across a failover. */
export function runIdIn(fields: ReadonlyMap<string, string>): string | undefined {
  const runId = fields.get("run_id") ?? "";
  const isRepeatedPattern = (runId + runId).indexOf(runId, 1) < runId.length;
  const isVaried = runId.length >= RUN_ID_LENGTH_MIN && new Set(runId).size >= RUN_ID_DISTINCT_MIN;
  // Guards store the leading word only, and all clients must agree on it.
  return isVaried && !isRepeatedPattern && /\d/.test(runId) ? /^\w{8,}/.exec(runId)?.[0] : undefined;
}

/** Parses the reply to `INFO replication`. */
export function replicationFrom(info: unknown): Replication {
  const text = typeof info === "string" ? info : "";
  const isReplica = fieldIn(text, "\nrole:") === "slave";
  const formerId = fieldIn(text, "\nmaster_replid2:") ?? "";
  return {
    id: fieldIn(text, "\nmaster_replid:"),
    offset: Number(fieldIn(text, "\nmaster_repl_offset:") ?? Infinity),
    // The offset counts from 1: it is the first byte that the server did not copy.
    promotedFrom: isNonZero(formerId)
      ? { id: formerId, offset: Number(fieldIn(text, "\nsecond_repl_offset:")) - 1 }
      : undefined,
    hasReplicas:
      isNonZero(fieldIn(text, "\nconnected_slaves:")) || isNonZero(fieldIn(text, "\nrepl_backlog_active:")),
    replicas: replicasIn(text),
    isReplica,
    isReadOnly: isReplica && fieldIn(text, "\nslave_read_only:") === "1",
  };
}

/** Finds one counter in the reply to `INFO stats`. */
export function counterFrom(info: unknown, name: string): number | undefined {
  const count = Number(typeof info === "string" ? fieldIn(info, `\n${name}:`) : undefined);
  return Number.isNaN(count) ? undefined : count;
}

/** Parses the reply to `INFO memory`. */
export function evictionPolicyFrom(info: unknown): string | undefined {
  return typeof info === "string" ? fieldIn(info, "\nmaxmemory_policy:") : undefined;
}

/**
 * Finds one field, which is much cheaper than `infoFieldsFrom`. Every vote on a master with a replica needs this.
 * @param label the name between a line break and a colon.
 */
function fieldIn(text: string, label: string): string | undefined {
  const at = text.indexOf(label);
  if (at < 0 && !text.startsWith(label.slice(1))) return undefined;
  const end = text.indexOf("\n", at + 1);
  return text.slice(at + label.length, end < 0 ? undefined : end).trimEnd();
}

function isNonZero(value = ""): boolean {
  return /[^0]/.test(value);
}

/**
 * Parses lines such as `slave0:ip=10.0.0.2,port=6379,state=online,offset=14,lag=0`. A backup with `redis-cli --rdb` is
 * listed with port 0. Nothing can promote it, so it is left out.
 */
function replicasIn(text: string): readonly Replica[] {
  const replicas: Replica[] = [];
  for (
    let line = fieldIn(text, "\nslave0:");
    line !== undefined;
    line = fieldIn(text, `\nslave${String(replicas.length)}:`)
  ) {
    const [, address = line, state, lag] = /^(.*?),state=(\w+),.*\blag=(-?\d+)/.exec(line) ?? [];
    replicas.push({ address, isOnline: state === "online", lagS: Number(lag) });
  }
  return replicas.filter(({ address }) => !address.endsWith(",port=0"));
}

const MILLIS_PER_SECOND = 1000;
const MICROS_PER_MILLI = 1000;

/** Parses the reply to `TIME`, which has seconds and microseconds, or the reply to `INFO server`. */
export function timeMsFrom(answer: unknown): number | undefined {
  if (!Array.isArray(answer)) {
    const micros = counterFrom(answer, "server_time_usec");
    return micros === undefined ? undefined : micros / MICROS_PER_MILLI;
  }
  const timeMs = Number(answer[0]) * MILLIS_PER_SECOND + Number(answer[1]) / MICROS_PER_MILLI;
  return Number.isNaN(timeMs) ? undefined : timeMs;
}

/** The least time for which the process has run. Redis subtracts two whole seconds, and so may report one too many. */
export function uptimeMsIn(fields: ReadonlyMap<string, string>): number | undefined {
  const seconds = Number(fields.get("uptime_in_seconds"));
  return Number.isInteger(seconds) ? Math.max(0, seconds - 1) * MILLIS_PER_SECOND : undefined;
}

/** An answer is `undefined` if the server gave an error. */
export interface Answers {
  readonly info: unknown;
  readonly role: unknown;
  /** Alternating names and values of the persistence settings. */
  readonly config: unknown;
}

type ParsedFacts = Pick<
  NodeFacts,
  "runId" | "mode" | "role" | "isReadOnly" | "version" | "evictionPolicy" | "persistence"
>;

const PERSISTENCE_SETTINGS = ["appendonly", "appendfsync", "no-appendfsync-on-rewrite", "save"];

/** Parses the replies of the start-up probe. */
export function factsFromAnswers({ info, role, config }: Answers): ParsedFacts {
  const fields = infoFieldsFrom(info);
  return {
    runId: runIdIn(fields),
    mode: modeOf(modeIn(fields)),
    role: roleOf(fields.get("role") ?? firstOf(role)),
    isReadOnly: flagOf(fields.get("slave_read_only")),
    version: versionOf(fields),
    evictionPolicy: fields.get("maxmemory_policy"),
    persistence: persistenceOf(config),
  };
}

function modeOf(mode: string | undefined): NodeFacts["mode"] {
  return mode === "standalone" || mode === "cluster" || mode === "sentinel" ? mode : undefined;
}

function roleOf(role: unknown): NodeFacts["role"] {
  if (role === "master") return "master";
  // A KeyDB active replica takes writes, but its peers overwrite its keys.
  return role === "slave" || role === "active-replica" ? "replica" : undefined;
}

function flagOf(flag: string | undefined): boolean | undefined {
  return flag === undefined ? undefined : flag === "1";
}

/** Valkey also reports a compatible Redis version. */
function versionOf(fields: ReadonlyMap<string, string>): string | undefined {
  const valkey = fields.get("valkey_version");
  const redis = fields.get("redis_version");
  if (valkey !== undefined) return `valkey ${valkey}`;
  return redis === undefined ? undefined : `redis ${redis}`;
}

/** Ignores fsync settings if the AOF is off. */
function persistenceOf(config: unknown): string | undefined {
  if (!Array.isArray(config)) return undefined;
  const settings = new Map<unknown, unknown>();
  for (let index = 0; index + 1 < config.length; index += 2) settings.set(config[index], config[index + 1]);
  const names = PERSISTENCE_SETTINGS.filter(
    (name) => settings.has(name) && (settings.get("appendonly") === "yes" || !name.includes("appendfsync")),
  );
  if (names.length === 0) return undefined;
  return names
    .map((name) => `${name} ${String(settings.get(name) === "" ? "never" : settings.get(name))}`)
    .join(", ");
}

function firstOf(answer: unknown): unknown {
  return Array.isArray(answer) ? answer[0] : undefined;
}
