import { describe, expect, test } from "vitest";
import { facts } from "../../message-facts.fixture.ts";
import { assertPerCall, optionsFrom, settingsFrom, waitMsFrom } from "./settings.ts";

describe("waitMsFrom", () => {
  test.each([
    [{}, 2000],
    [{ retryCount: 0 }, 0],
    [{ retryCount: 3, retryDelay: 100 }, 300],
    [{ retryCount: -1 }, 1e12],
    [{ retryCount: Infinity }, 1e12],
    [{ retryCount: 1e9, retryDelay: 1e9 }, 1e12],
    // Timers take a millisecond at least.
    [{ retryCount: 50, retryDelay: 0, retryJitter: 0 }, 50],
    // Half of the waits are zero, the others 50 ms on average.
    [{ retryCount: 50, retryDelay: 0 }, 1250],
    [{ retryCount: 8, retryDelay: 100, retryJitter: 400 }, 1250],
  ])("%o waits for %i ms: as long as redlock 5 would on average", (settings, waitMs) => {
    expect(waitMsFrom(settings)).toBe(waitMs);
  });

  test("matches the mean delay of redlock 5", () => {
    const retryDelay = 30;
    const retryJitter = 90;
    const delays = Array.from({ length: 1000 }, (_, index) =>
      Math.max(0, retryDelay + ((index + 0.5) / 500 - 1) * retryJitter),
    );
    const sumMs = delays.reduce((sum, waitMs) => sum + waitMs);
    expect(waitMsFrom({ retryCount: 1000, retryDelay, retryJitter })).toBeCloseTo(sumMs, -1);
  });

  test.each([
    { retryCount: -2 },
    { retryCount: 1.5 },
    { retryDelay: -1 },
    { retryDelay: Infinity },
    { retryJitter: -1 },
  ])("%o is misuse", (settings) => {
    expect(() => waitMsFrom(settings)).toThrow(expect.objectContaining({ code: "misuse" }));
  });
});

describe("optionsFrom", () => {
  test("waits are capped at the longest delay of redlock 5, and other options pass", () => {
    const settings = { retryDelay: 200, retryJitter: 100, driftFactor: 0.02, nodeTimeoutMs: 10 };
    expect(optionsFrom(settings)).toEqual({
      retryBaseMs: 20,
      retryCapMs: 300,
      driftFactor: 0.02,
      nodeTimeoutMs: 10,
    });
  });

  test("a zero delay becomes 1 ms", () => {
    expect(optionsFrom({ retryDelay: 0, retryJitter: 0 })).toEqual({ retryBaseMs: 1, retryCapMs: 1 });
  });

  test("the extension threshold is accepted and ignored", () => {
    expect(optionsFrom({ automaticExtensionThreshold: 500 })).toEqual({ retryBaseMs: 20, retryCapMs: 300 });
  });

  test.each([{ retryDelay: Number.NaN }, { retryJitter: -1 }])("%o is misuse", (settings) => {
    expect(() => optionsFrom(settings)).toThrow(expect.objectContaining({ code: "misuse" }));
  });
});

describe("assertPerCall", () => {
  test("refuses constructor-only settings", () => {
    expect(() => {
      assertPerCall({ retryCount: 0, driftFactor: 0.1, quorum: 3 });
    }).toThrow("driftFactor, quorum cannot be set for one call");
  });

  test("accepts retry settings", () => {
    expect(() => {
      assertPerCall({ retryCount: 0, retryDelay: 1, retryJitter: 0, automaticExtensionThreshold: 500 });
    }).not.toThrow();
  });
});

describe("settingsFrom", () => {
  test.each([null, undefined, 7, "retryCount", []])("%o is misuse", (settings) => {
    expect(() => settingsFrom(settings)).toThrow("settings must be an object");
  });

  test("refuses reentrant", () => {
    expect(() => settingsFrom({ reentrant: true })).toThrow("reentrant is not supported");
  });

  test("db belongs to the client", () => {
    expect(() => settingsFrom({ db: 3 })).toThrow(facts("db", "on the client"));
  });

  test.each(["retrycount", "retries"])("refuses %s and lists the valid names", (name) => {
    expect(() => settingsFrom({ [name]: 1 })).toThrow(
      expect.objectContaining({
        code: "misuse",
        message: expect.stringMatching(
          new RegExp(`^a Redlock has no option ${name}: it takes retryCount, retryDelay, .*, driftFactor, `),
        ) as string,
      }),
    );
  });

  test("drops undefined values", () => {
    expect(settingsFrom({ retryCount: undefined, retryDelay: 0, db: undefined })).toEqual({ retryDelay: 0 });
  });
});
