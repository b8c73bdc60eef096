/** Closing leaves nothing behind, whatever the connections were doing. */
import dns from "node:dns";
import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { Redis } from "ioredis";
import { afterAll, afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { reservePorts } from "../../harness/execution/infra/port-reservation.ts";
import { createNodes, type NodeAddress, Redlock, type RedlockOptions } from "../../src/index.ts";
import { systemEntropy } from "../../src/runtime/system.ts";
import {
  type ConfiguredServer,
  openServerRoom,
  type ServerRoom,
} from "../servers/configured-servers.fixture.ts";
import { awakeMsOf, paceClock, pacedDelay } from "../paced-clock.fixture.ts";
import { PATIENCE_MS } from "../../harness/model/patience.ts";
import {
  expectKeyOn,
  LONG_MS,
  NODE_TIMEOUT_MS,
  proxyTo,
  startServers,
  urlsOf,
  WAIT,
} from "./deployment.fixture.ts";

let room: ServerRoom;
let server: ConfiguredServer;

const unused = await reservePorts(1);
const [CLOSED_PORT = 0] = unused.ports;
afterAll(() => unused.release());

beforeEach(async () => {
  room = await openServerRoom();
  server = await room.start();
});

afterEach(async () => {
  await room.close();
});

/** How many sockets, look-ups and timers keep this process alive, by kind. */
function resources(): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const kind of process.getActiveResourcesInfo()) {
    if (/TCP|Pipe|TLS|Timeout|AddrInfo|Connect/.test(kind)) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  }
  return counts;
}

/** Polls until no resource is left that was not there before. */
async function expectNothingLeft(before: ReadonlyMap<string, number>): Promise<void> {
  const left = (): readonly string[] =>
    [...resources()].filter(([kind, count]) => count > (before.get(kind) ?? 0)).map(([kind]) => kind);
  // The loops count their polls, so a stall of this process uses up only one. A timer may outlast its socket.
  for (let polls = 0; polls < 50 && left().some((kind) => kind !== "Timeout"); polls++) await delay(20);
  for (let polls = 0; polls < 25 && left().length > 0; polls++) await delay(20);
  expect(left()).toEqual([]);
}

const at = (port: number): string => `redis://127.0.0.1:${String(port)}`;

/** A stalled server whose queue of new connections is full. The kernel ignores further attempts to connect. */
async function unansweredHost(): Promise<string> {
  const full = await room.start(["--tcp-backlog", "1"]);
  full.stall();
  const sockets = Array.from({ length: 4 }, () =>
    connect(full.port, "127.0.0.1").on("error", () => undefined),
  );
  onTestFinished(() => sockets.forEach((socket) => socket.destroy()));
  return full.url;
}

function unknownHost(): string {
  const failure = Object.assign(new Error("getaddrinfo ENOTFOUND"), { code: "ENOTFOUND" });
  const lookup = vi
    .spyOn(dns, "lookup")
    .mockImplementation(
      ((_name: string, _options: unknown, done: (error: Error) => void) =>
        void setImmediate(done, failure)) as never,
    );
  onTestFinished(() => lookup.mockRestore());
  return "redis://no-such-host.invalid:6379";
}

/** Addresses by connection state. The server is stalled, so a pending connection step never ends. */
const ADDRESSES: Readonly<Record<string, (stalled: ConfiguredServer) => NodeAddress | Promise<NodeAddress>>> =
  {
    "a server that answers nothing": ({ port }) => `redis://:secret@127.0.0.1:${String(port)}`,
    "TLS that is being set up": ({ port }) => `rediss://127.0.0.1:${String(port)}`,
    "a closed port": () => at(CLOSED_PORT),
    "a socket that is not there": ({ folder }) => `${folder}/none.sock`,
    "a host that does not answer": unansweredHost,
    "a name that is no host's": unknownHost,
    "sentinels that answer nothing": ({ port }) => ({
      sentinels: [at(port), at(CLOSED_PORT)],
      name: "locks",
    }),
    "sentinels that are away": () => ({ sentinels: [at(CLOSED_PORT)], name: "locks" }),
    "a cluster that answers nothing": ({ port }) => ({ cluster: [at(CLOSED_PORT), at(port)] }),
  };

describe("close", () => {
  test.each(Object.keys(ADDRESSES).flatMap((name) => [0, 60].map((afterMs) => [name, afterMs] as const)))(
    "of %s, after %i ms",
    async (name, afterMs) => {
      server.stall();
      const address = (await ADDRESSES[name]?.(server)) ?? "";
      // Let the resources of the test's own queries close first.
      await delay(120);
      const before = resources();
      const redlock = new Redlock([address], { nodeTimeoutMs: 20, restartGuard: "off" });
      redlock.observe(() => undefined);
      const acquiring = redlock.acquire("orders", LONG_MS, WAIT).catch((error: unknown) => error);
      if (afterMs > 0) await delay(afterMs);
      expect(await awakeMsOf(() => redlock.close())).toBeLessThan(1000);
      expect(await acquiring).toMatchObject({ name: "RedlockError", code: "aborted" });
      await expectNothingLeft(before);
    },
  );

  test.each(["running", "stalled"])(
    "under fake timers, with a release on a %s server",
    { tags: "extended" },
    async (state) => {
      const redlock = new Redlock([server.url], { restartGuard: "off" });
      const lock = await redlock.acquire("orders", LONG_MS, WAIT);
      if (state === "stalled") server.stall();
      // Jest also fakes `nextTick`: see tests/package.
      vi.useFakeTimers({
        toFake: ["setTimeout", "clearTimeout", "setImmediate", "queueMicrotask", "hrtime"],
      });
      void lock.release();
      const closing = redlock.close().then(() => "closed");
      const outcome = await Promise.race([closing, once(AbortSignal.timeout(PATIENCE_MS), "abort")]);
      vi.useRealTimers();
      expect(outcome).toBe("closed");
    },
  );

  test("while an unreachable node is being probed again", async () => {
    const before = resources();
    const redlock = new Redlock([server.url, (await room.start()).url, at(CLOSED_PORT)], {
      restartGuard: "off",
    });
    await redlock.acquire("orders", LONG_MS, WAIT);
    await delay(1050);
    await redlock.acquire("invoices", LONG_MS, WAIT);
    await redlock.close();
    await expectNothingLeft(before);
  });

  test("of unused nodes, and of a copied client, which stays open", async () => {
    const client = new Redis(server.port, "127.0.0.1");
    await client.ping();
    const before = resources();
    const redlock = new Redlock([client], { restartGuard: "off" });
    await redlock.close();
    const nodes = createNodes([server.url]);
    await expect.poll(() => server.ask("INFO", "clients")).toContain("connected_clients:3");
    await Promise.all(nodes.map((node) => node.close()));
    await expectNothingLeft(before);
    expect(await client.ping()).toBe("PONG");
    client.disconnect();
  });

  test("of a waiter with wake-ups also ends the subscriber connection", async () => {
    const options: RedlockOptions = { restartGuard: "off", nodeTimeoutMs: NODE_TIMEOUT_MS };
    const holder = new Redlock([server.url], options);
    await holder.acquire("orders", LONG_MS);
    const asker = new Redis(server.port, "127.0.0.1");
    onTestFinished(() => asker.disconnect());
    await asker.ping();
    const before = resources();
    const redlock = new Redlock(createNodes([server.url], { wakeUps: true }), options);
    const waiting = redlock.acquire("orders", LONG_MS, WAIT).catch((error: unknown) => error);
    await expect.poll(() => asker.pubsub("CHANNELS")).toContain("redlock:released:orders");
    await redlock.close();
    expect(resources().get("TCPSocketWrap")).toBe(before.get("TCPSocketWrap"));
    expect(await waiting).toMatchObject({ code: "aborted" });
    await expectNothingLeft(before);
    await holder.close();
  });

  test("after refused options leaves no connection", async () => {
    const before = resources();
    expect(() => new Redlock([server.url], { quorum: 7 })).toThrow("quorum must be");
    await expectNothingLeft(before);
  });
});

describe("close after a release that met an outage", { tags: "extended" }, () => {
  async function releaseWithout(downCount: number, nodeCount: number) {
    const servers = await startServers(nodeCount);
    const routes = await Promise.all(servers.map((one) => proxyTo(one)));
    const redlock = new Redlock(urlsOf(routes), { restartGuard: "off" });
    const lock = await redlock.acquire("orders", LONG_MS, WAIT);
    await expectKeyOn(servers, "orders");
    const down = routes.slice(0, downCount);
    for (const route of down) route.refuse();
    await lock.release();
    return { servers, down, redlock };
  }

  test.each([
    [1, 1],
    [3, 5],
  ])("delivers the deletes if %i of %i nodes return soon", async (downCount, nodeCount) => {
    const { servers, down, redlock } = await releaseWithout(downCount, nodeCount);

    const closing = redlock.close();
    await delay(300);
    for (const route of down) route.accept();
    await closing;

    const keys = await Promise.all(servers.map((one) => one.ask("EXISTS", "orders")));
    expect(keys.filter((count) => count === 0).length).toBeGreaterThan(nodeCount / 2);
  });

  test("gives up if the node stays away", async () => {
    const { redlock } = await releaseWithout(1, 1);

    await redlock.close();

    expect(redlock.orphanCount).toBe(1);
  });

  test.each(["before", "after"])("does not wait for a key that has expired %s its release", async (when) => {
    const route = await proxyTo(server);
    const redlock = new Redlock([route.url], { restartGuard: "off" });
    const lock = await redlock.acquire("orders", 300, WAIT);
    route.refuse();
    if (when === "after") await lock.release();
    await expect.poll(() => server.ask("EXISTS", "orders")).toBe(0);
    await lock.release();

    expect(await awakeMsOf(() => redlock.close())).toBeLessThan(1500);
  });

  test("repeats a rejected delete without waiting for its backoff", async () => {
    const redlock = new Redlock([server.url], { restartGuard: "off" });
    const lock = await redlock.acquire("orders", LONG_MS, WAIT);
    // This fraction makes the first backoff longer than the wait of `close`.
    const fraction = vi.spyOn(systemEntropy, "fraction").mockReturnValue(1000);
    onTestFinished(() => fraction.mockRestore());
    await server.ask("CONFIG", "SET", "min-replicas-to-write", "1");
    await lock.release();
    await expect.poll(() => server.ask("INFO", "errorstats")).toContain("NOREPLICAS");
    await server.ask("CONFIG", "SET", "min-replicas-to-write", "0");

    await redlock.close();

    expect(await server.ask("EXISTS", "orders")).toBe(0);
  });

  test("waits for the delete of a lock that has been extended beyond its first TTL", async () => {
    paceClock([server]);
    const route = await proxyTo(server);
    const redlock = new Redlock([route.url], { restartGuard: "off", nodeTimeoutMs: 100 });
    const lock = await redlock.acquire("orders", LONG_MS / 60, WAIT);
    await lock.extend(LONG_MS / 20);
    vi.advanceTimersByTime(LONG_MS / 60);
    route.refuse();
    await lock.release();

    const closing = redlock.close();
    await pacedDelay(150);
    route.accept();
    await closing;

    expect(await server.ask("EXISTS", "orders")).toBe(0);
  });

  test("does not wait for a delete that is denied", async () => {
    const redlock = new Redlock([server.url], { restartGuard: "off" });
    redlock.observe(() => undefined);
    await server.ask("ACL", "SETUSER", "default", "-del");
    await redlock.using("orders", LONG_MS, WAIT, () => undefined);

    expect(await awakeMsOf(() => redlock.close())).toBeLessThan(1500);
  });

  test("does not wait for a minority, whose keys block nobody", async () => {
    const { redlock } = await releaseWithout(2, 5);

    expect(await awakeMsOf(() => redlock.close())).toBeLessThan(1500);
  });
});
