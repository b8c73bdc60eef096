/** A correct lock that offers only `withLock`. */
import { Redis } from "ioredis";

const RELEASE = `return redis.call("get", KEYS[1]) == ARGV[1] and redis.call("del", KEYS[1])`;

export function create({ urls: [url = ""] }: { readonly urls: readonly string[] }): object {
  const redis = new Redis(url).on("error", () => undefined);
  return {
    async withLock(name: string, job: () => Promise<unknown>, ttlMs: number): Promise<unknown> {
      const owner = crypto.randomUUID();
      if ((await redis.set(name, owner, "PX", ttlMs, "NX")) === null) return null;
      try {
        return await job();
      } finally {
        await redis.eval(RELEASE, 1, name, owner);
      }
    },
    close: () => redis.disconnect(),
  };
}
