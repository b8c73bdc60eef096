import Broken from "redlock-5.0.0-beta.1";
import { DELAY_MS, ioredisForEachNode } from "../setup.mjs";

export const wrap = (Redlock) => (worker) => {
  const settings = {
    driftFactor: worker.driftFactor,
    retryCount: 0,
    retryDelay: DELAY_MS,
    retryJitter: DELAY_MS / 2,
  };
  const redlock = new Redlock(ioredisForEachNode(worker), settings);
  return {
    acquire: (key, ttlMs) => redlock.acquire([key], ttlMs, { retryCount: -1 }),
    release: (lock) => lock.release(),
    validUntilMs: (lock) => lock.expiration,
  };
};
export const create = wrap(Broken);
