import Redlock4 from "redlock-4";
import { DELAY_MS, ioredis, retriesWithin } from "./setup.mjs";

export const wrap =
  (Redlock, connect = ioredis) =>
  (worker) => {
    const clients = worker.urls.map((url) => connect(worker, url));
    const settings = { driftFactor: worker.driftFactor, retryDelay: DELAY_MS, retryJitter: DELAY_MS / 2 };
    const redlock = (retryCount) => new Redlock(clients, { ...settings, retryCount });
    return {
      acquire: (key, ttlMs, { waitMs }) => redlock(retriesWithin(waitMs)).lock(key, ttlMs),
      extend: (lock, ttlMs) => redlock(0).extend(lock, ttlMs),
      release: (lock) => lock.unlock(),
      validUntilMs: (lock) => lock.expiration,
    };
  };
export const create = wrap(Redlock4);
