/**
 * Tells an adapter that may lock on the wrong Redis server from one on another store. The lab does not see an adapter's
 * traffic. So a server that the user has allowed may be a Redis, unless a variable's URL names another protocol for it.
 *
 * A script that calls `redis-cli` opens a connection for each command, so the lab must catch one while it is open. On Linux,
 * it takes and releases locks for up to about 5 s, and pauses the adapter briefly to list its connections.
 */
import { ANY_SERVER } from "../../infra/guard/guard-support.ts";
import { ServerSet } from "../../infra/server-set.ts";
import { peersUsedFor } from "../../infra/tcp-peers.ts";
import { serversOfOtherProtocols } from "../../infra/variable-servers.ts";
import { nodeAddresses, permittedServers, type WorkerInit } from "../worker-protocol.ts";

/** The lab does not read the nodes under Sentinel. An adapter that connects to one of them is taken to lock there. */
export const isUnderSentinel = ({ clientOptions }: WorkerInit): boolean =>
  clientOptions?.["sentinels"] !== undefined;

/**
 * @param useLock takes and releases a few locks.
 * @returns the address of a server that the adapter uses beside the nodes, and that may be a Redis.
 */
export async function findOtherServer(
  init: WorkerInit,
  useLock: (round: number) => Promise<void>,
): Promise<string | undefined> {
  const nodes = await new ServerSet(nodeAddresses(init)).resolved();
  const [permitted, stores] = [permittedServers(init), serversOfOtherProtocols(process.env)];
  const mayBeRedis = async (peer: string): Promise<boolean> =>
    (permitted.has(ANY_SERVER) || (await permitted.leadsTo(peer))) && !(await stores.leadsTo(peer));
  const examined = new Set<string>();
  let found: string | undefined;
  for await (const peer of peersUsedFor(useLock)) {
    if (nodes.has(peer) && isUnderSentinel(init)) return undefined;
    if (nodes.has(peer) || examined.has(peer)) continue;
    examined.add(peer);
    if (await mayBeRedis(peer)) found ??= peer;
    if (found !== undefined && !isUnderSentinel(init)) break;
  }
  return found;
}
