/** Sets up the `LockNode` contract suite on a dedicated redis-server. */
import { setTimeout as delay } from "node:timers/promises";
import { Redis } from "ioredis";
import { createNodes, type NodeOptions } from "../../../src/index.ts";
import { startRedisServers } from "../../servers/redis-servers.fixture.ts";

export async function openNodeOnServer(options: NodeOptions = {}) {
  const started = await startRedisServers(1);
  const [url = ""] = started.urls;
  const [node] = createNodes([url], options);
  if (node === undefined) throw new Error("no node was made");
  const client = new Redis(url);
  return {
    node,
    pass: (durationMs: number) => delay(durationMs),
    remainingTtlMs: async (resource: string) => {
      const leftMs = await client.pttl(resource);
      return leftMs === -2 ? undefined : leftMs;
    },
    close: async () => {
      client.disconnect();
      await node.close();
      await started.close();
    },
  };
}
