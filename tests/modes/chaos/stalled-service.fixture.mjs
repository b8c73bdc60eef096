// A correct lock with a TTL of 1 s. In its second section, W1 is stopped for 1.5 s by a process that the lab knows
// nothing of. With the argument `slow`, that section also computes for longer than the TTL, which is a bug.
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { Redis } from "ioredis";

const RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('DEL', KEYS[1]) end";
const redis = new Redis(process.env.REDIS_URL).on("error", () => undefined);
const print = (lock) => console.log(JSON.stringify({ lock, resource: "orders", time: Date.now() }));

function compute(forMs) {
  const start = process.cpuUsage();
  while (Object.values(process.cpuUsage(start)).reduce((sum, micros) => sum + micros) < forMs * 1000);
}

for (let turn = 0, count = 0; turn < 10_000; turn++) {
  await delay(20 + 40 * Math.random());
  const value = randomUUID();
  if ((await redis.set("lock:orders", value, "PX", 1000, "NX")) === null) continue;
  print("enter");
  if (process.env.CHAOS_INSTANCE === "W1" && ++count === 2) {
    execFileSync("sh", ["-c", 'kill -STOP "$PPID"; sleep 1.5; kill -CONT "$PPID"']);
    if (process.argv[2] === "slow") compute(2000);
  }
  await delay(100);
  print("leave");
  await redis.eval(RELEASE, 1, "lock:orders", value);
}
