import { MurLockService } from "murlock";
import { wrap } from "./murlock-4.0.0.mjs";

export const create = wrap(MurLockService);
