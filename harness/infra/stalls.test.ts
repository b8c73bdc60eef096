import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import { measureStalls } from "./stalls.ts";

test("a blocked event loop is measured as a stall", async () => {
  const { result, longestStallMs } = await measureStalls(async () => {
    // The first poll only starts the measurement.
    await delay(30);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 80);
    await delay(30);
    return "done";
  });

  expect(result).toBe("done");
  expect(longestStallMs).toBeGreaterThan(60);
});
