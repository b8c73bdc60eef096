import { describe, expect, test } from "vitest";
import {
  A,
  auditAll,
  B,
  C,
  hold,
  LATE,
  refusedRelease,
  release,
  sent,
  summary,
  take,
} from "../../capture.fixture.ts";

/** One healthy hold in each second. */
const healthy = (from: number, to: number, key = "lock"): string =>
  Array.from({ length: to - from }, (_, index) =>
    hold(1000 * (from + index), C, `c${from + index}x`, key),
  ).join("");
const BEFORE = healthy(-4, 0);
const judged = (...files: string[]): readonly string[] =>
  summary(auditAll(files.map((text) => BEFORE + text))[0]!);
const ahead = (text: string, seconds: number): string =>
  text.replaceAll(/^\d+/gm, (time) => String(Number(time) + seconds));

describe("files", () => {
  test("that share acquires are one Redlock, whatever their clocks", () => {
    const text = BEFORE + LATE;
    expect(auditAll([text, ahead(text, 3600), ahead(text, -7)])[0]).toMatchObject({
      redlock: { majority: 2, clockOffsetsMs: [0, 3_600_000, -7000] },
      locks: [{ holdCount: 6, refusedCount: 0, longestHoldMs: 1500, lateHoldTimes: [[1500, 1]] }],
      findings: [{ code: "late-holder", count: 1, lateMs: 500 }],
    });
  });

  test.each([
    ["the shards of a cluster", healthy(0, 3, "lock:1"), healthy(0, 3, "lock:2")],
    ["two deployments with the same key", healthy(0, 3), healthy(0, 3).replaceAll("secret", "another")],
    ["two days of a thread that keeps its id", hold(0, A, "a1") + hold(99, A, "a1"), hold(9e7, A, "a1")],
  ])("of %s stay separate", (_name, ...files) => {
    expect(auditAll(files).map(({ redlock }) => redlock)).toEqual([undefined, undefined]);
  });

  test("that have no trace of a late holder and its rival do not clear them", () => {
    const late =
      take(0, A, "a1") + take(1100, B, "b1") + release(1200, B, "b1") + refusedRelease(1500, A, "a1");
    expect(judged(late + healthy(2, 3), healthy(2, 3), healthy(2, 3))).toEqual([
      "inconclusive",
      "undecided possible-late-holder",
      "warning minority-hold",
    ]);
  });

  test("keep a lock that only one server has", () => {
    expect(judged(LATE.replaceAll('"lock"', '"mail"'), "", "")).toEqual(["violated", "harm late-holder"]);
  });
});

describe("a hold needs a majority", () => {
  test("so a key that stays on one server is no late holder", () => {
    const refusing = take(-10, C, "c9") + take(0, A, "a1") + release(40, C, "c9") + LATE.replace(/.*\n/, "");
    expect(judged(LATE, refusing, refusing)).toEqual(["matched"]);
  });

  test("and the keys of two attempts with one value do not add up", () => {
    const end = hold(1300, B, "b1") + refusedRelease(1500, A, "a1");
    const blocked = take(-10, C, "c9") + take(0, A, "a1") + release(40, C, "c9");
    const again = take(200, A, "a1");
    expect(judged(take(0, A, "a1") + again + end, blocked + again + end, blocked + end)).toEqual(["matched"]);
  });

  test("and ends with its first release, even if a slow server runs it late", () => {
    const timely = hold(0, A, "a1") + hold(1100, B, "b1") + healthy(2, 3);
    expect(judged(LATE, timely, timely)).toEqual(["matched"]);
  });

  test("in time, so a client that may have waited for a paused server is not accused", () => {
    const paused = take(1498, A, "a1") + release(1500, A, "a1");
    expect(judged(LATE, LATE, paused)).toEqual(["inconclusive", "undecided possible-late-holder"]);
  });

  test("which a second client gets if two servers lose their keys", () => {
    const flushed =
      take(0, A, "a1") + sent(100, C, "FLUSHALL") + hold(200, B, "b1") + refusedRelease(500, A, "a1");
    const intact =
      take(0, A, "a1") + take(200, B, "b1") + refusedRelease(250, B, "b1") + release(500, A, "a1");
    expect(judged(flushed, flushed, intact)).toContain("harm two-majorities");
    expect(judged(flushed, intact, intact)[0]).toBe("matched");
  });
});

describe("a file that ends early", () => {
  test("is named, and a majority may go on without it", () => {
    expect(auditAll([healthy(0, 30), healthy(0, 5), healthy(0, 30)])[0]).toMatchObject({
      outcome: "matched",
      redlock: { earlyEnds: [{ file: "b.txt", earlyMs: 25_000 }] },
    });
  });

  test("is no pass if no majority is left, unless the captures differ by only a few seconds", () => {
    expect(judged("", "", healthy(0, 30))).toEqual(["inconclusive", "undecided capture-no-majority"]);
    expect(auditAll([healthy(0, 20), healthy(3, 23), healthy(6, 26)])[0]?.outcome).toBe("matched");
  });

  test("is no pass if most of a short capture lacks a majority", () => {
    expect(judged("", "", healthy(0, 9))).toContain("undecided capture-no-majority");
  });

  test("is an unknown vote", () => {
    expect(judged("", LATE, sent(2000, C, "ping"))).toEqual([
      "inconclusive",
      "undecided possible-late-holder",
    ]);
  });

  test("during a hold is no pass if a refused client then acts like a holder", () => {
    const taken = take(0, A, "a1");
    const third = (atMs: number): string =>
      taken + take(200, B, "b1") + refusedRelease(atMs, B, "b1") + release(500, A, "a1");
    expect(judged(taken, taken, third(250))).toEqual(["inconclusive", "undecided two-majorities"]);
    expect(judged(taken, taken, third(201))).toEqual(["matched"]);
  });
});
