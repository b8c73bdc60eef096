import { describe, expect, test } from "vitest";
import { findStalls } from "./find-stalls.ts";
import type { Sample } from "./process-tree.ts";

type Times = Readonly<Record<number, readonly [ranMs: number, waitedMs: number]>>;

/** Samples 20 ms apart, up to 2000 ms. `timesAt` gives what each thread has run and waited since the sample before. */
function sampled(
  timesAt: (atMs: number) => Times,
  isStopped: (atMs: number) => boolean = () => false,
): Sample[] {
  return Array.from({ length: 101 }, (_, index) => {
    const atMs = 20 * index;
    const threads = Object.entries(timesAt(atMs)).map(([thread, [ranMs, waitedMs]]) => ({
      thread: Number(thread),
      ranMs,
      waitedMs,
    }));
    return {
      atMs,
      threads,
      isStopped: isStopped(atMs),
      ranMs: threads.reduce((sum, one) => sum + one.ranMs, 0),
    };
  });
}

const lostBy = (thread: number, samples: Sample[]) =>
  findStalls(samples).reduce((sum, stall) => sum + (stall.thread === thread ? stall.lostMs : 0), 0);

describe("findStalls", () => {
  test("a wait lies before the sample that reports it", () => {
    const stalls = findStalls(sampled((atMs): Times => (atMs === 1000 ? { 7: [1, 300] } : {})));

    expect(stalls).toEqual([{ thread: 7, fromMs: 680, toMs: 1000, lostMs: 300, longestMs: 300 }]);
  });

  test("short waits add up, and none of them counts as a long one", () => {
    const samples = sampled(() => ({ 7: [5, 15] }));

    expect(lostBy(7, samples)).toBe(1500);
    expect(Math.max(...findStalls(samples).map(({ longestMs }) => longestMs))).toBe(15);
  });

  test("a process that computes or sleeps has no stall", () => {
    expect(findStalls(sampled((atMs): Times => (atMs < 1000 ? { 7: [20, 0] } : {})))).toEqual([]);
  });

  test("a thread that waits for the other threads of its own process has no stall", () => {
    expect(findStalls(sampled(() => ({ 7: [10, 10], 8: [10, 10], 9: [10, 10], 10: [10, 10] })))).toEqual([]);
  });

  test("a stop reaches from the last sample before it to the first one after it", () => {
    const samples = sampled(
      () => ({}),
      (atMs) => atMs >= 500 && atMs <= 560,
    );

    expect(findStalls(samples)).toEqual([{ fromMs: 480, toMs: 580, lostMs: 100, longestMs: 100 }]);
  });
});
