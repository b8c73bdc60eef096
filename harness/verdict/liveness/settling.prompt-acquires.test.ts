import { describe, expect, test } from "vitest";
import { mentioning } from "../../../src/message-facts.fixture.ts";
import { type At, failedAcquire, historyOf, settled } from "../../model/history/history.fixture.ts";
import { checkSettling, findSlowAcquires } from "./settling.ts";

const W1 = { worker: "W1", resource: "orders" } as const;

/** An acquire of W1 that was granted after the given time. */
const granted = (count: number, at: number, tookMs: number): readonly At[] => [
  [at, { kind: "acquire-invoked", ...W1, call: `W1#${count}`, ttlMs: 1000, waitMs: 0 }],
  [
    at + tookMs,
    {
      kind: "acquire-granted",
      ...W1,
      call: `W1#${count}`,
      hold: `W1/${count}`,
      value: `v${count}`,
      deadlineMs: at + 988,
      remainingMs: 900,
      votes: [],
    },
  ],
];

const verdictOf = (...events: readonly At[]) =>
  checkSettling(historyOf([...events, ...settled(5000)]), {
    contention: false,
    events: [],
    promptAcquires: { medianBelowMs: 50 },
  });

describe("acquires while a quorum is reachable", () => {
  test("one late wake-up among prompt ones proves nothing", () => {
    expect(verdictOf(...granted(1, 0, 4), ...granted(2, 100, 120), ...granted(3, 300, 6)).kind).toBe("valid");
  });

  test("waiting for silent nodes on every acquire is too slow", () => {
    expect(verdictOf(...granted(1, 0, 51), ...granted(2, 100, 52), ...granted(3, 300, 4))).toMatchObject({
      kind: "invalid",
      evidence: [
        {
          code: "slow-acquire",
          sentence: mentioning("W1#1", 0, "51 ms", "median", 3, "50 ms"),
        },
      ],
    });
  });

  test("calls that never returned count as infinitely slow", () => {
    const open: At = [100, { kind: "acquire-invoked", ...W1, call: "W1#2", ttlMs: 1000, waitMs: 9000 }];
    const verdict = checkSettling(historyOf([...granted(1, 0, 4), open, [200, { kind: "run-ended" }]]), {
      contention: false,
      events: [],
      promptAcquires: { medianBelowMs: 50 },
    });
    expect(verdict).toMatchObject({ kind: "invalid", evidence: [{ toMs: 100 }] });
  });

  test("a run without acquires is not slow", () => {
    expect(
      findSlowAcquires(historyOf([]), {
        contention: false,
        events: [],
        promptAcquires: { medianBelowMs: 50 },
      }),
    ).toEqual([]);
  });

  test("no acquire may fail", () => {
    expect(
      verdictOf(...granted(1, 0, 4), ...failedAcquire("W1#2", { at: 100, returned: 104 })),
    ).toMatchObject({
      kind: "invalid",
      evidence: [
        { sentence: expect.stringMatching(/^acquire W1#2 of W1, invoked at 100 ms, failed \(/) as string },
      ],
    });
  });
});
