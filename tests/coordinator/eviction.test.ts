/** Real evictions: each test lowers `maxmemory` until the server has evicted keys. */
import { setTimeout as delay } from "node:timers/promises";
import { Redis } from "ioredis";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { caught } from "../../src/caught.fixture.ts";
import { Redlock as DropIn } from "../../src/drop-in.ts";
import { createNodes, Redlock } from "../../src/index.ts";
import type { ConfiguredServer } from "../servers/configured-servers.fixture.ts";
import {
  catchUp,
  LONG_MS,
  NODE_TIMEOUT_MS,
  openClient,
  restart,
  startServer,
  startServers,
  urlsOf,
  WAIT,
  warningsOf,
} from "./deployment.fixture.ts";

const TRUST = { firstUse: "trust" } as const;
const SHORT_MS = 1500;
const RECORD = "redlock:evictions";
/**
 * The age of a record at which a new client gets the lock at once. Its SET counts only if the wait had ended when it was
 * sent. The client learns the age from the reply, which can come one node timeout later, so the age includes that time.
 */
const WAIT_OVER_MS = LONG_MS + NODE_TIMEOUT_MS;
const EVICTED = {
  code: "unavailable",
  message: expect.stringMatching(/maxmemory-policy noeviction.*after an eviction/) as string,
};

async function startEvicting(policy = "volatile-ttl"): Promise<ConfiguredServer> {
  const server = await startServer();
  await server.ask("CONFIG", "SET", "maxmemory-policy", policy);
  return server;
}

/** Evicts all that the policy allows. */
async function evictAll(server: ConfiguredServer): Promise<void> {
  await server.ask("SET", "cache", "x", "PX", String(LONG_MS));
  await server.ask("CONFIG", "SET", "maxmemory", "1");
  await expect.poll(() => server.ask("EXISTS", "cache")).toBe(0);
  await server.ask("CONFIG", "SET", "maxmemory", "0");
}

/** Under `volatile-ttl`, evicts one large key that expires before any lock. */
async function evictCacheEntry(server: ConfiguredServer): Promise<void> {
  // The probe of `ready` stays in memory for a moment after it has expired, and would be evicted first.
  await server.ask("DEL", "redlock:ready");
  const usedBytes = Number(/used_memory:(\d+)/.exec(String(await server.ask("INFO", "memory")))?.[1]);
  await server.ask("SETRANGE", "cache", "20000000", "x");
  await server.ask("PEXPIRE", "cache", String(LONG_MS / 2));
  await server.ask("CONFIG", "SET", "maxmemory", String(usedBytes + 10_000_000));
  await expect.poll(() => server.ask("EXISTS", "cache")).toBe(0);
  await server.ask("CONFIG", "SET", "maxmemory", "0");
}

/** Stands for the passing of time since the eviction was recorded. */
async function ageRecord(server: ConfiguredServer, byMs: number): Promise<void> {
  await server.ask("PEXPIRE", RECORD, String(Number(await server.ask("PTTL", RECORD)) - byMs));
}

test.each(["volatile-lru", "volatile-ttl", "allkeys-lru", "allkeys-random"])(
  "under %s, a server grants locks until it evicts, and then gives nobody the evicted lock",
  async (policy) => {
    const server = await startEvicting(policy);
    await openClient([server.url], TRUST).acquire("orders", LONG_MS);
    const connected = openClient([server.url]);
    for (const name of ["scripted", "plain"]) await connected.acquire(name, LONG_MS);

    await evictAll(server);

    await expect.poll(() => server.ask("EXISTS", "orders")).toBe(0);
    for (const rival of [connected, openClient([server.url])])
      for (const names of ["orders", ["orders", "stock"]])
        expect(await caught(rival.acquire(names, LONG_MS))).toMatchObject(EVICTED);
    await expect.poll(() => server.ask("EXISTS", "orders", "stock")).toBe(0);
  },
);

test("a holder whose key is still there extends and releases its lock", async () => {
  const server = await startEvicting();
  const client = openClient([server.url], TRUST);
  const lock = await client.acquire("orders", LONG_MS);

  await evictCacheEntry(server);

  expect(await caught(client.acquire("stock", LONG_MS))).toMatchObject(EVICTED);
  await lock.extend(LONG_MS);
  expect((await lock.release()).kind).toBe("released");
});

test("the other nodes go on granting, and a key that was set without a vote does not count later", async () => {
  const servers = [await startEvicting(), ...(await startServers(2))] as const;
  const client = openClient(urlsOf(servers), TRUST);
  await client.ready(WAIT);
  await evictCacheEntry(servers[0]);

  const lock = await client.acquire("orders", LONG_MS);
  await lock.extend(LONG_MS);

  await expect.poll(() => lock.votes[0]).toMatchObject({ reason: "quarantined", hasEvicted: true });
  expect(await servers[0].ask("GET", "orders")).toBe(lock.value);
});

test("locking resumes one maximum TTL after the eviction, even if the client was idle meanwhile", async () => {
  const server = await startEvicting();
  const client = openClient(createNodes([server.url], { silenceTimeoutMs: 4000 }), {
    maxTtlMs: SHORT_MS,
    ...TRUST,
  });
  await client.ready(WAIT);
  await evictCacheEntry(server);
  const heartbeats = async () =>
    Number(/cmdstat_ping:calls=(\d+)/.exec(String(await server.ask("INFO", "commandstats")))?.[1] ?? 0);
  const before = await heartbeats();
  await expect.poll(heartbeats).toBeGreaterThan(before + 1);

  await delay(SHORT_MS + 100);

  await client.acquire("orders", SHORT_MS);
});

test.each([
  ["switched eviction off", ["CONFIG", "SET", "maxmemory-policy", "noeviction"]],
  ["reset the statistics", ["CONFIG", "RESETSTAT"]],
])("a new client does not take an evicted lock after the operator has %s", async (_, command) => {
  const server = await startEvicting();
  await openClient([server.url], TRUST).acquire("orders", LONG_MS);
  await evictAll(server);
  await expect.poll(() => server.ask("EXISTS", RECORD)).toBe(1);

  await server.ask(...command);

  expect(await caught(openClient([server.url]).acquire("orders", LONG_MS))).toMatchObject(EVICTED);
});

test.each(["volatile-ttl", "noeviction"])(
  "under %s, a client that only tried once has recorded an eviction for later clients",
  async (policy) => {
    const server = await startEvicting();
    const deployer = openClient([server.url], TRUST);
    await deployer.ready(WAIT);
    await deployer.close();
    await evictCacheEntry(server);
    await server.ask("CONFIG", "SET", "maxmemory-policy", policy);
    const first = openClient([server.url]);
    expect(await caught(first.acquire("orders", LONG_MS))).toMatchObject(EVICTED);
    await first.close();

    await ageRecord(server, LONG_MS / 2);
    const { votes } = await caught(openClient([server.url]).acquire("orders", LONG_MS));
    expect((votes[0] as { leftMs: number }).leftMs).toBeLessThanOrEqual(LONG_MS / 2);

    await ageRecord(server, WAIT_OVER_MS - LONG_MS / 2);
    await openClient([server.url]).acquire("invoices", LONG_MS);
  },
);

test("an old record does not count if the statistics were reset, even if the count is the same again", async () => {
  const server = await startEvicting();
  const deployer = openClient([server.url], TRUST);
  await deployer.ready(WAIT);
  await Promise.all(Array.from({ length: 500 }, () => catchUp(deployer)));
  await evictCacheEntry(server);
  await caught(deployer.acquire("orders", LONG_MS));
  await deployer.close();
  await ageRecord(server, WAIT_OVER_MS);

  await server.ask("CONFIG", "RESETSTAT");
  await evictCacheEntry(server);

  expect(await server.ask("GET", RECORD)).toMatch(/ 1 \d+$/);
  expect(await server.ask("INFO", "stats")).toContain("evicted_keys:1\r");
  expect(await caught(openClient([server.url]).acquire("orders", LONG_MS))).toMatchObject(EVICTED);
});

test("a user whose ACL lacks the record's key locks, waits by itself after an eviction, and is told", async () => {
  const server = await startEvicting();
  const ofGuard = ["guard", "quarantine", "ready", "clock"].map((key) => `~redlock:${key}`);
  const keys = ["~orders", "~invoices", ...ofGuard];
  await server.ask("ACL", "SETUSER", "app", "on", ">secret", "+@all", ...keys);
  const nodes = createNodes([server.url], { username: "app", password: "secret" });
  const client = openClient(nodes, { maxTtlMs: SHORT_MS, ...TRUST });
  const warnings = warningsOf(client);
  await client.acquire("orders", SHORT_MS, WAIT);
  expect(warnings).toEqual([]);

  await evictAll(server);

  await client.acquire("invoices", SHORT_MS, WAIT);
  expect(warnings).toContainEqual(expect.stringContaining(`may not record that in ${RECORD}`));
});

describe("a server that shows neither its policy nor its count", () => {
  async function openWithoutInfo(options = {}, maxTtlMs = SHORT_MS) {
    const server = await startServer();
    await openClient([server.url], TRUST).ready(WAIT);
    await server.ask("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-@dangerous");
    const nodes = createNodes([server.url], { username: "app", password: "secret", ...options });
    return { server, client: openClient(nodes, { maxTtlMs }) };
  }
  const HIDDEN = { code: "misuse", message: expect.stringMatching(/\+info.*neverEvicts/) as string };

  test("grants no lock, without a wait, until the user has +info", async () => {
    const { server, client } = await openWithoutInfo({}, LONG_MS);

    expect(await caught(client.acquire("orders", LONG_MS, WAIT))).toMatchObject(HIDDEN);
    expect(await caught(client.ready())).toMatchObject(HIDDEN);

    await server.ask("ACL", "SETUSER", "app", "+info");
    await expect.poll(() => client.acquire("orders", LONG_MS).then(() => "granted", String)).toBe("granted");
  });

  test("gets no lower maximum TTL from reconfigure()", async () => {
    const { client } = await openWithoutInfo();

    expect(await caught(client.reconfigure())).toMatchObject(HIDDEN);
  });

  test("is believed with neverEvicts", async () => {
    const { client } = await openWithoutInfo({ neverEvicts: true });

    await client.acquire("orders", SHORT_MS, WAIT);
    expect(await client.reconfigure()).toEqual({ quarantineMs: LONG_MS });
  });
});

test("a client notices a policy that was changed later, even if it was changed back", async () => {
  const server = await startServer();
  const client = openClient([server.url], TRUST);
  await client.ready(WAIT);

  await server.ask("CONFIG", "SET", "maxmemory-policy", "volatile-ttl");
  await evictCacheEntry(server);
  await server.ask("CONFIG", "SET", "maxmemory-policy", "noeviction");
  await delay(150);

  expect(await caught(client.acquire("orders", LONG_MS))).toMatchObject(EVICTED);
});

test("the first quarantine and the wait for an old count pass together", async () => {
  const server = await startEvicting();
  await evictCacheEntry(server);

  expect(await caught(openClient([server.url]).ready({ waitMs: 0 }))).toMatchObject(EVICTED);

  expect(await server.ask("EXISTS", "redlock:quarantine")).toBe(1);
});

test("a durable node that may evict is quarantined after a restart, which has reset its count", async () => {
  const server = await startServer();
  const settings = ["--appendonly", "yes", "--appendfsync", "always", "--maxmemory-policy", "volatile-ttl"];
  await restart([server], settings);
  const open = (guard = {}) => openClient(createNodes([server.url], { durable: true }), guard);
  await open(TRUST).ready(WAIT);

  await restart([server], settings);

  expect((await caught(open().acquire("orders", LONG_MS))).votes).toMatchObject([{ reason: "quarantined" }]);
});

test("a guarded /drop-in names the eviction too", async () => {
  const server = await startEvicting();
  const redlock = new DropIn([new Redis(server.url)], {
    retryCount: 0,
    restartGuard: { maxTtlMs: LONG_MS, ...TRUST },
  });
  onTestFinished(() => redlock.quit());
  await redlock.acquire(["orders"], LONG_MS);

  await evictAll(server);

  await expect(redlock.acquire(["orders"], LONG_MS)).rejects.toMatchObject({
    cause: { message: expect.stringContaining("evicted") as string },
  });
});

test("a /drop-in key that was set without a vote does not count, whatever another Redlock calls its server", async () => {
  const servers = await Promise.all([startServer(), startServer(), startEvicting()]);
  const clients = servers.map(({ url }) => new Redis(url));
  onTestFinished(() => clients.forEach((client) => client.disconnect()));
  const settings = {
    restartGuard: { maxTtlMs: LONG_MS, ...TRUST },
    retryCount: 0,
    nodeTimeoutMs: NODE_TIMEOUT_MS,
  };
  const [, redlock] = [new DropIn(clients.toReversed(), settings), new DropIn(clients, settings)];
  const [, second, evicting] = servers;
  const lock = await redlock.acquire(["job"], LONG_MS);
  await expect.poll(() => evicting.ask("EXISTS", "job")).toBe(1);
  await evictAll(evicting);
  const extended = await lock.extend(LONG_MS);
  await expect.poll(() => evicting.ask("EXISTS", "job")).toBe(1);
  await second.ask("DEL", "job");

  await expect(extended.extend(LONG_MS)).rejects.toMatchObject({ code: "lost" });
});

test("without the restart guard, the server keeps granting, and a listener does not hide the warning", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const server = await startEvicting();
  await evictCacheEntry(server);
  await using client = new Redlock([server.url], { restartGuard: "off", nodeTimeoutMs: NODE_TIMEOUT_MS });
  client.observe(() => undefined);

  await client.acquire("orders", LONG_MS);

  expect(warn).toHaveBeenCalledWith(
    expect.stringContaining("two holders"),
    expect.objectContaining({ code: "redlock-eviction" }),
  );
});

test("under the restart guard, a listener gets the warning instead of the console", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const client = openClient([(await startEvicting()).url], TRUST);
  const messages: string[] = [];
  client.observe((event) => event.kind === "finding" && messages.push(event.finding.message));

  await client.acquire("orders", LONG_MS);

  expect(messages).toEqual([expect.stringMatching(/^Node A evicts.*Redis of their own/)]);
  expect(warn).not.toHaveBeenCalled();
});

test("after an eviction, a new client resumes a lock whose key is still there, and extends it", async () => {
  const server = await startEvicting();
  const lock = await openClient([server.url], TRUST).acquire("orders", LONG_MS);
  await evictCacheEntry(server);

  const resumed = await openClient([server.url]).resume(lock.transfer(), LONG_MS);

  await resumed.extend(LONG_MS);
  expect(await server.ask("GET", "orders")).toBe(resumed.value);
});

test("a key that was set without a vote does not count for the receiver of a transfer either", async () => {
  const servers = [await startEvicting(), ...(await startServers(2))] as const;
  const sender = openClient(urlsOf(servers), TRUST);
  await sender.ready(WAIT);
  await evictCacheEntry(servers[0]);
  const lock = await sender.acquire("orders", LONG_MS);
  await catchUp(sender);

  const resumed = await openClient(urlsOf(servers)).resume(lock.transfer(), LONG_MS);
  await resumed.extend(LONG_MS);

  await expect.poll(() => resumed.votes[0]).toMatchObject({ reason: "quarantined", hasEvicted: true });
});

test("reconfigure() lowers the maximum TTL only once eviction is off", async () => {
  const server = await startEvicting();
  await openClient([server.url], TRUST).ready(WAIT);
  const client = openClient([server.url], { maxTtlMs: SHORT_MS });

  expect(await caught(client.reconfigure())).toMatchObject({
    code: "misuse",
    message: expect.stringContaining("noeviction") as string,
  });
  expect(await server.ask("EXISTS", "redlock:quarantine")).toBe(0);

  await server.ask("CONFIG", "SET", "maxmemory-policy", "noeviction");
  expect(await client.reconfigure()).toEqual({ quarantineMs: LONG_MS });
});

test("reconfigure() raises the maximum TTL on a server that may evict", async () => {
  const server = await startEvicting();
  await openClient([server.url], { maxTtlMs: SHORT_MS, ...TRUST }).ready(WAIT);

  expect(await openClient([server.url]).reconfigure()).toEqual({ quarantineMs: LONG_MS });
});

test("a client that was only connected waits for an eviction, even if eviction is off by now", async () => {
  const server = await startEvicting();
  await openClient([server.url], TRUST).acquire("orders", LONG_MS);
  const rival = openClient([server.url]);
  await catchUp(rival);
  await evictAll(server);

  await server.ask("CONFIG", "SET", "maxmemory-policy", "noeviction");

  expect(await caught(rival.acquire("orders", LONG_MS))).toMatchObject(EVICTED);
});

test("the error does not advise a wait, which never ends on a full cache", async () => {
  const server = await startEvicting();
  await evictCacheEntry(server);

  const { message } = await caught(openClient([server.url], TRUST).acquire("orders", LONG_MS));

  expect(message).not.toContain("waitMs");
  expect(message).toMatch(/Redis of their own.*noeviction.*writes fail/);
});
