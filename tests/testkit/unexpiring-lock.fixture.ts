/** A lock whose key has no expiry, so a dead holder blocks it for good. */
import { Redis } from "ioredis";

const RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end";

interface Held {
  readonly name: string;
  readonly id: string;
  readonly untilMs: number;
}

export function create({ urls: [url = ""] }: { readonly urls: readonly string[] }): object {
  const redis = new Redis(url).on("error", () => undefined);
  return {
    async acquire(name: string, ttlMs: number): Promise<Held | null> {
      const held = { name, id: crypto.randomUUID(), untilMs: Date.now() + ttlMs - 20 };
      return (await redis.setnx(name, held.id)) === 1 ? held : null;
    },
    release: ({ name, id }: Held) => redis.eval(RELEASE, 1, name, id),
    validUntilMs: ({ untilMs }: Held) => untilMs,
    close: () => redis.disconnect(),
  };
}
