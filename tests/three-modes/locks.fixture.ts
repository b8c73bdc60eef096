/** Small single-server locks, each with the causes that every mode must name. A correct lock has none. */
import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";

export interface Held {
  readonly key: string;
  readonly id: string;
  readonly ttlMs: number;
  readonly untilMs: number;
}

/** Succeeds with a truthy reply. */
type Step = (redis: Redis, held: Held) => Promise<unknown>;

interface Lock {
  readonly take?: Step;
  readonly renew?: Step;
  readonly free?: Step;
  readonly id?: string;
  readonly causes: readonly string[];
}

/** `GET(k)` stands for `redis.call('GET', KEYS[1])`. The script gets arguments only if it uses the caller's `id`. */
function script(text: string): Step {
  const lua = `local k, id, ttl = KEYS[1], ARGV[1], ARGV[2] ${text.replaceAll(/([A-Z]+)\(/g, "redis.call('$1', ")}`;
  return (redis, { key, id, ttlMs }) =>
    redis.eval(lua, 1, key, ...(/\b(id|ttl)\b/.test(text) ? [id, ttlMs] : []));
}

const deleteIf = (test: string): Step => script(`return ${test} and DEL(k)`);
const renewIf = (test: string): Step => script(`return ${test} and PEXPIRE(k, ttl)`);
const setNx: Step = (redis, { key, id, ttlMs }) => redis.set(key, id, "PX", ttlMs, "NX");
const del: Step = (redis, { key }) => redis.del(key);
const expire: Step = (redis, { key, ttlMs }) => redis.pexpire(key, ttlMs);
const setXx: Step = (redis, { key, id, ttlMs }) => redis.set(key, id, "PX", ttlMs, "XX");
const exists: Step = (redis, { key }) => redis.exists(key);
const isOwn: Step = async (redis, { key, id }) => (await redis.get(key)) === id;
const both =
  (first: Step, second: Step): Step =>
  async (redis, held) =>
    Boolean(await first(redis, held)) && second(redis, held);
const takeHash = script("return HSETNX(k, 'owner', id) == 1 and PEXPIRE(k, ttl)");

/** WATCH needs a connection of its own. */
const watched =
  (test: Step): Step =>
  async (shared, held) => {
    const redis = shared.duplicate().on("error", () => undefined);
    try {
      await redis.watch(held.key);
      return Boolean(await test(redis, held)) && (await redis.multi().del(held.key).exec());
    } finally {
      redis.disconnect();
    }
  };

export const LOCKS: Readonly<Record<string, Lock>> = {
  token: { renew: renewIf("GET(k) == id"), causes: [] },
  "script-set": { renew: script("return GET(k) == id and SET(k, id, 'PX', ttl)"), causes: [] },
  "setnx-psetex": { take: script("return SETNX(k, id) == 1 and PSETEX(k, ttl, id)"), causes: [] },
  "exists-set": { take: script("return EXISTS(k) == 0 and SET(k, id, 'PX', ttl)"), causes: [] },
  hsetnx: { take: takeHash, free: deleteIf("HGET(k, 'owner') == id"), causes: [] },
  "hash-field": {
    take: script("return EXISTS(k) == 0 and HINCRBY(k, id, 1) and PEXPIRE(k, ttl)"),
    free: (redis, { key, id }) => redis.hdel(key, id),
    causes: [],
  },
  getrange: { free: deleteIf("GETRANGE(k, 0, 35) == id"), causes: [] },
  "exists-and-get": { free: deleteIf("EXISTS(k) == 1 and GET(k) == id"), causes: [] },
  "publish-on-key": { free: deleteIf("GET(k) == id and PUBLISH(k, 'free')"), causes: [] },
  "watch-get": { free: watched(isOwn), causes: [] },
  "unknown-read": { free: deleteIf("SUBSTR(k, 0, 35) == id"), causes: ["cannot tell"] },
  "plain-del": { free: del, causes: ["unchecked-delete"] },
  getdel: { free: (redis, { key }) => redis.getdel(key), causes: ["unchecked-delete"] },
  "script-ignores-id": { free: deleteIf("id"), causes: ["unchecked-delete"] },
  "count-and-del": { free: deleteIf("id and INCR('releases')"), causes: ["unchecked-delete"] },
  "exists-del": { free: deleteIf("EXISTS(k) == 1"), causes: ["unchecked-delete"] },
  "get-truthy-del": { free: deleteIf("GET(k)"), causes: ["unchecked-delete"] },
  "exists-then-del": { free: both(exists, del), causes: ["unchecked-delete"] },
  "watch-exists": { free: watched(exists), causes: ["unchecked-delete"] },
  "plain-hdel": {
    take: takeHash,
    free: (redis, { key }) => redis.hdel(key, "owner"),
    causes: ["unchecked-delete"],
  },
  "peek-plain-del": {
    take: both(async (redis, { key }) => (await redis.get(key)) === null, setNx),
    free: del,
    causes: ["unchecked-delete"],
  },
  "get-then-del": { free: both(isOwn, del), causes: ["get-then-del"] },
  "plain-pexpire": { renew: expire, causes: ["unchecked-extension"] },
  "get-then-pexpire": { renew: both(isOwn, expire), causes: ["unchecked-extension"] },
  "set-xx": { renew: setXx, causes: ["overwrite"] },
  "get-then-set-xx": { renew: both(isOwn, setXx), causes: ["overwrite"] },
  "exists-pexpire": { renew: renewIf("EXISTS(k) == 1"), causes: ["unchecked-extension"] },
  "setnx-then-pexpire": {
    take: both((redis, { key, id }) => redis.setnx(key, id), expire),
    causes: ["set-then-expire"],
  },
  "constant-del": { id: "taken", free: del, causes: ["unchecked-delete"] },
  constant: { id: "taken", causes: ["constant-value"] },
};

/** A lock as a module gives it to `explore`. */
export function openLock(name: string, url: string) {
  const { take = setNx, renew, free = deleteIf("GET(k) == id"), id } = LOCKS[name]!;
  const redis = new Redis(url).on("error", () => undefined);
  const attempt = async (step: Step, asked: Omit<Held, "untilMs">): Promise<Held | null> => {
    const held = { ...asked, untilMs: Date.now() + 0.98 * asked.ttlMs - 2 };
    return Boolean(await step(redis, held)) && Date.now() < held.untilMs ? held : null;
  };
  return {
    acquire: (key: string, ttlMs: number) => attempt(take, { key, ttlMs, id: id ?? randomUUID() }),
    ...(renew && { extend: (held: Held, ttlMs: number) => attempt(renew, { ...held, ttlMs }) }),
    release: (held: Held) => free(redis, held),
    validUntilMs: ({ untilMs }: Held) => untilMs,
    close: () => redis.disconnect(),
  };
}
