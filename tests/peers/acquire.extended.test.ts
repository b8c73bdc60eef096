/** Public reports about acquiring, on nodes in memory. */
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { mentioning } from "../../src/message-facts.fixture.ts";
import { fakeNodes } from "../../src/fake-node.fixture.ts";
import { type AcquireOptions, type LockNode, Redlock, RedlockError } from "../../src/index.ts";
import { codeOf } from "./cluster.fixture.ts";

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setImmediate", "hrtime"] });
});

afterEach(() => {
  vi.useRealTimers();
});

/** The nodes as one of several clients has them, each at a distance of its own: attempts that meet split the votes. */
function seenBy(client: number, nodes: readonly LockNode[]): LockNode[] {
  return nodes.map((node, index) => ({
    name: node.name,
    send: (command, untilMs, settle) => {
      const delayMs = 1 + (((client + 1) * (index + 1)) % 5);
      setTimeout(() => node.send(command, untilMs, settle), delayMs);
    },
    close: () => Promise.resolve(),
  }));
}

describe("validity", () => {
  test("after many attempts the lock has its whole validity, and can be extended", async () => {
    const redlock = new Redlock(fakeNodes());
    const first = await redlock.acquire("orders", 1000);
    const waiting = redlock.acquire("orders", 1000, { waitMs: 10_000 });
    await vi.advanceTimersByTimeAsync(3000);
    await first.release();
    await vi.advanceTimersByTimeAsync(200);
    const second = await waiting;
    expect(second.remainingMs()).toBeGreaterThan(988 - 200);
    await second.extend(1000);
    expect(second.remainingMs()).toBe(988);
  });
});

describe("quorum", () => {
  test("two clients that reach different nodes do not both get a quorum", async () => {
    const nodes = fakeNodes(5);
    const seesOnly = (names: string): LockNode[] =>
      nodes.map((node) => ({
        name: node.name,
        send: (command, untilMs, settle) => {
          if (names.includes(node.name)) node.send(command, untilMs, settle);
          else queueMicrotask(() => settle({ kind: "unknown", cause: "cut off", mayHaveRun: false }));
        },
        close: () => Promise.resolve(),
      }));
    expect(await codeOf(new Redlock(seesOnly("AB")).acquire("orders", 1000))).toBe("unavailable");
    expect(await codeOf(new Redlock(seesOnly("DE")).acquire("orders", 1000))).toBe("unavailable");
  });

  test.each([1, 2, 3, 4, 5, 6, 7, 8, 9])(
    "with %i nodes eight contenders hold one at a time, and all get the lock",
    async (nodeCount) => {
      const nodes = fakeNodes(nodeCount);
      let holderCount = 0;
      let doneCount = 0;
      const contend = async (client: number): Promise<void> => {
        const redlock = new Redlock(seenBy(client, nodes));
        const lock = await redlock.acquire("orders", 1000, { waitMs: 60_000 });
        holderCount += 1;
        expect(holderCount).toBe(1);
        await new Promise((resolve) => setTimeout(resolve, 20));
        holderCount -= 1;
        await lock.release();
        doneCount += 1;
      };
      for (let client = 0; client < 8; client++) void contend(client);
      await vi.advanceTimersByTimeAsync(60_000);
      expect(doneCount).toBe(8);
    },
  );

  test("eight contenders on three nodes are not slowed down by their rollbacks", async () => {
    const nodes = fakeNodes(3);
    let acquiredCount = 0;
    const contend = async (redlock: Redlock): Promise<void> => {
      for (let round = 0; round < 1000; round++) {
        const lock = await redlock.acquire("orders", 1000, { waitMs: 60_000 });
        acquiredCount += 1;
        await new Promise((resolve) => setTimeout(resolve, 5));
        await lock.release();
      }
    };
    for (let client = 0; client < 8; client++) void contend(new Redlock(seenBy(client, nodes)));
    await vi.advanceTimersByTimeAsync(3000);
    // The best of the peers came to 224 in three seconds, those that block themselves to 14.
    expect(acquiredCount).toBeGreaterThan(224);
  });
});

describe("waiting", () => {
  test.each([0, 1])("a waitMs of %i is used as given, not replaced by a default", async (waitMs) => {
    const nodes = fakeNodes();
    await new Redlock(nodes).acquire("orders", 30_000);
    const failing = codeOf(new Redlock(nodes).acquire("orders", 1000, { waitMs }));
    await vi.advanceTimersByTimeAsync(2);
    expect(await failing).toBe("contended");
    const acquires = nodes[0]?.received.filter(({ kind }) => kind === "acquire").length;
    expect(acquires).toBe(waitMs === 0 ? 2 : 3);
  });

  test("an unbounded wait is refused", async () => {
    const acquiring = new Redlock(fakeNodes()).acquire("orders", 1000, { waitMs: Infinity });
    await expect(acquiring).rejects.toThrow("waitMs must be a number of milliseconds");
  });

  test("a contended key is polled only a few times a second", async () => {
    const nodes = fakeNodes();
    await new Redlock(nodes, { restartGuard: "off" }).acquire("orders", 1e9);
    const rival = new Redlock(nodes, { restartGuard: "off" });
    const failing = codeOf(rival.acquire("orders", 1000, { waitMs: 60_000 }));
    await vi.advanceTimersByTimeAsync(60_001);
    await failing;
    const acquires = nodes[0]?.received.filter(({ kind }) => kind === "acquire").length ?? 0;
    // 200 ms is the cap and 100 the mean: some ten in a second.
    expect(acquires / 60).toBeLessThan(15);
  });
});

describe("every method", () => {
  const verbs: Record<string, (redlock: Redlock, options: AcquireOptions) => Promise<unknown>> = {
    acquire: (redlock, options) => redlock.acquire("orders", 1000, options),
    tryAcquire: (redlock, { signal }) => redlock.tryAcquire("orders", 1000, { ...(signal && { signal }) }),
    using: (redlock, options) => redlock.using("orders", 1000, options, () => "done"),
  };

  test.each(["acquire", "using"])("%s waits for the requested time", async (verb) => {
    const nodes = fakeNodes();
    const held = await new Redlock(nodes).acquire("orders", 30_000);
    const waiting = verbs[verb]?.(new Redlock(nodes), { waitMs: 1000 });
    await vi.advanceTimersByTimeAsync(500);
    await held.release();
    await vi.advanceTimersByTimeAsync(300);
    await expect(waiting).resolves.toBeDefined();
  });

  test.each(Object.keys(verbs))("%s takes a signal", async (verb) => {
    const aborted = verbs[verb]?.(new Redlock(fakeNodes()), { signal: AbortSignal.abort() });
    expect(await codeOf(aborted ?? Promise.resolve())).toBe("aborted");
  });

  test("the body does not run after a failed wait", async () => {
    const nodes = fakeNodes();
    await new Redlock(nodes).acquire("orders", 30_000);
    const body = vi.fn();
    const using = codeOf(new Redlock(nodes).using("orders", 1000, { waitMs: 500 }, body));
    await vi.advanceTimersByTimeAsync(600);
    expect(await using).toBe("contended");
    expect(body).not.toHaveBeenCalled();
  });
});

describe("arguments", () => {
  test("a string is one resource, not a list of its letters", async () => {
    const nodes = fakeNodes();
    await new Redlock(nodes).acquire("orders", 1000);
    expect([...(nodes[0]?.keys.keys() ?? [])]).toEqual(["orders"]);
  });

  test.each([0, -1, 1.5, Number.NaN, Infinity, "1000"])(
    "a TTL of %s is misuse, and no node is asked",
    async (ttlMs) => {
      const nodes = fakeNodes();
      expect(await codeOf(new Redlock(nodes).acquire("orders", ttlMs as number))).toBe("misuse");
      expect(nodes.flatMap(({ received }) => received)).toEqual([]);
    },
  );

  test("with a TTL below the node timeout, waits for silent nodes only until the deadline", async () => {
    const nodes = fakeNodes();
    for (const node of nodes) node.mode = "silent";
    const failing = codeOf(new Redlock(nodes, { nodeTimeoutMs: 500 }).acquire("orders", 100));
    await vi.advanceTimersByTimeAsync(100);
    expect(await failing).toBe("unavailable");
  });
});

describe("errors", () => {
  test("the error names the resource, the attempts and each node's vote", async () => {
    const nodes = fakeNodes(3);
    await new Redlock(nodes).acquire("orders", 30_000);
    if (nodes[2] !== undefined) nodes[2].mode = "away";
    const redlock = new Redlock(nodes);
    const error = await redlock.acquire("orders", 1000).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(RedlockError);
    expect(error).toMatchObject({ code: "contended", resource: "orders", attemptCount: 1 });
    expect((error as RedlockError).message).toEqual(
      mentioning('"orders"', "another client", "(A held, B held, C unknown: away)"),
    );
  });
});

describe("testing an application that uses locks", () => {
  test("in-memory nodes need no server and no mock", async () => {
    const nodes: readonly LockNode[] = fakeNodes();
    const lock = await new Redlock(nodes).acquire("orders", 1000);
    expect((await lock.release()).kind).toBe("released");
  });

  test("two thousand locks that are held at once are all released by their handles", async () => {
    const nodes = fakeNodes(3);
    const redlock = new Redlock(nodes);
    const locks = await Promise.all(
      Array.from({ length: 2000 }, (_, index) => redlock.acquire(`orders-${String(index)}`, 30_000)),
    );
    const releases = await Promise.all(locks.map((lock) => lock.release()));
    expect(releases.filter(({ kind }) => kind === "released")).toHaveLength(2000);
    await vi.advanceTimersByTimeAsync(1);
    expect(nodes.map(({ keys }) => keys.size)).toEqual([0, 0, 0]);
  });
});
