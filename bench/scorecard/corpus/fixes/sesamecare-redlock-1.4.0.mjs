import { Redlock } from "@sesamecare-oss/redlock";
import { wrap } from "./sesamecare-redlock-1.3.1.mjs";

export const create = wrap(Redlock);
