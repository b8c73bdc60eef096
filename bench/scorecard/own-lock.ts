/** Our coordinator as a `--strategy` module, so that it runs the same timelines as the other libraries. */
import type { CreateLock } from "../../harness/execution/clients/lock-under-test.ts";
import { createNodes, type Lock, Redlock } from "../../src/index.ts";
import { TTL_MS } from "./suite.ts";

export const create: CreateLock<Lock> = async ({ urls, workerId, nodeTimeoutMs, driftFactor }) => {
  // Each worker has its own proxies, so the addresses cannot name the nodes.
  const nodes = createNodes(urls, { names: urls.map((_, index) => `node-${index}`) });
  const redlock = new Redlock(nodes, { nodeTimeoutMs, driftFactor, restartGuard: { maxTtlMs: TTL_MS } });
  // Waits for the first quarantine of the new servers to end.
  await (await redlock.acquire(`redlock-lab:ready:${workerId}`, TTL_MS, { waitMs: 2 * TTL_MS })).release();
  return {
    acquire: (resource, ttlMs, { waitMs }) => redlock.acquire(resource, ttlMs, { waitMs }),
    release: (lock) => lock.release(),
    clock: "monotonic",
    validUntilMs: ({ deadlineMs }) => performance.now() + deadlineMs - Number(process.hrtime.bigint()) / 1e6,
    value: ({ value }) => value,
    close: () => redlock.close(),
  };
};
