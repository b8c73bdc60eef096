/**
 * A lock on one server that routine events keep from releasing. It never reconnects, loads its script only once, and takes
 * a new replication ID for another server.
 */
import { Redis } from "ioredis";
import type { CreateLock } from "../../harness/index.ts";
import { attempt, DELETE, type Held, take } from "../locks/parts.fixture.ts";

export const create: CreateLock<Held> = async ({ urls }) => {
  const redis = new Redis(urls[0]!, { retryStrategy: null }).on("error", () => undefined);
  const sha = String(await redis.script("LOAD", DELETE));
  const serverId = async () => /master_replid:\w+/.exec(await redis.info("replication"))?.[0];
  const firstId = await serverId();
  return {
    acquire: (key, ttlMs) => take(redis, attempt(key, ttlMs), ttlMs),
    async release({ key, value }) {
      if ((await serverId()) === firstId) await redis.evalsha(sha, 1, key, value);
    },
  };
};
