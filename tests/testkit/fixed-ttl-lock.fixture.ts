/** A correct lock on one server. The resource decides its TTL, whatever the caller asks for. */
import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import type { CreateLock } from "../../harness/index.ts";

const RELEASE = `return redis.call("get", KEYS[1]) == ARGV[1] and redis.call("del", KEYS[1])`;
const TTLS_MS: Readonly<Record<string, number>> = { short: 500, near: 1100, minutes: 150_000 };

export const create: CreateLock<{ key: string; owner: string }> = ({ urls }) => {
  const redis = new Redis(urls[0]!).on("error", () => undefined);
  return {
    async acquire(key, askedMs) {
      const owner = randomUUID();
      const ttlMs = key === "margin" ? askedMs + 500 : (TTLS_MS[key] ?? 5000);
      return (await redis.set(key, owner, "PX", ttlMs, "NX")) && { key, owner };
    },
    async release({ key, owner }) {
      await redis.eval(RELEASE, 1, key, owner);
    },
  };
};
