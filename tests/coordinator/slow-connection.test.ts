/** A request to a node that is still connecting reports that state, not a closed connection. */
import { Redis } from "ioredis";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { NodeReply } from "../../src/ports/command.ts";
import { type ClientOptions, CONNECTION_OPTIONS } from "../../src/redis/connection/connection-policy.ts";
import { RedisNode } from "../../src/redis/redis-node.ts";
import { type RedisServers, startRedisServers } from "../servers/redis-servers.fixture.ts";

let server: RedisServers;
let nowMs: number;
let node: RedisNode;

beforeEach(async () => {
  server = await startRedisServers(1);
  nowMs = 0;
});

afterEach(async () => {
  await node.close();
  await server.close();
});

/** On a clock that is stopped until the test moves it. */
function open(options: ClientOptions = {}): void {
  const openClient = () => new Redis(server.urls[0] ?? "", { ...CONNECTION_OPTIONS, ...options });
  node = new RedisNode("A", { givenAs: "server", openClient }, () => nowMs);
}

const acquire = (untilMs: number): Promise<NodeReply> =>
  new Promise((resolve) => {
    node.send({ kind: "acquire", resource: "orders", value: "v1", ttlMs: 1000 }, untilMs, resolve);
  });

test("does not send a command that expired during the handshake", async () => {
  open();
  const [late, timely] = [acquire(10), acquire(30)];
  nowMs = 20;
  const cause = "the connection was not made in time";
  expect(await late).toEqual({ kind: "unknown", cause, mayHaveRun: false });
  expect(await timely).toEqual({ kind: "granted" });
});

test("an inspection and a probe report a connection in progress", async () => {
  // It is never begun: any other might be quicker than the questions.
  open({ lazyConnect: true });
  const answers = await Promise.all([node.look("orders", 1), node.askFacts(1)]);
  const cause = "the connection is still being made";
  expect(answers).toMatchObject([{ cause }, { cause }]);
});

test("closing the node fails its pending commands", async () => {
  open({ lazyConnect: true });
  const waiting = acquire(10);
  await node.close();
  expect(await waiting).toMatchObject({ cause: "the connection was closed" });
});
