import { RedisLockingProvider } from "medusa-2.21.0/dist/services/redis-lock.js";
import { wrap } from "./medusa-2.20.1.mjs";

export const create = wrap(RedisLockingProvider);
