import { setTimeout as delay } from "node:timers/promises";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { caught } from "./caught.fixture.ts";
import { fakeNodes } from "./fake-node.fixture.ts";
import type { Lock } from "./lock.ts";
import { Redlock } from "./redlock.ts";

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "setImmediate", "hrtime"] });
});

afterEach(() => {
  vi.useRealTimers();
});

const sleep = (forMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, forMs));

/** A body that never ends by itself. */
const untilAborted = (signal: AbortSignal): Promise<never> =>
  new Promise((_, reject) => {
    signal.addEventListener("abort", () => {
      reject(signal.reason as Error);
    });
  });

class ErrorWithoutCause extends Error {
  override get cause(): undefined {
    return undefined;
  }
}

describe("using", () => {
  test("returns the body's result, holds the lock while it runs, and leaves nothing", async () => {
    const nodes = fakeNodes();
    let remainingMs = 0;
    const using = new Redlock(nodes).using("orders", 1000, async (signal, lock) => {
      await sleep(5000);
      expect(signal.aborted).toBe(false);
      remainingMs = lock.remainingMs();
      return "done";
    });
    await vi.advanceTimersByTimeAsync(5000);
    expect(await using).toBe("done");
    expect(remainingMs).toBeGreaterThan(600);
    await vi.advanceTimersByTimeAsync(1);
    expect(nodes.map(({ keys }) => keys.size)).toEqual([0, 0, 0, 0, 0]);
    expect(vi.getTimerCount()).toBe(0);
  });

  test("takes options before the body, as in redlock 5", async () => {
    const redlock = new Redlock(fakeNodes());
    const held = await redlock.acquire("orders", 1000);
    const using = redlock.using("orders", 1000, { waitMs: 1000 }, () => "waited");
    await vi.advanceTimersByTimeAsync(100);
    await held.release();
    await vi.advanceTimersByTimeAsync(900);
    expect(await using).toBe("waited");
  });

  test("options may be undefined, as for acquire", async () => {
    const redlock = new Redlock(fakeNodes());
    expect(await redlock.using("orders", 1000, undefined, () => "done")).toBe("done");
    const withoutBody = redlock.using("orders", 1000, undefined, undefined as never);
    expect((await caught(withoutBody)).code).toBe("misuse");
  });

  test("the body never runs unless the lock is held", async () => {
    const redlock = new Redlock(fakeNodes());
    await redlock.acquire("orders", 1000);
    const body = vi.fn();
    expect((await caught(redlock.using("orders", 1000, body))).code).toBe("contended");
    expect(body).not.toHaveBeenCalled();
  });

  test("without a body it is misuse, and nothing is sent", async () => {
    const nodes = fakeNodes();
    const withoutBody = new Redlock(nodes).using("orders", 1000, {}, undefined as never);
    expect((await caught(withoutBody)).code).toBe("misuse");
    expect(nodes[0]!.received).toEqual([]);
  });

  test("the signal aborts at once when an extension finds the lock lost", async () => {
    const nodes = fakeNodes();
    let abortedAfterMs: number | undefined;
    const using = new Redlock(nodes).using("orders", 1000, async (signal) => {
      for (const { keys } of nodes) keys.set("orders", { value: "other", expiresAtMs: Infinity });
      const startedAtMs = performance.now();
      signal.addEventListener("abort", () => {
        abortedAfterMs = performance.now() - startedAtMs;
      });
      return await untilAborted(signal);
    });
    const error = caught(using);
    await vi.advanceTimersByTimeAsync(400);
    expect(await error).toMatchObject({ code: "lost", resource: "orders" });
    expect(abortedAfterMs).toBeDefined();
    expect(nodes[0]!.keys.get("orders")?.value).toBe("other");
  });

  test("a failed extension is tried again until the deadline", async () => {
    const nodes = fakeNodes();
    // Whatever the random delays, one retry falls between the healing and the deadline.
    const using = new Redlock(nodes, { retryCapMs: 40 }).using("orders", 1000, async (signal) => {
      await sleep(300);
      for (const node of nodes) node.mode = "away";
      await sleep(600);
      for (const node of nodes) node.mode = "prompt";
      await sleep(600);
      return signal.aborted;
    });
    await vi.advanceTimersByTimeAsync(1500);
    expect(await using).toBe(false);
  });

  test("with the majority silent the signal aborts at the deadline", async () => {
    const nodes = fakeNodes();
    const error = caught(
      new Redlock(nodes).using("orders", 1000, async (signal) => {
        for (const node of nodes) node.mode = "silent";
        return await untilAborted(signal);
      }),
    );
    await vi.advanceTimersByTimeAsync(989);
    await vi.advanceTimersByTimeAsync(51);
    expect(await error).toMatchObject({ code: "lost", cause: { code: "expired" } });
  });

  test("the lock expires after maxHoldMs", async () => {
    const error = caught(
      new Redlock(fakeNodes()).using("orders", 1000, { maxHoldMs: 2000 }, async (signal) => {
        return await untilAborted(signal);
      }),
    );
    await vi.advanceTimersByTimeAsync(1900);
    let isOver = false;
    void error.then(() => {
      isOver = true;
    });
    await vi.advanceTimersByTimeAsync(0);
    expect(isOver).toBe(false);
    await vi.advanceTimersByTimeAsync(1200);
    expect(await error).toMatchObject({ code: "lost", cause: { code: "expired" } });
    expect(vi.getTimerCount()).toBe(0);
  });

  test("rethrows the body's error, with the loss of the lock as its cause", async () => {
    const nodes = fakeNodes();
    const bodyError = new Error("the body failed");
    const using = new Redlock(nodes).using("orders", 1000, async () => {
      for (const { keys } of nodes) keys.clear();
      await sleep(500);
      throw bodyError;
    });
    const error = caught(using);
    await vi.advanceTimersByTimeAsync(500);
    expect(await error).toBe(bodyError);
    expect(bodyError.cause).toMatchObject({ code: "lost" });
  });

  test.each<[string, Error]>([
    ["whose class defines the cause", new ErrorWithoutCause("the body failed")],
    ["that is frozen", Object.freeze(new Error("the body failed"))],
  ])("an error %s is rethrown unchanged, also after a loss", async (_, bodyError) => {
    const nodes = fakeNodes();
    const error = caught(
      new Redlock(nodes).using("orders", 1000, async () => {
        for (const { keys } of nodes) keys.clear();
        await sleep(500);
        throw bodyError;
      }),
    );
    await vi.advanceTimersByTimeAsync(500);
    expect(await error).toBe(bodyError);
  });

  test("rethrows the body's error unchanged while the lock is held", async () => {
    const bodyError = new Error("the body failed");
    const nodes = fakeNodes();
    const using = new Redlock(nodes).using("orders", 1000, () => {
      throw bodyError;
    });
    expect(await caught(using)).toBe(bodyError);
    expect(bodyError).not.toHaveProperty("cause");
    expect(nodes.map(({ keys }) => keys.size)).toEqual([0, 0, 0, 0, 0]);
  });

  test("rejects if its body finishes after a loss, unless failIfLost is false", async () => {
    const nodes = fakeNodes();
    const redlock = new Redlock(nodes);
    const loseIt = async (): Promise<string> => {
      for (const { keys } of nodes) keys.clear();
      await sleep(500);
      return "done";
    };
    const tolerant = redlock.using("orders", 1000, { failIfLost: false }, loseIt);
    const failing = caught(redlock.using("invoices", 1000, loseIt));
    await vi.advanceTimersByTimeAsync(500);
    expect(await tolerant).toBe("done");
    expect(await failing).toMatchObject({ code: "lost", resource: "invoices" });
  });

  test("a body that released the lock itself gets no loss error", async () => {
    const redlock = new Redlock(fakeNodes());
    const early = async (_signal: AbortSignal, lock: Lock): Promise<string> => {
      await lock.release();
      return "done";
    };
    expect(await redlock.using("orders", 1000, early)).toBe("done");
  });

  test("close ends the extensions, and the signal still aborts at the deadline", async () => {
    const redlock = new Redlock(fakeNodes());
    const error = caught(redlock.using("orders", 1000, untilAborted));
    await vi.advanceTimersByTimeAsync(100);
    await redlock.close();
    expect(vi.getTimerCount()).toBe(1);
    await vi.advanceTimersByTimeAsync(1000);
    expect(await error).toMatchObject({ code: "lost", cause: { code: "expired" } });
  });
});

describe("the code says whether the body has started", () => {
  /** Lets the clock pass the deadline while no timer runs. */
  function block(): void {
    const [seconds, nanos] = process.hrtime();
    vi.spyOn(process, "hrtime").mockReturnValue([seconds + 2, nanos]);
  }

  afterEach(() => void vi.restoreAllMocks());

  test.each<[string, (signal: AbortSignal, lock: Lock) => unknown]>([
    ["returns too late", block],
    [
      "throws its signal's reason",
      (signal) => {
        block();
        signal.throwIfAborted();
      },
    ],
    ["extends too late", (_, lock) => (block(), lock.extend(1000))],
    ["waits with its signal", (signal) => (block(), delay(1, 0, { signal }))],
    ["extends after its own release", (_, lock) => lock.release().then(() => lock.extend(1000))],
  ])("a body that %s gives lost", async (_, body) => {
    const error = caught(new Redlock(fakeNodes()).using("orders", 1000, body));
    await vi.advanceTimersByTimeAsync(100);
    expect(await error).toMatchObject({ code: "lost", resource: "orders" });
  });

  test("a body whose inner lock is contended gives lost, with that cause", async () => {
    const redlock = new Redlock(fakeNodes());
    await redlock.acquire("stock", 1000);
    const error = caught(redlock.using("orders", 1000, () => redlock.acquire("stock", 1000)));
    await vi.advanceTimersByTimeAsync(100);
    expect(await error).toMatchObject({ code: "lost", cause: { code: "contended", resource: "stock" } });
  });

  test("a lock that ends before the body gives expired", async () => {
    const redlock = new Redlock(fakeNodes());
    redlock.observe(({ kind }) => kind === "acquired" && block());
    const body = vi.fn();
    const error = caught(redlock.using("orders", 1000, body));
    await vi.advanceTimersByTimeAsync(100);
    expect(await error).toMatchObject({ code: "expired" });
    expect(body).not.toHaveBeenCalled();
  });
});
