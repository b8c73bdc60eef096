// After a wait of one TTL, `using` of redlock 5 never renews its lock. Its fork has the fix.
// Usage: node redlock-wait.mjs URL, with a Redis server that you can spare.
import assert from "node:assert/strict";
import { Redlock as SesamecareRedlock } from "@sesamecare-oss/redlock";
import { Redis } from "ioredis";
import Redlock5 from "redlock";
import { workAfterLongWait } from "./long-wait.mjs";

const [url] = process.argv.slice(2);
assert.ok(url, "Pass the URL of a Redis server that you can spare.");

console.log("redlock");
console.log("  W2 calls using() with a TTL of 3 s. It waits 3.2 s for W1, and then works for 3.2 s.");
const [original, fork] = await Promise.all(
  [Redlock5, SesamecareRedlock].map((Redlock) => workAfterLongWait(Redlock, [new Redis(url)])),
);

assert.deepEqual(original, { hasTwoHolders: true, isAborted: true });
console.log("  Confirmed: W3 gets the lock while W2 works. W2's signal has aborted.");
assert.deepEqual(fork, { hasTwoHolders: false, isAborted: false });
console.log("  The remedy works: @sesamecare-oss/redlock renews W2's lock, and refuses W3.");
process.exit();
