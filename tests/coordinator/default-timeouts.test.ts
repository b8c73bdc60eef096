/** With `nodeTimeoutMs` unset, a distant server and a reset connection cost no lock. */
import { describe, expect, onTestFinished, test } from "vitest";
import { caught } from "../../src/caught.fixture.ts";
import { Redlock } from "../../src/index.ts";
import { paceClock } from "../paced-clock.fixture.ts";
import {
  expectKeyOn,
  LONG_MS,
  nextEvents,
  openClient,
  proxyTo,
  restart,
  startServer,
  startServers,
  urlsOf,
  WAIT,
} from "./deployment.fixture.ts";

async function openDefault(urls: readonly string[]): Promise<Redlock> {
  await openClient(urls, { firstUse: "trust" }).ready();
  const client = new Redlock(urls, { restartGuard: { maxTtlMs: LONG_MS } });
  onTestFinished(() => client.close());
  client.observe(() => undefined);
  await client.ready();
  return client;
}

describe("a distant server", () => {
  test("completes the quorum while a near one is quarantined", { tags: "extended" }, async () => {
    const servers = await startServers(3);
    paceClock(servers);
    const client = await openDefault(urlsOf(servers).with(2, (await proxyTo(servers[2], 60)).url));
    const held = await client.acquire("leader", LONG_MS);
    await restart(servers.slice(0, 1));
    await expectKeyOn(servers.slice(0, 1), "redlock:quarantine");

    const lock = await client.acquire("orders", LONG_MS);

    expect(lock.votes).toMatchObject([{ reason: "quarantined" }, { kind: "granted" }, { kind: "granted" }]);
    await held.extend(LONG_MS);
  });

  test("decides between two near ones that disagree", async () => {
    const servers = await startServers(3);
    paceClock(servers);
    const client = await openDefault(urlsOf(servers).with(2, (await proxyTo(servers[2], 150)).url));
    await servers[0]?.ask("SET", "orders", "left by a crashed client", "PX", String(LONG_MS));

    const lock = await client.acquire("orders", LONG_MS);

    expect(lock.votes).toMatchObject([{ reason: "held" }, { kind: "granted" }, { kind: "granted" }]);
  });

  test("confirms a release and a hand-off, and shows the holder's label", { tags: "extended" }, async () => {
    const server = await startServer();
    paceClock([server]);
    const urls = [(await proxyTo(server, 100)).url];
    const [holder, rival] = [await openDefault(urls), await openDefault(urls)];
    const first = await holder.acquire("orders", LONG_MS, { label: "web-1" });
    const second = holder.acquire("orders", LONG_MS, WAIT);

    expect(await caught(rival.acquire("orders", LONG_MS))).toMatchObject({ holderLabel: "web-1" });
    expect(await first.release()).toMatchObject({ kind: "released" });
    expect(await (await second).release()).toMatchObject({ kind: "released" });
  });
});

describe("after the server has reset the connection", () => {
  test("one attempt waits for the reconnect", async () => {
    const server = await startServer();
    paceClock([server]);
    const proxy = await proxyTo(server);
    const client = await openDefault([proxy.url]);
    for (let count = 0; count < 5; count++) {
      const away = nextEvents(client, "node-away");
      proxy.breakClients();
      await away;

      await (await client.acquire("orders", LONG_MS)).release();
    }
  });

  test("an acquire that the other nodes have decided is not sent later", async () => {
    const servers = await startServers(3);
    paceClock(servers);
    const proxy = await proxyTo(servers[0]);
    const client = await openDefault(urlsOf(servers).with(0, proxy.url));
    const away = nextEvents(client, "node-away");
    proxy.delayMs = 200;
    proxy.breakClients();
    await away;

    const lock = await client.acquire("orders", LONG_MS);

    await expect.poll(() => lock.votes[0]?.roundTripMs).toBeDefined();
    expect(lock.votes[0]).toMatchObject({ kind: "unknown" });
    expect(await servers[0]?.ask("EXISTS", "orders")).toBe(0);
  });

  test("a command that has waited is not sent to another server", async () => {
    const [first, second] = [await startServer(), await startServer()];
    paceClock([first, second]);
    await openClient([second.url], { firstUse: "trust" }).ready();
    const proxy = await proxyTo(first);
    const client = await openDefault([proxy.url]);
    const away = nextEvents(client, "node-away");
    proxy.moveTo(second.port);
    await away;

    expect((await caught(client.acquire("orders", LONG_MS))).message).toContain("another server");
  });

  test("a node that is known to be down fails at once, with the cause", async () => {
    const server = await startServer();
    paceClock([server]);
    const client = await openDefault([server.url]);
    await server.kill();
    const voteOf = async () => (await caught(client.acquire("orders", LONG_MS))).votes[0];

    await expect.poll(voteOf).toMatchObject({ cause: expect.stringContaining("ECONNREFUSED") as string });
    const beforeAnyTimer = new Promise((resolve) => setImmediate(resolve, "late"));
    expect(await Promise.race([voteOf(), beforeAnyTimer])).toMatchObject({ kind: "unknown" });
  });
});

test("a server at maxclients is reported as that", async () => {
  const server = await startServer();
  paceClock([server]);
  await openDefault([server.url]);
  await server.ask("CONFIG", "SET", "maxclients", "1");
  const client = openClient([server.url]);

  for (let count = 0; count < 5; count++) {
    const error = await caught(client.acquire("orders", LONG_MS, { waitMs: 150 }));
    expect(error.message).toContain("raise maxclients");
  }
});
