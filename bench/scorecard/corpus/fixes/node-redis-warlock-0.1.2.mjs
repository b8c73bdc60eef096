import { promisify } from "node:util";
import broken from "node-redis-warlock-0.1.2";
import { ignore, ioredis } from "../setup.mjs";

export const wrap = (createWarlock) => (worker) => {
  const redis = ioredis(worker);
  const lock = promisify(createWarlock(redis).lock);
  // Another part of the application has its own client and its own locks.
  createWarlock(redis.duplicate({ keyPrefix: "reports:" }).on("error", ignore));
  return { acquire: (key, ttlMs) => lock(key, ttlMs), release: (unlock) => promisify(unlock)() };
};
export const create = wrap(broken);
