import { RedisLockingProvider } from "medusa-2.20.1/dist/services/redis-lock.js";
import { DELAY_MS, ioredis } from "../setup.mjs";

export const wrap = (Provider) => (worker) => {
  const locks = new Provider({ redisClient: ioredis(worker) }, { maximumRetryInterval: DELAY_MS });
  return {
    withLock(key, work, ttlMs) {
      // 2.20.1 takes the expiry from `timeout`, and 2.21.0 from `expire`.
      const seconds = Math.ceil(ttlMs / 1000);
      return locks.execute(key, work, { timeout: seconds, expire: seconds });
    },
    isBusy: (error) => error.message === "conflict",
  };
};
export const create = wrap(RedisLockingProvider);
