// RedlockMutex of redis-semaphore has two holders after one of its three servers has stalled.
// The lock "orders" has the default settings. The lock "invoices" has the remedy, and meets the same stall.
// Usage: node redis-semaphore.mjs URL URL URL, with three Redis servers that you can spare.
import assert from "node:assert/strict";
import { Redis } from "ioredis";
import { RedlockMutex } from "redis-semaphore";
import { untilValue } from "./network.mjs";

const STALL_MAX_MS = 60_000;
const urls = process.argv.slice(2);
const connect = (options) => urls.map((url) => new Redis(url, options));
const withRemedy = (options) =>
  new RedlockMutex(connect({ commandTimeout: 1_000 }), "invoices", { refreshInterval: 3_000, ...options });

const [a, b, c] = connect();
const w1 = new RedlockMutex(connect(), "orders");
const w2 = new RedlockMutex(connect(), "orders");
const holder = withRemedy();
const rival = withRemedy({ acquireAttemptsLimit: 1 });

console.log("redis-semaphore");
await c.client("PAUSE", STALL_MAX_MS, "WRITE");
const first = w1.acquire();
await untilValue([a, b], "mutex:orders", w1.identifier);
console.log("  Server C stalls. W1 sets its key on A and B, and waits for C.");
await holder.acquire();

await untilValue([a, b], "mutex:orders", null);
const second = w2.acquire();
await untilValue([a, b], "mutex:orders", w2.identifier);
console.log("  After 10 s, W1's keys expire. W2 sets its key on A and B, and waits for C too.");
const isRivalGranted = await rival.tryAcquire();

await c.client("UNPAUSE");
await Promise.all([first, second]);
assert.ok(w1.isAcquired && w2.isAcquired);
console.log("  Confirmed: C answers, both calls of acquire() return, and isAcquired is true for W1 and W2.");

assert.ok(holder.isAcquired && !isRivalGranted);
console.log(
  "  The remedy works: with a commandTimeout, the first client keeps the lock and the second is refused.",
);
process.exit();
