/** Recognises, by what it sends, a lock module that needs something other than the lab's Redis servers. */
import { lookup } from "node:dns/promises";
import { Socket } from "node:net";
import { Duplex } from "node:stream";
import { UsageError } from "../../../model/errors.ts";
import type { PreparedLock } from "../worker-lock.ts";
import type { WorkerInit } from "../worker-protocol.ts";
import { CONNECT_ADVICE, HTTP_ADVICE, isRedisOverHttp, notConnectedError } from "./connecting.ts";
import { NO_KEY } from "./key-layout.ts";

const ASKS_FOR_SLOTS = /\r\ncluster\r\n\$\d\r\n(slots|shards|nodes)\r\n/i;
/** RESP, or an inline command. */
const IS_REDIS =
  /^(\*|(ping|auth|hello|select|client|info|script|eval|watch|multi|set|setnx|incr|get(?! \/))\b)/i;

/** @param sent the first bytes on one connection. */
export function otherStoreNeeded(sent: string): string | undefined {
  if (ASKS_FOR_SLOTS.test(sent)) {
    return "needs a Redis Cluster, but the lab's nodes are independent servers. Give the lock a plain client for urls[0]: a Cluster keeps each key on one master.";
  }
  if (sent === "" || IS_REDIS.test(sent)) return undefined;
  return isRedisOverHttp(sent)
    ? `reaches Redis over HTTP. ${HTTP_ADVICE}`
    : "does not speak Redis, and the URLs that create() receives are Redis servers. For PostgreSQL, etcd and ZooKeeper, choose a client from `list --strategies`.";
}

/** The bytes of a connection that are examined: enough for a client's handshake. */
export const SENT_MAX = 500;

/**
 * Runs `prepare` in a real worker, and watches what the module sends. A lock on files or on a database of its own sends
 * no Redis command, and is accepted: the lab then checks only what its callers see.
 * @param hints the result of `offerServers`.
 * @throws UsageError if the lock is on another Redis server, or fails because it needs another store.
 */
export async function explainOtherStore(
  { strategy, nodes, keyPrefix }: WorkerInit,
  hints: readonly string[],
  prepare: () => Promise<PreparedLock>,
): Promise<PreparedLock> {
  const traffic = new Map<Socket, Sent>();
  const stopWatching = watchSockets(traffic);
  const prepared = await prepare()
    .finally(stopWatching)
    .catch((cause: unknown) => {
      const reason = reasonOfFailure([...traffic.values()].map(({ bytes }) => bytes));
      throw reason === undefined ? cause : new UsageError(`${strategy} ${reason}`, { cause });
    });
  if (!isUnseen(prepared, keyPrefix)) return prepared;
  const ours = await addressesOf(nodes);
  const elsewhere = [...traffic.values()].filter(({ peer }) => peer === undefined || !ours.includes(peer));
  if (elsewhere.some(({ bytes }) => IS_REDIS.test(bytes)))
    throw notConnectedError(
      strategy,
      ["It sent its commands to another Redis server.", ...hints, CONNECT_ADVICE].join(" "),
    );
  if (elsewhere.some(({ bytes }) => isRedisOverHttp(bytes)))
    throw notConnectedError(strategy, [...hints, HTTP_ADVICE].join(" "));
  return prepared;
}

/** On shared servers, which have a key prefix, a key that the lab cannot relate to the lock may be another application's. */
export function isUnseen({ isOffNodes, keyLayout }: PreparedLock, keyPrefix: string): boolean {
  return isOffNodes === true || (keyPrefix !== "" && keyLayout === NO_KEY);
}

const REDIS_PORT = "6379";

/** What `peerOf` can return for a connection to a node. */
export async function addressesOf(nodes: WorkerInit["nodes"]): Promise<readonly string[]> {
  const perNode = nodes.map(async ({ url }) => {
    const { hostname, port } = new URL(url);
    const addresses = await lookup(hostname.replace(/^\[|\]$/g, ""), { all: true });
    return addresses.map(({ address }) => `${address}:${port === "" ? REDIS_PORT : port}`);
  });
  return (await Promise.all(perNode)).flat();
}

/** A Unix socket has no address. */
function peerOf({ remoteAddress, remotePort }: Socket): string | undefined {
  return remoteAddress === undefined ? undefined : [remoteAddress, remotePort].join(":");
}

/** The first bytes of a connection. */
interface Sent {
  bytes: string;
  peer: string | undefined;
}

/** @returns the function that ends the watch. */
function watchSockets(traffic: Map<Socket, Sent>): () => void {
  Reflect.set(Socket.prototype, "write", function (this: Socket, ...given: unknown[]): unknown {
    // Pipes, such as standard error, are sockets too. So one without a port counts only if it carries RESP.
    const isConnection =
      this.connecting || this.remotePort !== undefined || /^\*\d+\r\n/.test(String(given[0]));
    if (isConnection && !traffic.has(this)) {
      const first: Sent = { bytes: "", peer: peerOf(this) };
      traffic.set(this, first);
      this.once("connect", () => (first.peer = peerOf(this)));
    }
    const sent = traffic.get(this);
    if (sent !== undefined && sent.bytes.length < SENT_MAX) sent.bytes += String(given[0]);
    // oxlint-disable-next-line typescript/unbound-method -- It gets its receiver here.
    const result: unknown = Reflect.apply(Duplex.prototype.write, this, given);
    return result;
  });
  // Sockets inherit `write`, so deleting this one restores it.
  return () => void Reflect.deleteProperty(Socket.prototype, "write");
}

/** A module that also reached a node as a Redis client failed for another reason. */
function reasonOfFailure(sent: readonly string[]): string | undefined {
  const cluster = sent.find((bytes) => ASKS_FOR_SLOTS.test(bytes));
  if (cluster !== undefined) return otherStoreNeeded(cluster);
  const reasons = sent.map(otherStoreNeeded);
  return reasons.every(Boolean) ? reasons[0] : undefined;
}
