/**
 * A lock on one server that routine events keep from releasing. It never reconnects, loads its script only once, and takes
 * a new replication ID for another server.
 */
import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import type { CreateLock } from "../../harness/index.ts";

const RELEASE = `return redis.call("get", KEYS[1]) == ARGV[1] and redis.call("del", KEYS[1])`;

export const create: CreateLock<{ key: string; owner: string }> = async ({ urls }) => {
  const redis = new Redis(urls[0]!, { retryStrategy: null }).on("error", () => undefined);
  const sha = String(await redis.script("LOAD", RELEASE));
  const serverId = async () => /master_replid:\w+/.exec(await redis.info("replication"))?.[0];
  const firstId = await serverId();
  return {
    async acquire(key, ttlMs) {
      const owner = randomUUID();
      return (await redis.set(key, owner, "PX", ttlMs, "NX")) && { key, owner };
    },
    async release({ key, owner }) {
      if ((await serverId()) === firstId) await redis.evalsha(sha, 1, key, owner);
    },
  };
};
