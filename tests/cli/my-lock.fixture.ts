/** The source of a user's Redlock client, which tests save as `my-lock.ts`. */
export const MY_LOCK = `import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import type { CreateLock } from "redlock-lab";

interface Held {
  readonly resource: string;
  readonly value: string;
  readonly validUntilMs: number;
}

const RELEASE = \`if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) end return 0\`;

export const create: CreateLock<Held> = ({ urls, nodeTimeoutMs }) => {
  const nodes = urls.map((url) => new Redis(url, { commandTimeout: nodeTimeoutMs }).on("error", () => undefined));
  const release = ({ resource, value }: Held) =>
    Promise.allSettled(nodes.map((node) => node.eval(RELEASE, 1, resource, value)));
  return {
    async acquire(resource, ttlMs) {
      const held = { resource, value: randomUUID(), validUntilMs: Date.now() + ttlMs * 0.99 - 2 };
      const answers = await Promise.allSettled(
        nodes.map((node) => node.set(resource, held.value, "PX", ttlMs, "NX")),
      );
      const votes = answers.filter((answer) => answer.status === "fulfilled" && answer.value === "OK").length;
      if (votes > nodes.length / 2 && Date.now() < held.validUntilMs) return held;
      await release(held);
      return null;
    },
    release,
    validUntilMs: (held) => held.validUntilMs,
    value: (held) => held.value,
  };
};
`;
