/** The coordinator as it is shipped. */
import { Redis } from "ioredis";
import { Redlock as DropIn } from "../../../src/drop-in.ts";
import { createRedisCounter, type NodeAddress, Redlock } from "../../../src/index.ts";
import type { OurName, Retry, Subject } from "../subject.ts";

const WAIT_MAX_MS = 60_000;
const CONNECT_WAIT_MS = 5_000;
const MAX_TTL_MS = 60_000;

/** @param given for `ours-counter`, the counter's server comes first. */
export async function openOurs(given: readonly NodeAddress[], retry: Retry, name: OurName): Promise<Subject> {
  const [first = "", ...others] = given;
  const counter = name === "ours-counter" ? createRedisCounter(first) : undefined;
  const fencing = name === "ours-fenced" || counter;
  const redlock = new Redlock(counter === undefined ? given : others, {
    // Each part starts on empty servers, so the first quarantine can be skipped.
    restartGuard: name === "ours-unguarded" ? "off" : { maxTtlMs: MAX_TTL_MS, firstUse: "trust" },
    ...(retry === false ? {} : { retryBaseMs: 2 * retry.delayMs }),
  });
  await (await redlock.acquire("bench:first", 1000, { waitMs: CONNECT_WAIT_MS })).release();
  const patience = { waitMs: retry === false ? 0 : WAIT_MAX_MS, ...(fencing && { fencing }) };
  return {
    acquire: async (resource, ttlMs) => {
      const lock = await redlock.acquire(resource, ttlMs, patience);
      return () => lock.release();
    },
    hold: (resource, ttlMs) => holdIn((body) => redlock.using(resource, ttlMs, body)),
    using: (resource, ttlMs, work) => redlock.using(resource, ttlMs, work),
    close: () => Promise.all([redlock.close(), counter?.close()]),
  };
}

/** `/drop-in` with its defaults, except that it renews as often as the coordinator does. */
export async function openDropIn(urls: readonly string[]): Promise<Subject> {
  const redlock = new DropIn(
    urls.map((url) => new Redis(url).on("error", () => undefined)),
    { restartGuard: "off" },
  );
  await (await redlock.acquire(["bench:first"], 1000)).release();
  return {
    acquire: async (resource, ttlMs) => {
      const lock = await redlock.acquire([resource], ttlMs);
      return () => lock.release();
    },
    hold: (resource, ttlMs) =>
      holdIn((body) =>
        redlock.using([resource], ttlMs, { automaticExtensionThreshold: (2 * ttlMs) / 3 }, body),
      ),
    close: () => redlock.quit(),
  };
}

/** Resolves once the body of a `using` runs. */
function holdIn(
  use: (body: (signal: AbortSignal) => Promise<boolean>) => Promise<boolean>,
): Promise<() => Promise<boolean>> {
  return new Promise((resolve, reject) => {
    const used = use(
      (signal) =>
        new Promise((leave) => {
          resolve(() => {
            leave(!signal.aborted);
            return used.catch(() => false);
          });
        }),
    );
    used.catch(reject);
  });
}
