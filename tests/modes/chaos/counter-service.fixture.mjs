// A single-Redis lock around a counter in a file. Arguments: the output mode, the TTL, and what W2 does.
import { appendFileSync, readFileSync, statSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { Redis } from "ioredis";

const [mode, ttlMs, second] = process.argv.slice(2);
const RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end";
const redis = new Redis(process.env.REDIS_URL).on("error", () => undefined);
const file = `${process.env.CHAOS_DATA_DIR}/numbers`;
const buffer = [];

function print(lock) {
  if (mode === "silent") return;
  buffer.push(JSON.stringify({ lock, resource: "orders" }));
  // An odd batch size leaves sections open across flushes.
  if (mode !== "buffered" || buffer.length === 3) console.log(buffer.splice(0).join("\n"));
}

const isSecond = process.env.CHAOS_INSTANCE === "W2";

// W2 stays connected but never tries, or keeps asking but gets a turn only once W1 is gone.
if (second === "stops" && isSecond) await delay(600_000);
if (second === "loses" && isSecond) {
  const isFirstGone = () => Date.now() - statSync(file, { throwIfNoEntry: false })?.mtimeMs > 2000;
  while (!isFirstGone()) await delay(50, await redis.exists("lock:orders"));
}

for (let turn = 0; turn < 10_000; turn++) {
  await delay(20);
  const value = `${process.pid}-${turn}`;
  if ((await redis.set("lock:orders", value, "PX", ttlMs, "NX")) === null) continue;
  const next = readFileSync(file, { encoding: "utf8", flag: "a+" }).split("\n").length;
  print("enter");
  await delay(100);
  appendFileSync(file, `${next}\n`);
  if (mode === "crash") process.exit(3);
  print("leave");
  await redis.eval(RELEASE, 1, "lock:orders", value);
  await delay(50);
}
