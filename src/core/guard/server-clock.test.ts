import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { leadOf } from "./clock-lead.ts";
import { ServerClock } from "./server-clock.ts";

const MAX_TTL_MS = 30_000;
const TERMS = { membership: "", longestLifetimeMs: MAX_TTL_MS, driftFactor: 0.01 };
const SEEDED = { seed: 174, numRuns: 500 };

/** Reads a clock that is `offsetMs` ahead of the client's. @returns the time of the reply. */
function read(clock: ServerClock, askedAtMs: number, { offsetMs = 0, upMs = 0, downMs = 0, wallMs = 0 }) {
  const answeredAtMs = askedAtMs + upMs + downMs;
  const serverMs = askedAtMs + upMs + offsetMs;
  clock.noteReading(
    { serverMs, askedAtMs, answeredAtMs, askedWallMs: wallMs, answeredWallMs: wallMs },
    TERMS,
  );
  return answeredAtMs;
}

/** One reading every 500 ms. @returns how long a vote behind the last one must wait. */
function waitAfter(readings: readonly Parameters<typeof read>[2][]): number {
  const clock = new ServerClock(0);
  const nowMs = readings.map((reading, index) => read(clock, 500 * index, reading)).at(-1)!;
  return (clock.gainAt(nowMs, TERMS)?.countsAtMs ?? nowMs) - nowMs;
}

const times = (count: number, reading: object) => Array.from({ length: count }, () => reading);

describe("ServerClock", () => {
  test.each([
    ["a jump", [{}, { offsetMs: 600 }], 600],
    ["a jump 20 s ago", [{}, ...times(41, { offsetMs: 600 })], 600],
    ["a jump one maximum TTL ago", [{}, ...times(61, { offsetMs: 600 })], 0],
    ["a jump that outlasts every lock", [{}, { offsetMs: 3_600_000 }], MAX_TTL_MS],
    ["a jump that was undone", [{}, { offsetMs: 5000 }, {}], 4500],
    ["a step back", [{}, { offsetMs: -5000 }], 0],
    ["a step back and its correction", [{}, { offsetMs: -5000 }, {}], 5000],
    ["a slow request", [{}, { upMs: 400 }], 0],
    ["a slow reply", [{ downMs: 400 }, {}], 0],
    ["a frozen client", [{}, { offsetMs: 60_000, wallMs: 60_000 }], 0],
    ["a jump while the client was frozen", [{}, { offsetMs: 65_000, wallMs: 60_000 }], 5000],
    [
      "a jump after a step of the client's wall clock",
      [{}, { wallMs: 9000 }, { offsetMs: 600, wallMs: 9000 }],
      600,
    ],
    [
      "a jump after 20 s of slow requests",
      [{}, ...times(40, { upMs: 400 }), ...times(50, { offsetMs: 350, upMs: 400 })],
      350,
    ],
  ])("after %s, a vote waits as long as it must", (_, readings, waitMs) => {
    expect(waitAfter(readings)).toBe(waitMs);
  });

  test("a clock that runs 8.3% fast for 10 s delays a vote by all that it has gained", () => {
    expect(waitAfter(Array.from({ length: 21 }, (_, index) => ({ offsetMs: 41.5 * index })))).toBe(830);
  });

  const delayMs = fc.oneof(fc.nat(3), fc.nat(5000));
  const trips = fc.array(fc.record({ pauseMs: delayMs, upMs: delayMs, downMs: delayMs }), {
    minLength: 1,
    size: "large",
  });

  test("no delay or pause looks like a gain, at any rate that the drift allowance covers", async () => {
    const property = fc.property(trips, fc.integer({ min: -100, max: 10 }), (steps, perMille) => {
      const clock = new ServerClock(0);
      let nowMs = 0;
      for (const { pauseMs, upMs, downMs } of steps) {
        const offsetMs = ((nowMs + pauseMs + upMs) * perMille) / 1000;
        nowMs = read(clock, nowMs + pauseMs, { offsetMs, upMs, downMs });
        expect(clock.gainAt(nowMs, TERMS)).toBeUndefined();
      }
    });
    await fc.assert(property, SEEDED);
  });

  test("a vote never counts before a key that the jump has cut short would have expired", async () => {
    const property = fc.property(trips, fc.integer({ min: 20, max: 100_000 }), (steps, byMs) => {
      const clock = new ServerClock(0);
      const jumpedAtMs = read(clock, 0, { upMs: 1, downMs: 1 });
      let nowMs = read(clock, jumpedAtMs + 750, { offsetMs: byMs, upMs: 1, downMs: 1 });
      for (const { pauseMs, upMs, downMs } of steps) {
        const castAtMs = nowMs + pauseMs + upMs;
        nowMs = read(clock, nowMs + pauseMs, { offsetMs: byMs, upMs, downMs });
        const countsAtMs = clock.gainAt(nowMs, TERMS)?.countsAtMs ?? nowMs;
        expect(countsAtMs).toBeGreaterThanOrEqual(Math.min(castAtMs + byMs, jumpedAtMs + MAX_TTL_MS));
      }
    });
    await fc.assert(property, SEEDED);
  });
});

describe("leadOf", () => {
  /** @param offsetsMs `undefined` for a node that has not answered. The client's own wall clock is at 0. */
  function leads(offsetsMs: readonly (number | "denied" | undefined)[], { nowMs = 0, terms = {} } = {}) {
    const all = offsetsMs.map((offsetMs) => {
      const clock = new ServerClock(0);
      if (offsetMs === "denied") clock.latest = offsetMs;
      else if (offsetMs !== undefined) read(clock, 0, { offsetMs });
      return clock;
    });
    return all.map(
      (clock) => leadOf(clock, { clocks: new Set(all), terms: { ...TERMS, ...terms }, nowMs })?.byMs ?? 0,
    );
  }

  test.each([
    [
      [0, 0, 900, 0, 0],
      [0, 0, 900, 0, 0],
    ],
    [[900], [0]],
    [
      [900, 0],
      [0, 0],
    ],
    [
      [900, 900, 900, 0, 0],
      [0, 0, 0, 0, 0],
    ],
    [
      [undefined, undefined, 900, 0, 0],
      [0, 0, 900, 0, 0],
    ],
    [
      [undefined, 900, 900, 0, 0],
      [0, 900, 900, 0, 0],
    ],
    [
      [undefined, 0, 0, -900, -900],
      [0, 0, 0, 0, 0],
    ],
    [
      [undefined, undefined, 900, undefined, undefined],
      [0, 0, 900, 0, 0],
    ],
    [
      ["denied", "denied", 900],
      [0, 0, 0],
    ],
    [
      [900, 900, undefined, 0, undefined],
      [900, 900, 0, 0, 0],
    ],
    [
      [900, 900, undefined, 900, undefined],
      [0, 0, 0, 0, 0],
    ],
    [
      [undefined, undefined, -100, -900, -900],
      [0, 0, 800, 0, 0],
    ],
    [
      ["denied", 0, 900],
      [0, 0, 900],
    ],
  ] as const)("clocks at %j lead by %j", (offsetsMs, expected) => {
    expect(leads(offsetsMs)).toEqual(expected);
  });

  test("a test's frozen Date does not make equal clocks lead", () => {
    const clocks = [new ServerClock(0), new ServerClock(0), new ServerClock(0)] as const;
    read(clocks[0], 0, { wallMs: -1e9 });
    read(clocks[1], 700, { wallMs: -1e9 - 700 });

    expect(leadOf(clocks[1], { clocks: new Set(clocks), terms: TERMS, nowMs: 700 })).toBeUndefined();
  });

  test("a lead counts only for the first maximum TTL", () => {
    expect(leads([900, 0, 0], { nowMs: MAX_TTL_MS })).toEqual([0, 0, 0]);
  });

  test("however the clocks of a healthy group differ, a quorum has no lead", async () => {
    const offset = fc.oneof(fc.integer({ min: -1e6, max: 1e6 }), fc.constantFrom(0, "denied" as const));
    const property = fc.property(
      fc.array(offset, { minLength: 1, maxLength: 7 }),
      fc.nat(3),
      (offsetsMs, extra) => {
        const quorum = Math.min(offsetsMs.length, Math.floor(offsetsMs.length / 2) + 1 + extra);
        const voters = leads(offsetsMs, { terms: { quorum } }).filter((leadMs) => leadMs === 0);
        expect(voters.length).toBeGreaterThanOrEqual(quorum);
      },
    );
    await fc.assert(property, SEEDED);
  });
});
