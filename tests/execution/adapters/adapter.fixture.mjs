// A single-server adapter with an undeclared key prefix and a token counter. The first argument selects a defect.
import { randomUUID } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { Redis } from "ioredis";

const defect = process.argv[2];
const RELEASE = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1])";
const send = (message) => console.log(JSON.stringify(message));
const leases = new Map();
const unreleased = new Set();
let redis;

/** A search starts W3 only after its trial. The second argument is a file that marks W3's first start. */
function failsToStart(workerId) {
  if (workerId !== "W3") return false;
  if (defect !== "w3-fails-once") return defect === "w3-never-starts";
  const isFirstStart = !existsSync(process.argv[3]);
  writeFileSync(process.argv[3], "");
  return isFirstStart;
}

/** A killed W1 leaves its registration behind. That blocks all its later starts, or only the next one. */
async function register() {
  if (await redis.set("registered", "W1", "NX")) return;
  if (defect === "registration-blocks-once") await redis.del("registered");
  throw new Error("already registered");
}

async function handle({ id, type, urls, workerId, resource, ttlMs, lease }) {
  if (type === "init") {
    if (failsToStart(workerId)) throw new Error("connect timed out");
    redis = new Redis(urls[0], { maxRetriesPerRequest: 0 }).on("error", () => undefined);
    if (workerId === "W1" && defect?.startsWith("registration-")) await register();
    return { type: "ok" };
  }
  if (type === "extend") return { type: "ok", validUntilMs: Date.now() + ttlMs * 0.9 };
  if (type === "release") {
    const isDeleted = await redis.eval(RELEASE, 1, ...leases.get(lease));
    unreleased.delete(leases.get(lease)[0]);
    return { type: isDeleted ? "ok" : "refused" };
  }
  if (defect === "stays-busy" && unreleased.has(`lock:${resource}`)) return { type: "refused" };
  if (resource === "orders" && defect === "crash") {
    console.error("out of memory");
    process.exit(3);
  }
  if (resource === "orders" && defect === "hang") {
    console.error("pool exhausted");
    await new Promise(() => undefined);
  }
  if (resource.endsWith("definite"))
    return { type: "error", definite: resource === "definite", message: "no" };
  const [key, value, validUntilMs] = [`lock:${resource}`, randomUUID(), Date.now() + ttlMs * 0.9];
  if (!(await redis.set(key, value, "PX", ttlMs, "NX")) && defect !== "greedy") return { type: "refused" };
  leases.set(id, [key, value]);
  unreleased.add(key);
  const token = await redis.incr(`${key}:token`);
  if (resource === "lost") send({ type: "lost", lease: id });
  const reported = defect === "value" ? "other" : value;
  return { type: "ok", value: reported, validUntilMs, token: defect === "token" ? 1 : token };
}

send({
  type: "hello",
  protocol: 1,
  topology: "single",
  fencing: true,
  extend: defect === "extend",
});
for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  const reply = await handle(request).catch(({ message }) => ({ type: "error", definite: false, message }));
  send({ id: request.id, ...reply });
}
process.exit(0);
