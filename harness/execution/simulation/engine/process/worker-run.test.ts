import { describe, expect, test } from "vitest";
import { Lease } from "../../../../../src/core/lease.ts";
import { RandomStream } from "../../../../model/random-stream.ts";
import { EventQueue } from "../event-queue.ts";
import { VirtualProcess } from "./virtual-process.ts";
import { watchLease } from "./worker-run.ts";

/** Watches a lease that ends at 1000 on one of the process's clocks, and records its reports with their times. */
function watched(by: "monotonic" | "wall" = "monotonic") {
  const queue = new EventQueue();
  const process = new VirtualProcess({ id: "W1", queue, random: RandomStream.fromSeed("1") });
  const clock = by === "wall" ? process.wallClock : process;
  const lease = new Lease({ resource: "orders", value: "v", deadlineMs: clock.nowMs() + 1000 });
  const reported: string[] = [];
  watchLease(
    lease,
    { process, clock },
    {
      onEnd: (reason) => reported.push(`${queue.nowMs} ${reason}`),
      onDeadlineMoved: (deadlineMs) => reported.push(`${queue.nowMs} moved to ${deadlineMs}`),
    },
  );
  const at = (atMs: number, callback: () => void): void => queue.at(atMs, callback);
  const runUntil = (toMs: number): readonly string[] => {
    while (queue.nextAtMs <= toMs) queue.step();
    queue.passTo(toMs);
    return reported;
  };
  return { process, clock, lease, at, runUntil };
}

describe("watchLease", () => {
  test("a lease expires at its deadline", () => {
    expect(watched().runUntil(2000)).toEqual(["1000 expired"]);
  });

  test("an extended lease expires at the later deadline, and an ended one at once", () => {
    const raised = watched();
    raised.at(500, () => raised.lease.raise(raised.clock.nowMs() + 1000, raised.clock.nowMs()));
    expect(raised.runUntil(3000)).toEqual(["1500 expired"]);

    const lost = watched();
    lost.at(500, () => lost.lease.end("lost"));
    expect(lost.runUntil(3000)).toEqual(["500 lost"]);
  });

  test("a suspension delays the deadline by its length, which is reported on resuming", () => {
    const { process, at, runUntil } = watched();
    at(10, () => process.suspend());
    at(5010, () => process.wake());
    expect(runUntil(9000)).toEqual(["5010 moved to 6000", "6000 expired"]);
  });

  test("a wall clock step during a suspension does not move a monotonic deadline", () => {
    const { process, at, runUntil } = watched();
    at(10, () => process.suspend());
    at(20, () => process.jumpWall(5000));
    at(110, () => process.wake());
    expect(runUntil(9000)).toEqual(["110 moved to 1100", "1100 expired"]);
  });

  test("a slow clock moves the deadline when the rate changes, and again when it is restored", () => {
    const { process, at, runUntil } = watched();
    at(200, () => process.setClockRate(0.5));
    at(600, () => process.setClockRate(1));
    expect(runUntil(9000)).toEqual(["200 moved to 1800", "600 moved to 1200", "1200 expired"]);
  });

  test("a wall clock step does not affect a monotonic deadline", () => {
    const { process, at, runUntil } = watched();
    at(200, () => process.jumpWall(5000));
    expect(runUntil(9000)).toEqual(["1000 expired"]);
  });

  test("a wall clock deadline follows every step of that clock", () => {
    const back = watched("wall");
    back.at(200, () => back.process.jumpWall(-500));
    expect(back.runUntil(9000)).toEqual(["200 moved to 1500", "1500 expired"]);

    const forward = watched("wall");
    forward.at(200, () => forward.process.jumpWall(5000));
    expect(forward.runUntil(9000)).toEqual(["200 moved to 200", "200 expired"]);
  });

  test("a paused process reports nothing, although its lease has expired", () => {
    const { process, at, runUntil } = watched("wall");
    at(100, () => process.pause());
    at(200, () => process.jumpWall(5000));
    at(400, () => process.resume());
    expect(runUntil(9000)).toEqual(["200 moved to 200", "400 expired"]);
  });

  test("later clock changes do not move a deadline that has already passed", () => {
    const { process, at, runUntil } = watched();
    at(900, () => process.pause());
    at(1500, () => process.setClockRate(0.5));
    at(2000, () => process.resume());
    expect(runUntil(9000)).toEqual(["2000 expired"]);
  });

  test("reports the end once", () => {
    const { process, lease, at, runUntil } = watched();
    at(500, () => lease.end("released"));
    at(600, () => process.setClockRate(2));
    expect(runUntil(9000)).toEqual(["500 released"]);
  });
});
