/**
 * Tells an adapter on the wrong Redis server from an adapter on another store. The lab does not see an adapter's
 * traffic, so it sends a PING to each server that the adapter uses.
 *
 * A script that calls `redis-cli` opens a connection for each command, so the lab must catch one while it is open. On Linux,
 * it takes and releases locks for up to about 5 s, and pauses the adapter briefly to list its connections.
 */
import { isRedisServer } from "../../infra/resp/is-redis.ts";
import { peersOf, peersUsedFor } from "../../infra/tcp-peers.ts";
import { labAddresses } from "../module/other-store.ts";
import type { WorkerInit } from "../worker-protocol.ts";

const addressOf = (peer: string): string => peer.replace(/[[\]]/g, "");

/** The servers outside the lab to which the adapter is now connected. */
export async function otherServersOf(init: WorkerInit): Promise<readonly string[]> {
  const ours = await labAddresses(init);
  return peersOf(process.pid).filter((peer) => !ours.includes(addressOf(peer)));
}

/** The lab does not read the nodes under Sentinel. An adapter that connects to one of them is taken to lock there. */
export const isUnderSentinel = ({ clientOptions }: WorkerInit): boolean =>
  clientOptions?.["sentinels"] !== undefined;

/**
 * @param useLock takes and releases a few locks.
 * @returns the address of a Redis server that the adapter uses, and that is not one of the nodes.
 */
export async function findOtherRedis(
  init: WorkerInit,
  useLock: (round: number) => Promise<void>,
): Promise<string | undefined> {
  const ours = await labAddresses(init);
  const examined = new Set(ours);
  let found: string | undefined;
  for await (const peer of peersUsedFor(useLock)) {
    const address = addressOf(peer);
    if (isUnderSentinel(init) && ours.includes(address)) return undefined;
    if (!examined.has(address) && (await isRedisServer(peer))) found ??= peer;
    if (found !== undefined && !isUnderSentinel(init)) break;
    examined.add(address);
  }
  return found;
}
