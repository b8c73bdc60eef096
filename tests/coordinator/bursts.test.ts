/** A burst of acquires reaches each node in one write, and the gate judges all of it. */
import { Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { createNodes } from "../../src/index.ts";
import { openClient, startServer } from "./deployment.fixture.ts";

const NAMES = Array.from({ length: 100 }, (_, index) => `job${index}`);

async function openOn(nodeCount: number) {
  const servers = await Promise.all(Array.from({ length: nodeCount }, () => startServer()));
  const redlock = openClient(createNodes(servers.map(({ url }) => url)), { firstUse: "trust" });
  await redlock.ready();
  // The second lock needs no script.
  for (const name of ["first", "second"]) await redlock.acquire(name, 60_000);
  return { redlock, servers };
}

/** @returns a function that gives each write so far that has a lock of `NAMES`, as the names of its commands. */
function watchWrites() {
  const spy = vi.spyOn(Socket.prototype, "write");
  onTestFinished(() => spy.mockRestore());
  return () =>
    spy.mock.calls
      .map(([text]) => String(text))
      .filter((text) => text.includes("job"))
      .map((text) => [...text.matchAll(/\*\d+\r\n\$\d+\r\n(\w+)/g)].map(([, name]) => name));
}

test("one node gets a burst in one write, with its clock and its guard read behind it", async () => {
  const { redlock } = await openOn(1);
  const writes = watchWrites();

  await Promise.all(NAMES.map((name) => redlock.acquire(name, 60_000)));

  const [write, ...others] = writes();
  expect(others).toEqual([]);
  expect(write?.slice(0, NAMES.length)).toEqual(NAMES.map(() => "SET"));
  expect(write?.slice(NAMES.length)).toEqual(expect.arrayContaining(["TIME", "MGET"]));
});

test("each lock of a burst gets its own vote", async () => {
  const { redlock, servers } = await openOn(1);
  const taken = ["job0", "job41", "job99"];
  for (const name of taken) await servers[0]!.ask("SET", name, "rival");

  const locks = await Promise.all(NAMES.map((name) => redlock.tryAcquire(name, 60_000)));

  expect(NAMES.filter((_, index) => locks[index] === undefined)).toEqual(taken);
});

test("no vote of such a burst counts after the server has lost its data", async () => {
  const { redlock, servers } = await openOn(1);
  await servers[0]!.ask("FLUSHALL");

  const outcomes = await Promise.allSettled(NAMES.map((name) => redlock.acquire(name, 60_000)));

  expect(outcomes.filter(({ status }) => status === "fulfilled")).toEqual([]);
});

test("each of three nodes gets the burst in one write", async () => {
  const { redlock } = await openOn(3);
  const writes = watchWrites();

  await Promise.all(NAMES.map((name) => redlock.acquire(name, 60_000)));

  expect(writes()).toHaveLength(3);
});
