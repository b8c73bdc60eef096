/** Holds the table "Commands" in docs/reference/lock-servers.md. Some services bill each command. */
import { setTimeout as delay } from "node:timers/promises";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { Redlock as DropIn } from "../../src/drop-in.ts";
import { Redlock } from "../../src/index.ts";
import type { ConfiguredServer } from "../servers/configured-servers.fixture.ts";
import { NODE_TIMEOUT_MS, openClient, startServer } from "./deployment.fixture.ts";

const TTL_MS = 30_000;
const WATCHED_MS = 2000;

async function openOn({ url }: ConfiguredServer): Promise<Redlock> {
  const client = new Redlock([url], { nodeTimeoutMs: NODE_TIMEOUT_MS, restartGuard: { firstUse: "trust" } });
  // The second lock needs no script.
  for (const name of ["first", "second"]) await (await client.acquire(name, TTL_MS)).release();
  return client;
}

/** The commands that the server runs meanwhile, those of scripts included. */
async function commandsDuring(server: ConfiguredServer, work: () => Promise<unknown>) {
  await server.ask("CONFIG", "RESETSTAT");
  await work();
  const stats = String(await server.ask("INFO", "commandstats"));
  const counts = [...stats.matchAll(/cmdstat_(\w+):calls=(\d+)/g)].filter(
    ([, name]) => name !== "config" && name !== "hello",
  );
  return Object.fromEntries(counts.map(([, name, count]) => [name!, Number(count)]));
}

const atMost = (limit: number): unknown => expect.toSatisfy((count: number) => count <= limit);

test("an idle client sends only its heartbeat between two readings of the clock", async () => {
  const server = await startServer();
  const client = await openOn(server);
  onTestFinished(() => client.close());

  expect(await commandsDuring(server, () => delay(WATCHED_MS))).toEqual({ ping: atMost(4) });
});

test("a lock and its release", async () => {
  const server = await startServer();
  await using client = await openOn(server);

  const { ping: _ping, ...counts } = await commandsDuring(server, () =>
    client.using("job", TTL_MS, () => undefined),
  );

  // The script of the release runs one GET and the DEL.
  expect(counts).toEqual({ set: 1, mget: 1, get: 2, time: 1, info: atMost(3), eval: 1, del: 1 });
});

test("a holder reads the clock with each heartbeat", async () => {
  const server = await startServer();
  await using client = await openOn(server);
  await client.acquire("job", TTL_MS);

  expect(await commandsDuring(server, () => delay(WATCHED_MS))).toEqual({ ping: atMost(4), time: atMost(4) });
});

test("a waiter reads the key, and makes no further attempt", async () => {
  const server = await startServer();
  await using client = await openOn(server);
  await server.ask("SET", "job", "rival");
  client.acquire("job", TTL_MS, { waitMs: TTL_MS }).catch(() => undefined);
  await delay(1000);

  const { ping: _ping, ...counts } = await commandsDuring(server, () => delay(WATCHED_MS));

  expect(counts).toEqual({ get: atMost(WATCHED_MS / 20) });
});

test("ready() sleeps through a quarantine whose end it knows", async () => {
  const server = await startServer();
  openClient([server.url])
    .ready({ waitMs: TTL_MS * 100 })
    .catch(() => undefined);
  await delay(1000);

  expect(await commandsDuring(server, () => delay(WATCHED_MS))).toEqual({ ping: atMost(4), time: atMost(4) });
});

test("a /drop-in client reads the clock before its first lock", async () => {
  const server = await startServer();
  const connection = new Redis(server.url);
  const standby = new DropIn([connection], { restartGuard: { maxTtlMs: TTL_MS } });
  onTestFinished(() => standby.quit());

  await expect.poll(() => server.ask("INFO", "commandstats")).toContain("cmdstat_time");
});
