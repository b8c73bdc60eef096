// A delayed release of redis-lock deletes the next holder's lock. The library runs with its default settings.
// Usage: node redis-lock.mjs URL, with a Redis server that you can spare.
import assert from "node:assert/strict";
import { createClient } from "redis";
import redisLock from "redis-lock";
import { openLink } from "./network.mjs";

const LONG_TTL_MS = 60_000;
const [url] = process.argv.slice(2);
const link = await openLink(url);
const open = async (address) => redisLock(await createClient({ url: address }).connect());
const [w1, w2, w3] = await Promise.all([link.url, url, url].map(open));

console.log("redis-lock");
const done = await w1("orders");
link.delayRequests();
const releasing = done();
console.log("  W1 takes a lock of 5 s, and releases it at once. The release is delayed.");

const askedAtMs = Date.now();
await w2("orders", LONG_TTL_MS);
console.log("  W1's key expires, and W2 takes a lock of 60 s.");

link.deliverRequests();
assert.equal(await releasing, 1, "W1's release deleted no key");
await w3("orders");
assert.ok(Date.now() < askedAtMs + LONG_TTL_MS, "W2's lock has expired");
console.log("  Confirmed: W1's release deletes W2's key, and W3 gets the lock while W2 holds it.");
process.exit();
