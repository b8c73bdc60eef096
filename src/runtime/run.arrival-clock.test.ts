import { expect, test } from "vitest";
import { ArrivalClock } from "./run.ts";

test("replies read together share one arrival time, and later replies do not", async () => {
  let nowMs = 0;
  const arrivals = new ArrivalClock({ nowMs: () => ++nowMs });
  expect([arrivals.nowMs(), arrivals.nowMs()]).toEqual([1, 1]);
  await Promise.resolve();
  expect([arrivals.nowMs(), arrivals.nowMs()]).toEqual([2, 2]);
});
