/** Connects a worker to every node before the run, so that its first acquire is no slower than later ones. */
import { setTimeout as delay } from "node:timers/promises";
import {
  type Lock,
  type Redlock,
  RedlockError,
  type RedlockOptions,
  type TokenSource,
} from "../../../../src/index.ts";
import { LAB_KEY_PREFIX } from "../worker-lock.ts";
import type { WorkerInit } from "../worker-protocol.ts";
import { usesFallback, warmsUpUnguarded } from "../../../model/plan/run-plan.ts";
import { PATIENCE_MS } from "../../../model/patience.ts";

const TTL_MAX_MS = 2000;
const POLL_MS = 2;
const POLLS_MAX = 100;
const ROUNDS = 3;
/** Enough for eight round trips on healthy simulated links. */
const SIMULATED_CONNECT_MS = 40;
/** Shorter than any generated quarantine. */
const SIMULATED_READY_MS = 250;

interface WarmUp {
  readonly workerId: string;
  /** The longest TTL that may be asked for; absent: any. */
  readonly longestLifetimeMs?: number | undefined;
  readonly deployment?: WorkerInit["deployment"];
  readonly isSimulated?: boolean | undefined;
}

export function warmUpOptions(options: RedlockOptions, { plan, deployment }: WorkerInit): RedlockOptions {
  return warmsUpUnguarded(plan, deployment) ? { ...options, restartGuard: "off" } : options;
}

/** @throws Error when some node has not answered within a minute. */
export async function warmUpCoordinator(
  redlock: Redlock,
  { workerId, longestLifetimeMs = TTL_MAX_MS, isSimulated, deployment }: WarmUp,
  tokens: TokenSource | undefined,
): Promise<void> {
  if (isSimulated === true) {
    // No node has lost data yet, so only the client-side fallback has a quarantine to wait for.
    await redlock.ready(usesFallback({ deployment }) ? {} : { waitMs: SIMULATED_READY_MS });
    await delay(SIMULATED_CONNECT_MS);
    return;
  }
  const ttlMs = Math.min(longestLifetimeMs, TTL_MAX_MS);
  const resource = `${LAB_KEY_PREFIX}warm-up:${workerId}`;
  const untilMs = performance.now() + PATIENCE_MS;
  const round = async (): Promise<void> => {
    const lock = await redlock.acquire(resource, ttlMs, { waitMs: TTL_MAX_MS });
    const missing = await awaitAllVotes(lock);
    await lock.extend(ttlMs).finally(() => lock.release());
    if (missing !== "") throw new Error(`worker ${workerId} does not reach ${missing}`);
  };
  for (let count = 0; count < ROUNDS; count++) await keepTrying(round, untilMs);
  await keepTrying(async () => await tokens?.next(resource), untilMs);
}

/** A busy machine causes timeouts and expired leases. It causes no misuse, and no error reply from a node. */
async function keepTrying(step: () => Promise<unknown>, untilMs: number): Promise<void> {
  for (;;) {
    try {
      await step();
      return;
    } catch (error) {
      const isFinal =
        error instanceof RedlockError &&
        (error.code === "misuse" ||
          error.votes.some((vote) => vote.kind === "unknown" && vote.code !== undefined));
      if (isFinal || performance.now() >= untilMs) throw error;
      await delay(POLL_MS);
    }
  }
}

/** The nodes that have not granted, once all have answered or enough time has passed. */
async function awaitAllVotes(lock: Lock): Promise<string> {
  for (let polls = 0; polls < POLLS_MAX && ungranted(lock) !== ""; polls++) await delay(POLL_MS);
  return ungranted(lock);
}

function ungranted(lock: Lock): string {
  return lock.votes
    .filter(({ kind }) => kind !== "granted")
    .map(({ node }) => node)
    .join(", ");
}
