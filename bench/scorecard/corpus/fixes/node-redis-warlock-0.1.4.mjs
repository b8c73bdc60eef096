import createWarlock from "node-redis-warlock-0.1.4";
import { wrap } from "./node-redis-warlock-0.1.2.mjs";

export const create = wrap(createWarlock);
