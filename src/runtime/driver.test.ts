import { describe, expect, test } from "vitest";
import { Round } from "../core/round.ts";
import { detach, issueToken, now, receive, send, sleepUntil } from "../core/effects.ts";
import type { DetachedResult, Procedure } from "../ports/effect.ts";
import { manualRuntime } from "./manual-runtime.fixture.ts";

const CLOSED = new Error("closed");
const COMMAND = { kind: "delete", resource: "orders", value: "v1" } as const;

function* askOnce(round: Round, untilMs: number): Procedure<"reply" | "deadline"> {
  yield send(round, 0, { command: COMMAND, untilMs });
  return yield* receive(round, untilMs);
}

describe("Driver", () => {
  test("a procedure that never waits has finished when run returns", async () => {
    const { driver } = manualRuntime();
    let ended = false;
    const result = driver.run(
      (function* (): Procedure<number> {
        const nowMs = yield* now();
        ended = true;
        return nowMs;
      })(),
    );
    expect(ended).toBe(true);
    expect(await result).toBe(0);
  });

  test("a wait that begins after close or after an abort ends at once", async () => {
    const { driver } = manualRuntime();
    const endless = new Promise<void>(() => undefined);
    const aborted = new Error("aborted");
    await expect(driver.wait(endless, { signal: AbortSignal.abort(), reasonOf: () => aborted })).rejects.toBe(
      aborted,
    );

    await driver.close(CLOSED, 0);

    await expect(driver.wait(endless)).rejects.toBe(CLOSED);
  });

  test("a reply resumes the round that waits for it, and no timer is left", async () => {
    const { driver, timers, answer } = manualRuntime();
    const result = driver.run(askOnce(new Round(["A"], 0), 50));
    answer(0);
    expect(await result).toBe("reply");
    expect(timers.size).toBe(0);
  });

  test("reads pending replies before declaring the deadline (S55)", async () => {
    const { driver, pass, answer, takeArrivals } = manualRuntime();
    const result = driver.run(askOnce(new Round(["A"], 0), 50));
    pass(200);
    answer(0);
    takeArrivals();
    expect(await result).toBe("reply");
  });

  test("the deadline resumes it when nothing had arrived; a later reply only updates the record", async () => {
    const { driver, pass, answer, takeArrivals } = manualRuntime();
    const round = new Round(["A"], 0);
    const result = driver.run(askOnce(round, 50));
    pass(50);
    takeArrivals();
    expect(await result).toBe("deadline");
    pass(70);
    answer(0);
    expect(round.votes).toEqual([{ node: "A", kind: "granted", roundTripMs: 70 }]);
  });

  test("a timer that fires early waits again instead of declaring the deadline", async () => {
    const { driver, pass } = manualRuntime();
    let woken = false;
    const result = driver.run(
      (function* (): Procedure<void> {
        yield sleepUntil(50);
        woken = true;
      })(),
    );
    pass(49.5, 1);
    expect(woken).toBe(false);
    pass(50);
    await result;
  });

  test("reads the clock again after a batch of replies, which share only their arrival time", async () => {
    const { driver, pass, answer } = manualRuntime();
    const read: number[] = [];
    const readAfter = (round: Round): Procedure<void> =>
      (function* (): Procedure<void> {
        yield* askOnce(round, 50);
        read.push(yield* now());
      })();
    const both = [driver.run(readAfter(new Round(["A"], 0))), driver.run(readAfter(new Round(["A"], 0)))];
    answer(0);
    pass(40);
    answer(1);
    await Promise.all(both);
    expect(read).toEqual([0, 40]);
  });

  test("one timer serves all receives of a round", async () => {
    const { driver, timers, answer } = manualRuntime();
    const round = new Round(["A", "A"], 0);
    void driver.run(
      (function* (): Procedure<void> {
        yield send(round, 0, { command: COMMAND, untilMs: 50 });
        yield* receive(round, 50);
        yield* receive(round, 50);
      })(),
    );
    const before = [...timers];
    answer(0);
    expect([...timers]).toEqual(before);
  });

  test("a procedure that throws rejects its promise and leaves no timer", async () => {
    const { driver, timers } = manualRuntime();
    const result = driver.run(
      (function* (): Procedure<void> {
        throw new Error("a fault of the code");
      })(),
    );
    await expect(result).rejects.toThrow("a fault of the code");
    expect(timers.size).toBe(0);
  });

  test("detached procedures do not keep the process alive, are counted, and can be abandoned", async () => {
    const { driver, timers, pass, takeArrivals } = manualRuntime();
    await driver.run(
      (function* (): Procedure<void> {
        yield detach(
          (function* () {
            yield* receive(new Round(["A"], 0), 1000);
            return { orphanCount: 0 };
          })(),
        );
      })(),
    );
    expect(driver.detachedCount).toBe(1);
    expect([...timers].map(({ keepAlive }) => keepAlive)).toEqual([false]);
    const closing = driver.close(CLOSED, 50);
    pass(50);
    takeArrivals();
    await closing;
    expect(timers.size).toBe(0);
    expect([driver.detachedCount, driver.orphanCount]).toEqual([0, 1]);
  });

  test("an interruption of a running procedure is thrown at its next wait", async () => {
    const { driver, timers } = manualRuntime();
    const stop = new AbortController();
    let isOn = false;
    const result = driver.run(
      (function* (): Procedure<void> {
        yield* now();
        stop.abort();
        isOn = true;
        yield sleepUntil(50);
      })(),
      { abort: { signal: stop.signal, reasonOf: () => new Error("stopped") } },
    );
    expect(isOn).toBe(true);
    expect(timers.size).toBe(0);
    await expect(result).rejects.toThrow("stopped");
  });

  test("beyond the limit, a detached procedure sends its commands and is abandoned", async () => {
    const { driver, timers, sentCount } = manualRuntime();
    const followedMax = 20_000;
    const waiting = function* (): Procedure<DetachedResult> {
      const record = new Round(["A"], 0);
      yield send(record, 0, { command: COMMAND, untilMs: 1000 });
      try {
        yield sleepUntil(1000);
      } catch {
        return { orphanCount: 1 };
      }
      return { orphanCount: 0 };
    };
    await driver.run(
      (function* (): Procedure<void> {
        for (let count = 0; count < followedMax; count++) yield detach(waiting());
      })(),
    );
    expect([driver.detachedCount, driver.orphanCount]).toEqual([followedMax, 0]);
    await driver.run(
      (function* () {
        yield detach(waiting());
      })(),
    );
    expect([driver.detachedCount, driver.orphanCount]).toEqual([followedMax, 1]);
    expect(sentCount()).toBe(followedMax + 1);
    expect(timers.size).toBe(followedMax);
  });

  test("a token request ends with the token, the failure or the deadline, whichever comes first", async () => {
    const { driver, pass } = manualRuntime();
    const issue = (next: () => Promise<bigint>) => driver.run(issueToken({ next }, "orders", 50));
    expect(await issue(() => Promise.resolve(7n))).toEqual({ kind: "drawn", token: 7n });
    expect(await issue(() => Promise.reject(new Error("down")))).toMatchObject({ kind: "failed" });
    const silent = issue(() => new Promise(() => undefined));
    pass(50);
    expect(await silent).toMatchObject({
      kind: "failed",
      cause: expect.stringContaining("deadline") as string,
    });
  });
});

describe("close", () => {
  /** Waits for one answer, and leaves an orphan where none came. */
  function* followed(): Procedure<DetachedResult> {
    try {
      return { orphanCount: (yield* askOnce(new Round(["A"], 0), 1000)) === "reply" ? 0 : 1 };
    } catch {
      return { orphanCount: 1 };
    }
  }

  function* detachFollowed(): Procedure<void> {
    yield detach(followed());
  }

  test("waits for detached procedures to end by themselves, and no longer than that", async () => {
    const { driver, timers, answer } = manualRuntime();
    await driver.run(detachFollowed());
    const closing = driver.close(CLOSED, 50);
    answer(0);
    await closing;
    expect([driver.orphanCount, timers.size]).toEqual([0, 0]);
  });

  test("gives up at its limit, after reading pending replies", async () => {
    const { driver, timers, pass, answer, takeArrivals } = manualRuntime();
    await driver.run(detachFollowed());
    await driver.run(detachFollowed());
    const closing = driver.close(CLOSED, 50);
    pass(50);
    answer(0);
    takeArrivals();
    await closing;
    expect([driver.detachedCount, driver.orphanCount, timers.size]).toEqual([0, 1, 0]);
  });

  test("waits for the cleanup of runs that it interrupts or lets finish", async () => {
    const { driver, answer } = manualRuntime();
    const interrupted = driver.run(
      (function* (): Procedure<void> {
        try {
          yield sleepUntil(1000);
        } finally {
          yield detach(followed());
        }
      })(),
      { isInterruptible: true },
    );
    const ending = driver.run(
      (function* (): Procedure<void> {
        yield* askOnce(new Round(["A"], 0), 50);
        yield detach(followed());
      })(),
    );
    const closing = driver.close(CLOSED, 50);
    await expect(interrupted).rejects.toBe(CLOSED);
    answer(0);
    answer(1);
    await ending;
    answer(2);
    await closing;
    expect(driver.orphanCount).toBe(0);
  });

  test("does not track procedures that start after it", async () => {
    const { driver, timers, sentCount } = manualRuntime();
    await driver.close(CLOSED, 50);
    await driver.run(detachFollowed());
    expect([sentCount(), driver.detachedCount, driver.orphanCount, timers.size]).toEqual([1, 0, 1, 0]);
  });
});

describe("Driver.close, while deletes block other clients", () => {
  /** Closes a driver whose deletes fail for ever. @returns the number of tries of each delete. */
  async function closeWith(deleteCount: number, onCheck = (): void => undefined): Promise<number> {
    const { driver, pass, takeArrivals } = manualRuntime();
    let tryCount = 0;
    function* failForEver(): Procedure<DetachedResult> {
      for (; ; tryCount += 1) yield sleepUntil(Infinity);
    }
    function* detachAll(): Procedure<void> {
      for (let index = 0; index < deleteCount; index++) yield detach(failForEver());
    }
    await driver.run(detachAll());
    const closing = driver.close(CLOSED, 10, () => (onCheck(), true));
    pass(10);
    takeArrivals();
    await closing;
    return tryCount / deleteCount;
  }

  test.concurrent("repeats each of thousands of deletes only every 600 ms", async ({ expect }) => {
    // A busy process makes fewer steps of 25 ms, so a fixed limit would also accept a short pause.
    let stepCount = 0;
    const repeatCount = await closeWith(3000, () => void (stepCount += 1));
    // `close` also repeats them once when it starts.
    expect(repeatCount).toBe(1 + Math.ceil(stepCount / (600 / 25)));
  });

  test.concurrent("ends after 2 s, however long each of its steps takes", async ({ expect }) => {
    let checkCount = 0;
    const blockFor100Ms = (): void => {
      checkCount += 1;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
    };
    await closeWith(1, blockFor100Ms);
    expect(checkCount).toBeLessThanOrEqual(21);
  });
});
