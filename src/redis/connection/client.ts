/** The client behind every node, subscriber and counter, and its rules for reconnecting. */
import { Socket } from "node:net";
import { addAbortSignal } from "node:stream";
import { Redis } from "ioredis";
import { REPLACED } from "../../core/setups/sentinel/sentinel-view.ts";
import { GUARD_KEY } from "../../core/guard/guard-record.ts";
import {
  clearRealInterval,
  clearRealTimeout,
  nextRealTick,
  setRealInterval,
  setRealTimeout,
} from "../../runtime/real-timers.ts";
import { inBackground, systemClock, systemEntropy } from "../../runtime/system.ts";
import { type ClientOptions, CONNECTION_OPTIONS, ReconnectPauses } from "./connection-policy.ts";
import {
  confirmEndpoint,
  connectorFor,
  currentAccess,
  dial,
  isLoginFailure,
  loginPauseMs,
  sentinelLoginText,
} from "./connector.ts";
import type { Endpoint } from "../address/endpoint.ts";
import { SentinelWatch, type WatchListener } from "../sentinel/sentinel-watch.ts";
import { failureText, isCommandDenied, isServerError, isServerFull } from "../server-errors.ts";
import { type Locate, locatorOf } from "./master-lookup.ts";
import { Twemproxy } from "./twemproxy.ts";

// Keeps an idle connection open and replaces a silent one. It samples the socket's byte counter on a timer, so commands
// pay nothing for it. It counts ticks instead of time: a pause of this process is not the server's silence.

const TICKS_PER_TIMEOUT = 20;
/** One PING every 750 ms by default, which is below the shortest `timeout` that Redis accepts. */
const QUIET_TICKS_BEFORE_PING = 2;

/** Watches every connection of a client. Commands in flight on a dropped connection fail as "may have run". */
function startHeartbeat(client: ManagedClient, silenceTimeoutMs: number): void {
  const ping = pingerOf(client);
  client.on("connect", () => {
    const { stream } = client;
    let bytesRead = 0;
    let quietTicks = 0;
    const timer = setRealInterval(() => {
      quietTicks = stream.bytesRead === bytesRead ? quietTicks + 1 : 0;
      ({ bytesRead } = stream);
      // The last byte arrived up to one tick before the count began.
      if (quietTicks >= TICKS_PER_TIMEOUT - 1) {
        dropSilent(client, `no reply within silenceTimeoutMs (${silenceTimeoutMs} ms): reconnecting`);
      } else if (quietTicks >= QUIET_TICKS_BEFORE_PING && client.commandQueue.length === 0) ping();
    }, silenceTimeoutMs / TICKS_PER_TIMEOUT);
    timer.unref();
    client.once("close", () => clearRealInterval(timer));
  });
}

/** Ends a connection that does not answer. The client then reconnects. */
export function dropSilent(client: Redis, reason: string): void {
  if (client.stream.destroyed) return;
  twemproxyOf(client)?.noteSilence();
  client.stream.destroy(new Error(reason));
}

/** The bytes received on the client's connection so far, if it is open and owes a reply. */
export function bytesReadIfAsked(client: Redis): number | undefined {
  const isOpen = client.status === "connect" || client.status === "ready";
  return isOpen && client.commandQueue.length > 0 ? client.stream.bytesRead : undefined;
}

/**
 * Each answer emits `pong`, with the time at which it was asked. An error reply proves life too, but a user without
 * `+ping` would fill the ACL log, so it reads a key instead.
 */
function pingerOf(client: ManagedClient): () => void {
  let isDenied = false;
  return () => {
    if (client.status !== "ready") return;
    const sentAtMs = systemClock.nowMs();
    const { askRole } = client;
    const reply =
      askRole?.() ?? (isDenied && client.mode === "normal" ? client.get(GUARD_KEY) : client.ping());
    reply.then(
      () => client.emit("pong", sentAtMs),
      (failure: unknown) => {
        if (!(failure instanceof Error && isCommandDenied(failure.message))) return;
        if (askRole === undefined) isDenied = true;
        else client.askRole = undefined;
      },
    );
  };
}

/** Distinguishes SELECT errors from those of any first command, such as NOAUTH. */
const IS_OF_SELECT = /^NOPERM |^ERR .*(DB index|SELECT is not allowed)/i;

/** Disconnects if SELECT fails. ioredis would continue in database 0, so two clients could hold one lock. */
class OneDatabaseClient extends Redis {
  /** Called by ioredis on each new connection, before any other command may leave. */
  override async select(db: number | string): Promise<"OK"> {
    const { stream } = this;
    const selecting = super.select(db);
    // ioredis 5 writes further commands without waiting for the reply.
    const writeHeld = holdWrites(stream);
    try {
      await selecting;
      writeHeld();
      return "OK";
    } catch (failure) {
      if (isServerError(failure)) {
        stream.destroy();
        this.emit("error", explained(failure, db));
      }
      // Never settles: ioredis would mark the connection ready either way.
      return await new Promise(() => undefined);
    }
  }
}

/**
 * `cork` would not do: over TLS, it would also hold back a SELECT that is still buffered behind AUTH.
 * @returns a function that lets the writes go.
 */
function holdWrites(stream: Redis["stream"]): () => void {
  const held: unknown[][] = [];
  const write = stream.write.bind(stream);
  stream.write = (...args: unknown[]): boolean => held.push(args) > 0;
  return () => {
    stream.write = write;
    for (const args of held) Reflect.apply(write, stream, args);
  };
}

function explained(failure: Error, db: number | string): Error {
  const { message } = failure;
  if (!IS_OF_SELECT.test(message)) return failure;
  const what = `SELECT ${String(db)} was refused (${failureText(message)})`;
  return new Error(`${what}: grant the user +select, and check that the database exists`);
}

/** Before Redis 7, a script wraps the error of the command that it called. */
const READONLY = /(^|: +-)READONLY /;
/** A fixed address may lead to a replica for a long time. */
const REPLICA_REDIAL_MS = 1000;
/** The polls are the heartbeat: with this timeout, no PING fits between two of them. */
const SENTINEL_SILENCE_MS = 10_000;
const CONNECTION_NAME = "redlock";

/** A client that reconnects whenever its connection ends, goes silent or leads to the wrong server. */
export class ManagedClient extends OneDatabaseClient {
  readonly twemproxy: Twemproxy = new Twemproxy(this);
  /** While it returns true, reconnections back off for up to 2 s. */
  isIdle = (): boolean => false;
  /** If set, the heartbeat of this connection calls it instead of sending PING. */
  askRole: (() => Promise<unknown>) | undefined;
  readonly #endpoint: Endpoint;
  readonly #locate: Locate;
  readonly #isFixed: boolean;
  readonly #pauses = new ReconnectPauses();
  #sentinels: SentinelWatch | undefined;
  /** The first failed login since the last connection ended. */
  #loginFailure: Error | undefined;
  #failedLoginCount = 0;
  #nextRedialAtMs = -Infinity;
  /** False for the first connection, after a failed login, and once a caller has asked for the connection. */
  #mayRest = false;
  #endRest: (() => void) | undefined;

  constructor(endpoint: Endpoint, special: ClientOptions) {
    super({
      ...CONNECTION_OPTIONS,
      ...endpointOptions(endpoint),
      Connector: connectorFor((signal) => this.#openSocket(signal)),
      retryStrategy: () => this.#nextPauseMs(),
      ...special,
    });
    this.#endpoint = endpoint;
    this.#locate = locatorOf(endpoint);
    this.#isFixed = endpoint.place.kind === "server" || endpoint.place.kind === "socket";
    this.on("connect", () => this.#pauses.noteConnected(systemClock.nowMs()));
    this.on("close", () => (this.askRole = undefined));
    // A server at `maxclients` closes at once. A second write would then fail, and destroy the socket with the reason unread.
    this.on("ready", () => {
      const { stream } = this;
      stream.cork();
      nextRealTick(() => stream.uncork());
    });
    this.on("error", (error: Error) => {
      if (isLoginFailure(error.message)) this.#loginFailure ??= error;
    });
    startHeartbeat(this, endpoint.silenceTimeoutMs);
  }

  /** Whether the client is pausing after a failed login. */
  get isBackingOff(): boolean {
    return this.status === "reconnecting" && this.#failedLoginCount > 0;
  }

  /** Follows Sentinel's failovers, if the endpoint has Sentinels. Call once, in the tick that created the client. */
  watchSentinels(listener: WatchListener): SentinelWatch | undefined {
    const { place } = this.#endpoint;
    if (place.kind !== "sentinel") return undefined;
    const common = { access: place.access, db: 0, confirm: undefined, silenceTimeoutMs: SENTINEL_SILENCE_MS };
    this.#sentinels = new SentinelWatch({
      ...listener,
      place,
      connectTimeoutMs: this.#endpoint.connectTimeoutMs,
      open: (at, pauseMs) =>
        openClient(
          { ...this.#endpoint, ...common, place: { kind: "server", ...at } },
          { enableOfflineQueue: true, retryStrategy: () => pauseMs(this.isIdle()) },
        ).nameConnections(),
      leave: () => this.#reconnect(new Error(REPLACED)),
    });
    return this.#sentinels;
  }

  /**
   * Names each connection for CLIENT LIST, and ignores a refusal. The option `connectionName` of ioredis would cost a round
   * trip, and twemproxy would close the connection before the handshake by which it is detected.
   */
  nameConnections(): this {
    const { connectionName = CONNECTION_NAME } = this.#endpoint;
    return this.on("ready", () => void this.call("CLIENT", "SETNAME", connectionName).catch(() => undefined));
  }

  override disconnect(reconnect = false): void {
    if (!reconnect) this.#sentinels?.close();
    super.disconnect(reconnect);
  }

  /** Call when a master has completed the handshake. */
  noteMaster(): void {
    this.#pauses.noteMaster(systemClock.nowMs());
  }

  /** Lets the next connection attempt start without an idle pause. Returns whether that ended one. */
  hurry(): boolean {
    const endRest = this.#endRest;
    this.#mayRest = false;
    endRest?.();
    return endRest !== undefined;
  }

  /** Reconnects, because the address may lead to the new master by now. */
  leaveReplica(): void {
    const nowMs = systemClock.nowMs();
    if (this.#isFixed && nowMs < this.#nextRedialAtMs) return;
    this.#nextRedialAtMs = nowMs + REPLICA_REDIAL_MS;
    this.#reconnect(new Error("READONLY the server is a replica"));
  }

  /** Called by ioredis for every error reply. The command is never sent again. */
  override handleReconnection(error: Error, { command }: Parameters<Redis["handleReconnection"]>[1]): void {
    const { message } = error;
    if (this.twemproxy.isBackendFailure(error)) {
      const broken = new Error(`twemproxy cannot reach its server (${message})`);
      this.#reconnect(broken);
      command.reject(broken);
      return;
    }
    if (this.#endpoint.place.kind === "sentinel" && isLoginFailure(message))
      error.message = sentinelLoginText(message);
    const { password, readLogin } = this.#endpoint.access;
    const canLogIn = password !== undefined || readLogin !== undefined;
    if (READONLY.test(message)) this.leaveReplica();
    else if (isServerFull(message)) this.emit("error", error);
    else if (message.startsWith("MOVED ") && !this.#isFixed) this.#reconnect(error);
    else if (isLoginFailure(message) && canLogIn) this.#reconnect(error);
    // ioredis 5 sends commands behind AUTH, whose NOAUTH would hide the cause.
    command.reject(message.startsWith("NOAUTH") ? (this.#loginFailure ?? error) : error);
  }

  /** Half-closes the socket, so that replies already on their way still arrive. */
  #reconnect(reason: Error): void {
    if (!isUsable(this)) return;
    this.disconnect(true);
    this.emit("error", reason);
  }

  async #openSocket(signal: AbortSignal): Promise<Socket> {
    if (this.#mayRest && this.isIdle()) await this.#rest(signal);
    const endpoint = this.#endpoint;
    const limitMs = endpoint.connectTimeoutMs;
    if (endpoint.confirm !== undefined)
      await confirmEndpoint(endpoint, () => listClients(endpoint), { limitMs, signal });
    const access = await currentAccess(endpoint.access, { limitMs, signal });
    const { username, password = "" } = access;
    if (this.condition !== null)
      this.condition.auth = username === undefined ? password : [username, password];
    const lookup = this.#locate(access, signal, this.#sentinels?.answering);
    const at = await (this.#sentinels?.choose(lookup) ?? lookup);
    await this.twemproxy.detect(() => addAbortSignal(signal, dial(at, endpoint)).setTimeout(limitMs));
    if (this.twemproxy.isDetected && endpoint.db !== 0) {
      throw new Error(
        "twemproxy does not forward SELECT: remove the database from the address, and set redis_db in the pool",
      );
    }
    signal.throwIfAborted();
    return dial(at, endpoint);
  }

  async #rest(signal: AbortSignal): Promise<void> {
    await new Promise<void>((resolve) => {
      const end = (): void => {
        clearRealTimeout(timer);
        this.#endRest = undefined;
        resolve();
      };
      const timer = setRealTimeout(end, this.#pauses.nextIdleMs(systemEntropy.fraction()));
      this.#endRest = end;
      signal.addEventListener("abort", end);
    });
    signal.throwIfAborted();
  }

  #nextPauseMs(): number {
    if (this.#isFixed) this.twemproxy.noteClose();
    this.#failedLoginCount = this.#loginFailure === undefined ? 0 : this.#failedLoginCount + 1;
    this.#loginFailure = undefined;
    this.#mayRest = this.#failedLoginCount === 0;
    const pauseMs = this.#pauses.nextMs(systemClock.nowMs());
    return this.#failedLoginCount === 0 ? pauseMs : loginPauseMs(this.#failedLoginCount);
  }
}

/**
 * Starts to connect to the endpoint, under options that are safe for lock commands.
 *
 * @param special overrides for a client that sends no lock commands.
 */
export function openClient(endpoint: Endpoint, special: ClientOptions = {}): ManagedClient {
  return inBackground(() => new ManagedClient(endpoint, special));
}

/** Prepares a client that `openClient` made for use by a node, and returns the client. */
export function forNode(client: Redis, isIdle: () => boolean): Redis {
  if (client instanceof ManagedClient) client.nameConnections().isIdle = isIdle;
  return client;
}

/** Runs CLIENT LIST on a connection of its own. */
async function listClients(endpoint: Endpoint): Promise<string> {
  const once = { enableOfflineQueue: true, retryStrategy: null, commandTimeout: endpoint.connectTimeoutMs };
  const client = openClient({ ...endpoint, confirm: undefined }, once);
  try {
    return String(await client.call("CLIENT", "LIST"));
  } finally {
    client.disconnect();
  }
}

/** Whether commands can be written now. ioredis stays `ready` while a connection is closing. */
export function isUsable(client: Redis): boolean {
  return client.status === "ready" && (!(client instanceof ManagedClient) || client.stream.writable);
}

/** The twemproxy state of a client that `openClient` made. */
export function twemproxyOf(client: object): Twemproxy | undefined {
  return client instanceof ManagedClient ? client.twemproxy : undefined;
}

function endpointOptions({
  place,
  access: { tls },
  db,
  keyPrefix,
  connectTimeoutMs,
}: Endpoint): ClientOptions {
  return {
    connectTimeout: connectTimeoutMs,
    db,
    keyPrefix,
    ...(tls === undefined ? {} : { tls }),
    // For tracing only: the connector does the dialling.
    ...(place.kind === "server" ? { host: place.host, port: place.port } : {}),
    ...(place.kind === "socket" ? { path: place.path } : {}),
  };
}

const END_TIMEOUT_MS = 2000;

/** Closes a client permanently, with a timeout in case the server is stalled. */
export function endClient(client: Redis): Promise<void> {
  const { status } = client;
  const isOpen = status === "ready" || status === "connect" || status === "connecting";
  client.disconnect();
  if (!isOpen) {
    emitEnd(client);
    return Promise.resolve();
  }
  return new Promise((resolve) => {
    // Fake timers hold back the events and the disconnect timeout of ioredis, but not those of its socket.
    const socket: unknown = client.stream;
    const end = (): void => {
      clearRealTimeout(timer);
      if (socket instanceof Socket) socket.destroy();
      resolve();
    };
    const timer = setRealTimeout(end, END_TIMEOUT_MS);
    client.once("end", end);
    if (socket instanceof Socket) socket.once("close", end);
  });
}

/** ioredis emits no `end` between connections, so callers that await the next one would hang. */
function emitEnd(client: Redis): void {
  if (client.status === "end") return;
  client.status = "end";
  client.emit("end");
}
