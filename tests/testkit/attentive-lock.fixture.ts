/** A lock on all nodes that uses everything the lab passes to a lock, so that each option can show its effect. */
import { createHash, randomUUID } from "node:crypto";
import { uptime } from "node:os";
import { Redis } from "ioredis";
import type { CreateLock } from "../../harness/index.ts";

const IF_OWNER = `return redis.call("get", KEYS[1]) == ARGV[1] and redis.call(ARGV[2], KEYS[1], unpack(ARGV, 3))`;
const SHA = createHash("sha1").update(IF_OWNER).digest("hex");

interface Held {
  readonly key: string;
  readonly owner: string;
  readonly token: number;
  readonly untilMs: number;
}

export const create: CreateLock<Held> = ({ urls, nodeTimeoutMs, driftFactor }) => {
  const nodes = urls.map((url) =>
    new Redis(url, { commandTimeout: nodeTimeoutMs }).on("error", () => undefined),
  );
  const everywhere = async (send: (node: Redis) => Promise<unknown>): Promise<boolean> =>
    (await Promise.all(nodes.map((node) => send(node).catch(() => null)))).every(Boolean);
  const release = ({ key, owner }: Held) =>
    everywhere((node) =>
      node.evalsha(SHA, 1, key, owner, "del").catch(() => node.eval(IF_OWNER, 1, key, owner, "del")),
    );
  return {
    async acquire(key, ttlMs) {
      const untilMs = Date.now() + ttlMs * (1 - driftFactor) - 2;
      const held = { key, owner: randomUUID(), token: Math.round(uptime() * 1000), untilMs };
      if (await everywhere((node) => node.set(key, held.owner, "PX", ttlMs, "NX"))) return held;
      await release(held);
      return null;
    },
    async extend(held, ttlMs) {
      const untilMs = Date.now() + ttlMs * (1 - driftFactor) - 2;
      const isKept = await everywhere((node) =>
        node.eval(IF_OWNER, 1, held.key, held.owner, "pexpire", ttlMs),
      );
      return isKept ? { ...held, untilMs } : null;
    },
    release,
    validUntilMs: ({ untilMs }) => untilMs,
    value: ({ owner }) => owner,
    fencingToken: ({ token }) => token,
    close: () => nodes.forEach((node) => node.disconnect()),
  };
};
