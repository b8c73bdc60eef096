/**
 * The connection handshake: server identity, permissions and durability. Also kills broken connections by the ids
 * learned there.
 */
import type { Redis } from "ioredis";
import { isDurableGuard, SAFE_EVICTION_POLICY, type Server } from "../../core/guard/server.ts";
import { GUARD_KEY } from "../../core/guard/guard-record.ts";
import { failureText, isCommandDenied, isServerError, isTransientError } from "../server-errors.ts";
import {
  evictionPolicyFrom,
  infoFieldsFrom,
  modeIn,
  replicationFrom,
  runIdIn,
  uptimeMsIn,
} from "../server-info.ts";
import { unref } from "../../runtime/global-timers.ts";

/** The result of a handshake: the facts for the gate, and those for warnings and cleanup. */
export interface ServerConnection extends Server {
  /** Unique only within one server process. */
  readonly clientId: string | undefined;
  readonly whyNoRunId: string | undefined;
  /** Set if the check of the durable settings failed. */
  readonly whyNotDurable: string | undefined;
  /** The node is not declared durable, and a guard that says so would be downgraded from this connection. */
  readonly mayDowngrade?: boolean;
}

/** The reason why a server is not used yet. With `redials`, its address is resolved again before the next try. */
export interface PutOff {
  readonly kind: "put-off";
  readonly cause: string;
  readonly redials?: boolean;
}

type HandshakeResult = { readonly kind: "met"; readonly connection: ServerConnection } | PutOff;

let connectionCount = 0;

/** Runs one handshake. Never rejects. */
export async function readServerConnection(
  client: Redis,
  { isDeclaredDurable }: { readonly isDeclaredDurable: boolean },
): Promise<HandshakeResult> {
  // Every client checks durability, because a guard can become durable while the connection is open.
  const [clientId, info, guardKey, config, state, memory] = await Promise.all([
    answerOrFailure(client.call("CLIENT", "ID")),
    answerOrFailure(client.call("INFO", "server")),
    answerOrFailure(client.get(GUARD_KEY)),
    answerOrFailure(client.call("CONFIG", "GET", "*append*")),
    answerOrFailure(client.call("INFO", "replication")),
    answerOrFailure(client.call("INFO", "memory")),
  ]);
  // Only the read of a key fails while the server loads its data. Redis checks ACLs first, so any other error means
  // that the guard key is permitted.
  const noAnswer = [clientId, info, config, state, memory].find(isNoAnswer) ?? [guardKey].find(isLoading);
  if (noAnswer !== undefined) return { kind: "put-off", cause: failureText(noAnswer.message) };
  connectionCount += 1;
  const fields = infoFieldsFrom(info);
  const runId = runIdIn(fields);
  const denial = [config, info, state].find((answer) => answer instanceof Error);
  const wrongSetting =
    denial === undefined
      ? whyNotFrom(Array.isArray(config) ? config.map(String) : [], `${String(info)}\n${String(state)}`)
      : failureText(denial.message);
  const notDurable = wrongSetting ?? whyEvicting(memory);
  const guard = typeof guardKey === "string" ? guardKey : undefined;
  const hasDurableGuard = isDurableGuard(guard ?? "");
  const connection: ServerConnection = {
    clientId: typeof clientId === "number" ? String(clientId) : undefined,
    runId,
    whyNoRunId: runId === undefined ? whyNot(info) : undefined,
    whyNoGuardKeys: isKeyDenied(guardKey) ? failureText(guardKey.message) : undefined,
    guard,
    identity: runId ?? `connection ${String(connectionCount)}`,
    durability: notDurable === undefined ? "durable" : "volatile",
    whyNotDurable: notDurable,
    isDeclaredDurable,
    keySpace: `${String(client.options.db ?? 0)} ${client.options.keyPrefix ?? ""}`,
    mayEvict: whyEvicting(memory) !== undefined,
    uptimeMs: uptimeMsIn(fields),
    replication: replicationFrom(state),
    mayDowngrade: !isDeclaredDurable && notDurable !== undefined && (hasDurableGuard || denial !== undefined),
  };
  return { kind: "met", connection };
}

async function answerOrFailure(answer: Promise<unknown>): Promise<unknown> {
  try {
    return await answer;
  } catch (failure) {
    return failure;
  }
}

/** A transient, connection or protocol error. */
function isNoAnswer(answer: unknown): answer is Error {
  return answer instanceof Error && (!isServerError(answer) || isTransientError(answer.message));
}

function isLoading(answer: unknown): answer is Error {
  return answer instanceof Error && /^(LOADING|BUSY)\b/.test(answer.message);
}

/** Whether the ACL denied the key, as opposed to the command. */
export function isKeyDenied(answer: unknown): answer is Error {
  return answer instanceof Error && answer.message.startsWith("NOPERM") && !isCommandDenied(answer.message);
}

/** A restart resets the count of evicted keys, so only a quarantine covers an eviction just before it. */
function whyEvicting(memory: unknown): string | undefined {
  const policy = evictionPolicyFrom(memory) ?? SAFE_EVICTION_POLICY;
  return policy === SAFE_EVICTION_POLICY
    ? undefined
    : `maxmemory-policy is ${policy}, not ${SAFE_EVICTION_POLICY}`;
}

function whyNot(info: unknown): string {
  return info instanceof Error ? failureText(info.message) : "its INFO has none, or a placeholder";
}

/** The delay before a deferred handshake is retried. */
const PAUSE_MS = 50;
/** The delay before a connection to the wrong server is replaced. */
const REDIAL_PAUSE_MS = 1000;

interface HandshakeHooks {
  readonly isDeclaredDurable: boolean;
  /** The handshake has been sent. */
  readonly onAsked: () => void;
  /** Checks the server that has answered. Never rejects. */
  readonly screen?: (connection: ServerConnection) => Promise<PutOff | undefined>;
  /** The server cannot answer yet, or was turned away. */
  readonly onDeferred: (cause: string) => void;
  readonly onEstablished: (connection: ServerConnection) => void;
}

/** The handshakes of one client. */
export interface Handshakes {
  /** Starts over on the open connection. */
  readonly repeat: () => void;
  /** Resolves when the latest try has ended, in any way. */
  readonly settled: () => Promise<void>;
}

/** Runs the handshake on each connection. It retries transient errors such as BUSY until the connection closes. */
export function handshakeOnConnect(client: Redis, hooks: HandshakeHooks): Handshakes {
  const { isDeclaredDurable, onAsked, screen, onDeferred, onEstablished } = hooks;
  let latest: object | undefined;
  let pause: NodeJS.Timeout | undefined;
  let running = Promise.resolve();
  const handshake = async (): Promise<void> => {
    const own = {};
    latest = own;
    const isCurrent = (): boolean => latest === own && client.status === "ready";
    onAsked();
    const read = await readServerConnection(client, { isDeclaredDurable });
    const result = (read.kind === "met" && isCurrent() ? await screen?.(read.connection) : undefined) ?? read;
    if (!isCurrent()) return;
    if (result.kind === "met") {
      onEstablished(result.connection);
      return;
    }
    onDeferred(result.cause);
    const redial = (): void => client.disconnect(true);
    pause = unref(
      result.redials === true ? setTimeout(redial, REDIAL_PAUSE_MS) : setTimeout(repeat, PAUSE_MS),
    );
  };
  const repeat = (): void => {
    clearTimeout(pause);
    if (client.status === "ready") running = handshake();
  };
  client.on("ready", repeat).on("close", () => {
    latest = undefined;
    clearTimeout(pause);
  });
  return { repeat, settled: () => running };
}

/** Every write must be synced before its reply, even during an AOF rewrite. */
const DURABLE_SETTINGS: Readonly<Record<string, string>> = {
  appendonly: "yes",
  appendfsync: "always",
  "no-appendfsync-on-rewrite": "no",
};

/** Reads the answers to `CONFIG GET *append*`, a list of names and values, and to `INFO`. */
export function whyNotFrom(config: readonly string[], info: string): string | undefined {
  for (const [name, required] of Object.entries(DURABLE_SETTINGS)) {
    const value = config[config.indexOf(name) + 1];
    if (!config.includes(name) || value !== required)
      return `${name} is ${value ?? "unreported"}, not ${required}`;
  }
  const fields = infoFieldsFrom(info);
  if (modeIn(fields) !== "standalone") return "it is not a standalone server";
  if (fields.get("role") !== "master") return "it is not a master";
  if (fields.get("connected_slaves") !== "0") return "it has replicas, one of which may take its place";
  return undefined;
}
