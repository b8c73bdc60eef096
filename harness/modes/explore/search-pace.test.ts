import { expect, test } from "vitest";
import { SearchPace } from "./search-pace.ts";

function firstEstimate(plannedCount: number, costMs: (count: number) => number) {
  const pace = new SearchPace();
  for (let count = 1, nowMs = 0; count <= plannedCount; count++) {
    nowMs += costMs(count);
    const leftMs = pace.leftMs(count, plannedCount, nowMs);
    if (leftMs !== undefined) return { count, leftMs };
  }
  return undefined;
}

test("the slow first schedules do not enter the estimate", () => {
  expect(firstEstimate(1000, (count) => (count < 50 ? 2000 : 50))).toEqual({ count: 300, leftMs: 35_000 });
});

test("a short search on real servers gets an estimate too", () => {
  expect(firstEstimate(20, () => 10_000)).toEqual({ count: 8, leftMs: 120_000 });
});

test("a search that is over in a moment gets none", () => {
  expect(firstEstimate(1000, () => 1)).toBeUndefined();
});
