/** Single-server locks whose bug looks like a more common one, so that the nearest cause would be a wrong one. */
import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import type { LockUnderTest, WorkerUnderTest } from "../../harness/execution/clients/lock-under-test.ts";

interface Held {
  readonly key: string;
  readonly value: string;
  readonly until: number;
}
type Lock = LockUnderTest<Held>;
type Variant = (redis: Redis, base: Required<Pick<Lock, "acquire" | "release">>) => Partial<Lock>;

const IF_OWNED = `if redis.call("get", KEYS[1]) ~= ARGV[1] then return 0 end`;
const DELETE = `${IF_OWNED} return redis.call("del", KEYS[1])`;
const EXPIRE = `${IF_OWNED} return redis.call("pexpire", KEYS[1], ARGV[2])`;

const attempt = (key: string, ttlMs: number, value: string = randomUUID()): Held => ({
  key,
  value,
  until: Date.now() + 0.99 * ttlMs - 2,
});
const take = async (redis: Redis, held: Held, ttlMs: number) =>
  (await redis.set(held.key, held.value, "PX", ttlMs, "NX")) ? held : null;
const extendBy = (redis: Redis, script: string): Partial<Lock> => ({
  async extend({ key, value }, ttlMs) {
    const next = attempt(key, ttlMs, value);
    return (await redis.eval(script, 1, key, value, ttlMs)) ? next : null;
  },
});
const WITH_DEADLINE: Partial<Lock> = { validUntilMs: ({ until }) => until };

const VARIANTS = {
  /** It reads the clock first, so a late reply is not to blame. */
  "whole-seconds": (redis) => ({
    async acquire(key, ttlMs) {
      const held = await take(redis, attempt(key, ttlMs), 1000 * Math.max(1, Math.floor(ttlMs / 1000)));
      return held !== null && Date.now() < held.until ? held : null;
    },
    ...WITH_DEADLINE,
  }),
  "late-clock": (redis) => ({
    async acquire(key, ttlMs) {
      const held = await take(redis, attempt(key, ttlMs), ttlMs);
      return held && attempt(key, ttlMs, held.value);
    },
    ...WITH_DEADLINE,
  }),
  "added-deadline": (redis) => ({
    extend: async (held, ttlMs) =>
      (await redis.eval(EXPIRE, 1, held.key, held.value, ttlMs))
        ? { ...held, until: held.until + ttlMs }
        : null,
    ...WITH_DEADLINE,
  }),
  "zero-seconds": (redis) =>
    extendBy(redis, `${IF_OWNED} return redis.call("expire", KEYS[1], math.floor(ARGV[2] / 1000))`),
  "extension-drops-expiry": (redis) =>
    extendBy(
      redis,
      `${IF_OWNED} redis.call("pexpire", KEYS[1], ARGV[2]) return redis.call("set", KEYS[1], ARGV[1])`,
    ),
  "extension-with-nx": (redis) =>
    extendBy(redis, `${IF_OWNED} redis.call("set", KEYS[1], ARGV[1], "NX", "PX", ARGV[2]) return 1`),
  "extension-keeps-expiry": (redis) => ({
    ...extendBy(redis, `${IF_OWNED} return redis.call("set", KEYS[1], ARGV[1], "KEEPTTL")`),
    ...WITH_DEADLINE,
  }),
  "extension-only-reads": (redis) => ({
    extend: async ({ key, value }, ttlMs) =>
      (await redis.get(key)) === value ? attempt(key, ttlMs, value) : null,
    ...WITH_DEADLINE,
  }),
  "extension-of-any-key": (redis) =>
    extendBy(
      redis,
      `if redis.call("exists", KEYS[1]) == 0 then return 0 end return redis.call("pexpire", KEYS[1], ARGV[2])`,
    ),
  /** Each of its two mistakes adds to the time by which the lease outlasts the key. */
  "late-clock-whole-seconds": (redis) => ({
    async acquire(key, ttlMs) {
      const held = await take(redis, attempt(key, ttlMs), 1000 * Math.floor(ttlMs / 1000));
      return held && attempt(key, ttlMs, held.value);
    },
    ...WITH_DEADLINE,
  }),
  "duration-as-time": (redis) => extendBy(redis, EXPIRE.replace("pexpire", "pexpireat")),
  /** After a timeout it sends SET again, and accepts the key of its first attempt with a new deadline. */
  "retry-finds-own-key": (redis) => ({
    async acquire(key, ttlMs) {
      const first = attempt(key, ttlMs);
      const held = await take(redis, first, ttlMs).catch(() => undefined);
      if (held !== undefined) return held;
      await new Promise((resolve) => setTimeout(resolve, 200));
      const second = attempt(key, ttlMs, first.value);
      return (await take(redis, second, ttlMs)) ?? ((await redis.get(key)) === first.value ? second : null);
    },
    ...WITH_DEADLINE,
  }),
  "constant-and-del": (redis) => ({
    acquire: (key, ttlMs) => take(redis, attempt(key, ttlMs, "taken"), ttlMs),
    release: ({ key }) => redis.del(key),
  }),
  "process-owner": (redis) => ({
    acquire: (key, ttlMs) => take(redis, attempt(key, ttlMs, "process-1"), ttlMs),
  }),
  /** It undoes its first attempt in time, so the value that both attempts share is not to blame. */
  "late-clock-after-undo": (redis, base) => ({
    async acquire(key, ttlMs) {
      const held = attempt(key, ttlMs);
      await take(redis, held, ttlMs);
      await base.release(held);
      return (await take(redis, held, ttlMs)) && attempt(key, ttlMs, held.value);
    },
    ...WITH_DEADLINE,
  }),
  "keeps-after-failed-release": (_redis, base) => {
    const kept: Held[] = [];
    return {
      acquire: async (...args) => kept.pop() ?? base.acquire(...args),
      release: (held) => Promise.resolve(base.release(held)).catch(() => kept.push(held)),
    };
  },
  /** It counts re-entries in a hash. HINCRBY creates a hash that has expired. */
  "release-recreates-key": (redis) => ({
    async acquire(key, ttlMs) {
      const held = attempt(key, ttlMs);
      const script = `if redis.call("exists", KEYS[1]) == 1 then return 0 end redis.call("hincrby", KEYS[1], ARGV[1], 1) return redis.call("pexpire", KEYS[1], ARGV[2])`;
      return (await redis.eval(script, 1, key, held.value, ttlMs)) ? held : null;
    },
    release: ({ key, value }) =>
      redis.eval(
        `if redis.call("hincrby", KEYS[1], ARGV[1], -1) == 0 then redis.call("del", KEYS[1]) end`,
        1,
        key,
        value,
      ),
  }),
  /** A loser deletes a key that seems to have no expiry. PTTL is negative for a missing key too. */
  "orphan-repair": (redis, base) => ({
    async acquire(key, ttlMs, options) {
      const held = await base.acquire(key, ttlMs, options);
      if (held === null && (await redis.pttl(key)) < 0) await redis.del(key);
      return held;
    },
  }),
  "impatient-takeover": (redis, base) => ({
    async acquire(key, ttlMs, options) {
      const held = await base.acquire(key, ttlMs, options);
      const leftMs = held === null ? await redis.pttl(key) : 0;
      if (leftMs > 50 && leftMs < ttlMs / 2) await redis.del(key);
      return held;
    },
  }),
  "release-if-exists": (redis) => ({
    release: async ({ key }) => (await redis.exists(key)) && redis.del(key),
  }),
  "release-with-read-value": (redis) => ({
    release: async ({ key }) => redis.eval(DELETE, 1, key, (await redis.get(key)) ?? ""),
  }),
  /** Its extension is right. */
  "goes-on-after-error": (redis) => ({
    async acquire(key, ttlMs) {
      const held = attempt(key, ttlMs);
      return await take(redis, held, ttlMs).catch(() => held);
    },
    ...extendBy(redis, EXPIRE),
  }),
  "script-always-says-yes": (redis) => ({
    async acquire(key, ttlMs) {
      const held = attempt(key, ttlMs);
      const script = `redis.call("set", KEYS[1], ARGV[1], "NX", "PX", ARGV[2]) return 1`;
      return (await redis.eval(script, 1, key, held.value, ttlMs)) ? held : null;
    },
  }),
  "local-reentry": (_redis, base) => {
    let [current, depth]: [Held | null, number] = [null, 0];
    return {
      async acquire(key, ttlMs, options) {
        const held =
          current !== null && Date.now() < current.until ? current : await base.acquire(key, ttlMs, options);
        if (held !== null) [current, depth] = [held, held === current ? depth + 1 : 1];
        return held;
      },
      async release(held) {
        if (held === current && --depth > 0) return true;
        if (held === current) current = null;
        return await base.release(held);
      },
    };
  },
} satisfies Record<string, Variant>;

export type MisleadingLock = keyof typeof VARIANTS;
export const MISLEADING_LOCKS = Object.keys(VARIANTS) as MisleadingLock[];

export function misleadingLock(name: MisleadingLock, { urls, nodeTimeoutMs }: WorkerUnderTest): Lock {
  const options = ["goes-on-after-error", "retry-finds-own-key", "keeps-after-failed-release"].includes(name)
    ? { commandTimeout: nodeTimeoutMs }
    : {};
  const redis = new Redis(urls[0]!, options).on("error", () => undefined);
  const base: Lock = {
    acquire: (key, ttlMs) => take(redis, attempt(key, ttlMs), ttlMs),
    release: ({ key, value }) => redis.eval(DELETE, 1, key, value),
  };
  return { ...base, ...VARIANTS[name](redis, base) };
}
