/** Locks that send the commands of common libraries, where those differ from our own. */
import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";

export const SHAPES = ["held-check", "forcing", "passed-on", "id-per-server"] as const;
export type Shape = (typeof SHAPES)[number];

interface Held {
  readonly key: string;
  readonly id: string;
}

interface Lock {
  readonly take: (held: Held, ttlMs: number) => Promise<boolean>;
  readonly free: (held: Held) => Promise<unknown>;
}

const TAKE_HASH =
  "return redis.call('exists', KEYS[1]) == 0 and redis.call('hincrby', KEYS[1], ARGV[1], 1) and redis.call('pexpire', KEYS[1], ARGV[2])";
const FREE_HASH = "return redis.call('hexists', KEYS[1], ARGV[1]) == 1 and redis.call('del', KEYS[1])";
const FREE = "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1])";
const PATIENCE_MS = 500;

const setNx = async (redis: Redis, { key, id }: Held, ttlMs: number): Promise<boolean> =>
  (await redis.set(key, id, "PX", ttlMs, "NX")) === "OK";

/** Redisson's usual form: one id for each thread, and `if (lock.isHeldByCurrentThread()) lock.unlock()`. */
function heldCheck(redis: Redis): Lock {
  const thread = `${randomUUID()}:1`;
  return {
    take: async ({ key }, ttlMs) => Boolean(await redis.eval(TAKE_HASH, 1, key, thread, ttlMs)),
    free: async ({ key }) => (await redis.hexists(key, thread)) && redis.eval(FREE_HASH, 1, key, thread),
  };
}

/** A caller that has been refused for a while removes the key, as with Laravel's `forceRelease`. */
function forcing(redis: Redis): Lock {
  let refusedSinceMs = Infinity;
  return {
    async take(held, ttlMs) {
      if (Date.now() - refusedSinceMs > PATIENCE_MS) await redis.del(held.key);
      const isTaken = await setNx(redis, held, ttlMs);
      refusedSinceMs = isTaken ? Infinity : Math.min(refusedSinceMs, Date.now());
      return isTaken;
    },
    free: ({ key, id }) => redis.eval(FREE, 1, key, id),
  };
}

/** The commands of celery-once. The recorder shows each DEL as coming from another host. */
const passedOn = (redis: Redis): Lock => ({
  take: (held, ttlMs) => setNx(redis, held, ttlMs),
  free: ({ key }) => redis.del(key),
});

/** Redisson's Redlock asks one server after another, each under another id. It undoes an attempt that took too long. */
function idPerServer(servers: readonly Redis[]): Lock {
  const free = ({ key, id }: Held) =>
    Promise.allSettled(servers.map((redis, index) => redis.eval(FREE, 1, key, `${index}-${id}`)));
  return {
    async take(held, ttlMs) {
      const untilMs = Date.now() + 0.98 * ttlMs;
      let count = 0;
      for (const [index, redis] of servers.entries())
        count += Number(await setNx(redis, { ...held, id: `${index}-${held.id}` }, ttlMs).catch(() => false));
      const isTaken = 2 * count > servers.length && Date.now() < untilMs;
      if (!isTaken) await free(held);
      return isTaken;
    },
    free,
  };
}

export function openShape(shape: Shape, urls: readonly string[]) {
  const servers = urls.map((url) => new Redis(url).on("error", () => undefined));
  const single = { "held-check": heldCheck, forcing, "passed-on": passedOn };
  const { take, free } = shape === "id-per-server" ? idPerServer(servers) : single[shape](servers[0]!);
  return {
    async acquire(key: string, ttlMs: number) {
      const held = { key, id: randomUUID() };
      return (await take(held, ttlMs)) ? held : null;
    },
    release: free,
    close: () => servers.forEach((redis) => redis.disconnect()),
  };
}
