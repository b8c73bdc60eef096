/** Paces the starts of servers and workers, so that setting up one run does not delay the runs in progress. */
import { setImmediate as nextTurn } from "node:timers/promises";
import pLimit from "p-limit";
import { SerialQueue } from "./async.ts";

export type StartLimit = <Value>(start: () => Promise<Value>) => Promise<Value>;

/**
 * Lets at most `startsMax` starts be in progress, and begins only one in each turn of the event loop. Spawning a
 * process blocks this one for several milliseconds. The faults and writes of other runs wait meanwhile.
 */
export function createStartLimit(startsMax: number): StartLimit {
  const limit = pLimit(startsMax);
  const turns = new SerialQueue();
  return (start) =>
    limit(async () => {
      await turns.take(() => nextTurn());
      return await start();
    });
}
