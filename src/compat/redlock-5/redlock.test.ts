import { expect, test } from "vitest";
import { createMemoryNodes } from "../../memory-nodes.ts";
import { Redlock as OwnRedlock } from "../../redlock.ts";
import { Redlock } from "./redlock.ts";

test("custom scripts are refused", async () => {
  const given = [createMemoryNodes(), {}, { acquireScript: "return 1" }] as never as [never];
  expect(() => new Redlock(...given)).toThrow(
    expect.objectContaining({
      code: "misuse",
      message: expect.stringContaining("leave the third argument out") as string,
    }),
  );

  const unset = [createMemoryNodes(), {}, undefined] as never as [never];
  await new Redlock(...unset).quit();
});

test("a setting that a call leaves undefined falls back to the constructor's", async () => {
  const nodes = createMemoryNodes();
  await new OwnRedlock(nodes).acquire("orders", 30_000);
  const redlock = new Redlock(nodes as never, { retryCount: 0 });
  const unset: object = { retryCount: undefined, retryDelay: undefined };
  // One attempt, although the default is to wait for two seconds.
  await expect(redlock.acquire(["orders"], 30_000, unset)).rejects.toMatchObject({ attemptCount: 1 });
});

test("a routine's signal aborts when the lock is lost, and not when the routine finishes", async () => {
  const nodes = createMemoryNodes();
  const redlock = new Redlock(nodes as never);
  const ended = await redlock.using(["orders"], 30_000, async (signal) => signal);
  expect(ended.aborted).toBe(false);
  expect(ended.error).toBeUndefined();

  // After a stall, the first attempt may have no validity left.
  const losing = redlock.using(["orders"], 100, { retryCount: -1 }, async (signal) => {
    for (const node of nodes) node.send = () => undefined;
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    return signal.error;
  });
  await expect(losing).rejects.toMatchObject({ name: "ExecutionError", code: "expired" });
});
