/** Measures how long this process does not get to run, for example on a busy machine. */
import { monitorEventLoopDelay } from "node:perf_hooks";

const POLL_MS = 10;

/** Runs `work`, and returns its result with the longest delay of the event loop in that time. */
export async function measureStalls<Result>(
  work: () => Promise<Result>,
): Promise<{ readonly result: Result; readonly longestStallMs: number }> {
  const delays = monitorEventLoopDelay({ resolution: POLL_MS });
  delays.enable();
  const result = await work().finally(() => delays.disable());
  return { result, longestStallMs: Math.max(0, delays.max / 1e6 - POLL_MS) };
}
