/** Prepares a built-in Redis client inside a worker process. */
import { COORDINATOR } from "../../../model/locks/libraries.ts";
import type { PreparedLock, WorkerLock } from "../worker-lock.ts";
import type { WorkerInit } from "../worker-protocol.ts";
import { commandRedis } from "../../infra/resp/ask-redis.ts";
import { respText } from "../../infra/resp/resp-reader.ts";
import { onThisMachine } from "../../infra/resp/server-address.ts";
import { prepareCoordinator } from "./prepare-coordinator.ts";
import { prepareStrategy } from "./prepare-strategy.ts";

export async function prepareRedisClient(init: WorkerInit): Promise<PreparedLock> {
  const startLocking = isAsShipped(init)
    ? (await prepareCoordinator(init)).startLocking
    : await prepareStrategy(init);
  return {
    startLocking:
      init.plan.checksReplica === true
        ? (context) => withReplicaCheck(startLocking(context), init)
        : startLocking,
    close: () => Promise.resolve(),
  };
}

function withReplicaCheck(lock: WorkerLock, { plan, keyPrefix, clientOptions = {} }: WorkerInit): WorkerLock {
  const { replicaPort } = clientOptions;
  let value: string | undefined;
  return {
    acquire: async (request) => {
      const outcome = await lock.acquire(request);
      if (outcome.kind === "granted") value = outcome.value;
      return outcome;
    },
    extend: (ttlMs) => lock.extend(ttlMs),
    renew: (request) => lock.renew(request),
    remainingMs: () => lock.remainingMs(),
    release: () => lock.release(),
    isOnReplica: async () =>
      respText(await commandRedis(onThisMachine(Number(replicaPort)), ["GET", keyPrefix + plan.resource])) ===
      value,
  };
}

/** Plans that need more than the public options run the coordinator's procedures directly. The textbook's guard is such a need. */
function isAsShipped(init: WorkerInit): boolean {
  const { strategy, retryJitter, watchedSteps, tokenSource, longestLifetimeMs } = init;
  if (strategy === COORDINATOR.name) return true;
  if (longestLifetimeMs !== undefined) return false;
  const isOutsideNodes = tokenSource === "counter" || tokenSource === "replicated-counter";
  return strategy === "redlock" && retryJitter === 1 && watchedSteps.length === 0 && isOutsideNodes;
}
