// A service that reaches its lock as its first argument says: `url`, `host`, `sentinel` or `cluster`. Further arguments:
// `tls` turns TLS on, `probe` first asks for features that it can do without, and `bare-del` is a bug.
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { Cluster, Redis } from "ioredis";

const [connection, ...words] = process.argv.slice(2);
const { env } = process;
const TTL_MS = 3000;
const RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end";

const placeOf = (text) => ({ host: text.split(":")[0], port: Number(text.split(":")[1]) });
const seed = `${env.CHAOS_REDIS_HOST}:${env.CHAOS_REDIS_PORT}`;
const tls = words.includes("tls")
  ? { ca: env.CHAOS_REDIS_CA && readFileSync(env.CHAOS_REDIS_CA) }
  : undefined;
const options = { commandTimeout: 1000, password: env.CHAOS_REDIS_PASSWORD, tls };
const connect = {
  url: () => new Redis(env.REDIS_URL, options),
  host: () => new Redis({ ...options, password: env.PASSWORD, ...placeOf(env.ADDRESS ?? seed) }),
  cluster: () => new Cluster([placeOf(seed)], { redisOptions: options }),
  sentinel: () =>
    new Redis({
      ...options,
      name: env.CHAOS_SENTINEL_NAME ?? "none",
      sentinels: (env.CHAOS_SENTINELS ?? seed).split(",").map(placeOf),
      ...(tls && { sentinelTLS: tls, enableTLSForSentinelMode: true }),
    }),
};
// Many services print their configuration.
console.log(`Connecting to ${env.REDIS_URL}`);
const redis = connect[connection]().on("error", (error) => console.error(error.message));
if (words.includes("probe"))
  await Promise.allSettled([redis.cluster("SLOTS"), redis.call("SENTINEL", "MASTERS")]);

const print = (lock) => console.log(JSON.stringify({ lock, resource: "orders", time: Date.now() }));
let isRunning = true;
process.on("SIGTERM", () => {
  isRunning = false;
  setTimeout(() => process.exit(0), 2000);
});
while (isRunning) {
  await delay(50 + Math.random() * 100);
  const [value, askedMs] = [randomUUID(), performance.now()];
  if ((await redis.set("lock:orders", value, "PX", TTL_MS, "NX").catch(() => null)) === null) continue;
  if (performance.now() - askedMs < TTL_MS / 2) {
    print("enter");
    await delay(150);
    print("leave");
  }
  const release = words.includes("bare-del")
    ? redis.del("lock:orders")
    : redis.eval(RELEASE, 1, "lock:orders", value);
  await release.catch((error) => console.error(error.message));
}
process.exit(0);
