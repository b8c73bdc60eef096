/** A run on real servers that reaches its `limitMs` while its workers are busy. */
import { expect, test } from "vitest";
import { checkHygiene } from "../../../harness/verdict/redis/hygiene.ts";
import { runOnServers } from "./run-on-servers.fixture.ts";

test("the workers have stopped before the final scan, and a key that is still held is no leak", async () => {
  const { header, events, all } = await runOnServers({
    settings: { nodeCount: 1, quorum: 1 },
    workers: [
      { id: "W1", acquireCount: 1000, grantsMax: 0, idleMs: 0, workMs: 10 },
      { id: "W2", resource: "stock", workMs: 50_000 },
    ],
    limitMs: 300,
  });
  const [ended] = all("story-ended");
  const found = all("key-found");

  expect(ended?.cause).toBe("limit");
  // One acquire may begin while the order to stop is on its way.
  expect(all("acquire-invoked").filter(({ seq }) => seq > (ended?.seq ?? 0)).length).toBeLessThan(3);
  expect(found.map(({ resource }) => resource)).toContain("stock");
  expect(events.filter((event) => "worker" in event && event.seq > (found[0]?.seq ?? 0))).toEqual([]);
  expect(checkHygiene({ header, events })).toEqual({ kind: "valid" });
});
