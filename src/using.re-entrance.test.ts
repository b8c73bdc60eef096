import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { caught } from "./caught.fixture.ts";
import { fakeNodes } from "./fake-node.fixture.ts";
import type { Lock } from "./lock.ts";
import type { RedlockOptions } from "./options.ts";
import { Redlock } from "./redlock.ts";

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setImmediate", "hrtime"] });
});

afterEach(() => {
  vi.useRealTimers();
});

const sleep = (forMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, forMs));
const open = (options: RedlockOptions = {}) => {
  const nodes = fakeNodes();
  return { nodes, redlock: new Redlock(nodes, { reentrant: true, ...options }) };
};
const acquiresOf = (nodes: ReturnType<typeof fakeNodes>): number =>
  nodes[0]!.received.filter(({ kind }) => kind === "acquire").length;

describe("a re-entrant coordinator", () => {
  test("runs an inner body under the lock that its caller holds, however deep", async () => {
    const { nodes, redlock } = open();
    const locks: Lock[] = [];
    const result = await redlock.using("orders", 1000, (_, outer) =>
      redlock.using("orders", 500, (_signal, middle) =>
        redlock.using(["orders"], 500, (signal, inner) => {
          locks.push(outer, middle, inner);
          return signal === outer.signal ? "one signal" : "another";
        }),
      ),
    );
    expect(result).toBe("one signal");
    expect(new Set(locks).size).toBe(1);
    expect(acquiresOf(nodes)).toBe(1);
    await vi.advanceTimersByTimeAsync(1);
    expect(nodes.map(({ keys }) => keys.size)).toEqual([0, 0, 0, 0, 0]);
  });

  test("a subset of held resources can be re-entered, but a partly held set cannot be locked", async () => {
    const { redlock } = open();
    await redlock.using(["a", "b"], 1000, async () => {
      expect(await redlock.using("b", 1000, () => "entered")).toBe("entered");
      const partly = await caught(redlock.using(["b", "c"], 1000, () => "never"));
      expect(partly).toMatchObject({ code: "misuse" });
      expect(partly.message).toContain('"b, c" cannot be locked by the body that holds "a, b"');
      expect(await redlock.using("c", 1000, () => "free")).toBe("free");
    });
  });

  test("a re-entered subset has its own fencing token", async () => {
    const { redlock } = open();
    const fencing = { next: (resource: string) => Promise.resolve(resource === "account" ? 501n : 5n) };
    const tokens = (resources: string[]) =>
      redlock.using(resources, 1000, { fencing }, (_, lock) => [lock.fencingToken, lock.remainingMs() > 0]);
    await redlock.using(["order", "account"], 1000, { fencing }, async () => {
      expect(await tokens(["order"])).toEqual([5n, true]);
      expect(await tokens(["account"])).toEqual([501n, true]);
      expect(await tokens(["account", "order"])).toEqual([501n, true]);
      expect((await caught(tokens(["order", "account"]))).cause).toMatchObject({ code: "misuse" });
    });
  });

  test("acquire and tryAcquire within the body are misuse at once, and send nothing", async () => {
    const { nodes, redlock } = open();
    await redlock.using("orders", 1000, async () => {
      const refused = await caught(redlock.acquire("orders", 1000, { waitMs: 60_000 }));
      expect(refused.code).toBe("misuse");
      expect((await caught(redlock.tryAcquire("orders", 1000))).code).toBe("misuse");
    });
    expect(acquiresOf(nodes)).toBe(1);
  });

  test("a body entered from an inner one after the outer has ended stays under the lock", async () => {
    const { nodes, redlock } = open();
    const endings: unknown[] = [];
    const body = async (_: AbortSignal, lock: Lock) => {
      await sleep(100);
      endings.push(lock.ending);
    };
    const using = redlock.using("orders", 1000, () => {
      void redlock.using("orders", 1000, body).then(() => redlock.using("orders", 1000, body));
    });
    await vi.advanceTimersByTimeAsync(300);
    await using;
    expect(endings).toEqual([undefined, undefined]);
    expect(acquiresOf(nodes)).toBe(1);
  });

  test("a call during the release needs its own lock", async () => {
    const { nodes, redlock } = open();
    let late: Promise<unknown> | undefined;
    const using = redlock.using("orders", 1000, () => {
      void sleep(200).then(() => {
        late = redlock.using("orders", 1000, { waitMs: 1000 }, (_, lock) => lock.ending);
      });
      void redlock.using("orders", 1000, () => sleep(100));
    });
    await vi.advanceTimersByTimeAsync(300);
    await using;
    expect(await late).toBeUndefined();
    expect(acquiresOf(nodes)).toBe(2);
  });

  test("releases the lock when its last body ends, even one that is not awaited", async () => {
    const { nodes, redlock } = open();
    const signals: AbortSignal[] = [];
    const using = redlock.using("orders", 1000, (signal) => {
      signals.push(signal);
      void redlock.using("orders", 1000, () => sleep(5000));
    });
    await vi.advanceTimersByTimeAsync(4999);
    expect(nodes[0]!.keys.size).toBe(1);
    expect(signals.map(({ aborted }) => aborted)).toEqual([false]);
    await vi.advanceTimersByTimeAsync(2);
    await using;
    await vi.advanceTimersByTimeAsync(1);
    expect(nodes[0]!.keys.size).toBe(0);
    expect(vi.getTimerCount()).toBe(0);
  });

  test("other contexts queue, as does a call started inside that runs after the end", async () => {
    const { nodes, redlock } = open();
    let late: Promise<string> | undefined;
    await redlock.using("orders", 1000, async () => {
      late = sleep(100).then(() => redlock.using("orders", 1000, (_, lock) => lock.value));
      await Promise.resolve();
    });
    const holder = await redlock.acquire("orders", 1000);
    const outside = caught(redlock.using("orders", 1000, () => "never"));
    expect((await outside).code).toBe("contended");
    await holder.release();
    await vi.advanceTimersByTimeAsync(101);
    expect(await late).not.toBe(holder.value);
    expect(acquiresOf(nodes)).toBe(3);
  });

  test("an inner body does not run once the lock is lost, or its caller's signal has aborted", async () => {
    const { nodes, redlock } = open();
    const body = vi.fn();
    await redlock.using("orders", 1000, { failIfLost: false }, async (signal) => {
      const aborted = caught(redlock.using("orders", 1000, { signal: AbortSignal.abort() }, body));
      expect((await aborted).code).toBe("aborted");
      for (const { keys } of nodes) keys.set("orders", { value: "somebody else", expiresAtMs: Infinity });
      await vi.advanceTimersByTimeAsync(400);
      expect(signal.aborted).toBe(true);
      expect((await caught(redlock.using("orders", 1000, body))).code).toBe("contended");
    });
    expect(body).not.toHaveBeenCalled();
  });

  test("an inner fencing token requires one on the outer call", async () => {
    const { redlock } = open();
    const fencing = { next: () => Promise.resolve(7n) };
    await redlock.using("orders", 1000, async () => {
      const inner = redlock.using("orders", 1000, { fencing }, () => "never");
      expect((await caught(inner)).message).toContain("pass fencing to the outer using");
    });
    await redlock.using("orders", 1000, { fencing }, async () => {
      expect(await redlock.using("orders", 1000, { fencing }, (_, lock) => lock.fencingToken)).toBe(7n);
    });
  });

  test("is re-entrant only on request", async () => {
    const redlock = new Redlock(fakeNodes());
    await redlock.using("orders", 1000, async () => {
      expect((await caught(redlock.using("orders", 1000, () => "never"))).code).toBe("contended");
    });
    expect(() => new Redlock(fakeNodes(), { reentrant: 1 as never })).toThrow(
      "reentrant must be true or false",
    );
  });
});
