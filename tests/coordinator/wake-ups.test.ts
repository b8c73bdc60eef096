/** Release notifications between processes, on real servers. */
import { Redis } from "ioredis";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { PATIENCE_MS } from "../../harness/model/patience.ts";
import { createNodes, type NodeOptions, Redlock } from "../../src/index.ts";
import { type RedisServers, startRedisServers } from "../servers/redis-servers.fixture.ts";
import { catchUp, LONG_MS, NODE_TIMEOUT_MS } from "./deployment.fixture.ts";

/** The limit of a random retry delay. It is so long that polling alone could not pass these tests. */
const PAUSE_MS = 1e9;

let servers: RedisServers;
const clients: Redlock[] = [];
const warnings: string[] = [];

beforeEach(async () => {
  warnings.length = 0;
  servers = await startRedisServers(5);
});

afterEach(async () => {
  await Promise.all(clients.splice(0).map((client) => client.close()));
  await servers.close();
});

/** A coordinator with its own connections, like a separate process. */
async function connect(options: NodeOptions = {}, retryBaseMs = PAUSE_MS): Promise<Redlock> {
  const client = new Redlock(createNodes(servers.urls, { wakeUps: true, ...options }), {
    restartGuard: { maxTtlMs: LONG_MS, firstUse: "trust" },
    nodeTimeoutMs: NODE_TIMEOUT_MS,
    retryBaseMs,
    retryCapMs: retryBaseMs,
  });
  clients.push(client);
  client.observe((event) => {
    if (event.kind === "node-warning") warnings.push(event.message);
  });
  await (await client.acquire("warm-up", LONG_MS)).release();
  await catchUp(client);
  return client;
}

/** How many clients listen for the resource on each node. */
async function listenersOf(resource: string, prefix = ""): Promise<readonly unknown[]> {
  const channel = `${prefix}redlock:released:${resource}`;
  return Promise.all(
    servers.servers.map(async ({ name }) => {
      const answer = await servers.ask(name, "PUBSUB", "NUMSUB", channel);
      return Array.isArray(answer) ? (answer[1] as unknown) : answer;
    }),
  );
}

const everywhere = (count: number): readonly number[] => [count, count, count, count, count];

describe("wakeUps", () => {
  test.each(["", "shop:"])(
    "a waiter of another process has the lock as soon as it is free, with the key prefix %j",
    async (keyPrefix) => {
      const holder = await connect({ keyPrefix });
      const other = await connect({ keyPrefix });
      for (let round = 0; round < 3; round++) {
        const lock = await holder.acquire("orders", LONG_MS);
        await catchUp(holder);
        const waiting = other.acquire("orders", LONG_MS, { waitMs: LONG_MS });
        await expect.poll(() => listenersOf("orders", keyPrefix)).toEqual(everywhere(1));
        await lock.release();
        const next = await waiting;
        await next.release();
        await Promise.all([catchUp(holder), catchUp(other)]);
      }
      await expect.poll(() => listenersOf("orders", keyPrefix)).toEqual(everywhere(0));
    },
  );

  test("notifies a waiter with two nodes down, and after its own connections broke", async () => {
    const holder = await connect();
    const other = await connect();
    const lock = await holder.acquire("orders", LONG_MS);
    await catchUp(holder);
    const waiting = other.acquire("orders", LONG_MS, { waitMs: LONG_MS });
    await expect.poll(() => listenersOf("orders")).toEqual(everywhere(1));
    for (const { name } of servers.servers) await servers.ask(name, "CLIENT", "KILL", "TYPE", "pubsub");
    await expect.poll(() => listenersOf("orders")).toEqual(everywhere(1));
    await Promise.all(["D", "E"].map((name) => servers.server(name).kill()));
    await lock.release();
    await waiting;
    // Closing would wait for the deletes that these nodes have missed.
    await Promise.all(["D", "E"].map((name) => servers.server(name).start()));
  });

  test("a waiter tries again once it has subscribed, so it misses no release before that", async () => {
    const holder = await connect();
    const other = await connect();
    const lock = await holder.acquire("orders", LONG_MS);
    await catchUp(holder);
    const subscribe = Reflect.get(Redis.prototype, "subscribe");
    const late = vi.spyOn(Redis.prototype, "subscribe").mockImplementation(async function (
      this: Redis,
      ...args
    ) {
      await lock.release();
      await catchUp(holder);
      return await subscribe.apply(this, args);
    });
    onTestFinished(() => late.mockRestore());

    const next = await other.acquire("orders", LONG_MS, {
      waitMs: LONG_MS,
      signal: AbortSignal.timeout(PATIENCE_MS),
    });

    expect([lock.ending, next.ending]).toEqual(["released", undefined]);
  });

  test("a missed notification costs one backoff, because polling continues", async () => {
    const silent = await connect({ wakeUps: false });
    const other = await connect({}, 50);
    const lock = await silent.acquire("orders", LONG_MS);
    await catchUp(silent);
    const waiting = other.acquire("orders", LONG_MS, { waitMs: LONG_MS });
    await expect.poll(() => listenersOf("orders")).toEqual(everywhere(1));
    await lock.release();
    expect((await waiting).remainingMs()).toBeGreaterThan(0);
  });

  test("a user who may not publish gets one warning per node, and still locks", async () => {
    for (const { name } of servers.servers) {
      await servers.ask(name, "ACL", "SETUSER", "locks", "on", ">secret", "~*", "resetchannels", "+@all");
    }
    const client = await connect({ username: "locks", password: "secret" });
    for (let round = 0; round < 2; round++) {
      const lock = await client.acquire("orders", LONG_MS);
      expect((await lock.release()).kind).toBe("released");
    }
    await expect.poll(() => warnings.length).toBe(5);
    expect(warnings[0]).toMatch(/^node [A-E] .*NOPERM.*poll/);
  });
});
