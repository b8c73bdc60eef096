import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { caught } from "./caught.fixture.ts";
import { createMemoryNodes } from "./memory-nodes.ts";
import { Redlock } from "./redlock.ts";

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setImmediate", "hrtime"] });
});

afterEach(() => {
  vi.useRealTimers();
});

describe("createMemoryNodes", () => {
  test("two coordinators on shared nodes contend, without a start-up wait", async () => {
    const nodes = createMemoryNodes();
    const [mine, yours] = [new Redlock(nodes), new Redlock(nodes)];
    const lock = await mine.acquire("orders", 10_000);
    expect(await yours.tryAcquire(["orders", "stock"], 10_000)).toBeUndefined();
    expect(await yours.inspect("orders")).toMatchObject({ state: "held", value: lock.value, leftMs: 10_000 });
    await mine.close();
    expect(await yours.tryAcquire("orders", 10_000)).toBeUndefined();
    expect((await lock.release()).kind).toBe("released");
    await (await yours.acquire(["orders", "stock"], 10_000)).release();
  });

  test("a stopped majority is unavailable, and comes back with its keys", async () => {
    const nodes = createMemoryNodes();
    const [mine, yours] = [new Redlock(nodes), new Redlock(nodes)];
    await mine.acquire("orders", 10_000);

    for (const node of nodes.slice(0, 2)) node.stop();
    await yours.acquire("stock", 10_000);
    nodes[2]!.stop();
    expect(await caught(yours.acquire("invoices", 10_000))).toMatchObject({ code: "unavailable" });

    for (const node of nodes) node.start();
    expect(await caught(yours.acquire("orders", 10_000))).toMatchObject({ code: "contended" });
    await yours.acquire("invoices", 10_000);
  });

  test("a lock is lost with the keys of a majority, and tokens still grow", async () => {
    const nodes = createMemoryNodes();
    const redlock = new Redlock(nodes);
    const tokens: bigint[] = [];
    const useWhileLosing = (count: number) =>
      redlock.using("orders", 1000, { fencing: true }, (_, lock) => {
        tokens.push(lock.fencingToken);
        for (const node of nodes.slice(0, count)) node.loseKeys();
      });

    expect(await caught(useWhileLosing(3))).toMatchObject({ code: "lost" });
    await useWhileLosing(2);
    expect(tokens[1]).toBeGreaterThan(tokens[0]!);
  });

  test("fake timers advance both the deadline and the keys' expiry", async () => {
    const nodes = createMemoryNodes(3);
    const [mine, yours] = [new Redlock(nodes), new Redlock(nodes)];
    const lock = await mine.acquire("orders", 1000);
    await vi.advanceTimersByTimeAsync(900);
    await lock.extend(1000);
    await vi.advanceTimersByTimeAsync(900);
    expect(lock.signal.aborted).toBe(false);
    expect(await yours.tryAcquire("orders", 1000)).toBeUndefined();
    await vi.advanceTimersByTimeAsync(100);
    expect(lock.signal.aborted).toBe(true);
    expect(await yours.tryAcquire("orders", 1000)).toBeDefined();
  });

  test("supports testing work under a renewed lock", async () => {
    const redlock = new Redlock(createMemoryNodes());
    const working = redlock.using("orders", 1000, async (signal) => {
      await new Promise((resolve) => setTimeout(resolve, 60_000));
      return signal.aborted;
    });
    await vi.advanceTimersByTimeAsync(60_000);
    expect(await working).toBe(false);
    expect(await redlock.inspect("orders")).toMatchObject({ state: "free" });
  });

  test.each([0, 27, 2.5, "5"])("a count of %j is misuse", async (count) => {
    const making = (): unknown => createMemoryNodes(count as number);
    expect(await caught(Promise.resolve().then(making))).toMatchObject({ code: "misuse" });
  });
});

test("fencing: true gives growing tokens, also to another coordinator", async () => {
  const nodes = createMemoryNodes(3);
  await using one = new Redlock(nodes);
  await using other = new Redlock(nodes);
  const draw = (redlock: Redlock) =>
    redlock.using("a", 1000, { fencing: true }, (_, lock) => lock.fencingToken);

  const first = await draw(one);

  expect(await draw(other)).toBeGreaterThan(first!);
});

test("fencing: false gives no token", async () => {
  await using redlock = new Redlock(createMemoryNodes(1));

  expect((await redlock.acquire("a", 1000, { fencing: false })).fencingToken).toBeUndefined();
});
