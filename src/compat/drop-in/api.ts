/** The settings, scripts, results and errors of redlock 5. Applications match on its messages, so those are API too. */
import { createHash } from "node:crypto";
import { propertyOf } from "../../arguments.ts";
import { misuse, type RedlockErrorCode } from "../../errors.ts";
import type { RestartGuardOptions } from "../../options.ts";
import { failOnReplica } from "../../redis/commands/scripts.ts";

/** An ioredis `Redis` or `Cluster`. The type is structural, so it accepts the application's own version of ioredis. */
export interface Client {
  eval(script: string, keyCount: number, ...keysAndArguments: string[]): Promise<unknown>;
  // oxlint-disable-next-line typescript/no-explicit-any -- Applications call any ioredis method on `redlock.clients`.
  [member: string]: any;
}

/** One client's vote. */
export type ClientExecutionResult =
  { client: Client; vote: "for"; value: number } | { client: Client; vote: "against"; error: Error };

/** The votes of one attempt. A client that does not answer within the node timeout votes against. */
export interface ExecutionStats {
  readonly membershipSize: number;
  readonly quorumSize: number;
  readonly votesFor: Set<Client>;
  readonly votesAgainst: Map<Client, Error>;
}

/** The attempts of one call, oldest first; with unlimited retries, the latest 100. */
export interface ExecutionResult {
  attempts: readonly Promise<ExecutionStats>[];
}

/** One server's refusal. It appears in `votesAgainst` and in `error` events, and is never thrown. */
export class ResourceLockedError extends Error {
  override name = "ResourceLockedError";
}

/** A failed acquire, extension or release. `cause` is a server's or client's own error, or a signal's reason. */
export class ExecutionError extends Error {
  override name = "ExecutionError";
  readonly attempts: ExecutionResult["attempts"];
  /** The reason for the failure. redlock 5 does not have this field. From `using`, only `lost` means that the routine has started. */
  readonly code?: RedlockErrorCode | undefined;

  // oxlint-disable-next-line max-params -- The first two are those of redlock 5.
  constructor(
    message: string,
    attempts: ExecutionResult["attempts"],
    code?: RedlockErrorCode,
    cause?: unknown,
  ) {
    super(message, cause === undefined ? undefined : { cause });
    this.attempts = attempts;
    this.code = code;
  }
}

/** Creates the vote of a server that changed fewer keys than requested. */
export function refusalError(changedCount: number, keyCount: number): ResourceLockedError {
  return new ResourceLockedError(
    `The operation was applied to: ${changedCount} of the ${keyCount} requested resources.`,
  );
}

/** Creates the error of a call whose last attempt failed. */
export function noQuorumError(
  attempts: ExecutionResult["attempts"],
  code: RedlockErrorCode,
  cause?: unknown,
): ExecutionError {
  const message = "The operation was unable to achieve a quorum during its retry window.";
  return new ExecutionError(message, attempts, code, cause);
}

/** The five settings of redlock 5, and four optional ones of this coordinator. Times are in milliseconds. */
export interface Settings {
  /** Share of the TTL that is given up for clock drift; default 0.01. */
  readonly driftFactor: number;
  /** Attempts after the first, or -1 for no limit; default 10. */
  readonly retryCount: number;
  /** Mean delay between attempts; default 200. */
  readonly retryDelay: number;
  /** Largest random deviation from `retryDelay`; default 100. */
  readonly retryJitter: number;
  /** Remaining validity at which `using` extends its lock. If unset: 500, or after a third of the TTL if that is earlier. */
  readonly automaticExtensionThreshold: number;
  /** One attempt's wait for a silent server; default: a tenth of the TTL, between 1 and 5 s, plus 100 ms per 1,000 keys. */
  readonly nodeTimeoutMs?: number;
  /** Stops a restarted or flushed server from voting until its lost keys would have expired. Required. */
  readonly restartGuard?: RestartGuardOptions | "off";
  /** The name of each client's node, which the restart guard compares with other clients'; default `A`, `B`, … */
  readonly names?: readonly string[];
  /** Ends an acquire with the code `aborted`. It affects no lock that is held. */
  readonly signal?: AbortSignal | undefined;
}

export const DEFAULTS: Settings = {
  driftFactor: 0.01,
  retryCount: 10,
  retryDelay: 200,
  retryJitter: 100,
  automaticExtensionThreshold: 500,
};

/** Whoever passes one of these expects its effect. */
const MAIN_ENTRY_OPTIONS = [
  "quorum",
  "label",
  "longestDelayMs",
  "startUpProbe",
  "turnTaking",
  "retryBaseMs",
  "retryCapMs",
];

/** Settings whose threshold the application has not set. Applications read the settings, so this is not a field. */
const withoutThreshold = new WeakSet([DEFAULTS]);

/** By default a renewal starts as early as in the main API, so that the lock survives equally long outages. */
export function renewalDelayMs(remainingMs: number, settings: Settings): number {
  const latestMs = remainingMs - settings.automaticExtensionThreshold;
  return withoutThreshold.has(settings) ? Math.min(latestMs, remainingMs / 3) : latestMs;
}

/**
 * Applies overrides to the defaults, or to the constructor's settings for one call. As in redlock 5, unknown names and
 * values that are not numbers are ignored.
 *
 * @throws RedlockError `misuse` for a setting that would be unsafe to ignore.
 */
export function mergeSettings(overrides: Partial<Settings> | undefined, base: Settings = DEFAULTS): Settings {
  const given: Partial<Settings> & { readonly db?: unknown } = { ...overrides };
  const { db = 0, restartGuard = base.restartGuard, names = base.names } = given;
  if (db !== 0) throw misuse("db is not a setting: set it on the client, as in new Redis({ host, db: 3 })");
  const foreign = MAIN_ENTRY_OPTIONS.find((name) => propertyOf(given, name) !== undefined);
  if (foreign !== undefined)
    throw misuse(`/drop-in has no option ${foreign}: remove it, or import Redlock from the main entry`);
  if (base !== DEFAULTS && (restartGuard !== base.restartGuard || names !== base.names)) {
    const name = names === base.names ? "restartGuard" : "names";
    throw misuse(`${name} cannot be set for one call: pass it to new Redlock(clients, settings)`);
  }
  const numbers = Object.entries(given).filter(
    ([name, value]) => typeof value === "number" && (name in DEFAULTS || name === "nodeTimeoutMs"),
  );
  const settings = {
    ...base,
    ...Object.fromEntries(numbers),
    ...(restartGuard === undefined ? {} : { restartGuard }),
    ...(names === undefined ? {} : { names }),
    ...(typeof propertyOf(given.signal, "aborted") === "boolean" ? { signal: given.signal } : {}),
  };
  if (withoutThreshold.has(base) && typeof given.automaticExtensionThreshold !== "number")
    withoutThreshold.add(settings);
  return settings;
}

type ScriptName = "acquireScript" | "extendScript" | "releaseScript";

/** The Lua source of each operation, with its SHA-1. */
export type Scripts = Readonly<Record<ScriptName, { value: string; hash: string }>>;

/** Functions that rewrite the default scripts. redlock 5 declares strings too but ignores them, and so does this. */
export type ScriptOverrides = Readonly<Partial<Record<ScriptName, string | ((script: string) => string)>>>;

/**
 * Applications may wrap or replace these, so they follow the calling convention of redlock 5: ARGV holds the owner value
 * and the TTL, and the result is the number of keys affected.
 *
 * No script shortens a TTL, as it may arrive late. An acquire accepts its own value, because ioredis sends it again if
 * the reply is lost. An extension prefers PEXPIRE, which works when memory is full, but which an ACL that was written
 * for redlock 5 may deny.
 */
const SOURCES: Readonly<Record<ScriptName, string>> = {
  acquireScript: `
local own = {}
for at = 1, #KEYS do
  own[at] = redis.call('EXISTS', KEYS[at]) > 0
  if own[at] and redis.pcall('GET', KEYS[at]) ~= ARGV[1] then return 0 end
end
for at = 1, #KEYS do
  if not own[at] or redis.call('PTTL', KEYS[at]) < tonumber(ARGV[2]) then
    redis.call('SET', KEYS[at], ARGV[1], 'PX', ARGV[2])
  else ${failOnReplica()} end
end
return #KEYS`,
  extendScript: `
for at = 1, #KEYS do if redis.call('GET', KEYS[at]) ~= ARGV[1] then return 0 end end
for at = 1, #KEYS do
  if redis.call('PTTL', KEYS[at]) >= tonumber(ARGV[2]) then ${failOnReplica()}
  elseif redis.pcall('PEXPIRE', KEYS[at], ARGV[2]) ~= 1 then
    redis.call('SET', KEYS[at], ARGV[1], 'PX', ARGV[2])
  end
end
return #KEYS`,
  releaseScript: `
local deleted = 0
for at = 1, #KEYS do
  if redis.call('GET', KEYS[at]) == ARGV[1] then deleted = deleted + redis.call('DEL', KEYS[at]) end
end
return deleted`,
};

/** Whether the application has left a script unchanged. A custom one may have effects that must not be repeated. */
export function isDefaultScript(name: ScriptName, scripts: Scripts): boolean {
  return scripts[name].value === SOURCES[name];
}

/** Applies the application's overrides to the default scripts. */
export function scriptsFrom(overrides: ScriptOverrides, { restartGuard = "off" }: Settings): Scripts {
  const script = (name: ScriptName): Scripts[ScriptName] => {
    const override = overrides[name];
    if (override !== undefined && restartGuard !== "off") {
      throw misuse(`the restart guard runs its own scripts: remove ${name}, or set restartGuard: "off"`);
    }
    const value = typeof override === "function" ? override(SOURCES[name]) : SOURCES[name];
    return { value, hash: createHash("sha1").update(value).digest("hex") };
  };
  return {
    acquireScript: script("acquireScript"),
    extendScript: script("extendScript"),
    releaseScript: script("releaseScript"),
  };
}
