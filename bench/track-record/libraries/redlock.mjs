// redlock 5 and its fork grant a lock on votes that have expired. Both run with their default settings.
// Usage: node redlock.mjs URL URL URL, with three Redis servers that you can spare.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { Redlock as SesamecareRedlock } from "@sesamecare-oss/redlock";
import { Redis } from "ioredis";
import Redlock5 from "redlock";
import { openLink, untilValue } from "./network.mjs";

const SHORT_TTL_MS = 1_000;
const LONG_TTL_MS = 60_000;
const urls = process.argv.slice(2);

async function confirm(Redlock) {
  const links = await Promise.all(urls.map(openLink));
  const direct = urls.map((url) => new Redis(url));
  const w1 = new Redlock(links.map(({ url }) => new Redis(url)));
  const w2 = new Redlock(direct);
  // The first use opens W1's connections, and loads the library's script on every server.
  const { attempts } = await w1.acquire([randomUUID()], LONG_TTL_MS);
  await Promise.all(attempts);

  const replies = links.map((link) => link.delayReplies());
  const asking = w1.acquire(["orders"], SHORT_TTL_MS);
  const calledAtMs = performance.now();
  const entered = new Promise((resolve) => {
    // The lock has expired by then, so the release of `using` fails.
    w1.using([randomUUID()], SHORT_TTL_MS, () => resolve(performance.now() - calledAtMs)).catch(() => {});
  });
  await Promise.all(replies);
  console.log("  Three servers grant W1 a lock of 1 s. Their replies are delayed.");

  await untilValue(direct, "orders", null);
  const second = await w2.acquire(["orders"], LONG_TTL_MS);
  await untilValue(direct, "orders", second.value);
  console.log("  W1's keys expire, and W2 takes the lock.");

  for (const link of links) link.deliverReplies();
  const first = await asking;
  for (const server of direct) assert.equal(await server.get("orders"), second.value);
  console.log("  Confirmed: W1's acquire() returns a lock, while every server has W2's key.");

  assert.ok(first.expiration <= Date.now());
  console.log("  The remedy works: W1's lock.expiration is in the past.");
  assert.ok((await entered) > SHORT_TTL_MS / 2);
  console.log("  using() calls its callback too, and the time since the call shows that it is too late.");
  await Promise.all((await second.release()).attempts);
}

console.log("redlock");
await confirm(Redlock5);
console.log("@sesamecare-oss/redlock");
await confirm(SesamecareRedlock);
process.exit();
