// A balance under a lock whose TTL is given in TTL. The arguments name its flaws. WROTE adds versions to the lines.
import { randomInt, randomUUID } from "node:crypto";
import { writeSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { Redis } from "ioredis";

const { REDIS_URL, CHAOS_DATA_URL, TTL = "600000", WROTE, SILENT, DB = "0" } = process.env;
const has = (flaw) => process.argv.includes(flaw);
const redis = new Redis(REDIS_URL, { db: Number(DB), commandTimeout: 1000 }).on("error", () => undefined);
const data = new Redis(CHAOS_DATA_URL);
const RELEASE = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0";
const KEY = "lock:wallet";
let isStopping = false;
process.on("SIGTERM", () => (isStopping = true));

function print(lock, more) {
  if (SILENT === undefined)
    writeSync(1, `${JSON.stringify({ lock, resource: "wallet", time: Date.now(), ...more })}\n`);
}

async function mayWork(value) {
  // The end of any cut closes the connection, but only a refusal makes a reconnect fail.
  if (has("offline") && redis.retryAttempts > 1) return true;
  // Only dropped traffic shows this flaw: the command times out although the client is connected.
  const failsOpen = () => has("fail-open") && redis.status === "ready";
  const take = () => redis.set(KEY, value, "PX", TTL, "NX").catch(failsOpen);
  if (!has("ignores-timeout")) return take();
  const untilMs = Date.now() + 15_000;
  while (Date.now() < untilMs && !(await take())) await delay(100);
  return true;
}

await new Promise((resolve) => redis.once("ready", resolve));
// As after a timeout, the instance never learns that it has the lock.
if (has("first-timeout")) await redis.set(KEY, randomUUID(), "PX", TTL, "NX").catch(() => undefined);
while (!isStopping) {
  await delay(randomInt(50, 200));
  const early = await data.get("balance");
  if (has("read-first")) await delay(200);
  const value = randomUUID();
  if (!(await mayWork(value))) continue;
  print("enter");
  const balance = Number(has("read-first") ? early : await data.get("balance")) + 1;
  await delay(150);
  await data.set("balance", balance);
  print("leave", WROTE && { wrote: balance });
  await (has("bare-del") ? redis.del(KEY) : redis.eval(RELEASE, 1, KEY, value)).catch(() => undefined);
}
process.exit();
