/** A correct lock on one server. The resource decides its TTL, whatever the caller asks for. */
import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import type { CreateLock } from "../../harness/index.ts";

const RELEASE = `return redis.call("get", KEYS[1]) == ARGV[1] and redis.call("del", KEYS[1])`;

export const create: CreateLock<{ key: string; owner: string }> = ({ urls }) => {
  const redis = new Redis(urls[0]!).on("error", () => undefined);
  return {
    async acquire(key) {
      const owner = randomUUID();
      return (await redis.set(key, owner, "PX", key === "short" ? 500 : 5000, "NX")) && { key, owner };
    },
    async release({ key, owner }) {
      await redis.eval(RELEASE, 1, key, owner);
    },
  };
};
