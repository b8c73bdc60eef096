/**
 * Recognises, by what it sends, a lock module that needs something other than the lab's Redis servers.
 *
 * A native add-on does not use the sockets of Node.js, so a Redis client of that kind counts as another store too.
 */
import { lookup } from "node:dns/promises";
import {
  actOf,
  isKeyless,
  isScript,
  isWrite,
  keysNamedBy,
} from "../../../evidence/commands/command-table.ts";
import { UsageError } from "../../../model/errors.ts";
import { listText } from "../../../model/list-text.ts";
import { isRedis } from "../../../model/system-name.ts";
import { LAB_KEY_PREFIX, type PreparedLock } from "../worker-lock.ts";
import type { WorkerInit } from "../worker-protocol.ts";
import { CONNECT_ADVICE, HTTP_ADVICE, isRedisOverHttp, notConnectedError } from "./connecting.ts";
import { NO_KEY } from "./key-layout.ts";
import { actReader, changesNothing, counterReader, type Words } from "./sent-commands.ts";
import { type Sent, watchSockets } from "./socket-watch.ts";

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

const KEYS_SHOWN_MAX = 6;

/**
 * Runs `prepare` in a real worker, and watches what the module sends. A lock on files or on a database of its own sends
 * no Redis command, and is accepted: the lab then checks only what its callers see.
 * @param hints the result of `offerServers`.
 * @throws UsageError if the lock is on another Redis server, or fails because it needs another store.
 */
export async function explainOtherStore(
  init: WorkerInit,
  hints: readonly string[],
  prepare: (init: WorkerInit) => Promise<PreparedLock>,
): Promise<PreparedLock> {
  const { strategy, keyPrefix } = init;
  const traffic: Sent[] = [];
  const stopWatching = watchSockets(traffic);
  const sentElsewhere = async (): Promise<readonly Sent[]> => {
    const ours = await labAddresses(init);
    return traffic.filter(({ peer }) => peer === undefined || !ours.includes(peer));
  };
  const otherServers = async (): Promise<readonly string[]> =>
    (await sentElsewhere()).filter(mayChangeData).map(addressText);
  const prepared = await prepare({ ...init, otherServers })
    .finally(stopWatching)
    .catch((cause: unknown) => {
      const reason = isRedis(init) ? reasonOfFailure(traffic.map(({ bytes }) => bytes)) : undefined;
      throw reason === undefined ? cause : new UsageError(`${strategy} ${reason}`, { cause });
    });
  // The first worker speaks for all, because only that worker searches the nodes.
  if (init.runResources === undefined && !isUnseen(prepared, keyPrefix)) return prepared;
  const elsewhere = await sentElsewhere();
  const onRedis = elsewhere.filter(({ bytes }) => IS_REDIS.test(bytes));
  const advice = (): string => [otherServerText(onRedis), ...hints, CONNECT_ADVICE].join(" ");
  if (!isUnseen(prepared, keyPrefix)) {
    // Under Sentinel the lab does not read the nodes, so only the commands show whether the lock uses them.
    const usesNodes = isRedis(init) || traffic.some((sent) => !onRedis.includes(sent) && mayLock(sent));
    if (usesNodes || !takesLock(onRedis.flatMap(({ commands }) => commands))) return prepared;
    throw new UsageError(
      `${strategy} took a lock outside the lab's servers, so the lab cannot test it. ${advice()}`,
    );
  }
  if (onRedis.length > 0) throw notConnectedError(strategy, advice());
  const onHttp = elsewhere.filter(({ bytes }) => isRedisOverHttp(bytes));
  if (onHttp.length > 0)
    throw notConnectedError(strategy, [otherServerText(onHttp), ...hints, HTTP_ADVICE].join(" "));
  return prepared;
}

const addressText = ({ peer }: Sent): string => peer ?? "a Unix socket";

const mayLock = ({ bytes, commands }: Sent): boolean =>
  !IS_REDIS.test(bytes) || commands.some(([name = ""]) => isWrite(name) || isScript(name));

/**
 * A connection that only reads settings or counts tokens needs the run's own names, because its keys may be seeded.
 * An idle connection has not shown its purpose: the lock may use it after a refusal or a fault.
 */
function mayChangeData({ bytes, commands }: Sent): boolean {
  if (!IS_REDIS.test(bytes)) return isRedisOverHttp(bytes);
  const keyed = commands.filter(([name = ""]) => !isKeyless(name));
  const countsTokens = counterReader(commands);
  return keyed.length === 0 || !keyed.every((words) => changesNothing(words) || countsTokens(words));
}

/** Whether the commands create and delete the same key. A counter of fencing tokens is never deleted. */
function takesLock(commands: readonly Words[]): boolean {
  const created = commands.filter(actReader("create")).flatMap(keysNamedBy);
  const deleted = commands.filter(actReader("delete")).flatMap(keysNamedBy);
  return created.some((key) => key.includes(LAB_KEY_PREFIX) && deleted.includes(key));
}

/** It quotes only the keys of known commands, because any other argument may be a secret. */
function otherServerText(connections: readonly Sent[]): string {
  const writing = connections.filter(({ commands }) => !commands.every(changesNothing));
  const used = writing.length > 0 ? writing : connections;
  const peers = new Set(used.map(addressText));
  const known = used
    .flatMap(({ commands }) => commands)
    .filter(([name = ""]) => isScript(name) || actOf(name) !== "unknown");
  // A fixed key comes first, because it may be one of the user's own.
  const keys = [...new Set(known.flatMap(keysNamedBy))].sort(
    (one, other) => Number(one.includes(LAB_KEY_PREFIX)) - Number(other.includes(LAB_KEY_PREFIX)),
  );
  const shown = keys.slice(0, KEYS_SHOWN_MAX).map((key) => JSON.stringify(key));
  if (keys.length > shown.length) shown.push(`${keys.length - shown.length} more`);
  return [
    `It sent its commands to another Redis server, at ${listText([...peers])}.`,
    ...(keys.length === 0
      ? []
      : [
          `The first worker used ${keys.length === 1 ? "this key" : "these keys"} there: ${listText(shown)}.`,
        ]),
  ].join(" ");
}

/** A Sentinel's client also gets addresses in its options. The nodes of other systems do not speak Redis. */
export async function labAddresses({
  nodes,
  clientOptions = {},
  relayedNodes = [],
}: WorkerInit): Promise<readonly string[]> {
  const redis = nodes.filter(({ url }) => url.startsWith("redis"));
  return [
    ...(await addressesOf([...redis, ...relayedNodes])),
    ...Object.values(clientOptions).flatMap((text) => text.split(/[,=]/)),
  ];
}

/** On shared servers, which have a key prefix, a key that the lab cannot relate to the lock may be another application's. */
export function isUnseen({ isOffNodes, keyLayout }: PreparedLock, keyPrefix: string): boolean {
  return isOffNodes === true || (keyPrefix !== "" && keyLayout === NO_KEY);
}

const REDIS_PORT = "6379";

/** Each possible `peer` of a connection to a node. */
export async function addressesOf(nodes: WorkerInit["nodes"]): Promise<readonly string[]> {
  const perNode = nodes.map(async ({ url }) => {
    const { hostname, port } = new URL(url);
    const addresses = await lookup(hostname.replace(/^\[|\]$/g, ""), { all: true });
    return addresses.map(({ address }) => `${address}:${port === "" ? REDIS_PORT : port}`);
  });
  return (await Promise.all(perNode)).flat();
}

/** A module that also reached a node as a Redis client failed for another reason. */
function reasonOfFailure(sent: readonly string[]): string | undefined {
  const cluster = sent.find((bytes) => ASKS_FOR_SLOTS.test(bytes));
  if (cluster !== undefined) return otherStoreNeeded(cluster);
  const reasons = sent.map(otherStoreNeeded);
  return reasons.every(Boolean) ? reasons[0] : undefined;
}
