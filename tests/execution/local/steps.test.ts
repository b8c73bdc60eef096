/** Faults applied right before a step of a real worker's coordinator. */
import { expect, test } from "vitest";
import { runOnServers } from "./run-on-servers.fixture.ts";

const PAUSE = { kind: "pause-worker", worker: "W1", forMs: 2000 } as const;

test("a worker is paused between its commands and their replies, which wait for it", {
  tags: "extended",
}, async () => {
  const { all } = await runOnServers({
    settings: { nodeTimeoutMs: 30_000, ttlMs: 60_000 },
    faults: [{ id: "pause", when: { kind: "before-effect", worker: "W1", effect: "receive" }, fault: PAUSE }],
  });
  const [granted] = all("acquire-granted");
  const [resumed] = all("worker-resumed");

  // Its commands ran while it was paused.
  expect(all("key-set")).toHaveLength(5);
  expect(Math.max(...all("key-set").map(({ atMs }) => atMs))).toBeLessThan(resumed?.atMs ?? 0);
  for (const vote of granted?.votes ?? []) {
    if (vote.kind === "granted") expect(vote.roundTripMs).toBeGreaterThanOrEqual(PAUSE.forMs);
  }
  // The drift allowance is 602 ms.
  expect(granted?.remainingMs).toBeLessThan(60_000 - 600 - PAUSE.forMs);
});

test("a fault set before a step is applied before that step runs", async () => {
  const { all } = await runOnServers({
    faults: [
      {
        id: "cut",
        when: { kind: "before-effect", worker: "W1", effect: "send", nth: 4 },
        fault: { kind: "cut-link", workers: ["W1"], nodes: ["D", "E"], how: "refuse" },
      },
    ],
  });

  const [granted] = all("acquire-granted");
  const yes = (granted?.votes ?? []).filter(({ kind }) => kind === "granted");

  expect(yes.map(({ node }) => node)).toEqual(["A", "B", "C"]);
  expect(all("key-set").some(({ node }) => node === "D" || node === "E")).toBe(false);
});
