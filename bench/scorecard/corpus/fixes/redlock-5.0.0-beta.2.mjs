import Redlock from "redlock-5";
import { wrap } from "./redlock-5.0.0-beta.1.mjs";

export const create = wrap(Redlock);
