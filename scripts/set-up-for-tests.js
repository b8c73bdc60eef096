// The first step of `npm test`, which goes on without the programs that cannot be installed.
import { trySetUp } from "./try-set-up.js";

const problem = trySetUp("inherit");
if (problem !== undefined) console.error(`${problem}\nTests that need a missing program will be skipped.`);
