/** One thread of an exploration: it is given blocks, and answers each with what was covered. */
import { parentPort, workerData } from "node:worker_threads";
import { type Block, exploreBlock, type SearchOptions } from "../explore/explore-range.ts";

if (!isOptions(workerData)) throw new Error("this module must be started by thread-pool.ts");
const options = workerData;

parentPort?.on("message", (block: Block) => {
  parentPort?.postMessage({ block, tally: exploreBlock(block, options) });
});

function isOptions(data: unknown): data is SearchOptions {
  return typeof data === "object" && data !== null && "seed" in data && "allow" in data && "strategy" in data;
}
