import createWarlock from "node-redis-warlock-0.0.7";
import { wrap } from "./node-redis-warlock-0.0.6.mjs";

export const create = wrap(createWarlock);
