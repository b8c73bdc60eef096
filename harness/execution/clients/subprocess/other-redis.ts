/**
 * Tells an adapter on the wrong Redis server from an adapter on another store. The lab does not see an adapter's
 * traffic, so it sends a PING to each server that the adapter uses.
 */
import { isRedisServer } from "../../infra/resp/is-redis.ts";
import { peersUsedFor } from "../../infra/tcp-peers.ts";
import { addressesOf } from "../module/other-store.ts";
import type { WorkerInit } from "../worker-protocol.ts";

/**
 * @param useLock takes and releases a few locks.
 * @returns the address of a Redis server that the adapter uses, and that is not one of the nodes.
 */
export async function findOtherRedis(
  nodes: WorkerInit["nodes"],
  useLock: (round: number) => Promise<void>,
): Promise<string | undefined> {
  const examined = [...(await addressesOf(nodes))];
  for await (const peer of peersUsedFor(useLock)) {
    const address = peer.replace(/[[\]]/g, "");
    if (examined.includes(address)) continue;
    if (await isRedisServer(peer)) return peer;
    examined.push(address);
  }
  return undefined;
}
