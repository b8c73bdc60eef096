// A service that books one payment after another. Its ledger is on the Redis that no fault touches.
import { setTimeout as delay } from "node:timers/promises";
import { Redis } from "ioredis";
import { Redlock, RedlockError } from "redlock-lab/coordinator";

const TTL_MS = 500;
const redlock = new Redlock(process.env.REDIS_URLS.split(","), { restartGuard: { maxTtlMs: TTL_MS } });
const ledger = new Redis(process.env.CHAOS_DATA_URL);

// Both scripts pass the fence: they refuse a token that is older than one they have seen.
const FENCE = `
if tonumber(ARGV[1]) < tonumber(redis.call('HGET', KEYS[1], 'token') or 0) then return false end
redis.call('HSET', KEYS[1], 'token', ARGV[1])`;
const READ = `${FENCE} return tonumber(redis.call('HGET', KEYS[1], 'version') or 0)`;
const WRITE = `${FENCE} redis.call('HSET', KEYS[1], 'version', ARGV[2]) return tonumber(ARGV[2])`;

const report = (line) => console.log(JSON.stringify({ ...line, resource: "account", time: Date.now() }));

async function book(token) {
  report({ lock: "enter", token });
  const version = await ledger.eval(READ, 1, "account", token);
  await delay(50);
  const wrote = version === null ? null : await ledger.eval(WRITE, 1, "account", token, version + 1);
  report({ lock: "leave", wrote });
}

for (;;) {
  try {
    await using lock = await redlock.acquire("lock:account", TTL_MS, { waitMs: 300, fencing: true });
    await book(Number(lock.fencingToken));
  } catch (error) {
    if (!(error instanceof RedlockError) || error.code === "misuse") throw error;
  }
  await delay(20);
}
