import { setImmediate } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { caught } from "../caught.fixture.ts";
import { createMemoryNodes } from "../memory-nodes.ts";
import { Redlock } from "../redlock.ts";
import { WakeQueue } from "./run.ts";

describe("WakeQueue", () => {
  test("wakes at once, and runs nested wake-ups afterwards", () => {
    const queue = new WakeQueue();
    const order: string[] = [];
    queue.add(() => {
      queue.add(() => order.push("second"));
      order.push("first");
    });
    queue.add(() => order.push("third"));
    expect(order).toEqual(["first", "second", "third"]);
  });

  test("a callback that throws does not block the others", () => {
    const queue = new WakeQueue();
    const woken: number[] = [];
    const overflow = (): void => {
      queue.add(() => woken.push(1));
      throw new RangeError("the stack is full");
    };
    expect(() => queue.add(overflow)).toThrow("the stack is full");
    queue.add(() => woken.push(2));
    expect(woken).toEqual([1, 2]);
  });

  // Each caller that gives up wakes the next one in the local queue. If those wake-ups were nested, the stack would
  // overflow at about 1,500 callers, and the rest would never get an answer.
  test("thousands of callers that give up at once all get an answer, and the resource is not lost", async () => {
    const redlock = new Redlock(createMemoryNodes());
    const locks = await Promise.all(Array.from({ length: 5000 }, () => redlock.tryAcquire("orders", 30_000)));
    const held = locks.filter((lock) => lock !== undefined);
    expect(held).toHaveLength(1);
    await held[0]?.release();
    await (await redlock.acquire("orders", 30_000)).release();
    await redlock.close();
  });

  test.each([
    ["one shared signal", 1],
    ["a signal each", 5000],
  ])(
    "thousands of simultaneous aborts are all delivered, and leave the resource free: %s",
    async (_signals, signalCount) => {
      const nodes = createMemoryNodes();
      const [redlock, rival] = [new Redlock(nodes), new Redlock(nodes)];
      const held = await rival.acquire("orders", 30_000);
      const aborters = Array.from({ length: signalCount }, () => new AbortController());
      let settledCount = 0;
      const waiting = Array.from({ length: 5000 }, (_, index) => {
        const { signal } = aborters[index % signalCount]!;
        return caught(redlock.acquire("orders", 30_000, { waitMs: 60_000, signal })).finally(() => {
          settledCount += 1;
        });
      });
      await setImmediate();
      expect(settledCount).toBe(0);

      for (const aborter of aborters) aborter.abort();
      const errors = await Promise.all(waiting);
      expect(errors.filter(({ code }) => code === "aborted")).toHaveLength(5000);

      // One attempt fails if an aborted caller has left a key on the nodes, or still has its place in the queue.
      await held.release();
      for (const coordinator of [rival, redlock]) {
        const lock = await coordinator.tryAcquire("orders", 30_000);
        expect((await lock?.release())?.kind).toBe("released");
      }
      await Promise.all([redlock.close(), rival.close()]);
    },
  );
});
