/** A silent connection is replaced after `silenceTimeoutMs`, or sooner if a lock would otherwise expire. */
import { expect, test } from "vitest";
import { createNodes } from "../../src/index.ts";
import { openClient, proxyTo, startServer, WAIT } from "./deployment.fixture.ts";

const TTL_MS = 8000;

async function holdLock(silenceTimeoutMs: number) {
  const server = await startServer();
  const proxy = await proxyTo(server);
  const client = openClient(createNodes([proxy.url], { silenceTimeoutMs }), { firstUse: "trust" });
  const breaks: string[] = [];
  client.observe((event) => event.kind === "node-away" && breaks.push(event.cause));
  await client.ready(WAIT);
  const lock = await client.acquire("orders", TTL_MS, WAIT);
  return { server, proxy, client, lock, breaks };
}

test("a lock survives a host that dies silently", async () => {
  const { proxy, lock, breaks } = await holdLock(2000);
  proxy.hold();

  await lock.extend(TTL_MS);

  expect(breaks).toEqual([expect.stringContaining("silenceTimeoutMs")]);
  expect(proxy.dialledAtMs).toHaveLength(2);
});

test("a lock that is shorter than the silence timeout survives too, even if the next connection is silent", async () => {
  const { proxy, lock } = await holdLock(600_000);
  proxy.hold();
  proxy.holdFrom("INFO");

  const extending = lock.extend(TTL_MS);
  await expect.poll(proxy.heldText).toContain("INFO\r\n$6\r\nserver");
  proxy.holdFrom("no command has this text");
  await extending;

  expect(proxy.dialledAtMs).toHaveLength(3);
});

test("an acquire that such a reconnect cuts off is repeated", async () => {
  const { proxy, client, lock } = await holdLock(600_000);
  const short = await client.acquire("short", 2000, WAIT);
  proxy.hold();

  // The extension ends the connection long before this attempt's round does.
  const [other] = await Promise.all([client.acquire("stock", TTL_MS * 10), short.extend(TTL_MS)]);

  expect([other.signal.aborted, lock.signal.aborted]).toEqual([false, false]);
  expect(proxy.dialledAtMs).toHaveLength(2);
});

test("a silent first connection is not taken for twemproxy", async () => {
  const { proxy, client, lock, breaks } = await holdLock(2000);
  await lock.release();
  proxy.hold();
  // The commands of a probe of the server include INFO, which twemproxy does not forward.
  await client.probe();
  await expect.poll(() => breaks).toEqual([expect.stringContaining("silenceTimeoutMs")]);

  await client.ready(WAIT);

  expect(proxy.dialledAtMs).toHaveLength(2);
});

test("a shorter silence costs no lock, and opens no second connection", async () => {
  const { server, proxy, client, lock, breaks } = await holdLock(600_000);
  await server.ask("CLIENT", "PAUSE", String(TTL_MS / 4), "WRITE");

  await Promise.all([lock.extend(TTL_MS), client.acquire("stock", 60_000)]);

  expect(breaks).toEqual([]);
  expect(proxy.dialledAtMs).toHaveLength(1);
});
