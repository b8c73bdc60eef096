/** A tracer wraps `sendCommand` of ioredis, and files each command under the current asynchronous context. */
import { AsyncLocalStorage } from "node:async_hooks";
import { Cluster, Redis } from "ioredis";
import { createClient } from "redis-6";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { createNodes, createRedisCounter, Redlock } from "../../src/index.ts";
import { LONG_MS, NODE_TIMEOUT_MS, startServer } from "./deployment.fixture.ts";

const request = new AsyncLocalStorage<string>();
const OPTIONS = { restartGuard: "off", nodeTimeoutMs: NODE_TIMEOUT_MS, startUpProbe: "off" } as const;

interface Span {
  readonly name: string;
  readonly args: readonly unknown[];
  readonly parent: string | undefined;
}

function trace(): Span[] {
  const spans: Span[] = [];
  const send = Reflect.get(Redis.prototype, "sendCommand");
  const spy = vi.spyOn(Redis.prototype, "sendCommand").mockImplementation(function (
    this: Redis,
    command,
    stream,
  ) {
    spans.push({ name: command.name, args: command.args, parent: request.getStore() });
    return send.call(this, command, stream);
  });
  onTestFinished(() => spy.mockRestore());
  return spans;
}

test("reconnects and heartbeats do not belong to the request that loaded and created the coordinator", async () => {
  const server = await startServer();
  vi.resetModules();
  await request.run("first", async () => {
    const loaded = await import("../../src/index.ts");
    const redlock = new loaded.Redlock([server.url], OPTIONS);
    onTestFinished(() => redlock.close());
    await redlock.using("orders", LONG_MS, () => undefined);
  });

  const spans = trace();
  await server.ask("CLIENT", "KILL", "TYPE", "normal");
  await expect.poll(() => spans.map(({ name }) => name)).toContain("ping");

  expect(spans.filter(({ parent }) => parent !== undefined)).toEqual([]);
});

test("commands and callbacks keep their own request, although they wait for a connection and share a write", async () => {
  const { url } = await startServer();
  const spans = trace();
  await using redlock = new Redlock([url], OPTIONS);
  const names = ["a", "b", "c"];
  const use = (name: string) => redlock.using(name, LONG_MS, () => request.getStore());

  expect(await Promise.all(names.map((name) => request.run(name, use, name)))).toEqual(names);

  for (const name of names) {
    const own = spans.filter(({ args }) => args.includes(name));
    expect(own.map(({ parent }) => parent)).toEqual([name, name]);
  }
});

describe("a callback for connecting runs in the context in which it was passed", () => {
  /** Passes a callback that calls `note`, and returns the function that closes the connection. */
  type Open = (server: { url: string; port: number }, note: () => void) => { close(): Promise<void> };
  const login = (note: () => void) => async () => (note(), { password: "secret" });
  const OPENERS: Record<string, Open> = {
    credentials: ({ url }, note) => new Redlock(createNodes([url], { credentials: login(note) }), OPTIONS),
    "the credentials of a counter": ({ url }, note) => createRedisCounter(url, { credentials: login(note) }),
    "the credentialsProvider of node-redis": ({ url }, note) => {
      const credentialsProvider = { type: "async-credentials-provider", credentials: login(note) } as const;
      return new Redlock([createClient({ url, credentialsProvider })], OPTIONS);
    },
    "the dnsLookup of a Cluster": ({ port }, note) => {
      const cluster = new Cluster([{ host: "localhost", port }], {
        lazyConnect: true,
        dnsLookup: (_host, done) => {
          note();
          done(null, "127.0.0.1");
        },
      });
      return new Redlock([cluster], OPTIONS);
    },
  };

  test.each(Object.entries(OPENERS))("%s, but the connection's commands do not", async (_, open) => {
    const server = await startServer();
    const spans = trace();
    const seen: unknown[] = [];
    const opened = request.run("tenant", open, server, () => void seen.push(request.getStore()));
    onTestFinished(() => opened.close());

    await expect
      .poll(() => server.ask("CLIENT", "KILL", "TYPE", "normal").then(() => seen.length))
      .toBeGreaterThan(1);

    expect(new Set(seen)).toEqual(new Set(["tenant"]));
    expect(spans.filter(({ parent }) => parent !== undefined)).toEqual([]);
  });
});
