/** Locks without scripts: on Redis 8.8 and Valkey, which have compare commands, and on Redis 7, which has none. */
import { readFileSync } from "node:fs";
import { Redis } from "ioredis";
import { afterEach, describe, expect, test } from "vitest";
import { createNodes, type NodeOptions, Redlock } from "../../src/index.ts";
import { optionalProgram } from "../servers/other-servers.ts";
import { startRedisServers } from "../servers/redis-servers.fixture.ts";
import { LONG_MS, WAIT, catchUp } from "./deployment.fixture.ts";

const README = readFileSync(new URL("../../docs/guides/operating.md", import.meta.url), "utf8");

const closers: (() => Promise<unknown>)[] = [];

afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

function redlockOn(urls: readonly string[], options: NodeOptions): Redlock {
  const redlock = new Redlock(createNodes(urls, options), {
    restartGuard: "off",
    startUpProbe: "off",
    nodeTimeoutMs: 2000,
  });
  closers.push(() => redlock.close());
  return redlock;
}

async function cluster(program: string | undefined, options: NodeOptions) {
  const { urls, close } = await startRedisServers(3, program);
  closers.push(close);
  const clients = urls.map((url) => new Redis(url));
  closers.push(async () => clients.forEach((client) => client.disconnect()));
  const keys = async () => Promise.all(clients.map((client) => client.exists("orders")));
  const leastTtlMs = async () =>
    Math.min(...(await Promise.all(clients.map((client) => client.pttl("orders")))));
  const calls = async (command: string) => {
    const stats = await Promise.all(clients.map((client) => client.info("commandstats")));
    return stats.map((text) =>
      Number(new RegExp(`^cmdstat_${command}:calls=(\\d+)`, "m").exec(text)?.[1] ?? 0),
    );
  };
  return { redlock: redlockOn(urls, options), clients, keys, leastTtlMs, calls };
}

describe.each([
  ["redis-8.8", "delex"],
  ["valkey-9.1", "delifeq"],
] as const)("%s without scripts", (name, deleteCommand) => {
  const program = optionalProgram(name);

  test("the documented ACL allows extension and release", async () => {
    const { urls, ask, keysOf, close } = await startRedisServers(1, program);
    closers.push(close);
    const lines = README.match(new RegExp(`ACL SETUSER locks (on .*|[+]${deleteCommand})`, "g")) ?? [];
    for (const line of lines) await ask("A", ...line.split(" "), "-eval");
    const redlock = redlockOn(
      urls.map((url) => url.replace("//", "//locks:secret@")),
      {},
    );
    const lock = await redlock.acquire("orders", LONG_MS, WAIT);
    await lock.extend(LONG_MS);
    await lock.release();
    await expect.poll(() => keysOf("orders")).toEqual([]);
  });

  test("falls back to compare commands when scripts are denied", async () => {
    const { redlock, clients, keys, leastTtlMs, calls } = await cluster(program, {});
    for (const client of clients) await client.call("ACL", "SETUSER", "default", "-@scripting");
    for (let count = 0; count < 3; count += 1) {
      const lock = await redlock.acquire("orders", LONG_MS, WAIT);
      await expect.poll(keys).toEqual([1, 1, 1]);
      for (const client of clients) await client.pexpire("orders", LONG_MS / 4);
      await lock.extend(LONG_MS);
      // Any two nodes have decided it; the third is about to.
      await expect.poll(leastTtlMs).toBeGreaterThan(LONG_MS / 2);
      expect((await lock.release()).kind).toBe("released");
      await expect.poll(keys).toEqual([0, 0, 0]);
    }
    await catchUp(redlock);
    expect(await calls("eval")).toEqual([0, 0, 0]);
    expect((await calls(deleteCommand)).every((count) => count >= 3)).toBe(true);
  });

  test("retries a denied delete once it is allowed again", async () => {
    const { redlock, clients, keys } = await cluster(program, { scripts: "never" });
    const lock = await redlock.acquire("orders", LONG_MS, WAIT);
    await expect.poll(keys).toEqual([1, 1, 1]);
    for (const client of clients) await client.call("ACL", "SETUSER", "default", `-${deleteCommand}`);
    expect((await lock.release()).kind).toBe("unconfirmed");
    for (const client of clients) await client.call("ACL", "SETUSER", "default", `+${deleteCommand}`);
    await expect.poll(keys).toEqual([0, 0, 0]);
  });

  test("touches no other owner's key", async () => {
    const { redlock, clients } = await cluster(program, { scripts: "never" });
    const lock = await redlock.acquire("orders", LONG_MS, WAIT);
    await catchUp(redlock);
    for (const client of clients) await client.set("orders", "other");
    await expect(lock.extend(LONG_MS)).rejects.toMatchObject({ code: "lost" });
    expect((await lock.release()).kind).toBe("expired");
    for (const client of clients) expect(await client.get("orders")).toBe("other");
  });

  test.each([
    ["swaps its value", () => undefined],
    [
      "acquires a key that is gone",
      (clients: readonly Redis[]) => clients.map((client) => client.del("orders")),
    ],
  ])("a hand-off %s in the caller's only attempt", async (_how, happen) => {
    const { redlock, clients } = await cluster(program, { scripts: "never" });
    const attemptCounts: unknown[] = [];
    redlock.observe((event) => {
      if (event.kind === "acquired") attemptCounts.push(event.attemptCount);
    });
    const first = await redlock.acquire("orders", LONG_MS, WAIT);
    await catchUp(redlock);
    const waiting = redlock.acquire("orders", LONG_MS, WAIT);
    await Promise.all(happen(clients) ?? []);
    expect((await first.release()).kind).toBe("released");
    const second = await waiting;
    expect(attemptCounts.at(-1)).toBe(1);
    for (const client of clients) await expect.poll(() => client.get("orders")).toBe(second.value);
    expect((await second.release()).kind).toBe("released");
  });

  test("extends to another TTL only by script, says so at once, and keeps the lock", async () => {
    const { redlock } = await cluster(program, { scripts: "never" });
    const lock = await redlock.acquire("orders", LONG_MS, WAIT);
    const { deadlineMs } = lock;
    await expect(lock.extend(900_000)).rejects.toMatchObject({
      code: "misuse",
      message: expect.stringMatching(/900000 ms.*IFEQ.*TTL/) as string,
    });
    // Not the same to the millisecond: a process that was held up takes that for a suspension.
    expect(lock.deadlineMs).toBeLessThanOrEqual(deadlineMs);
    await lock.extend(LONG_MS);
    expect((await lock.release()).kind).toBe("released");
  });
});

describe("Redis 7 without scripts", () => {
  test("lets a lock expire, and says why", async () => {
    const { redlock, keys } = await cluster(undefined, { scripts: "never" });
    const lock = await redlock.acquire("orders", 3000, WAIT);
    await expect(lock.extend(3000)).rejects.toMatchObject({
      code: "misuse",
      message: expect.stringContaining("the server has no SET … IFEQ") as string,
    });
    const { kind, votes } = await lock.release();
    expect(kind).toBe("unconfirmed");
    expect(votes.filter((vote) => "cause" in vote && vote.cause.includes("DELIFEQ")).length).toBeGreaterThan(
      1,
    );
    await expect.poll(keys).toEqual([0, 0, 0]);
  });

  test("the next waiter gets the lock when its TTL has passed", async () => {
    const { redlock } = await cluster(undefined, { scripts: "never" });
    const first = await redlock.acquire("orders", 500, WAIT);
    const waiting = redlock.acquire("orders", 500, WAIT);
    await first.release();
    await (await waiting).release();
  });
});
