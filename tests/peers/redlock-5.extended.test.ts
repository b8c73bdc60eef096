/** Typical redlock 5 calls through `/redlock-5`, on nodes that already have a restart guard. */
import { setTimeout as delay } from "node:timers/promises";
import { Redis } from "ioredis";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { RedlockError } from "../../src/index.ts";
import { type Lock, Redlock, ExecutionError, ResourceLockedError } from "../../src/redlock-5.ts";
import { catchUp } from "../coordinator/deployment.fixture.ts";
import { type Cluster, openCluster } from "./cluster.fixture.ts";

let cluster: Cluster;
let clients: Redis[];
let redlock: Redlock;

beforeEach(async () => {
  cluster = await openCluster(3, { restartGuard: { firstUse: "trust" } });
  clients = cluster.servers.map(({ port }) => new Redis({ host: "127.0.0.1", port }));
  for (const client of clients) client.on("error", () => undefined);
  redlock = new Redlock(clients, {
    driftFactor: 0.01,
    retryCount: 10,
    retryDelay: 200,
    retryJitter: 200,
    automaticExtensionThreshold: 500,
    nodeTimeoutMs: 2000,
  });
});

afterEach(async () => {
  await redlock.quit();
  await cluster.close();
});

const caught = (promise: Promise<unknown>) =>
  promise.then(
    () => undefined,
    (error: unknown) => error,
  );

describe("using", () => {
  test("a routine can run for longer than the lock's TTL", async () => {
    const steps: string[] = [];
    await redlock.using(
      ["sender", "recipient"],
      3000,
      { automaticExtensionThreshold: 2000 },
      async (signal) => {
        steps.push("debit");
        await delay(3100);
        if (signal.aborted) throw signal.error ?? new Error("aborted");
        expect(await cluster.ask("A", "EXISTS", "sender", "recipient")).toBe(2);
        steps.push("credit");
      },
    );
    expect(steps).toEqual(["debit", "credit"]);
    await catchUp(redlock.redlock);
    expect(await cluster.keysOf("[rs]e[cn]*")).toEqual([]);
  });

  test("returns the routine's result, and accepts settings before the routine", async () => {
    expect(await redlock.using(["orders"], 30_000, { retryCount: 0 }, async () => Promise.resolve(7))).toBe(
      7,
    );
  });

  test("a lock that is stolen aborts the signal with an error, and the call rejects", async () => {
    let error: Error | undefined;
    const using = redlock.using(
      ["orders"],
      30_000,
      { automaticExtensionThreshold: 29_000 },
      async (signal) => {
        for (const { name } of cluster.servers) await cluster.ask(name, "SET", "orders", "thief");
        await new Promise((resolve) => {
          signal.addEventListener("abort", resolve);
        });
        error = signal.error;
      },
    );
    const thrown = await caught(using);
    expect(thrown).toBeInstanceOf(ExecutionError);
    expect(thrown).toMatchObject({ code: "lost" });
    expect(error).toBeInstanceOf(ExecutionError);
    expect(error).toMatchObject({ code: "lost" });
  });

  test("rejects like redlock 5 if a blocked event loop lets the lock expire, and rethrows the routine's error", async () => {
    const outlive = (): Promise<void> => {
      const startedAtMs = performance.now();
      while (performance.now() - startedAtMs < 150);
      return Promise.resolve();
    };
    const expired = await caught(redlock.using(["orders"], 100, { retryCount: -1 }, outlive));
    expect(expired).toBeInstanceOf(ExecutionError);
    expect(expired).toMatchObject({ code: "expired" });
    const own = new RedlockError("lost", "a lock of another coordinator");
    expect(await caught(redlock.using(["orders"], 30_000, () => Promise.reject(own)))).toBe(own);
  });
});

describe("acquire, extend and release by hand", () => {
  test("the lock is released whatever the work does", async () => {
    let lock = await redlock.acquire(["orders"], 30_000);
    try {
      expect(lock.resources).toEqual(["orders"]);
      expect(lock.value).toMatch(/^[0-9a-f]{32,}$/);
      const before = lock.expiration;
      expect(before - Date.now()).toBeGreaterThan(15_000);
      await delay(50);
      lock = await lock.extend(30_000);
      expect(lock.expiration).toBeGreaterThan(before);
    } finally {
      await lock.release();
    }
    expect(lock.expiration).toBe(0);
    await catchUp(redlock.redlock);
    expect(await cluster.keysOf("orders")).toEqual([]);
  });

  test("the handle from before an extension is the same lock", async () => {
    const lock = await redlock.acquire(["orders"], 30_000);
    const extended: Lock = await redlock.extend(lock, 30_000);
    expect(extended).toBe(lock);
    expect(await redlock.release(lock)).toMatchObject({ kind: "released" });
  });

  test("several resources are taken together or not at all", async () => {
    const lock = await redlock.acquire(["sender", "recipient"], 30_000);
    expect(lock.resources).toEqual(["sender", "recipient"]);
    await catchUp(redlock.redlock);
    expect(await cluster.ask("A", "MGET", "sender", "recipient")).toEqual([lock.value, lock.value]);
    const second = caught(redlock.acquire(["invoices", "sender"], 30_000, { retryCount: 0 }));
    expect(await second).toBeInstanceOf(ResourceLockedError);
    await catchUp(redlock.redlock);
    expect(await cluster.ask("A", "EXISTS", "invoices")).toBe(0);
    await lock.release();
    await catchUp(redlock.redlock);
    expect(await cluster.keysOf("[rs]e[cn]*")).toEqual([]);
  });

  test("a call can have its own settings, and contention has an error name and a code", async () => {
    const lock = await cluster.redlock.acquire("orders", 30_000);
    await catchUp(cluster.redlock);
    const error = await caught(redlock.acquire(["orders"], 30_000, { retryCount: 0 }));
    expect(error).toBeInstanceOf(ResourceLockedError);
    expect(error).toBeInstanceOf(ExecutionError);
    const [attempt] = (error as ExecutionError).attempts;
    expect((await attempt)?.votesAgainst.has(clients[0])).toBe(true);
    await lock.release();
  });

  test("an acquire that retries gets the lock when it is free, with its whole validity", async () => {
    const first = await redlock.acquire(["orders"], 30_000);
    const second = redlock.acquire(["orders"], 30_000, { retryCount: -1 });
    await delay(300);
    const releasedAtMs = Date.now();
    await first.release();
    const lock = await second;
    // The drift allowance is 302 ms. Validity that counted from the call would be 300 ms shorter.
    expect(lock.expiration - releasedAtMs).toBeGreaterThan(29_600);
    await lock.extend(30_000);
    await lock.release();
  });

  test("releasing an expired lock does not reject", async () => {
    const lock = await redlock.acquire(["orders"], 100, { retryCount: -1 });
    await delay(150);
    expect((await lock.release()).kind).toBe("expired");
  });
});

describe('on("error")', () => {
  test("an outage is emitted, contention is not", async () => {
    const errors: Error[] = [];
    redlock.on("error", (error) => {
      if (error instanceof ResourceLockedError) return;
      errors.push(error);
    });
    const lock = await redlock.acquire(["orders"], 30_000);
    await caught(redlock.acquire(["orders"], 30_000, { retryCount: 0 }));
    expect(errors).toEqual([]);
    for (const { name } of cluster.servers.slice(1)) cluster.server(name).stall();
    await caught(redlock.acquire(["invoices"], 500, { retryCount: 0 }));
    expect(errors).toMatchObject([{ code: "unavailable" }]);
    for (const { name } of cluster.servers.slice(1)) cluster.server(name).resume();
    await lock.release();
  });

  test("once fires once, off removes a listener, and another event is misuse", async () => {
    const emitted: string[] = [];
    const never = () => emitted.push("never");
    redlock.once("error", () => emitted.push("once"));
    redlock.on("error", never).off("error", never);
    for (const { name } of cluster.servers.slice(1)) cluster.server(name).stall();
    for (let count = 0; count < 2; count++) await caught(redlock.acquire(["orders"], 500, { retryCount: 0 }));
    expect(emitted).toEqual(["once"]);
    for (const { name } of cluster.servers.slice(1)) cluster.server(name).resume();
    expect(() => redlock.on("clientError" as "error", never)).toThrow('there is no event "clientError"');
  });
});

test("listeners can be counted, and all removed at once", () => {
  redlock.on("error", () => undefined).once("error", () => undefined);
  expect(redlock.listenerCount("error")).toBe(2);
  expect(redlock.removeAllListeners().listenerCount("error")).toBe(0);
});

test("refuses a string, an empty list and a per-call driftFactor", async () => {
  expect(await caught(redlock.acquire("orders" as unknown as string[], 1000))).toMatchObject({
    code: "misuse",
  });
  expect(await caught(redlock.acquire([], 30_000))).toMatchObject({ code: "misuse" });
  expect(await caught(redlock.acquire(["orders"], 30_000, { driftFactor: 0.1 }))).toMatchObject({
    code: "misuse",
  });
  expect(() => new Redlock([])).toThrow("at least one client");
});
