import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { pollUntil } from "./poll.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["performance"] }));
afterEach(() => void vi.useRealTimers());

/** Each probe is sent after five seconds, and times out unless its limit allows for the server's delay. */
const serverWithDelay =
  (delayMs: number) =>
  (limitMs: number): Promise<string> => {
    vi.advanceTimersByTime(5_000 + Math.min(delayMs, limitMs));
    return limitMs >= delayMs ? Promise.resolve("ready") : Promise.reject(new Error("no answer"));
  };

test("a server whose every answer takes five seconds is reached", async () => {
  expect(await pollUntil(serverWithDelay(5_000), { failure: "A did not start" })).toBe("ready");
});

test("a silent server is given up after a minute", async () => {
  await expect(pollUntil(serverWithDelay(Infinity), { failure: "A did not start" })).rejects.toThrow(
    "A did not start within 60 s: no answer.",
  );
});
