import { promisify } from "node:util";
import broken from "node-redis-warlock-0.0.6";
import { ioredis } from "../setup.mjs";

export const wrap = (createWarlock) => (worker) => {
  const lock = promisify(createWarlock(ioredis(worker)).lock);
  return { acquire: (key, ttlMs) => lock(key, ttlMs), release: (unlock) => promisify(unlock)() };
};
export const create = wrap(broken);
