import { MurLockService } from "murlock-4.0.0";
import { AsyncStorageManager } from "murlock/dist/als/als-manager.js";
import { AsyncStorageService } from "murlock/dist/als/als.service.js";
import { DELAY_MS, hold } from "../setup.mjs";

// Keeps the client that the library creates, because the bug is in that client's error listener.
export const wrap =
  (Service) =>
  async ({ urls }) => {
    const options = { redisOptions: { url: urls[0] }, wait: DELAY_MS, maxAttempts: 1, logLevel: "error" };
    const service = new Service(options, new AsyncStorageService(new AsyncStorageManager()));
    await service.onModuleInit();
    return {
      acquire: (key, ttlMs) => hold((job) => service.runWithLock(key, ttlMs, job)),
      release: (held) => held.release(),
    };
  };
export const create = wrap(MurLockService);
