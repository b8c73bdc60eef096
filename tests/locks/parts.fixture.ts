/** The parts of the test locks. `single()` is the textbook lock on one server, and each test lock changes what it must. */
import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import type { LockUnderTest, WorkerUnderTest } from "../../harness/execution/clients/lock-under-test.ts";

export interface Held {
  key: string;
  value: string;
  until: number;
  token?: number;
  timer?: NodeJS.Timeout;
  lost?: AbortController;
}
export type Lock = LockUnderTest<Held>;

/** What a lock module exports as `create`. */
export type Create = (worker: WorkerUnderTest) => unknown;

/** Returns the members that differ from `base`. `redis` is the first of `all` nodes. */
export type Change = (redis: Redis, base: Lock, all: readonly Redis[]) => Partial<Lock>;

export const IF_OWNED = `if redis.call("get", KEYS[1]) ~= ARGV[1] then return 0 end`;
export const DELETE = `${IF_OWNED} return redis.call("del", KEYS[1])`;
export const EXPIRE = `${IF_OWNED} return redis.call("pexpire", KEYS[1], ARGV[2])`;
export const SET = `return redis.call("set", KEYS[1], ARGV[1], "PX", ARGV[2], "NX")`;
export const NOW = `local t = redis.call("time") local now = t[1] * 1000 + math.floor(t[2] / 1000)`;

export const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

export const attempt = (key: string, ttlMs: number, value: string = randomUUID()): Held => ({
  key,
  value,
  until: Date.now() + 0.99 * ttlMs - 2,
});

export const take = async (redis: Redis, held: Held, ttlMs: number) =>
  (await redis.set(held.key, held.value, "PX", ttlMs, "NX")) ? held : null;

interface Connecting {
  readonly onAllNodes?: true;
  readonly timesOut?: true;
  readonly db?: number;
}

/** Applies the changes in their order, to a lock that has only `acquire` and `release`. */
export const connected =
  ({ onAllNodes, timesOut, db = 0 }: Connecting, ...changes: readonly Change[]): Create =>
  ({ urls, nodeTimeoutMs }) => {
    const options = { db, ...(timesOut && { commandTimeout: nodeTimeoutMs }) };
    const all = urls
      .slice(0, onAllNodes ? undefined : 1)
      .map((url) => new Redis(url, options).on("error", () => undefined));
    const redis = all[0]!;
    let lock: Lock = {
      acquire: (key, ttlMs) => take(redis, attempt(key, ttlMs), ttlMs),
      release: ({ key, value }) => redis.eval(DELETE, 1, key, value),
    };
    for (const change of changes) lock = { ...lock, ...change(redis, lock, all) };
    return lock;
  };

export const single = (...changes: readonly Change[]): Create => connected({}, ...changes);

export const plainDel: Change = (redis) => ({ release: ({ key }) => redis.del(key) });

/** Each script gets the key, the owner value and the TTL. */
export const acquireBy =
  (script: string, owner: () => string = randomUUID): Change =>
  (redis) => ({
    async acquire(key, ttlMs) {
      const held = attempt(key, ttlMs, owner());
      return (await redis.eval(script, 1, key, held.value, ttlMs)) ? held : null;
    },
  });

export const extendBy =
  (script: string): Change =>
  (redis) => ({
    async extend({ key, value }, ttlMs) {
      const next = attempt(key, ttlMs, value);
      return (await redis.eval(script, 1, key, value, ttlMs)) ? next : null;
    },
  });

export const releaseBy =
  (script: string): Change =>
  (redis) => ({ release: ({ key, value }) => redis.eval(script, 1, key, value) });

/** Each simulated process has its own. */
const processId = randomUUID();
export const ofProcess = (): string => processId;

export const withOwner =
  (owner: () => string): Change =>
  (redis) => ({ acquire: (key, ttlMs) => take(redis, attempt(key, ttlMs, owner()), ttlMs) });

export const withKey =
  (keyOf: (resource: string) => string): Change =>
  (_redis, base) => ({ acquire: (resource, ...rest) => base.acquire(keyOf(resource), ...rest) });

/** The key gets another expiry, but the lease keeps the requested TTL. */
export const withExpiry =
  (expiryOf: (ttlMs: number, resource: string) => number): Change =>
  (_redis, base) => ({
    async acquire(key, ttlMs, options) {
      const { until } = attempt(key, ttlMs);
      const held = await base.acquire(key, expiryOf(ttlMs, key), options);
      return held && Object.assign(held, { until });
    },
  });

/** Like some libraries, it sends the release again while the key is not there. */
export const retriesRelease =
  (triesMax: number): Change =>
  (_redis, base) => ({
    async release(held) {
      for (let tries = 1; (await base.release(held)) === 0 && tries < triesMax; tries++) await sleep(250);
    },
  });

export const reportsDeadline: Change = () => ({ validUntilMs: ({ until }) => until });

/** The lease starts when the reply arrives. */
export const lateClock: Change = (_redis, base) => ({
  async acquire(key, ttlMs, options) {
    const held = await base.acquire(key, ttlMs, options);
    return held && attempt(key, ttlMs, held.value);
  },
  validUntilMs: ({ until }) => until,
});

/** Refuses a grant that comes after its deadline. */
export const checksDeadline: Change = (_redis, base) => ({
  async acquire(...request) {
    const held = await base.acquire(...request);
    return held !== null && Date.now() < held.until ? held : null;
  },
  validUntilMs: ({ until }) => until,
});

type Beat = (redis: Redis, held: Held, ttlMs: number) => Promise<unknown>;

export const renew: Beat = (redis, { key, value }, ttlMs) => redis.eval(EXPIRE, 1, key, value, ttlMs);

/** Calls `beat` until the release. By default, it renews after each third of the TTL, and ignores errors. */
export const heartbeat =
  (
    beat: Beat = (...args) => renew(...args).catch(() => 0),
    shareOf: (key: string) => number = () => 1 / 3,
  ): Change =>
  (redis, base) => ({
    async acquire(key, ttlMs, options) {
      const held = await base.acquire(key, ttlMs, options);
      if (held === null) return null;
      held.lost = new AbortController();
      held.timer = setInterval(() => void beat(redis, held, ttlMs), shareOf(key) * ttlMs);
      return held;
    },
    release(held) {
      clearInterval(held.timer);
      delete held.timer;
      return base.release(held);
    },
  });

export const reportsLoss: Change = () => ({ signal: ({ lost }) => lost!.signal });

export const onQuorum: Change = (_redis, _base, all) => {
  const release = ({ key, value }: Held) =>
    Promise.allSettled(all.map((node) => node.eval(DELETE, 1, key, value)));
  return {
    release,
    async acquire(key, ttlMs) {
      const held = attempt(key, ttlMs);
      const votes = await Promise.all(all.map((node) => take(node, held, ttlMs).catch(() => null)));
      return votes.filter(Boolean).length > all.length / 2 ? held : await release(held).then(() => null);
    },
  };
};

/** Like `checksDeadline`, but it undoes the late grant, and does not tell the lab its deadline. */
export const undoesLateGrant: Change = (_redis, base) => ({
  async acquire(...request) {
    const held = await base.acquire(...request);
    if (held === null || Date.now() < held.until) return held;
    await base.release(held);
    return null;
  },
});

// Locks whose key is no plain string.

export const inHash = acquireBy(
  `if redis.call("hsetnx", KEYS[1], "owner", ARGV[1]) == 0 then return 0 end return redis.call("pexpire", KEYS[1], ARGV[2])`,
);
export const releasesHash = releaseBy(
  `if redis.call("hget", KEYS[1], "owner") == ARGV[1] then redis.call("del", KEYS[1]) end`,
);

export const PERMIT = `${NOW} redis.call("zremrangebyscore", KEYS[1], "-inf", now)
  if redis.call("zcard", KEYS[1]) > 0 then return 0 end return redis.call("zadd", KEYS[1], now + ARGV[2], ARGV[1])`;
export const returnsPermit: Change = (redis) => ({ release: ({ key, value }) => redis.zrem(key, value) });

/** Each holder has a key of its own. */
export const ownKeys =
  (isAtomic: boolean): Change =>
  (redis) => ({
    async acquire(resource, ttlMs) {
      const held = attempt(`${resource}/${randomUUID()}`, ttlMs);
      if (!isAtomic && (await redis.keys(`${resource}/*`)).length > 0) return null;
      const script = isAtomic ? `if #redis.call("keys", ARGV[3]) > 0 then return 0 end ${SET}` : SET;
      return (await redis.eval(script, 1, held.key, 1, ttlMs, `${resource}/*`)) ? held : null;
    },
  });

/** Rewrites its value during the lease, to a word that all its leases share. */
export const rewritesValue: Change = (redis, base) => ({
  async acquire(...request) {
    const held = await base.acquire(...request);
    if (held !== null) setTimeout(() => void redis.set(held.key, "busy", "KEEPTTL", "XX"), 100);
    return held;
  },
});
