import { expect, test, vi } from "vitest";
import { UsageError } from "../../../model/errors.ts";
import { blocksOf, EMPTY_TALLY, type SearchOptions } from "../explore-range.ts";
import { explorePool } from "./thread-pool.ts";

const { stepOf } = vi.hoisted(() => ({ stepOf: vi.fn() }));

vi.mock("../explore-range.ts", async (load) => ({
  ...(await load<object>()),
  *exploreSteps({ number }: { number: number }) {
    yield { tally: EMPTY_TALLY };
    yield { tally: stepOf(number) };
  },
}));

// The other thread throws as soon as it has a block, so always before the calling thread has finished its own.
vi.mock("node:worker_threads", async (load) => {
  const { EventEmitter } = await import("node:events");
  class Worker extends EventEmitter {
    postMessage = ({ number }: { number: number }) => this.emit("error", new UsageError(`block ${number}`));
    terminate = () => this.emit("exit");
  }
  return { ...(await load<object>()), Worker };
});

/** The calling thread explores blocks 0 and 1, and the other thread gets block 2. */
function search(block1: () => object) {
  stepOf.mockImplementation((number) => (number === 1 ? block1() : EMPTY_TALLY));
  return explorePool({
    options: {} as SearchOptions,
    blocks: blocksOf(300, { number: 1, count: 1 }),
    threads: { newCount: 1, includesCaller: true },
    stopsWhenSettled: true,
    signal: new AbortController().signal,
    onProgress: () => undefined,
  });
}

test.each([
  ["a failure", { failedIndex: 120 }],
  ["settled causes", { causes: { "no-expiry": { index: 120, severity: "bug", count: 1 } } }],
])("an error in a later block does not replace %s", async (_name, found) => {
  expect(await search(() => ({ ...EMPTY_TALLY, ...found }))).toMatchObject({ failedIndex: 120 });
});

test("an error ends a search that reaches its block", async () => {
  await expect(search(() => EMPTY_TALLY)).rejects.toStrictEqual(new UsageError("block 2"));
});

test("of two errors, that of the earlier block ends the search", async () => {
  const escape = () => {
    throw new UsageError("block 1");
  };
  await expect(search(escape)).rejects.toThrow("block 1");
});
