/** One thread of an exploration: it is given blocks, and answers each with what was covered. */
import { parentPort, workerData } from "node:worker_threads";
import { type Block, exploreBlock, type SearchOptions } from "../explore-range.ts";

if (!isOptions(workerData)) throw new Error("this module must be started by thread-pool.ts");
const options = workerData;

/** The thread may be ended at any moment, so it also reports within a block: every finding, and the counts this often. */
const REPORT_EVERY_MS = 50;

parentPort?.on("message", (block: Block) => {
  let reportedMs = performance.now();
  const tally = exploreBlock(block, options, (soFar, hasFinding) => {
    if (!hasFinding && performance.now() - reportedMs < REPORT_EVERY_MS) return;
    reportedMs = performance.now();
    parentPort?.postMessage({ block, tally: soFar, isDone: false });
  });
  parentPort?.postMessage({ block, tally, isDone: true });
});

function isOptions(data: unknown): data is SearchOptions {
  return typeof data === "object" && data !== null && "seed" in data && "allow" in data && "strategy" in data;
}
