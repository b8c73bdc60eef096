import Redlock from "redlock-3.1.2";
import { wrap } from "../redlock-4.mjs";
import { ioredisWithStringNumbers } from "../setup.mjs";

export const create = wrap(Redlock, ioredisWithStringNumbers);
