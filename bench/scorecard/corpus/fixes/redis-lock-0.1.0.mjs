import redisLock from "redis-lock-0.1.0";
import { wrap } from "./redis-lock-0.0.8.mjs";

export const create = wrap(redisLock);
