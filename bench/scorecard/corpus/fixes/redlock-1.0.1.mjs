import Redlock from "redlock-1.0.1";
import { wrap } from "../redlock-4.mjs";

export const create = wrap(Redlock);
