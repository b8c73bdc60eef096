import Redlock from "redlock-2.0.0";
import { wrap } from "../redlock-4.mjs";

export const create = wrap(Redlock);
