import Redlock from "redlock-4.0.0";
import { wrap } from "../redlock-4.mjs";
import { ioredisWithStringNumbers } from "../setup.mjs";

export const create = wrap(Redlock, ioredisWithStringNumbers);
