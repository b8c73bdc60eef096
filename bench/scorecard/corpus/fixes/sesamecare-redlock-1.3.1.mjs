import { Redlock as Broken } from "sesamecare-redlock-1.3.1";
import { DELAY_MS, ioredisForEachNode, retriesWithin } from "../setup.mjs";

// Each acquire has its own settings, and the instance keeps the defaults.
export const wrap = (Redlock) => (worker) => {
  const settings = { driftFactor: worker.driftFactor, retryDelay: DELAY_MS, retryJitter: DELAY_MS / 2 };
  const redlock = new Redlock(ioredisForEachNode(worker));
  return {
    acquire: (key, ttlMs, { waitMs }) =>
      redlock.acquire([key], ttlMs, { ...settings, retryCount: retriesWithin(waitMs) }),
    extend: (lock, ttlMs) => lock.extend(ttlMs),
    release: (lock) => redlock.release(lock, { retryCount: 0 }),
    validUntilMs: (lock) => lock.expiration,
  };
};
export const create = wrap(Broken);
