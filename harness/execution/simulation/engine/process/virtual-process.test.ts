import { fc, test as property } from "@fast-check/vitest";
import { describe, expect, test } from "vitest";
import { RandomStream } from "../../../../model/random-stream.ts";
import { EventQueue } from "../event-queue.ts";
import { VirtualProcess } from "./virtual-process.ts";

/** A process, and a log of its actions with their run times. */
function processOf(seed = "1") {
  const queue = new EventQueue();
  const process = new VirtualProcess({ id: "W1", queue, random: RandomStream.fromSeed(seed) });
  const diary: string[] = [];
  const write = (entry: string) => () => void diary.push(`${queue.nowMs} ${entry}`);
  const at = (atMs: number, callback: () => void): void => queue.at(atMs, callback);
  const runUntil = (toMs: number): readonly string[] => {
    while (queue.nextAtMs <= toMs) queue.step();
    queue.passTo(toMs);
    return diary;
  };
  /** A timer of the process, `afterMs` from now on its own clock. */
  const setTimer = (afterMs: number, entry: string): void =>
    process.at(process.nowMs() + afterMs, write(entry));
  return { process, setTimer, write, at, runUntil };
}

describe("VirtualProcess: pauses", () => {
  test("handles on resuming what arrived during the pause", () => {
    const { process, setTimer, write, at, runUntil } = processOf();
    setTimer(20, "timer");
    at(10, () => process.pause());
    at(30, () => process.receive(write("reply")));
    at(100, () => process.resume());

    expect(runUntil(200).toSorted()).toEqual(["100 reply", "100 timer"]);
  });

  test.each([
    ["timers", ["100 timer", "100 reply"]],
    ["replies", ["100 reply", "100 timer"]],
  ] as const)("handles %s first on request", (resumeWith, expected) => {
    const { process, setTimer, write, at, runUntil } = processOf();
    setTimer(20, "timer");
    at(10, () => process.pause(resumeWith));
    at(30, () => process.receive(write("reply")));
    at(100, () => process.resume());

    expect(runUntil(200)).toEqual(expected);
  });

  test("both orders occur by default", () => {
    const firstOf = (seed: number): string | undefined => {
      const { process, setTimer, write, at, runUntil } = processOf(String(seed));
      setTimer(20, "timer");
      at(10, () => process.pause());
      at(30, () => process.receive(write("reply")));
      at(100, () => process.resume());
      return runUntil(200)[0];
    };
    const firsts = new Set(Array.from({ length: 20 }, (_, seed) => firstOf(seed)));

    expect(firsts).toEqual(new Set(["100 timer", "100 reply"]));
  });

  test("the interrupted step runs first", () => {
    const { process, write, at, runUntil } = processOf();
    at(10, () => {
      process.pause("replies");
      process.receive(write("reply"));
      process.hold(write("next step"));
    });
    at(50, () => process.resume());

    expect(runUntil(60)).toEqual(["50 next step", "50 reply"]);
  });

  test("a resumed task can pause it again, and the other tasks keep waiting", () => {
    const { process, write, at, runUntil } = processOf();
    at(10, () => {
      process.pause("replies");
      process.receive(() => process.pause());
      process.receive(write("reply"));
    });
    at(20, () => process.resume());
    at(90, () => process.resume());

    expect(runUntil(95)).toEqual(["90 reply"]);
  });

  test("its clock goes on while it is paused", () => {
    const { process, at, runUntil } = processOf();
    const startMs = process.nowMs();
    at(10, () => process.pause());
    at(100, () => process.resume());
    runUntil(100);

    expect(process.nowMs() - startMs).toBe(100);
  });

  test("a killed process runs neither pending nor new tasks", () => {
    const { process, setTimer, write, at, runUntil } = processOf();
    setTimer(20, "timer");
    at(5, () => process.pause());
    at(6, () => process.receive(write("early")));
    at(10, () => process.kill());
    at(30, () => process.receive(write("late")));
    at(40, () => {
      process.pause();
      process.suspend();
      process.wake();
      process.resume();
    });

    expect(runUntil(100)).toEqual([]);
    expect(process.isRunning).toBe(false);
  });
});

describe("VirtualProcess: clocks", () => {
  test("a suspension delays timers, and only the wall clock advances", () => {
    const { process, setTimer, at, runUntil } = processOf();
    const [startMs, wallStartMs] = [process.nowMs(), process.wallMs()];
    setTimer(50, "timer");
    at(10, () => process.suspend());
    at(5010, () => process.wake());

    expect(runUntil(6000)).toEqual(["5050 timer"]);
    expect(process.nowMs() - startMs).toBe(1000);
    expect(process.wallMs() - wallStartMs).toBe(6000);
  });

  test("a paused process on a suspended machine continues only when both faults have ended", () => {
    const { process, write, at, runUntil } = processOf();
    at(10, () => process.pause());
    at(20, () => process.suspend());
    at(30, () => process.receive(write("reply")));
    at(40, () => process.wake());
    at(50, () => process.resume());

    expect(runUntil(100)).toEqual(["50 reply"]);
  });

  test("a wall clock step does not affect the monotonic clock or timers", () => {
    const { process, setTimer, at, runUntil } = processOf();
    const [startMs, wallStartMs] = [process.nowMs(), process.wallMs()];
    setTimer(50, "timer");
    at(10, () => process.jumpWall(-3000));

    expect(runUntil(100)).toEqual(["50 timer"]);
    expect(process.nowMs() - startMs).toBe(100);
    expect(process.wallMs() - wallStartMs).toBe(-2900);
  });

  test("a clock rate applies to both clocks and to all pending timers", () => {
    const { process, setTimer, at, runUntil } = processOf();
    const [startMs, wallStartMs] = [process.nowMs(), process.wallMs()];
    setTimer(100, "timer");
    at(50, () => process.setClockRate(0.5));
    at(200, () => process.setClockRate(1));

    expect(runUntil(400)).toEqual(["150 timer"]);
    expect(process.nowMs() - startMs).toBe(50 + 75 + 200);
    expect(process.wallMs() - wallStartMs).toBe(50 + 75 + 200);
  });

  test("a rate set during a suspension applies from the resume", () => {
    const { process, at, runUntil } = processOf();
    const startMs = process.nowMs();
    at(10, () => process.suspend());
    at(20, () => process.setClockRate(2));
    at(110, () => process.wake());
    runUntil(160);

    expect(process.nowMs() - startMs).toBe(10 + 100);
  });

  test("maps process time to run time, except while its clock is stopped", () => {
    const { process, at, runUntil } = processOf();
    const deadlineMs = process.nowMs() + 1000;
    at(100, () => process.setClockRate(2));
    runUntil(100);
    expect(process.runTimeMs(deadlineMs)).toBe(550);

    process.suspend();
    expect(process.runTimeMs(deadlineMs)).toBe(Infinity);
  });

  test("notifies a listener of clock changes until it unsubscribes", () => {
    const { process } = processOf();
    let heard = 0;
    const stop = process.onClockMoved(() => {
      heard += 1;
    });
    process.suspend();
    process.wake();
    process.jumpWall(5);
    process.setClockRate(2);
    stop();
    process.setClockRate(1);

    expect(heard).toBe(3);
  });

  property.prop([
    fc.array(
      fc.record({
        afterMs: fc.integer({ min: 1, max: 300 }),
        disturb: fc.constantFrom("suspend", "wake", "slow", "fast", "exact", "step"),
      }),
      { maxLength: 12 },
    ),
    fc.integer({ min: 0, max: 500 }),
  ])("under any clock faults, no timer fires early by the monotonic clock", (disturbances, timerMs) => {
    const { process, at, runUntil } = processOf();
    const dueMs = process.nowMs() + timerMs;
    let rangAtMs: number | undefined;
    process.at(dueMs, () => {
      rangAtMs = process.nowMs();
    });
    const acts = {
      suspend: () => process.suspend(),
      wake: () => process.wake(),
      slow: () => process.setClockRate(0.5),
      fast: () => process.setClockRate(2),
      exact: () => process.setClockRate(1),
      step: () => process.jumpWall(-1000),
    };
    let nowMs = 0;
    for (const { afterMs, disturb } of disturbances) {
      nowMs += afterMs;
      at(nowMs, acts[disturb]);
    }
    at(nowMs + 1, acts.wake);
    runUntil(10_000);

    expect(rangAtMs).toBeGreaterThanOrEqual(dueMs);
    expect(rangAtMs).toBeLessThanOrEqual(dueMs + 1);
  });
});
