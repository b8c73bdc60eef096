/** A node behind Sentinel, and a Redis Cluster as one node: the master is another server now and then. */
import { Cluster, Redis } from "ioredis";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { createNodes, type NodeAddress, type NodeOptions, Redlock } from "../../src/index.ts";
import type { ConfiguredServer } from "../servers/configured-servers.fixture.ts";
import { PATIENCE_MS } from "../../harness/model/patience.ts";
import { WAIT } from "./deployment.fixture.ts";
import { useServerRoom } from "./server-room.fixture.ts";

const { room, opened } = useServerRoom();

function redlockOn(address: NodeAddress, options: NodeOptions = {}): Redlock {
  const redlock = new Redlock(createNodes([address], options), { restartGuard: "off", nodeTimeoutMs: 2000 });
  opened.push(redlock);
  return redlock;
}

/** Which of the servers has the key. */
async function holdersOf(servers: readonly ConfiguredServer[], key: string): Promise<readonly number[]> {
  const found = await Promise.all(
    servers.map(async (server) => ((await server.ask("KEYS", key)) as readonly string[]).length > 0),
  );
  return servers.filter((_, index) => found[index]).map(({ port }) => port);
}

describe("a master behind Sentinel", () => {
  let master: ConfiguredServer;
  let replica: ConfiguredServer;
  let sentinel: ConfiguredServer;

  beforeEach(async () => {
    master = await room.start(["--repl-diskless-sync-delay", "0"]);
    replica = await room.start(["--replicaof", "127.0.0.1", String(master.port)]);
    await expect.poll(() => replica.ask("INFO", "replication")).toContain("master_link_status:up");
    sentinel = await room.startSentinel("locks", master);
    await expect.poll(() => sentinel.ask("INFO", "sentinel")).toContain("slaves=1");
  });

  test("is found by name, and a READONLY reply after a failover leads to the new master", async () => {
    const dead = await room.start();
    await dead.kill();
    const redlock = redlockOn({
      sentinels: [dead.url, { host: "127.0.0.1", port: sentinel.port }],
      name: "locks",
    });
    const lock = await redlock.acquire("orders", 20_000, WAIT);
    expect(await holdersOf([master], "orders")).toEqual([master.port]);
    await lock.release();

    const failover = (): Promise<unknown> =>
      sentinel.ask("SENTINEL", "FAILOVER", "locks").catch((error: unknown) => String(error));
    await expect.poll(failover).toBe("OK");
    await expect.poll(() => replica.ask("ROLE")).toContain("master");
    await expect.poll(() => master.ask("ROLE")).toContain("slave");
    const after = await redlock.acquire("orders", 20_000, WAIT);
    expect(await replica.ask("GET", "orders")).toBe(after.value);
    await after.release();
  });

  test("READONLY also leads to the new master for commands that share a write", async () => {
    const redlock = redlockOn({ sentinels: [sentinel.url], name: "locks" });
    await (await redlock.acquire("orders", 20_000, WAIT)).release();

    // A failover by the sentinel would end the connections to the old master.
    await sentinel.ask("SENTINEL", "REMOVE", "locks");
    await replica.ask("REPLICAOF", "NO", "ONE");
    await master.ask("REPLICAOF", "127.0.0.1", String(replica.port));
    await sentinel.ask("SENTINEL", "MONITOR", "locks", "127.0.0.1", String(replica.port), "1");
    const takeBoth = async (): Promise<readonly string[]> => {
      const names = ["orders", "invoices"];
      const taken = await Promise.allSettled(names.map((name) => redlock.acquire(name, 2000, { waitMs: 0 })));
      return taken.map(({ status }) => status);
    };
    await expect.poll(takeBoth).toEqual(["fulfilled", "fulfilled"]);
    expect(await holdersOf([master, replica], "orders")).toContain(replica.port);
  });

  test("with the restart guard a promoted replica casts no vote for one maximum TTL", async () => {
    const nodes = createNodes([{ sentinels: [sentinel.url], name: "locks" }], { connectTimeoutMs: 200 });
    const restartGuard = { maxTtlMs: 3000, firstUse: "trust" } as const;
    const redlock = new Redlock(nodes, { restartGuard, nodeTimeoutMs: 500 });
    opened.push(redlock);
    await (await redlock.acquire("orders", 3000, WAIT)).release();
    master.stall();
    await expect.poll(() => replica.ask("ROLE")).toContain("master");
    const outcome = () => redlock.acquire("orders", 3000).then(() => "granted", String);
    expect(
      await vi.waitUntil(
        async () => /granted|A quarantined, \d+ ms left/.exec(await outcome())?.[0],
        PATIENCE_MS,
      ),
    ).not.toBe("granted");
    const lock = await redlock.acquire("orders", 3000, WAIT);
    expect(await replica.ask("GET", "orders")).toBe(lock.value);
    await lock.release();
  });

  test("a master that stays silent is looked up again, and its successor votes", async () => {
    const address = { sentinels: [`redis://127.0.0.1:${String(sentinel.port)}`], name: "locks" };
    const redlock = redlockOn(address, { connectTimeoutMs: 200 });
    await (await redlock.acquire("orders", 20_000, WAIT)).release();
    master.stall();
    await expect.poll(() => replica.ask("ROLE")).toContain("master");
    const after = await redlock.acquire("orders", 20_000, WAIT);
    expect(await replica.ask("GET", "orders")).toBe(after.value);
    await after.release();
  });

  test("does not rely only on isolated Sentinels that name a stale master", async () => {
    const gone = await room.start();
    const cutOff = [await room.startSentinel("locks", gone), await room.startSentinel("locks", gone)];
    await gone.kill();
    const sentinels = [...cutOff, sentinel].map(({ port }) => ({ host: "127.0.0.1", port }));
    const lock = await redlockOn({ sentinels, name: "locks" }).acquire("orders", 20_000, WAIT);
    expect(await master.ask("GET", "orders")).toBe(lock.value);
    await lock.release();
  });

  test("a sentinel that does not know the name says so in the vote", async () => {
    const redlock = redlockOn({ sentinels: [`redis://127.0.0.1:${String(sentinel.port)}`], name: "other" });
    await expect(redlock.acquire("orders", 1000, { waitMs: 300 })).rejects.toThrow(
      `the sentinel 127.0.0.1:${String(sentinel.port)} knows no master "other"`,
    );
  });

  test("a user's Sentinel client is copied", async () => {
    const client = new Redis({ sentinels: [{ host: "127.0.0.1", port: sentinel.port }], name: "locks" });
    opened.push({ close: () => client.disconnect() });
    const lock = await redlockOn(client).acquire("orders", 20_000, WAIT);
    expect(await client.get("orders")).toBe(lock.value);
    await lock.release();
  });
});

describe("a Redis Cluster", () => {
  test("is one node: its keys share a slot, and the slot's master is followed", async () => {
    const servers = await room.startCluster();
    const redlock = redlockOn({ cluster: servers.map(({ url }) => url) });
    const lock = await redlock.acquire("orders", 20_000, WAIT);
    const [holder] = await holdersOf(servers, "{redlock}:orders");
    const keys = await Promise.all(servers.map((server) => server.ask("KEYS", "*")));
    expect(keys.flat().every((key) => String(key).startsWith("{redlock}:"))).toBe(true);
    await lock.extend(30_000);
    expect((await lock.release()).kind).toBe("released");
    const both = await redlock.acquire(["orders", "invoices"], 20_000);
    expect(await holdersOf(servers, "{redlock}:invoices")).toEqual([holder]);
    await both.release();

    // The slot moves: what its old master is sent now is answered MOVED.
    const old = servers.find(({ port }) => port === holder);
    const next = servers.find(({ port }) => port !== holder);
    const slot = String(await old?.ask("CLUSTER", "KEYSLOT", "{redlock}:orders"));
    for (const key of (await old?.ask("KEYS", "{redlock}:*")) as readonly string[])
      await old?.ask("DEL", key);
    const nextId = String(await next?.ask("CLUSTER", "MYID"));
    for (const server of servers) await server.ask("CLUSTER", "SETSLOT", slot, "NODE", nextId);
    const moved = await redlock.acquire("orders", 20_000, WAIT);
    expect(await holdersOf(servers, "{redlock}:orders")).toEqual([next?.port]);
    await moved.release();
  });

  test("keeps its guard in the same slot as its keys", async () => {
    const servers = await room.startCluster();
    const nodes = createNodes([{ cluster: [servers[0]?.url ?? ""] }], { keyPrefix: "app:{locks}:" });
    const redlock = new Redlock(nodes, { restartGuard: { firstUse: "trust" }, nodeTimeoutMs: 2000 });
    opened.push(redlock);
    await using lock = await redlock.acquire("orders", 20_000, WAIT);
    await lock.extend(30_000);
    const keys = await Promise.all(servers.map((server) => server.ask("KEYS", "*")));
    expect(keys.flat().sort()).toEqual(["app:{locks}:orders", "app:{locks}:redlock:guard"]);
  });

  test("a user's Cluster client is copied, and stays open", async () => {
    const servers = await room.startCluster();
    const client = new Cluster(servers.map(({ port }) => ({ host: "127.0.0.1", port })));
    opened.push({ close: () => client.disconnect() });
    const redlock = redlockOn(client);
    const lock = await redlock.acquire("orders", 20_000, WAIT);
    expect(await client.get("{redlock}:orders")).toBe(lock.value);
    await lock.release();
    await redlock.close();
    expect(await client.set("mine", "1")).toBe("OK");
  });
});
