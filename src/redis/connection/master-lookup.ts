/**
 * Finds the present master behind Sentinel or in a Cluster, before each connection. ioredis cannot do this: its Cluster
 * mode resends commands, and its Sentinel mode gives up when all Sentinels are down, and leaks timers if it is closed then.
 */
import { lookup } from "node:dns";
import { setMaxListeners } from "node:events";
import { isIP } from "node:net";
import { Redis } from "ioredis";
import { propertyOf } from "../../arguments.ts";
import { clearRealTimeout, setRealTimeout } from "../../runtime/real-timers.ts";
import { CONNECTION_OPTIONS } from "./connection-policy.ts";
import {
  type Access,
  type DnsLookup,
  type Endpoint,
  type HostAndPort,
  hostAndPortText,
  type Place,
  translated,
} from "../address/endpoint.ts";
import { failureText, isServerError } from "../server-errors.ts";
import {
  currentAccess,
  isLoginFailure,
  sentinelLoginText,
  type SocketAddress,
  within,
  withServerName,
} from "./connector.ts";

/** The servers and settings of a master lookup. */
interface Asked {
  readonly servers: readonly HostAndPort[];
  readonly access: Access;
  readonly family: number;
  readonly connectTimeoutMs: number;
  readonly dnsLookup?: DnsLookup | undefined;
  /** Words a server's error reply. */
  readonly explain?: (message: string, address: string) => string;
}

/** The limit on discovered Cluster servers. */
const REMEMBERED_MAX = 100;

/** Finds the address for the next connection, given the master's current credentials and the Sentinels that answer. */
export type Locate = (
  access: Access,
  signal: AbortSignal,
  answering?: readonly HostAndPort[],
) => Promise<SocketAddress>;

/** The lookup that an endpoint needs. */
export function locatorOf(endpoint: Endpoint): Locate {
  const { place } = endpoint;
  if (place.kind === "sentinel") return locateBySentinel(endpoint, place);
  return place.kind === "cluster" ? locateByCluster(endpoint, place) : () => Promise.resolve(place);
}

/** Uses the first Sentinel that answers. */
function locateBySentinel(
  { family, connectTimeoutMs }: Endpoint,
  place: Extract<Place, { kind: "sentinel" }>,
): Locate {
  const { sentinels, masterName, natMap } = place;
  const order = new AskingOrder();
  return async (_, signal, answering = []) => {
    const access = await currentAccess(place.access, { limitMs: connectTimeoutMs, signal });
    const asked = {
      servers: [...answering, ...sentinels],
      access,
      family,
      connectTimeoutMs,
      explain: sentinelErrorText,
    };
    const answer = await askFirst(asked, { order, signal }, async (client, sentinel) => {
      const found = await client.call("SENTINEL", "get-master-addr-by-name", masterName);
      if (!Array.isArray(found)) {
        throw new Error(`the sentinel ${hostAndPortText(sentinel)} knows no master "${masterName}"`);
      }
      return { host: String(found[0]), port: Number(found[1]) };
    });
    return translated(answer, natMap);
  };
}

/** Names the Sentinel, because a node's errors otherwise come from its master. */
function sentinelErrorText(message: string, address: string): string {
  if (isLoginFailure(message)) return sentinelLoginText(message, address);
  return `${failureText(message)} (from the Sentinel ${address})`;
}

/** The master of the slot in which all keys with this prefix lie. */
function locateByCluster(
  { family, connectTimeoutMs, keyPrefix }: Endpoint,
  { seeds, natMap, dnsLookup }: Extract<Place, { kind: "cluster" }>,
): Locate {
  const order = new AskingOrder();
  let remembered: readonly HostAndPort[] = [];
  return async (access, signal) => {
    const asked = { servers: [...seeds, ...remembered], access, family, connectTimeoutMs, dnsLookup };
    const answer = await askFirst(asked, { order, signal }, async (client, server) => {
      const slot = Number(await client.call("CLUSTER", "KEYSLOT", keyPrefix));
      const slots: unknown = await client.call("CLUSTER", "SLOTS");
      remembered = serversOfSlots(slots, server)
        .slice(0, REMEMBERED_MAX)
        .map((one) => translated(one, natMap));
      const master = masterOfSlot(slots, slot, server);
      if (master === undefined) {
        throw new Error(`the cluster at ${hostAndPortText(server)} has no master for slot ${String(slot)}`);
      }
      return master;
    });
    return translated(answer, natMap);
  };
}

/** A server that has not answered within this time may be silent, so the next one is asked beside it. */
const HEAD_START_MS = 100;

type Question<Answer> = (client: Redis, server: HostAndPort) => Promise<Answer>;

/** Tries the servers in order, each within the connect timeout. The first answer counts. */
async function askFirst<Answer>(
  asked: Asked,
  { order, signal }: { readonly order: AskingOrder; readonly signal: AbortSignal },
  question: Question<Answer>,
): Promise<Answer> {
  const lookups = new AbortController();
  const end = (): void => lookups.abort();
  setMaxListeners(0, lookups.signal);
  signal.addEventListener("abort", end);
  const pending: Promise<Answer>[] = [];
  const failures: LookupFailure[] = [];
  try {
    for (const named of order.next(asked.servers)) {
      signal.throwIfAborted();
      const asking = askOne(named, { asked, signal: lookups.signal }, question);
      pending.push(asking);
      asking.then(
        () => (order.latest = named),
        (error: unknown) => failures.push({ error, server: named }),
      );
      if (await isAnsweredSoon(pending)) break;
    }
    return await Promise.any(pending).catch(() => {
      throw lookupError(failures, asked);
    });
  } finally {
    signal.removeEventListener("abort", end);
    end();
  }
}

interface LookupFailure {
  readonly error: unknown;
  readonly server: HostAndPort;
}

/**
 * The last failure comes first, and decides the pause before the next lookup. If that server is only down, another's
 * error reply follows, because it may be what the user has to correct.
 */
function lookupError(failures: readonly LookupFailure[], { explain }: Asked): unknown {
  const last = failures.at(-1)?.error;
  const refused = failures.findLast(({ error }) => isServerError(error));
  if (explain === undefined || !(refused?.error instanceof Error) || !(last instanceof Error)) return last;
  const text = explain(refused.error.message, hostAndPortText(refused.server));
  return new Error(refused.error === last ? text : `${last.message}; ${text}`);
}

/** Resolves when any lookup has an answer, the latest has failed, or its head start is over. */
function isAnsweredSoon(pending: readonly Promise<unknown>[]): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined;
  return new Promise<boolean>((resolve) => {
    timer = setRealTimeout(resolve, HEAD_START_MS, false);
    for (const one of pending)
      one.then(
        () => resolve(true),
        () => one === pending.at(-1) && resolve(false),
      );
  }).finally(() => clearRealTimeout(timer));
}

async function askOne<Answer>(
  named: HostAndPort,
  { asked, signal }: { readonly asked: Asked; readonly signal: AbortSignal },
  question: Question<Answer>,
): Promise<Answer> {
  const server = await resolved(named, asked, signal);
  signal.throwIfAborted();
  let disconnectReason: unknown;
  const client = lookupClient({ server, ...asked }).on("error", (error: Error) => {
    disconnectReason = error;
  });
  const end = (): void => client.disconnect();
  signal.addEventListener("abort", end);
  try {
    const answer = await question(client, server);
    // ioredis 5 asks even if the login has failed.
    if (disconnectReason instanceof Error) throw disconnectReason;
    return answer;
  } catch (error) {
    throw disconnectReason ?? error;
  } finally {
    signal.removeEventListener("abort", end);
    end();
  }
}

/** Applies a Cluster client's own resolver. The default one is left to the socket, which needs the name for SNI. */
async function resolved(
  server: HostAndPort,
  { dnsLookup, connectTimeoutMs: limitMs }: Asked,
  signal: AbortSignal,
): Promise<HostAndPort> {
  if (dnsLookup === undefined || dnsLookup === lookup || isIP(server.host) !== 0) return server;
  const host = new Promise<string>((resolve, reject) => {
    dnsLookup(server.host, (error, address) => (error ? reject(error) : resolve(address)));
  });
  return { host: await within(host, { limitMs, signal }), port: server.port };
}

/** A client for one lookup, which never reconnects. */
function lookupClient({
  server,
  access: { username, password, tls },
  family,
  connectTimeoutMs,
}: Omit<Asked, "servers"> & { readonly server: HostAndPort }): Redis {
  return new Redis({
    ...CONNECTION_OPTIONS,
    ...server,
    ...(username === undefined ? {} : { username }),
    ...(password === undefined ? {} : { password }),
    ...(tls === undefined ? {} : { tls: withServerName(tls, server.host) }),
    ...(family === 0 ? {} : { family }),
    enableOfflineQueue: true,
    retryStrategy: null,
    connectTimeout: connectTimeoutMs,
    commandTimeout: connectTimeoutMs,
  });
}

/**
 * The order of master lookups. The first server rotates, because a partitioned one may name a stale master for ever.
 * The last to answer comes second, to avoid waiting for dead ones.
 */
export class AskingOrder {
  #count = 0;
  /** The last server to answer. */
  latest: HostAndPort | undefined;

  next(servers: readonly HostAndPort[]): readonly HostAndPort[] {
    const first = servers[this.#count % servers.length];
    this.#count += 1;
    const order = [first, this.latest, ...servers].filter((server) => server !== undefined);
    return [...new Map(order.map((server) => [hostAndPortText(server), server])).values()];
  }
}

/**
 * Parses CLUSTER SLOTS: a list of [first slot, last slot, master, replica, …].
 * @param asked the server that replied, which may omit its own address.
 */
export function masterOfSlot(slots: unknown, slot: number, asked: HostAndPort): HostAndPort | undefined {
  const range = rangesOf(slots).find(([first, last]) => Number(first) <= slot && slot <= Number(last));
  return range === undefined ? undefined : serverOf(range[2], asked);
}

/** All servers in the reply, including replicas, for later lookups. */
export function serversOfSlots(slots: unknown, asked: HostAndPort): readonly HostAndPort[] {
  return rangesOf(slots).flatMap(([, , ...servers]) =>
    servers.map((server) => serverOf(server, asked)).filter((server) => server !== undefined),
  );
}

function rangesOf(slots: unknown): readonly (readonly unknown[])[] {
  return Array.isArray(slots) ? slots.filter((range) => Array.isArray(range)) : [];
}

function serverOf(described: unknown, asked: HostAndPort): HostAndPort | undefined {
  const host = propertyOf(described, "0");
  const port = propertyOf(described, "1");
  if (typeof port !== "number" || port === 0) return undefined;
  // "?": a server whose host name is not known yet.
  const isKnown = typeof host === "string" && host !== "" && host !== "?";
  return { host: isKnown ? host : asked.host, port };
}
