import { promisify } from "node:util";
import broken from "redis-lock-0.0.8";
import { DELAY_MS, ioredisWithStringNumbers } from "../setup.mjs";

export const wrap = (redisLock) => (worker) => {
  const lock = redisLock(ioredisWithStringNumbers(worker), DELAY_MS);
  return {
    acquire: (key, ttlMs) => new Promise((resolve) => lock(key, ttlMs, resolve)),
    release: (done) => promisify(done)(),
  };
};
export const create = wrap(broken);
