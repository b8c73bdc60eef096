/** Like redlock 5, this lock retries by itself, and counts its deadline from its first attempt. */
import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import type { CreateLock } from "../../harness/index.ts";

const RELEASE = `return redis.call("get", KEYS[1]) == ARGV[1] and redis.call("del", KEYS[1])`;
const ATTEMPTS_MAX = 100;

export const create: CreateLock<{ key: string; owner: string; untilMs: number }> = ({ urls }) => {
  const redis = new Redis(urls[0]!).on("error", () => undefined);
  return {
    async acquire(key, ttlMs) {
      const held = { key, owner: randomUUID(), untilMs: Date.now() + 0.99 * ttlMs - 2 };
      for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        if (await redis.set(key, held.owner, "PX", ttlMs, "NX")) return held;
        await new Promise((resolve) => setTimeout(resolve, 150));
      }
      return null;
    },
    async release({ key, owner }) {
      await redis.eval(RELEASE, 1, key, owner);
    },
    validUntilMs: ({ untilMs }) => untilMs,
  };
};
