/** Small locks that have only `acquire` and `release` unless a variant adds more. Each changes one thing. */
import { createHash, randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import type { LockUnderTest, WorkerUnderTest } from "../../harness/execution/clients/lock-under-test.ts";

interface Held {
  key: string;
  value: string;
  until: number;
  token?: number;
  timer?: NodeJS.Timeout;
  lost?: AbortController;
}
type Lock = LockUnderTest<Held>;
type Variant = (redis: Redis, base: Lock, all: readonly Redis[]) => Partial<Lock>;

const IF_OWNED = `if redis.call("get", KEYS[1]) ~= ARGV[1] then return 0 end`;
const DELETE = `${IF_OWNED} return redis.call("del", KEYS[1])`;
const EXPIRE = `${IF_OWNED} return redis.call("pexpire", KEYS[1], ARGV[2])`;
const SET_OR_RENEW = `local v = redis.call("get", KEYS[1]) if v and v ~= ARGV[1] then return 0 end redis.call("set", KEYS[1], ARGV[1], "PX", ARGV[2]) return 1`;
const SET_HASH = `if redis.call("hsetnx", KEYS[1], "owner", ARGV[1]) == 0 then return 0 end return redis.call("pexpire", KEYS[1], ARGV[2])`;
const NOW = `local t = redis.call("time") local now = t[1] * 1000 + math.floor(t[2] / 1000)`;
const IF_JSON = `local v = redis.call("get", KEYS[1]) if not v or cjson.decode(v).id ~= ARGV[1] then return 0 end`;

const attempt = (key: string, ttlMs: number, value: string = randomUUID()): Held => ({
  key,
  value,
  until: Date.now() + 0.99 * ttlMs - 2,
});
const take = async (redis: Redis, held: Held, ttlMs: number) =>
  (await redis.set(held.key, held.value, "PX", ttlMs, "NX")) ? held : null;
const acquireBy =
  (redis: Redis, script: string, value?: string): Lock["acquire"] =>
  async (key, ttlMs) => {
    const held = attempt(key, ttlMs, value);
    return (await redis.eval(script, 1, key, held.value, ttlMs)) ? held : null;
  };
const extendBy = (redis: Redis, script: string): Partial<Lock> => ({
  extend: async (held, ttlMs) => ((await redis.eval(script, 1, held.key, held.value, ttlMs)) ? held : null),
});

/** Renews in the background until the release. */
function renewing(redis: Redis, base: Lock): Lock {
  return {
    async acquire(key, ttlMs, options) {
      const held = await base.acquire(key, ttlMs, options);
      if (held === null) return null;
      const renew = () => redis.eval(EXPIRE, 1, key, held.value, ttlMs).catch(() => 0);
      return Object.assign(held, { timer: setInterval(() => void renew(), ttlMs / 3) });
    },
    release: (held) => (clearInterval(held.timer), base.release(held)),
  };
}

/** Adds a signal that aborts one TTL after the last confirmed renewal was sent. */
const watchdog: Variant = (redis, base) => ({
  async acquire(key, ttlMs, options) {
    const held = await base.acquire(key, ttlMs, options);
    if (held === null) return null;
    const lost = (held.lost = new AbortController());
    const check = () => (Date.now() + 10 >= held.until ? lost.abort() : undefined);
    let renewedMs = Date.now();
    const renew = async () => {
      renewedMs = Date.now();
      const { until } = attempt(key, ttlMs);
      if (await redis.eval(EXPIRE, 1, key, held.value, ttlMs).catch(() => 0)) held.until = until;
    };
    held.timer = setInterval(() => void (check(), Date.now() - renewedMs > ttlMs / 3 && renew()), 5);
    check();
    return held;
  },
  release: (held) => (clearInterval(held.timer), base.release(held)),
  signal: (held) => held.lost!.signal,
});

const onQuorum =
  (checksTime: boolean): Variant =>
  (_redis, _base, all) => {
    const release = ({ key, value }: Held) =>
      Promise.allSettled(all.map((node) => node.eval(DELETE, 1, key, value)));
    return {
      release,
      async acquire(key, ttlMs) {
        const held = attempt(key, ttlMs);
        const votes = await Promise.all(all.map((node) => take(node, held, ttlMs).catch(() => null)));
        const isValid = !checksTime || Date.now() < held.until;
        return votes.filter(Boolean).length > all.length / 2 && isValid
          ? held
          : await release(held).then(() => null);
      },
    };
  };

/** Like many home-made locks, it waits for every node and reads the wall clock. */
const patientQuorum =
  (tokenRounds: number): Variant =>
  (redis, base, all) => {
    const lock = { ...base, ...onQuorum(false)(redis, base, all) };
    const onAll = (send: (node: Redis) => Promise<unknown>) =>
      Promise.all(all.map((node) => send(node).catch(() => null)));
    return {
      ...lock,
      async acquire(...args) {
        const held = await lock.acquire(...args);
        for (let round = 0; round < tokenRounds; round++) await onAll((node) => node.incr("counter"));
        return held === null || Date.now() < held.until ? held : await lock.release(held).then(() => null);
      },
      async extend(held, ttlMs) {
        const { until } = attempt(held.key, ttlMs);
        const votes = await onAll((node) => node.eval(EXPIRE, 1, held.key, held.value, ttlMs));
        const isValid = votes.filter(Boolean).length > all.length / 2 && Date.now() < held.until;
        return isValid ? { ...held, until } : null;
      },
    };
  };

const VARIANTS = {
  plain: () => ({}),
  quorum: onQuorum(true),
  "patient-quorum": patientQuorum(0),
  "three-round-patient-quorum": patientQuorum(2),
  "counted-owner": (redis) => ({
    acquire: async (key, ttlMs) =>
      take(redis, attempt(key, ttlMs, String(await redis.incr("owners"))), ttlMs),
  }),
  "absolute-expiry": (redis) => ({
    async acquire(key, ttlMs) {
      const held = attempt(key, ttlMs);
      return (await redis.set(key, held.value, "PXAT", Date.now() + ttlMs, "NX")) ? held : null;
    },
  }),
  watchdog,
  "silent-renewal": renewing,
  /** Renews in two rounds, and reports a loss only when the server answers that the key is gone. */
  "trusting-watchdog": (redis, base): Partial<Lock> => ({
    async acquire(key, ttlMs, options) {
      const held = await base.acquire(key, ttlMs, options);
      if (held === null) return null;
      const lost = (held.lost = new AbortController());
      const renew = async () =>
        ((await redis.get(key)) && (await redis.eval(EXPIRE, 1, key, held.value, ttlMs))) || lost.abort();
      return Object.assign(held, { timer: setInterval(() => void renew(), ttlMs / 2) });
    },
    release: (held) => (clearInterval(held.timer), base.release(held)),
    signal: (held) => held.lost!.signal,
  }),
  "hashed-key": (_redis, base) => ({
    acquire: (key, ...rest) => base.acquire(`lock:${createHash("sha1").update(key).digest("hex")}`, ...rest),
  }),
  "hash-owner": (redis) => ({
    acquire: acquireBy(redis, SET_HASH),
    release: ({ key, value }) =>
      redis.eval(
        `if redis.call("hget", KEYS[1], "owner") == ARGV[1] then redis.call("del", KEYS[1]) end`,
        1,
        key,
        value,
      ),
  }),
  "json-owner": (redis) => {
    const set = `redis.call("set", KEYS[1], cjson.encode({ id = ARGV[1], at = tonumber(redis.call("time")[2]) }), "PX", ARGV[2]) return 1`;
    return {
      acquire: acquireBy(redis, `if redis.call("exists", KEYS[1]) == 1 then return 0 end ${set}`),
      ...extendBy(redis, `${IF_JSON} ${set}`),
      release: ({ key, value }) => redis.eval(`${IF_JSON} return redis.call("del", KEYS[1])`, 1, key, value),
    };
  },
  "dated-owner": (redis) => {
    const ifOwned = `if string.sub(redis.call("get", KEYS[1]) or "", 1, 36) ~= ARGV[1] then return 0 end`;
    const set = `redis.call("set", KEYS[1], ARGV[1] .. ":" .. redis.call("time")[2], "PX", ARGV[2]) return 1`;
    return {
      acquire: acquireBy(redis, `if redis.call("exists", KEYS[1]) == 1 then return 0 end ${set}`),
      ...extendBy(redis, `${ifOwned} ${set}`),
      release: ({ key, value }) => redis.eval(`${ifOwned} return redis.call("del", KEYS[1])`, 1, key, value),
    };
  },
  "rotating-owner": (redis) => ({
    async extend(held, ttlMs) {
      const next = attempt(held.key, ttlMs);
      const swap = `${IF_OWNED} return redis.call("set", KEYS[1], ARGV[2], "PX", ARGV[3])`;
      return (await redis.eval(swap, 1, held.key, held.value, next.value, ttlMs)) ? next : null;
    },
  }),
  "numbered-overwrite": (redis) => ({
    acquire: acquireBy(
      redis,
      `return redis.call("set", KEYS[1], ARGV[1], "PX", ARGV[2])`,
      `pid:${process.pid}`,
    ),
    reentrant: true,
  }),
  "seconds-as-ms": (redis) => ({
    acquire: (key, ttlMs) => take(redis, attempt(key, ttlMs), Math.ceil(ttlMs / 1000)),
  }),
  "constant-value": (redis) => ({ acquire: (key, ttlMs) => take(redis, attempt(key, ttlMs, "1"), ttlMs) }),
  "rounded-up": (redis) => ({
    acquire: (key, ttlMs) => take(redis, attempt(key, ttlMs), 1000 * Math.ceil(ttlMs / 1000 + 1)),
  }),
  "rounded-down": (redis) => ({
    acquire: (key, ttlMs) => take(redis, attempt(key, ttlMs), 1000 * Math.max(1, Math.floor(ttlMs / 1000))),
  }),
  "unnamed-key": (_redis, base) => ({ acquire: (_key, ...rest) => base.acquire("the-lock", ...rest) }),
  "no-release": () => ({ release: () => Promise.resolve() }),
  "bare-hdel": (redis) => ({
    acquire: acquireBy(redis, SET_HASH),
    release: ({ key }) => redis.hdel(key, "owner"),
  }),
  "long-expiry": (redis) => ({ acquire: (key, ttlMs) => take(redis, attempt(key, ttlMs), 10 * ttlMs) }),
  "endless-retry": (redis) => ({
    async acquire(key, ttlMs) {
      const held = attempt(key, ttlMs);
      while ((await take(redis, held, ttlMs).catch(() => null)) === null)
        await new Promise((resolve) => setTimeout(resolve, 50));
      return held;
    },
  }),
  "slow-extension": (redis, base) => ({
    acquire: async (...args) => {
      const held = await base.acquire(...args);
      return held !== null && Date.now() < held.until ? held : null;
    },
    async extend(held, ttlMs) {
      const { until } = attempt(held.key, ttlMs);
      return (await redis.eval(EXPIRE, 1, held.key, held.value, ttlMs)) && Date.now() < until
        ? { ...held, until }
        : null;
    },
    validUntilMs: ({ until }) => until,
  }),
  reentrant: (redis) => ({
    acquire: acquireBy(
      redis,
      `return redis.call("set", KEYS[1], ARGV[1], "PX", ARGV[2], "NX")`,
      randomUUID(),
    ),
    reentrant: true,
  }),
  "shared-owner": (redis) => ({ acquire: acquireBy(redis, SET_OR_RENEW, randomUUID()) }),
  "bare-del": (redis) => ({ release: ({ key }) => redis.del(key) }),
  "two-bugs": (redis) => ({
    release: ({ key }) => redis.del(key),
    ...extendBy(redis, EXPIRE.replace("pexpire", "expire")),
  }),
  "no-expiry": (redis) => ({ acquire: acquireBy(redis, `return redis.call("setnx", KEYS[1], ARGV[1])`) }),
  "short-expiry": (redis) => ({
    acquire: (key, ttlMs) => take(redis, attempt(key, ttlMs), Math.ceil(ttlMs / 2)),
  }),
  "retaking-extension": (redis) => extendBy(redis, SET_OR_RENEW),
  "fails-open": (_redis, base) => ({
    acquire: (key, ttlMs, options) =>
      Promise.race([
        base.acquire(key, ttlMs, options),
        new Promise<Held>((resolve) => setTimeout(resolve, 200, attempt(key, ttlMs))),
      ]),
  }),
  "random-token": () => ({ fencingToken: ({ value }) => Number.parseInt(value.slice(0, 8), 16) }),
  "late-token": (redis, base) => ({
    async acquire(key, ttlMs, options) {
      const held = await base.acquire(key, ttlMs, options);
      return held && { ...held, token: await redis.incr("counter") };
    },
    fencingToken: ({ token }) => token!,
  }),
  "atomic-token": (redis) => ({
    async acquire(key, ttlMs, { waitMs }) {
      const held = attempt(key, ttlMs);
      const script = `return redis.call("set", KEYS[1], ARGV[1], "PX", ARGV[2], "NX") and redis.call("incr", "counter")`;
      // Libraries may need whole milliseconds.
      const token = await redis.eval(script, 1, key, held.value, ttlMs, String(BigInt(waitMs)));
      return token ? { ...held, token: Number(token) } : null;
    },
    fencingToken: ({ token }) => token!,
  }),
  "unchecked-quorum": onQuorum(false),
  "incr-then-expire": (redis) => ({
    acquire: async (key, ttlMs) =>
      (await redis.incr(key)) === 1 ? await redis.pexpire(key, ttlMs).then(() => attempt(key, ttlMs)) : null,
    release: ({ key }) => redis.del(key),
  }),
  /** A release leaves the word `free`, which an acquire may replace. */
  "release-note": (redis) => ({
    acquire: acquireBy(
      redis,
      `if (redis.call("get", KEYS[1]) or "free") ~= "free" then return 0 end return redis.call("set", KEYS[1], ARGV[1], "PX", ARGV[2])`,
    ),
    release: ({ key, value }) =>
      redis.eval(`${IF_OWNED} return redis.call("set", KEYS[1], "free", "PX", 3600000)`, 1, key, value),
  }),
  /** The lease is a deadline in the hash. The key's expiry only collects garbage. */
  "server-deadline": (redis) => ({
    acquire: acquireBy(
      redis,
      `${NOW} if tonumber(redis.call("hget", KEYS[1], "until") or 0) >= now then return 0 end
      redis.call("hset", KEYS[1], "owner", ARGV[1], "until", now + ARGV[2]) return redis.call("pexpire", KEYS[1], 2 * ARGV[2])`,
    ),
    release: ({ key, value }) =>
      redis.eval(
        `if redis.call("hget", KEYS[1], "owner") == ARGV[1] then redis.call("del", KEYS[1]) end`,
        1,
        key,
        value,
      ),
  }),
  "sorted-set": (redis) => ({
    acquire: acquireBy(
      redis,
      `${NOW} redis.call("zremrangebyscore", KEYS[1], "-inf", now) if redis.call("zcard", KEYS[1]) > 0 then return 0 end
      redis.call("zadd", KEYS[1], now + ARGV[2], ARGV[1]) return redis.call("pexpire", KEYS[1], ARGV[2])`,
    ),
    release: ({ key, value }) => redis.zrem(key, value),
  }),
  "racing-sorted-set": (redis) => ({
    async acquire(key, ttlMs) {
      const held = attempt(key, ttlMs);
      if ((await redis.zcard(key)) > 0) return null;
      return await redis
        .multi()
        .zadd(key, 0, held.value)
        .pexpire(key, ttlMs)
        .exec()
        .then(() => held);
    },
    release: ({ key, value }) => redis.zrem(key, value),
  }),
  /** Stands for election again after a loss, which its wrapper does not pass on. */
  "unheard-leader": (redis, base) => ({
    async acquire(key, ttlMs, options) {
      const held = await base.acquire(key, ttlMs, options);
      if (held === null) return null;
      const turn = async () =>
        (await redis.eval(EXPIRE, 1, key, held.value, ttlMs)) ||
        (held.timer && (await take(redis, held, ttlMs)));
      return Object.assign(held, { timer: setInterval(() => void turn().catch(() => 0), ttlMs / 3) });
    },
    release: (held) => (clearInterval(held.timer), delete held.timer, base.release(held)),
  }),
} satisfies Record<string, Variant>;

export type SmallLock = keyof typeof VARIANTS;
export const SMALL_LOCKS = Object.keys(VARIANTS) as SmallLock[];

export function smallLock(name: SmallLock, { urls, nodeTimeoutMs }: WorkerUnderTest): Lock {
  const all = urls
    .slice(0, name.endsWith("quorum") ? undefined : 1)
    .map((url) =>
      new Redis(url, name.endsWith("patient-quorum") ? { commandTimeout: nodeTimeoutMs } : {}).on(
        "error",
        () => undefined,
      ),
    );
  const redis = all[0]!;
  const base: Lock = {
    acquire: (key, ttlMs) => take(redis, attempt(key, ttlMs), ttlMs),
    release: ({ key, value }) => redis.eval(DELETE, 1, key, value),
  };
  return { ...base, ...VARIANTS[name](redis, base, all) };
}
