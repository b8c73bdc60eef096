/** Single-server locks whose keys, lease or commands differ from the textbook's. Those named `bug-` are broken. */
import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import type { LockUnderTest, WorkerUnderTest } from "../../harness/execution/clients/lock-under-test.ts";

interface Held {
  key: string;
  owner: string;
  until: number;
  stop?: () => void;
}
type Lock = LockUnderTest<Held>;
type Variant = (redis: Redis) => Lock;

const IF_OWNED = `if redis.call("get", KEYS[1]) ~= ARGV[1] then return 0 end`;
const DELETE = `${IF_OWNED} return redis.call("del", KEYS[1])`;
const RENEW = `${IF_OWNED} return redis.call("pexpire", KEYS[1], ARGV[2])`;
const SET = `return redis.call("set", KEYS[1], ARGV[1], "PX", ARGV[2], "NX")`;
const NOW = `local time = redis.call("time") local now = time[1] * 1000 + math.floor(time[2] / 1000)`;
const PERMIT = `${NOW} redis.call("zremrangebyscore", KEYS[1], "-inf", now)
  if redis.call("zcard", KEYS[1]) > 0 then return 0 end return redis.call("zadd", KEYS[1], now + ARGV[2], ARGV[1])`;
const RETURN_PERMIT = `return redis.call("zrem", KEYS[1], ARGV[1])`;
const BARE_DELETE = `return redis.call("del", KEYS[1])`;

interface Parts {
  take?: string;
  free?: string;
  key?: (resource: string) => string;
  ttl?: (ttlMs: number) => number;
  owner?: () => string;
}

const scripted =
  ({ take = SET, free = DELETE, key = String, ttl = Number, owner = randomUUID }: Parts): Variant =>
  (redis) => ({
    async acquire(resource, ttlMs) {
      const held = { key: key(resource), owner: owner(), until: Date.now() + 0.99 * ttlMs - 2 };
      return (await redis.eval(take, 1, held.key, held.owner, ttl(ttlMs))) ? held : null;
    },
    release: (held) => redis.eval(free, 1, held.key, held.owner),
  });

/** Claims one TTL from the start of its acquire. */
const withDeadline =
  (variant: Variant, more: Partial<Lock> = {}): Variant =>
  (redis) => {
    const lock = variant(redis);
    return {
      ...lock,
      ...more,
      acquire: async (...request) => {
        const held = await lock.acquire(...request);
        return held !== null && Date.now() < held.until ? held : null;
      },
      validUntilMs: ({ until }) => until,
    };
  };

/** Has a lease of 9 s, which it renews. */
const renewing: Variant = (redis) => {
  const lock = scripted({ ttl: () => 9_000 })(redis);
  return {
    async acquire(...request) {
      const held = await lock.acquire(...request);
      if (held === null) return null;
      const timer = setInterval(
        () => void redis.eval(RENEW, 1, held.key, held.owner, 9_000).catch(() => 0),
        3_000,
      );
      return { ...held, stop: () => clearInterval(timer) };
    },
    release: (held) => (held.stop?.(), lock.release(held)),
  };
};

/** Each holder has a key of its own. */
const ownKeys =
  (isAtomic: boolean): Variant =>
  (redis) => ({
    async acquire(resource, ttlMs) {
      const held = { key: `${resource}/${randomUUID()}`, owner: "1", until: 0 };
      const ifFree = `if #redis.call("keys", ARGV[3]) > 0 then return 0 end`;
      if (!isAtomic && (await redis.keys(`${resource}/*`)).length > 0) return null;
      return (await redis.eval(`${isAtomic ? ifFree : ""} ${SET}`, 1, held.key, 1, ttlMs, `${resource}/*`))
        ? held
        : null;
    },
    release: ({ key }) => redis.del(key),
  });

/** Rewrites its value during the lease, to one that the lab cannot relate to the owner. */
const rewriting =
  (take: string): Variant =>
  (redis) => ({
    async acquire(...request) {
      const held = await scripted({ take })(redis).acquire(...request);
      if (held !== null) setTimeout(() => void redis.set(held.key, "busy", "KEEPTTL", "XX"), 100);
      return held;
    },
    release: ({ key }) => redis.del(key),
  });

const encoded = (resource: string) => Buffer.from(resource).toString("base64");
const REENTER = `if redis.call("exists", KEYS[1]) == 0 then redis.call("hset", KEYS[1], ARGV[1], 1) return redis.call("pexpire", KEYS[1], ARGV[2]) end
  if redis.call("hexists", KEYS[1], ARGV[1]) == 0 then return 0 end return redis.call("hincrby", KEYS[1], ARGV[1], 1)`;
const LEAVE = `if redis.call("hexists", KEYS[1], ARGV[1]) == 1 and redis.call("hincrby", KEYS[1], ARGV[1], -1) == 0 then redis.call("del", KEYS[1]) end`;
const processId = randomUUID();

const VARIANTS = {
  "database-3": scripted({}),
  "bug-database-3": scripted({ free: BARE_DELETE }),
  "one-key": scripted({ key: () => "leader" }),
  "bug-one-key": scripted({ key: () => "leader", free: BARE_DELETE }),
  "encoded-key": scripted({ key: encoded }),
  "bug-encoded-key": scripted({ key: encoded, free: BARE_DELETE }),
  "own-keys": ownKeys(true),
  "bug-own-keys": ownKeys(false),
  "second-key": scripted({
    key: (resource) => `lock:${resource}`,
    take: `if not redis.call("set", KEYS[1], ARGV[1], "PX", ARGV[2], "NX") then return 0 end
      return redis.call("set", "by:" .. string.sub(KEYS[1], 6), ARGV[1], "PX", ARGV[2])`,
    free: `redis.call("del", "by:" .. string.sub(KEYS[1], 6)) ${DELETE}`,
  }),
  semaphore: scripted({ take: PERMIT, free: RETURN_PERMIT }),
  "fixed-semaphore": scripted({ take: PERMIT, free: RETURN_PERMIT, ttl: () => 20_000 }),
  "bug-semaphore-age": scripted({
    take: PERMIT.replace('"-inf", now', '"-inf", now - ARGV[2]').replace("now + ARGV[2]", "now"),
    free: RETURN_PERMIT,
  }),
  "bug-semaphore-release": scripted({ take: PERMIT, free: BARE_DELETE }),
  "bug-semaphore-count": (redis) => ({
    async acquire(key, ttlMs) {
      const held = { key, owner: randomUUID(), until: 0 };
      if ((await redis.zcount(key, Date.now(), "+inf")) > 0) return null;
      await redis.zadd(key, Date.now() + ttlMs, held.owner);
      return held;
    },
    release: ({ key, owner }) => redis.zrem(key, owner),
  }),
  "bug-endless-set": scripted({
    take: `if redis.call("scard", KEYS[1]) > 0 then return 0 end return redis.call("sadd", KEYS[1], ARGV[1])`,
    free: `return redis.call("srem", KEYS[1], ARGV[1])`,
  }),
  "fixed-ttl": scripted({ ttl: () => 30_000 }),
  "short-fixed-ttl": scripted({ ttl: () => 400 }),
  "one-hour": scripted({ ttl: () => 3_600_000 }),
  "minimum-ttl": scripted({ ttl: (ttlMs) => Math.max(ttlMs, 4_000) }),
  "ttl-margin": scripted({ ttl: (ttlMs) => ttlMs + 10_000 }),
  "fixed-renewing": renewing,
  "bug-fixed-ttl": scripted({ ttl: () => 30_000, free: BARE_DELETE }),
  "bug-claims-ttl": withDeadline(scripted({ ttl: () => 400 })),
  "server-time": scripted({
    take: `${NOW} if tonumber(redis.call("hget", KEYS[1], "until") or 0) >= now then return 0 end
      redis.call("hset", KEYS[1], "owner", ARGV[1], "until", string.format("%d", now + ARGV[2]))
      return redis.call("pexpire", KEYS[1], 2 * ARGV[2])`,
    free: `if redis.call("hget", KEYS[1], "owner") == ARGV[1] then redis.call("del", KEYS[1]) end`,
  }),
  "release-note": scripted({
    take: `if (redis.call("get", KEYS[1]) or "free") ~= "free" then return 0 end
      return redis.call("set", KEYS[1], ARGV[1], "PX", ARGV[2])`,
    free: `${IF_OWNED} return redis.call("set", KEYS[1], "free", "PX", 60000)`,
  }),
  rewriting: rewriting(SET),
  "bug-rewriting": rewriting(
    `if redis.call("get", KEYS[1]) == "busy" then redis.call("del", KEYS[1]) end ${SET}`,
  ),
  "bug-reentry": withDeadline(scripted({ take: REENTER, free: LEAVE, owner: () => processId }), {
    reentrant: true,
  }),
} satisfies Record<string, Variant>;

export type UnusualLock = keyof typeof VARIANTS;

export function unusualLock(name: UnusualLock, { urls: [url = ""] }: WorkerUnderTest): Lock {
  return VARIANTS[name](
    new Redis(url, { db: name.endsWith("database-3") ? 3 : 0 }).on("error", () => undefined),
  );
}
