/** Detects leaked keys, leaked connections and heap growth. */
import { setTimeout as delay } from "node:timers/promises";
import { askRedis } from "../../harness/execution/infra/resp/ask-redis.ts";
import { respText, type RespValue } from "../../harness/execution/infra/resp/resp-reader.ts";
import type { Rig } from "../rig/rig.ts";

/** Deletes for an unreachable node are retried at least every two seconds. */
const KEYS_LIMIT_MS = 6_000;
const CONNECTIONS_LIMIT_MS = 3_000;
const POLL_MS = 100;
const ANSWER_LIMIT_MS = 1_000;

/** Lists the lock keys, with their nodes, that remain after a grace period. */
export async function keysLeft({ nodes }: Rig): Promise<readonly string[]> {
  return await pollUntilEmpty(KEYS_LIMIT_MS, async () => {
    const keys = await Promise.all(
      nodes.map(async ({ server }) => {
        const found = await askRedis(server.port, ["KEYS", "soak:*"], { limitMs: ANSWER_LIMIT_MS });
        if (!Array.isArray(found)) return [];
        return found.map((key: RespValue) => `${server.name} ${respText(key) ?? ""}`);
      }),
    );
    return keys.flat();
  });
}

/** Lists connections other than the inspecting one. */
export async function connectionsLeft({ nodes }: Rig): Promise<readonly string[]> {
  return await pollUntilEmpty(CONNECTIONS_LIMIT_MS, async () => {
    const counts = await Promise.all(
      nodes.map(async ({ server }) => {
        const info = respText(await askRedis(server.port, ["INFO", "clients"], { limitMs: ANSWER_LIMIT_MS }));
        return { name: server.name, count: Number(/connected_clients:(\d+)/.exec(info ?? "")?.[1]) - 1 };
      }),
    );
    return counts.filter(({ count }) => count > 0).map(({ name, count }) => `${name} ${count}`);
  });
}

/** Polls until nothing is found or the time limit passes. */
async function pollUntilEmpty(
  limitMs: number,
  findLeaks: () => Promise<readonly string[]>,
): Promise<readonly string[]> {
  let found = await findLeaks();
  for (let waitedMs = 0; found.length > 0 && waitedMs < limitMs; waitedMs += POLL_MS) {
    await delay(POLL_MS);
    found = await findLeaks();
  }
  return found;
}

/** Rounds in which compilation, pools and pending deletes reach a steady state. */
const WARM_UP_COUNT = 4;
const ROUNDS_MIN = 4;
const GROWTH_SHARE_MAX = 0.1;
/** Below this it is noise. */
const GROWTH_MAX_MB = 0.5;

export interface MemoryGrowth {
  readonly firstMb: number;
  /** Growth along the best-fit line, from the end of the warm-up to the last round. */
  readonly growthMb: number;
  readonly isFlat: boolean;
}

/** Returns `undefined` if there are too few rounds. */
export function memoryGrowthOf(heapMb: readonly number[]): MemoryGrowth | undefined {
  const measured = heapMb.slice(WARM_UP_COUNT);
  if (measured.length < ROUNDS_MIN) return undefined;
  const middle = (measured.length - 1) / 2;
  const meanMb = measured.reduce((sum, mb) => sum + mb, 0) / measured.length;
  let above = 0;
  let below = 0;
  for (const [round, mb] of measured.entries()) {
    above += (round - middle) * (mb - meanMb);
    below += (round - middle) ** 2;
  }
  const growthMb = (above / below) * (measured.length - 1);
  const isFlat = growthMb <= GROWTH_MAX_MB || growthMb <= meanMb * GROWTH_SHARE_MAX;
  return { firstMb: meanMb - growthMb / 2, growthMb, isFlat };
}
