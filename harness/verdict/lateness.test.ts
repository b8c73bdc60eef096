import { describe, expect, test } from "vitest";
import {
  applied,
  type At,
  checkedWrite,
  failedAcquire,
  healed,
  historyOf,
  hold,
  keyDeleted,
  section,
  settled,
  stalled,
} from "../model/history/history.fixture.ts";
import type { HistoryHeader } from "../model/history/history.ts";
import { checkRun, type RunToCheck } from "./check-run.ts";

function check(events: readonly At[], more: Partial<RunToCheck> = {}, header: Partial<HistoryHeader> = {}) {
  return checkRun({ history: historyOf([...events, ...settled(5000)], header), ...more });
}

/** W1's lease ends at 988 ms. It writes at 1200 ms, after W2 has. */
const LATE_HOLDER = [
  ...hold("W1/1", { at: 5 }),
  ...section("W1/1", 6, 1201),
  ...hold("W2/1", { at: 1100, release: 1150 }),
  ...section("W2/1", 1101, 1149),
  checkedWrite(1140, "W2/1"),
  checkedWrite(1200, "W1/1"),
];

describe("a holder that outlives its lease", () => {
  test("violates the run if nothing was stalled", () => {
    expect(check(LATE_HOLDER)).toMatchObject({ outcome: "violated" });
  });

  test("is neither harm nor proof if a stall explains it", () => {
    const events = [...LATE_HOLDER, stalled("W1", [900, 1190])];
    const setAside = [
      { code: "section-overlap" },
      { code: "stale-write", because: "W1 was stalled for 290 ms" },
    ];

    expect(check(events)).toMatchObject({ outcome: "inconclusive", setAside });
    expect(check(events, { expect: { actual: "invalid", stale: "invalid" } }).outcome).toBe("inconclusive");
  });

  test("changes nothing if the run allows it anyway", () => {
    const events = [...LATE_HOLDER, stalled("W1", [900, 1190])];

    expect(check(events, { expect: { actual: "any", stale: "any" } }).outcome).toBe("matched");
    expect(check(events, { failOn: "bug" }).outcome).toBe("matched");
  });

  test.each([
    ["a stall that is shorter than the lateness", [stalled("W1", [900, 1100])]],
    ["a stall of the rival", [stalled("W2", [0, 1090])]],
    ["a stall after the section", [stalled("W1", [1300, 2300])]],
    ["the sum of several threads", [1, 2, 3].map((thread) => stalled("W1", [900, 1050], { thread }))],
    ["many short waits of a proxy", [stalled("toxiproxy-server", [0, 1200], { lostMs: 600, longestMs: 10 })]],
  ])("is not excused by %s", (_, stalls) => {
    expect(check([...LATE_HOLDER, ...stalls])).toMatchObject({ outcome: "violated" });
  });

  test("is excused by one long wait of a server", () => {
    expect(check([...LATE_HOLDER, stalled("redis-server", [900, 1190])]).outcome).toBe("inconclusive");
  });

  test("still reproduces a scenario that pauses it", () => {
    const pause: At[] = [
      [500, { kind: "worker-paused", worker: "W1" }],
      [1190, { kind: "worker-resumed", worker: "W1" }],
    ];
    const expected = { actual: "invalid", stale: "invalid" } as const;

    expect(check([...LATE_HOLDER, ...pause, stalled("W1", [10, 400])], { expect: expected }).outcome).toBe(
      "matched",
    );
  });

  test("must not write despite fencing, however long it was stalled", () => {
    const { reason } = check([...LATE_HOLDER, stalled("W1", [10, 1190])], {}, { fencing: true });

    expect(reason).toMatch(/^stale: /);
  });

  test("gets a note if the system does not show stalls", () => {
    const { outcome, notes } = check(LATE_HOLDER, {}, { unwatched: ["W1", "W2"] });

    expect(outcome).toBe("violated");
    expect(notes).toEqual([expect.stringContaining("depends on timing")]);
  });
});

describe("a lease without a deadline, whose loss is reported late", () => {
  const HELD = hold("W1/1", { at: 5 }).map(
    ([atMs, body]): At => [atMs, body.kind === "acquire-granted" ? { ...body, deadlineMs: null } : body],
  );
  const LOST: At = [1400, { kind: "belief-ended", worker: "W1", hold: "W1/1", reason: "lost" }];

  test.each([
    ["W1", "inconclusive"],
    ["redis-server", "violated"],
  ])("after a stall of %s is %s", (process, outcome) => {
    const events = [
      ...HELD,
      LOST,
      ...hold("W2/1", { at: 1100, release: 1500 }),
      stalled(process, [300, 1390]),
    ];

    expect(check(events, { only: ["declared", "danger"] }).outcome).toBe(outcome);
  });
});

describe("a bound on time", () => {
  const TURNS = [...hold("W2/1", { at: 5, release: 50 }), ...hold("W3/1", { at: 105, release: 150 })];
  const TERMS = { only: ["settling", "progress"] } as const;
  /** The bound is 150 ms, and the call takes 500 ms. */
  const LATE_CALL = [
    ...TURNS,
    ...hold("W2/2", { at: 195 }),
    ...failedAcquire("W1#1", { at: 200, returned: 700 }),
  ];

  test.each([
    [349, "late"],
    [350, "inconclusive"],
  ])("after a stall of %i ms, a call that is 350 ms late is %s, and never a pass", (forMs, outcome) => {
    expect(check([...LATE_CALL, stalled("W1", [250, 250 + forMs])], TERMS).outcome).toBe(outcome);
  });

  test.each([
    [10, "late"],
    [45, "inconclusive"],
  ])("after a server's stall of %i ms, a free lock that was unavailable is %s", (forMs, outcome) => {
    const failed = failedAcquire("W1#1", { at: 2000, returned: 2050, code: "unavailable" });

    expect(check([...TURNS, ...failed, stalled("redis-server", [2000, 2000 + forMs])], TERMS).outcome).toBe(
      outcome,
    );
  });

  test("a waiter that a key blocks for seconds is not excused by its many short waits", () => {
    const waiter = failedAcquire("W2#1", { at: 100, returned: 4900, waitMs: 4800 });
    const killed: At = [50, { kind: "worker-killed", worker: "W1" }];
    const waits = stalled("W2", [100, 4900], { lostMs: 1400, longestMs: 15 });

    const result = check([...hold("W1/1", { at: 5 }), killed, ...waiter, waits], { only: ["recovery"] });

    expect(result.outcome).toBe("late");
  });

  test("a late call that no stall explains stands beside one that is set aside", () => {
    const other = failedAcquire("W3#2", { at: 200, returned: 700 });
    const result = check([...LATE_CALL, ...other, stalled("W1", [200, 700])], TERMS);

    expect(result).toMatchObject({ outcome: "late", setAside: [{ worker: "W1" }] });
  });
});

describe("a stall excuses no other evidence", () => {
  const ALL_STALLED = ["W1", "W2", "redis-server"].map((name) => stalled(name, [0, 2000]));

  test.each([
    [
      "two valid leases",
      "declared",
      [...hold("W1/1", { at: 5 }), ...hold("W2/1", { at: 500, nodes: "CDE" })],
    ],
    [
      "a change to another owner's key",
      "hygiene",
      [
        ...hold("W2/1", { at: 5, nodes: "ABCDE" }),
        applied(1, "slow"),
        keyDeleted(500, "A", "W2/1", { claim: null }),
      ],
    ],
  ] as const)("%s", (_, checker, events) => {
    const result = check([...events, ...ALL_STALLED], {}, { unwatched: ["your servers"] });

    expect(result.checkers.find((one) => one.checker === checker)).toMatchObject({
      met: false,
      verdict: { kind: "invalid" },
    });
    expect(result.setAside).toBeUndefined();
    expect(result.notes).toBeUndefined();
  });
});

test.each([
  [49, "invalid"],
  [51, "unknown"],
])(
  "a worker is still disconnected 50 ms after its time to reconnect, and had lost %i ms: %s",
  (lostMs, kind) => {
    const events = [
      ...hold("W1/1", { at: 5, release: 50 }),
      applied(2000, "cut", "ABC", ["W2"]),
      healed(2100, "cut"),
      stalled("W2", [2110, 2110 + lostMs]),
      ...failedAcquire("W2#1", { at: 2349, returned: 2350, code: "unavailable" }),
    ];

    expect(check(events).checkers.find(({ checker }) => checker === "progress")?.verdict.kind).toBe(kind);
  },
);
