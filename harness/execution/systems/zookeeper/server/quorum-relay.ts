/**
 * A new leader opens its quorum port just after its followers first try it, and they retry a refused connection.
 * Toxiproxy accepts and then closes instead, which makes them abandon the election. A relay sits behind each member's
 * proxy and retries for them.
 *
 * All traffic between the leader and its followers passes these relays, and the ensemble falls apart after one second
 * of silence. The lab's main thread can be busy for longer, so the relays have a thread of their own.
 */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { Closers } from "../../../infra/async.ts";
import { compiledFile } from "../../../infra/paths.ts";

export interface QuorumRelay {
  readonly port: number;
  readonly leaderPort: number;
}

/** Resolves when all of them listen. */
export async function openQuorumRelays(relays: readonly QuorumRelay[], closers: Closers): Promise<void> {
  const thread = new Worker(compiledFile("harness/execution/systems/zookeeper/server/quorum-relay-main.ts"), {
    workerData: relays,
    execArgv: [],
  });
  closers.add(async () => {
    await thread.terminate();
  });
  await once(thread, "message");
}
