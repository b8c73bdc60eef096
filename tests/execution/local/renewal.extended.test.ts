/** A real worker whose lock keeps itself. */
import { expect, test } from "vitest";
import { runOnServers } from "./run-on-servers.fixture.ts";

test("a worker's lock renews itself up to its limit, and each renewal is recorded", async () => {
  const [ttlMs, maxHoldMs] = [2400, 3400];
  const { all } = await runOnServers({
    settings: { ttlMs },
    workers: [{ id: "W1", workMs: maxHoldMs + ttlMs, renews: true, maxHoldMs }],
  });
  const calls = all("extend-invoked").map(({ call }) => call);
  const [granted] = all("acquire-granted");
  const deadlinesMs = all("extend-granted").map(({ deadlineMs }) => deadlineMs);

  // One renewal per third of the TTL makes two. A late renewal reaches further, so a stall can change the count.
  expect(calls).toEqual(calls.map((_, index) => `W1/1#renewal${index + 1}`));
  expect(all("extend-granted").map(({ call }) => call)).toEqual(calls);
  // Only the last renewal reaches the limit. The limit counts from a moment between the grant and the first renewal.
  expect(deadlinesMs.at(-1)).toBeGreaterThanOrEqual((granted?.atMs ?? Infinity) + maxHoldMs);
  expect(deadlinesMs.at(-2) ?? 0).toBeLessThan((all("extend-invoked")[0]?.atMs ?? 0) + maxHoldMs);
  const ended = all("belief-ended");
  expect(ended).toMatchObject([{ hold: "W1/1", reason: "expired" }]);
  expect(ended[0]?.atMs).toBeGreaterThan((granted?.atMs ?? Infinity) + maxHoldMs);
});
