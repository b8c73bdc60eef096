/** The `/drop-in` entry on real servers that start empty. */
import { EventEmitter, once } from "node:events";
import { Cluster, Redis, type RedisOptions } from "ioredis";
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  onTestFinished,
  test,
  vi,
} from "vitest";
import { packageFile } from "../../harness/execution/infra/paths.ts";
import Redlock, { ExecutionError, Lock, ResourceLockedError } from "../../src/drop-in.ts";
import { Redlock as Coordinator } from "../../src/index.ts";
import {
  type ConfiguredServer,
  openServerRoom,
  type ServerRoom,
} from "../servers/configured-servers.fixture.ts";
import { TcpProxy } from "../servers/tcp-proxy.fixture.ts";

const TTL_MS = 60_000;
const ONCE = { restartGuard: "off", retryCount: 0 } as const;
const THRICE = { ...ONCE, retryCount: 2, retryDelay: 1, retryJitter: 0 };
const GUARDED = { ...ONCE, restartGuard: { maxTtlMs: TTL_MS, firstUse: "trust" } } as const;

let room: ServerRoom;
let servers: [ConfiguredServer, ConfiguredServer, ConfiguredServer];
let a: Redis;
let b: Redis;
let c: Redis;

function connect(
  { url }: { readonly url: string },
  options: Pick<RedisOptions, "db" | "keyPrefix" | "lazyConnect"> = {},
): Redis {
  const client = new Redis(url, options).on("error", () => undefined);
  onTestFinished(() => client.disconnect());
  return client;
}

async function failureOf(call: Promise<unknown>): Promise<ExecutionError> {
  const error = await call.catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(ExecutionError);
  return error as ExecutionError;
}

const valuesOf = (key: string) => Promise.all([a, b, c].map((client) => client.get(key)));
const connectionCount = async (client: Redis) =>
  String(await client.client("LIST"))
    .trim()
    .split("\n").length;

beforeAll(async () => {
  room = await openServerRoom();
  servers = [await room.start(), await room.start(), await room.start()];
});
afterAll(() => room.close());
beforeEach(async () => {
  [a, b, c] = [connect(servers[0]), connect(servers[1]), connect(servers[2])];
  await Promise.all([a, b, c].map((client) => client.flushall()));
});
afterEach(() => {
  for (const server of servers) server.resume();
});

test("`using` renews after a wait of over one TTL, in the steps that give redlock 5 two holders", async () => {
  const { workAfterLongWait } = (await import(packageFile("bench/track-record/libraries/long-wait.mjs"))) as {
    readonly workAfterLongWait: (library: typeof Redlock, clients: readonly Redis[]) => Promise<unknown>;
  };

  expect(await workAfterLongWait(Redlock, [a])).toEqual({ hasTwoHolders: false, isAborted: false });
});

describe("with the guard off", () => {
  test("the first attempt succeeds on a new or flushed server, with the client's database and prefix", async () => {
    const redlock = new Redlock([connect(servers[0], { db: 2, keyPrefix: "app:", lazyConnect: true })], ONCE);
    await a.select(2);
    await redlock.acquire(["job"], TTL_MS);
    await a.flushall();
    await redlock.acquire(["job"], TTL_MS);
    expect(await a.keys("*")).toEqual(["app:job"]);
  });

  test("the TTL has no maximum", async () => {
    const lock = await new Redlock([a], { restartGuard: "off" }).acquire(["job"], 1e15);
    await lock.extend(4e15);
    expect(await a.pttl("job")).toBeGreaterThan(3.9e15);
  });

  test("a server 70 ms away votes, but a reply after the TTL gives no lock", async () => {
    const proxy = await TcpProxy.start(servers[0].port);
    proxy.delayMs = 70;
    onTestFinished(() => proxy.close());
    const redlock = new Redlock([connect(proxy)], ONCE);
    const lock = await redlock.acquire(["job"], TTL_MS);
    await (await lock.extend(TTL_MS)).release();
    expect((await failureOf(redlock.acquire(["job"], 50))).attempts).toHaveLength(1);
  });

  test("on a Cluster the key is the bare resource name, on any shard", async () => {
    const shards = await room.startCluster();
    const cluster = new Cluster(shards.map(({ port }) => ({ host: "127.0.0.1", port })));
    onTestFinished(() => cluster.disconnect());
    const redlock = new Redlock([cluster], ONCE);
    for (const key of ["a", "b", "c"]) {
      const { value } = await redlock.acquire([key], TTL_MS);
      expect(await cluster.get(key)).toBe(value);
    }
    expect(await Promise.all(shards.map((shard) => shard.ask("DBSIZE")))).toEqual([1, 1, 1]);
    await cluster.set("{x}1", "old client");
    expect(await failureOf(redlock.acquire(["{x}1", "{x}2"], TTL_MS))).toMatchObject({ code: "contended" });
    expect(() => new Redlock([cluster], GUARDED)).toThrow("keyPrefix");
  });

  test.each([
    { settings: ONCE, extra: 0 },
    { settings: GUARDED, extra: 1 },
  ])("20 objects on one client add $extra connections, and none outlives it", async ({ settings, extra }) => {
    const shared = connect(servers[0]);
    for (let count = 0; count < 20; count++)
      await new Redlock([shared], settings).acquire([`job${count}`], TTL_MS);
    await expect.poll(() => connectionCount(a)).toBe(2 + extra);
    shared.disconnect();
    await expect.poll(() => connectionCount(a)).toBe(1);
  });
});

describe("API", () => {
  test("is an EventEmitter with clients and complete settings", () => {
    const redlock = new Redlock([a, a, b], {
      restartGuard: "off",
      retryDelay: 5,
      retryCount: "3",
      other: 1,
    } as object);
    expect(redlock).toBeInstanceOf(EventEmitter);
    expect(redlock.clients.size).toBe(2);
    expect(redlock.settings).toEqual({
      restartGuard: "off",
      driftFactor: 0.01,
      retryCount: 10,
      retryDelay: 5,
      retryJitter: 100,
      automaticExtensionThreshold: 500,
    });
  });

  test("every attempt is listed with its votes, emitted and rolled back", async () => {
    await Promise.all([b, c].map((client) => client.set("job", "taken")));
    const onError = vi.fn();
    const { attempts } = await failureOf(
      new Redlock([a, b, c], { restartGuard: "off" }).on("error", onError).acquire(["job"], TTL_MS, THRICE),
    );
    expect(attempts).toHaveLength(3);
    for (const stats of await Promise.all(attempts)) {
      expect(stats).toMatchObject({ membershipSize: 3, quorumSize: 2 });
      expect(stats.votesFor.has(a)).toBe(true);
      expect(stats.votesAgainst.get(c)).toBeInstanceOf(ResourceLockedError);
    }
    expect(onError).toHaveBeenCalledTimes(6);
    expect(await valuesOf("job")).toEqual([null, "taken", "taken"]);
  });

  test("extend replaces the handle, and a second release rejects", async () => {
    const first = await new Redlock([a, b, c], { restartGuard: "off" }).acquire(["job"], TTL_MS, {
      driftFactor: 0.5,
    });
    expect(first.expiration).toBeLessThan(Date.now() + TTL_MS / 2);
    const second = await first.extend(TTL_MS);
    expect(first.expiration).toBe(0);
    expect((await failureOf(first.extend(TTL_MS))).attempts).toEqual([]);
    expect((await second.release()).attempts).toHaveLength(1);
    await failureOf(second.release());
  });

  test.each([ONCE, GUARDED])(
    "a handle rebuilt from its fields can extend and release: %j",
    async (settings) => {
      const { value, expiration } = await new Redlock([a], settings).acquire(["y", "x"], TTL_MS / 2);
      const lock = await new Lock(new Redlock([a], settings), ["y", "x"], value, [], expiration).extend(
        TTL_MS,
      );
      expect(await a.pttl("x")).toBeGreaterThan(TTL_MS / 2);
      await lock.release();
      expect(await a.exists("x", "y")).toBe(0);
    },
  );

  test("a script can be wrapped, and sees the keys in the caller's order", async () => {
    const acquireScript = (source: string) => `redis.call('SET', 'first', KEYS[1]) ${source}`;
    await new Redlock([a], { restartGuard: "off" }, { acquireScript }).acquire(["y", "x"], TTL_MS);
    expect(await a.get("first")).toBe("y");
  });

  test("using extends at the threshold, and does not abort on release", async () => {
    const redlock = new Redlock([a, b, c], {
      restartGuard: "off",
      driftFactor: 0,
      automaticExtensionThreshold: TTL_MS - 100,
    });
    const extend = vi.spyOn(redlock, "extend");
    const ended = await redlock.using(["job"], TTL_MS, async (signal) => {
      await expect.poll(() => extend.mock.calls.length).toBeGreaterThan(1);
      return signal;
    });
    expect(await valuesOf("job")).toEqual([null, null, null]);
    expect(ended.aborted).toBe(false);
  });

  test.each([
    { settings: {}, perCall: {}, extensionCount: 1 },
    { settings: { automaticExtensionThreshold: 500 }, perCall: {}, extensionCount: 0 },
    { settings: {}, perCall: { automaticExtensionThreshold: 500 }, extensionCount: 0 },
  ])("using extends early only if no threshold is set: %j", async ({ settings, perCall, extensionCount }) => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "hrtime"] });
    onTestFinished(() => void vi.useRealTimers());
    const redlock = new Redlock([{ eval: () => Promise.resolve(1) }], { restartGuard: "off", ...settings });
    const extend = vi.spyOn(redlock, "extend");
    await redlock.using(["job"], TTL_MS, perCall, () => vi.advanceTimersByTimeAsync(TTL_MS / 2));
    expect(extend).toHaveBeenCalledTimes(extensionCount);
  });

  test.each<[string, () => unknown]>([
    ["no clients", () => new Redlock([], { restartGuard: "off" })],
    ["a URL", () => new Redlock([servers[0].url as never], { restartGuard: "off" })],
    ["db", () => new Redlock([a], { restartGuard: "off", db: 3 } as object)],
    ["scripts with the guard", () => new Redlock([a], GUARDED, { acquireScript: String })],
    [
      "a guard for one call",
      () => new Redlock([a], { restartGuard: "off" }).acquire(["job"], TTL_MS, GUARDED),
    ],
    ["a TTL above the guard's", () => new Redlock([a], GUARDED).acquire(["job"], TTL_MS + 1)],
    ["a fractional TTL", () => new Redlock([a], { restartGuard: "off" }).acquire(["job"], 100.5)],
    [
      "a string of resources",
      () => new Redlock([a], { restartGuard: "off" }).acquire("job" as never, TTL_MS),
    ],
    [
      "a TTL near the threshold",
      () => new Redlock([a], { restartGuard: "off" }).using(["job"], 599, async () => 1),
    ],
  ])("refuses %s", async (_, call) => {
    await expect(Promise.resolve().then(call)).rejects.toMatchObject({ code: "misuse" });
  });
});

describe("faults", () => {
  test("a tied vote fails", async () => {
    await b.set("job", "taken");
    expect(await failureOf(new Redlock([a, b], ONCE).acquire(["job"], TTL_MS))).toMatchObject({
      code: "contended",
    });
  });

  test("with a stalled majority every call and its votes settle, and no key remains", async () => {
    const redlock = new Redlock([a, b, c], THRICE);
    const lock = await redlock.acquire(["held"], 1e12);
    const quick = { nodeTimeoutMs: 30 };
    for (const server of servers.slice(1)) server.stall();
    for (const { code, attempts } of [
      await failureOf(redlock.acquire(["job"], TTL_MS, quick)),
      await failureOf(redlock.extend(lock, TTL_MS, quick)),
      await failureOf(redlock.release(lock, quick)),
    ]) {
      expect(code).toBe("unavailable");
      expect((await Promise.all(attempts)).map(({ votesAgainst }) => votesAgainst.has(c))).toEqual([
        true,
        true,
        true,
      ]);
    }
    for (const server of servers) server.resume();
    expect(await Promise.all([a, b, c].map((client) => client.dbsize()))).toEqual([0, 0, 0]);
  });

  test("a rollback that overtakes its acquire is sent again", async () => {
    const send = (script: string, count: number, ...args: string[]) => a.eval(script, count, ...args);
    const gate = new EventEmitter();
    const redirected = vi
      .fn(send)
      .mockImplementationOnce((...args) => once(gate, "open").then(() => send(...args)));
    await failureOf(
      new Redlock([{ eval: redirected }], { ...ONCE, nodeTimeoutMs: 10 }).acquire(["job"], TTL_MS),
    );
    await expect.poll(() => redirected.mock.settledResults[1]?.type).toBe("fulfilled");
    gate.emit("open");
    await expect.poll(() => redirected.mock.calls.length).toBe(3);
    expect(await a.get("job")).toBeNull();
  });

  test("unlimited retries keep only the latest attempts", async () => {
    let count = 0;
    const client = { eval: async (script: string) => Number(script.includes("EXISTS") && ++count > 150) };
    const lock = await new Redlock([client], { ...THRICE, retryCount: -1 }).acquire(["job"], TTL_MS);
    expect(lock.attempts).toHaveLength(100);
    expect((await lock.attempts.at(-1))?.votesFor.size).toBe(1);
  });

  test("an aborted signal in the settings takes no lock, and does not stop a release", async () => {
    const controller = new AbortController();
    const { signal } = controller;
    const redlock = new Redlock([a], { restartGuard: "off", signal });
    const lock = await redlock.acquire(["job"], TTL_MS);
    controller.abort("stop");
    await lock.release();
    const aborted = { code: "aborted", cause: "stop", attempts: [] };
    expect(await failureOf(redlock.acquire(["job"], TTL_MS))).toMatchObject(aborted);
    expect(
      await failureOf(
        new Redlock([a], { restartGuard: "off" }).using(["job"], TTL_MS, { signal }, async () => 1),
      ),
    ).toMatchObject(aborted);
    expect(await a.dbsize()).toBe(0);
  });

  test.each(["a pause", "an attempt"])(
    "a signal ends an acquire during %s, and leaves no key",
    async (phase) => {
      if (phase === "a pause") await a.set("job", "taken");
      else servers[0].stall();
      const settings = {
        retryCount: -1,
        retryDelay: TTL_MS,
        nodeTimeoutMs: TTL_MS,
        signal: AbortSignal.timeout(100),
      };
      const error = await failureOf(
        new Redlock([a], { restartGuard: "off" }).acquire(["free", "job"], TTL_MS, settings),
      );
      expect(error.code).toBe("aborted");
      servers[0].resume();
      expect(await a.exists("free")).toBe(0);
    },
  );

  test.each<[string, object]>([
    ["has no eval", {}],
    ["returns no count", { eval: () => undefined }],
    ["has another signature", { eval: (_: string, keys: string[]) => keys.map(String) }],
  ])("the cause names a client that %s", async (_, client) => {
    const error = await failureOf(new Redlock([client as never], ONCE).acquire(["job"], TTL_MS));
    expect(error).toMatchObject({ code: "unavailable", message: expect.stringContaining("a quorum") });
    expect(String(error.cause)).toContain("not an ioredis client");
  });

  test("a release that finds its keys gone rejects, also after an earlier reconnection", async () => {
    const lock = await new Redlock([a], { restartGuard: "off" }).acquire(["job"], TTL_MS);
    await a.flushall();
    a.disconnect(true);
    await once(a, "close");
    expect(await failureOf(lock.release())).toMatchObject({ code: "lost" });
  });

  test("a lock is extended by a user who may not run PEXPIRE", async () => {
    await a.call("ACL", "SETUSER", "old", "on", "nopass", "~*", "+@all", "-pexpire");
    const client = connect({ url: servers[0].url.replace("//", "//old:x@") });
    await (await new Redlock([client], { restartGuard: "off" }).acquire(["job"], TTL_MS)).extend(2 * TTL_MS);
    expect(await a.pttl("job")).toBeGreaterThan(TTL_MS);
  });

  test("quit ends unlimited retries", async () => {
    await a.set("job", "taken");
    const redlock = new Redlock([a], { restartGuard: "off", retryCount: -1 });
    const [error] = await Promise.all([failureOf(redlock.acquire(["job"], TTL_MS)), redlock.quit()]);
    expect(error.attempts.length).toBeGreaterThan(0);
  });

  test("unlimited retries of a release end when its keys have expired", async () => {
    vi.spyOn(a, "eval").mockRejectedValue(new Error("unreachable"));
    const lock = new Lock(
      new Redlock([a], { restartGuard: "off", retryCount: -1 }),
      ["job"],
      "owner",
      [],
      Date.now() + 300,
    );
    expect(await failureOf(lock.release())).toMatchObject({ code: "unavailable" });
  });

  test("a stolen lock aborts the signal, and the failed release does not hide the routine's error", async () => {
    const redlock = new Redlock([a], { restartGuard: "off", automaticExtensionThreshold: TTL_MS - 700 });
    const using = redlock.using(["job"], TTL_MS, async (signal) => {
      await Promise.all([once(signal, "abort"), a.set("job", "taken")]);
      throw new RangeError("stopped", { cause: signal.error });
    });
    await expect(using).rejects.toMatchObject({
      name: "RangeError",
      cause: { code: "lost", attempts: [expect.any(Promise)] },
    });
    expect(await a.get("job")).toBe("taken");
  });

  test("a stalled server aborts the signal at the deadline", async () => {
    const using = new Redlock([a], { restartGuard: "off" }).using(
      ["job"],
      1000,
      { retryCount: -1 },
      (signal) => {
        servers[0].stall();
        return once(signal, "abort");
      },
    );
    expect(await failureOf(using)).toMatchObject({ code: "lost" });
  });
});

describe("with the restart guard", () => {
  test("flushed servers do not vote, even for a new object", async () => {
    await Promise.all((await new Redlock([a, b, c], GUARDED).acquire(["job"], TTL_MS)).attempts);
    await Promise.all([a, b, c].map((client) => client.flushall()));
    expect(await failureOf(new Redlock([a, b, c], GUARDED).acquire(["job"], TTL_MS))).toMatchObject({
      code: "unavailable",
    });
  });

  test("shares servers with the main API", async () => {
    await new Redlock([a, b, c], GUARDED).acquire(["job"], TTL_MS);
    const main = new Coordinator([a, b, c], { restartGuard: GUARDED.restartGuard, nodeTimeoutMs: 5000 });
    onTestFinished(() => main.close());
    expect(await main.tryAcquire("job", TTL_MS)).toBeUndefined();
    expect(await main.tryAcquire("other", TTL_MS)).toBeDefined();
  });

  test("one slow server with another node list withholds every lock", async () => {
    await new Redlock([a, b, c], GUARDED).acquire(["warm-up"], TTL_MS);
    await a.flushall();
    await new Redlock([connect(servers[0])], GUARDED).acquire(["job"], TTL_MS);
    const proxy = await TcpProxy.start(servers[0].port);
    proxy.delayMs = 30;
    onTestFinished(() => proxy.close());
    const clients = [connect(proxy), b, c];
    for (let count = 0; count < 2; count++) {
      expect(await failureOf(new Redlock(clients, GUARDED).acquire(["job"], TTL_MS))).toMatchObject({
        code: "misuse",
      });
    }
  });
});
