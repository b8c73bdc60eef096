/** Locks from public reports, in which callers get in each other's way. A function returns the faulty lock or its twin. */
const PRELUDE = `import { setTimeout as delay } from "node:timers/promises";
  import { Redis } from "ioredis";
  const connect = (url) => new Redis(url, { commandTimeout: 500 }).on("error", () => {});
  const IF_OWNED = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end ";
  const remove = (redis, { key, value }) => redis.eval(IF_OWNED + "return redis.call('DEL', KEYS[1])", 1, key, value);`;

const redlock = ({ vote = "", afterRelease = "" }) => `${PRELUDE}
  export function create({ urls }) {
    const servers = urls.map((url) => new Redis(url, { commandTimeout: 100 }).on("error", () => {}));
    const removeAll = (held) => Promise.allSettled(servers.map((server) => remove(server, held)));
    async function acquire(key, ttlMs) {
      const held = { key, value: crypto.randomUUID(), until: Date.now() + 0.99 * ttlMs - 2 };
      const ask = (server) => server.set(key, held.value, "PX", ttlMs, "NX");
      let yesCount = 0;
      for (const server of servers) {
        const isYes = await ask(server).catch(() => undefined);
        ${vote}
        if (isYes) yesCount += 1;
      }
      if (2 * yesCount > servers.length && Date.now() < held.until) return held;
      await removeAll(held);
      return null;
    }
    async function release(held) {
      await removeAll(held);
      ${afterRelease}
    }
    return { acquire, release, validUntilMs: ({ until }) => until };
  }`;

/** It spends all its patience on the first server that has a key. */
export const waitsForOneServer = (isFaulty: boolean): string =>
  redlock({ vote: isFaulty ? "if (isYes === null) { await delay(300); break; }" : "" });

export const readsAfterRelease = (isFaulty: boolean): string =>
  redlock({
    afterRelease: `await Promise.${isFaulty ? "all" : "allSettled"}(servers.map((server) => server.eval(IF_OWNED + "return redis.call('PEXPIRE', KEYS[1], 1)", 1, held.key, held.value)));`,
  });

export const watchdogByName = (isFaulty: boolean): string => `${PRELUDE}
  const pool = [0, 1, 2].map(() => connect(process.env.REDIS_URL));
  let turn = 0;
  const redis = () => pool[turn++ % pool.length];
  const watched = new Map();
  setInterval(() => {
    for (const [key, value] of watched)
      redis().eval(IF_OWNED + "return redis.call('PEXPIRE', KEYS[1], 3000)", 1, key, value).catch(() => {});
  }, 500);
  export const create = () => ({
    async withLock(key, work) {
      const value = crypto.randomUUID();
      if (!(await redis().set(key, value, "PX", 3000, "NX"))) return null;
      watched.set(key, value);
      try {
        return await work();
      } finally {
        await remove(redis(), { key, value }).catch(() => {});
        if (${isFaulty} || watched.get(key) === value) watched.delete(key);
      }
    },
  });`;

export const expiryOfScript = (isFaulty: boolean): string => `${PRELUDE}
  const redis = connect(process.env.REDIS_URL);
  const TAKE = "return redis.call('SETNX', KEYS[1], ARGV[1]) == 1 and redis.call('PEXPIRE', KEYS[1], ARGV[2])";
  export const create = () => ({
    async acquire(key, ttlMs) {
      const value = crypto.randomUUID();
      return (await redis.eval(TAKE, 1, key, value, ${isFaulty ? "-2" : "ttlMs"})) && { key, value };
    },
    release: (held) => remove(redis, held),
  });`;

/** A waiter's script gives the free lock to the first value in the queue, which may be another caller's. It is correct. */
export const FAIR_LOCK = `${PRELUDE}
  const redis = connect(process.env.REDIS_URL);
  const POLL = \`local isOurs = redis.call('GET', KEYS[1]) == ARGV[1]
    if not isOurs and not redis.call('LPOS', KEYS[2], ARGV[1]) then redis.call('RPUSH', KEYS[2], ARGV[1]) end
    if redis.call('EXISTS', KEYS[1]) == 0 then redis.call('SET', KEYS[1], redis.call('LPOP', KEYS[2]), 'PX', ARGV[2]) end
    \${IF_OWNED} return redis.call('PEXPIRE', KEYS[1], ARGV[2])\`;
  const release = async (held) => void (await Promise.all([redis.lrem(held.queue, 0, held.value), remove(redis, held)]));
  export const create = () => ({
    async acquire(name, ttlMs) {
      const held = { key: "lock:" + name, queue: "queue:" + name, value: crypto.randomUUID() };
      for (let left = 20; left > 0; left -= 1, await delay(50))
        if (await redis.eval(POLL, 2, held.key, held.queue, held.value, ttlMs)) return held;
      await release(held);
      return null;
    },
    release,
  });`;

/** It looks at its time limit before the reply. */
export const LAST_TRY_IGNORED = `${PRELUDE}
  const redis = connect(process.env.REDIS_URL);
  export const create = () => ({
    async acquire(key, ttlMs) {
      const held = { key, value: crypto.randomUUID() };
      const endMs = Date.now() + 1000;
      const ask = () => redis.set(key, held.value, "PX", ttlMs, "NX");
      let isOurs = await ask();
      for (let pauseMs = 1; !isOurs; pauseMs = Math.min(2 * pauseMs, 128)) {
        await delay(pauseMs);
        isOurs = await ask();
        if (Date.now() >= endMs) return null;
      }
      return held;
    },
    release: (held) => remove(redis, held),
  });`;

/** It adds the time that was left before a slow step to the time after it. */
export const COUNTS_FROM_LATER = `${PRELUDE}
  export function create({ urls }) {
    const servers = urls.map((url) => new Redis(url).on("error", () => {}));
    const release = (held) => Promise.allSettled(servers.map((server) => remove(server, held)));
    async function acquire(key, ttlMs) {
      const held = { key, value: crypto.randomUUID() };
      const endMs = Date.now() + 0.99 * ttlMs - 2;
      const votes = await Promise.all(servers.map((server) => server.set(key, held.value, "PX", ttlMs, "NX")));
      const leftMs = endMs - Date.now();
      await delay(20);
      if (2 * votes.filter(Boolean).length > servers.length && leftMs > 0) return { ...held, until: Date.now() + leftMs };
      await release(held);
      return null;
    }
    return { acquire, release, validUntilMs: ({ until }) => until };
  }`;

/** It keeps one renewal for each name, and forgets it only at a release that finds the key (redisson/redisson#3714). */
export const remembersLostRenewal = (isFaulty: boolean): string => `${PRELUDE}
  const redis = connect(process.env.REDIS_URL);
  const watched = new Set();
  async function watch(held, ttlMs) {
    watched.add(held.key);
    const renew = () => redis.eval(IF_OWNED + "return redis.call('PEXPIRE', KEYS[1], ARGV[2])", 1, held.key, held.value, ttlMs);
    do await delay(ttlMs / 4); while (!held.isOver && (await renew().catch(() => 1)));
  }
  export const create = () => ({
    async acquire(key, ttlMs) {
      const held = { key, value: crypto.randomUUID() };
      if (!(await redis.set(key, held.value, "PX", ttlMs, "NX"))) return null;
      if (!watched.has(key)) void watch(held, ttlMs);
      return held;
    },
    async release(held) {
      held.isOver = true;
      if ((await remove(redis, held)) || ${!isFaulty}) watched.delete(held.key);
    },
  });`;

/** Its key never expires. A rival removes it once the deadline in its value has passed (phpnode/YiiRedis#18). */
export const DEADLINE_IN_VALUE = `${PRELUDE}
  const redis = connect(process.env.REDIS_URL);
  export const create = () => ({
    async acquire(key, ttlMs) {
      const held = { key, value: Date.now() + ttlMs + ":" + crypto.randomUUID() };
      const value = await redis.get(key);
      if (parseInt(value) < Date.now()) await remove(redis, { key, value });
      return (await redis.setnx(key, held.value)) ? held : null;
    },
    release: (held) => remove(redis, held),
  });`;
