import { describe, expect, test } from "vitest";
import { mentioning } from "../../../src/message-facts.fixture.ts";
import {
  applied,
  type At,
  down,
  failedAcquire,
  healed,
  historyOf,
  hold,
  keyDeleted,
  keySet,
  settled,
  up,
} from "../../model/history/history.fixture.ts";
import type { HistoryHeader } from "../../model/history/history.ts";
import { planWith } from "../../runner/runner.fixture.ts";
import { checkRecovery } from "./recovery.ts";
import { findFailedProbe } from "./recovery-probes.ts";

const VALID = { kind: "valid" };
const UNTRIED = {
  kind: "unknown",
  reason: "no worker that could have succeeded tried to acquire after the outage",
};

const verdictOf = (events: readonly At[], header: Partial<HistoryHeader> = {}) =>
  checkRecovery(historyOf([...events, ...settled(8000)], header));
const killedAt = (atMs: number, worker = "W1"): At => [atMs, { kind: "worker-killed", worker }];

/** Waits from before the trouble was over until long after it, in vain. */
const WAITS_IN_VAIN = failedAcquire("W2#1", { at: 20, returned: 7000, waitMs: 6900 });

describe("checkRecovery", () => {
  test("without a fault there is nothing to recover from", () => {
    expect(verdictOf([])).toEqual(VALID);
    expect(verdictOf([...hold("W1/1", { at: 5, release: 100 }), ...WAITS_IN_VAIN])).toEqual(VALID);
  });

  test("S19: a minority outage needs no recovery", () => {
    expect(verdictOf([down(0, "D"), down(0, "E"), up(100, "D"), ...WAITS_IN_VAIN])).toEqual(VALID);
  });

  test("a history without story-ended is checked up to its last event", () => {
    expect(checkRecovery(historyOf([killedAt(5), [10, { kind: "run-ended" }]]))).toEqual(VALID);
  });
});

test.each([
  ["contended", 6900, []],
  ["unavailable", 6900, ["no-recovery"]],
  ["contended", 1500, ["no-recovery"]],
] as const)("a probe that fails as %s, with a lease from %i, gives %j", (code, at, codes) => {
  const probe = failedAcquire("probe#1", { at: 1000, returned: 7000, waitMs: 6000, code });
  const history = historyOf([...hold("W1/1", { at }), ...probe, ...settled(8000)]);

  expect(findFailedProbe(history).map((evidence) => evidence.code)).toEqual(codes);
});

describe("a probe that fails at 1,000 ms after another client has claimed node A", () => {
  const guard = (atMs: number, nodes: string): At => {
    const value = `run-id 1 ${JSON.stringify(nodes.split(""))} 1000 volatile`;
    return [
      atMs,
      { kind: "key-set", node: "A", resource: "redlock:guard", value, expiresInMs: null, cause: "command" },
    ];
  };

  test.each([
    ["decides nothing on real servers if the repair comes later", 1100, "local", "unknown"],
    ["is wrong on real servers if the repair came earlier", 900, "local", "invalid"],
    ["is wrong in simulation, where a repair is never late", 1100, "simulated", "invalid"],
  ])("%s", (_, repairedMs, backend, kind) => {
    const probe = failedAcquire("probe#1", { at: 1000, returned: 1005, waitMs: 6000, code: "misuse" });
    const events = [guard(10, "AC"), guard(repairedMs, "ABCDE"), ...probe, ...settled(8000)];
    const history = historyOf(events, { backend, schedulingGraceMs: 2 });

    expect(checkRecovery(history, undefined, { ...planWith(), promises: ["availability"] }).kind).toBe(kind);
  });
});

describe("checkRecovery: after the death of a holder", () => {
  const dead = [...hold("W1/1", { at: 5, deadline: 988 }), killedAt(10)];

  test("S53: the next worker gets the lock once the keys have expired", () => {
    expect(verdictOf([...dead, ...hold("W2/1", { at: 1050, release: 1100 })])).toEqual(VALID);
  });

  test("a late grant to a waiter is a violation", () => {
    // Keys set at 3 are gone at 1003; 100 for a pause between attempts and 50 for a round follow.
    expect(verdictOf([...dead, ...WAITS_IN_VAIN])).toMatchObject({
      kind: "invalid",
      evidence: [
        {
          code: "late-recovery",
          sentence: mentioning("deadline", "W1", 988, 1003, "orders", 1153, "W2"),
          fromMs: 988,
          toMs: 1153,
        },
      ],
    });
    expect(verdictOf([...dead, ...WAITS_IN_VAIN, ...hold("W3/1", { at: 2000 })])).toMatchObject({
      kind: "invalid",
    });
  });

  test("the bound grows with the timestamp uncertainty and the scheduling grace", () => {
    const late = [...dead, ...WAITS_IN_VAIN, ...hold("W3/1", { at: 1160 })];

    expect(verdictOf(late)).toMatchObject({ kind: "invalid" });
    expect(verdictOf(late, { schedulingGraceMs: 7 })).toEqual(VALID);
    expect(verdictOf(late, { nodeStampUncertaintyMs: 7 })).toEqual(VALID);
  });

  test("unrecorded keys may have lived for a whole TTL", () => {
    const unwatched = dead.filter(([, { kind }]) => kind !== "key-set");
    const next = (at: number) => hold("W2/1", { at }).filter(([, { kind }]) => kind !== "key-set");

    expect(verdictOf([...unwatched, ...WAITS_IN_VAIN, ...next(2100)])).toEqual(VALID);
    expect(verdictOf([...unwatched, ...WAITS_IN_VAIN, ...next(2200)])).toMatchObject({ kind: "invalid" });
  });

  test("keys that never expire do not stretch the bound", () => {
    const stuck = [...dead, keySet(4, "D", "W1/1", { ttlMs: null }), ...WAITS_IN_VAIN];

    expect(verdictOf(stuck)).toMatchObject({ evidence: [{ toMs: 988 + 1000 + 150 }] });
  });

  test("is unknown if no worker tried, or only too early", () => {
    expect(verdictOf(dead)).toEqual(UNTRIED);
    expect(verdictOf([...dead, ...failedAcquire("W2#1", { at: 900, returned: 1010 })])).toEqual(UNTRIED);
    expect(
      verdictOf([...dead, ...failedAcquire("W2#1", { at: 20, returned: 7000, resource: "stock" })]),
    ).toEqual(UNTRIED);
  });

  test("is unknown if the scenario ended before the bound", () => {
    const cut: readonly At[] = [...dead, ...WAITS_IN_VAIN, [1100, { kind: "story-ended", cause: "limit" }]];

    expect(checkRecovery(historyOf(cut))).toEqual(UNTRIED);
  });

  test("ignores a fault that ends after the scenario", () => {
    const cut: readonly At[] = [...dead, [500, { kind: "story-ended", cause: "done" }]];

    expect(checkRecovery(historyOf(cut))).toEqual(VALID);
  });

  test("a worker still waiting at the end of the run counts as having tried", () => {
    expect(verdictOf([...dead, ...failedAcquire("W2#1", { at: 20, returned: null })])).toMatchObject({
      kind: "invalid",
    });
  });

  test("each worker that tries gets a round, because rounds may split", () => {
    const both = [...dead, ...WAITS_IN_VAIN, ...failedAcquire("W3#1", { at: 30, returned: null })];

    expect(verdictOf([...both, ...hold("W3/1", { at: 1300 })])).toEqual(VALID);
    expect(verdictOf([...both, ...hold("W3/1", { at: 1304 })])).toMatchObject({ kind: "invalid" });
  });

  test("a single failed attempt on a free lock is a violation", () => {
    expect(verdictOf([...dead, ...failedAcquire("W2#1", { at: 1020, returned: 1040 })])).toMatchObject({
      kind: "invalid",
    });
  });

  test("two workers that split the vote prove nothing", () => {
    const split = [
      ...failedAcquire("W2#1", { at: 1020, returned: 1040 }),
      ...failedAcquire("W3#1", { at: 1030, returned: 1050 }),
    ];

    expect(verdictOf([...dead, ...split])).toEqual(UNTRIED);
  });

  test("a worker that was paused, killed or cut off does not count as having tried", () => {
    const paused: At = [1010, { kind: "worker-paused", worker: "W2" }];

    expect(verdictOf([...dead, ...WAITS_IN_VAIN, paused])).toEqual(UNTRIED);
    expect(verdictOf([...dead, ...WAITS_IN_VAIN, killedAt(1010, "W2")])).toEqual(UNTRIED);
    expect(verdictOf([...dead, ...WAITS_IN_VAIN, applied(900, "cut", "ABC", ["W2"])])).toEqual(UNTRIED);
    expect(verdictOf([...dead, ...WAITS_IN_VAIN, applied(900, "cut", "AB", ["W2"])])).toMatchObject({
      kind: "invalid",
    });
  });

  test("a key delays the bound only if a fault kept its owner from deleting it", () => {
    const orphan = keySet(1050, "A", "W3/1", { owner: "W3" });
    const brokenLinkTo = (node: string, worker = "W3") => [
      applied(1040, "lossy", node, [worker]),
      healed(1200, "lossy"),
    ];

    const boundFrom = (faults: readonly At[]) => {
      const verdict = verdictOf([...dead, orphan, ...faults, ...WAITS_IN_VAIN]);
      return verdict.kind === "invalid" && verdict.evidence[0].fromMs;
    };

    expect(boundFrom([])).toBe(988);
    expect(boundFrom(brokenLinkTo("B"))).toBe(988);
    expect(boundFrom(brokenLinkTo("A", "W2"))).toBe(988);
    expect(boundFrom(brokenLinkTo("A"))).toBe(2050);
  });

  test("a longer TTL than that of the header stretches the bound", () => {
    const longer = [
      ...hold("W1/1", { at: 5, deadline: 2000, ttlMs: 3000 }),
      killedAt(10),
      ...WAITS_IN_VAIN,
      ...hold("W3/1", { at: 3150 }),
    ];

    expect(verdictOf(longer)).toEqual(VALID);
  });
});

describe("checkRecovery: after a time without a quorum", () => {
  const outage = ["A", "B", "C"].flatMap((node) => [down(0, node), up(2000, node)]);

  test("S20: the first grant after the heal comes in time", () => {
    expect(verdictOf([...outage, ...hold("W2/1", { at: 2300, release: 2400 })])).toEqual(VALID);
  });

  test("a grant is late if it takes longer than reconnection, one backoff and one round", () => {
    const late = [...outage, ...WAITS_IN_VAIN, ...hold("W3/1", { at: 2656 })];

    expect(verdictOf(late)).toMatchObject({
      evidence: [
        {
          code: "late-recovery",
          sentence: mentioning("quorum", 2000, 2200, "orders", 2350, "W2"),
        },
      ],
    });
  });

  test("link faults count like node faults, but only if no worker had a quorum", () => {
    const all = ["W1", "W2", "W3"];

    expect(verdictOf([applied(0, "cut", "ABC", all), healed(2000, "cut"), ...WAITS_IN_VAIN])).toMatchObject({
      kind: "invalid",
    });
    expect(
      verdictOf([applied(0, "cut", "ABC", ["W1", "W2"]), healed(2000, "cut"), ...WAITS_IN_VAIN]),
    ).toEqual(VALID);
  });

  test("an endless outage, or one that no worker survives, needs no recovery", () => {
    expect(verdictOf([...["A", "B", "C"].map((node) => down(0, node)), ...WAITS_IN_VAIN])).toEqual(VALID);
    expect(verdictOf([...outage, ...["W1", "W2", "W3"].map((worker) => killedAt(5, worker))])).toEqual(VALID);
  });

  test("a lock held across the outage must be released first", () => {
    const held = hold("W1/1", { at: 1995, release: 2200 });
    const waits = failedAcquire("W2#1", { at: 20, returned: 7000, waitMs: 6900 });
    const brief = ["A", "B", "C"].flatMap((node) => [down(1998, node), up(2000, node)]);

    expect(verdictOf([...brief, ...held])).toEqual(VALID);
    expect(verdictOf([...brief, ...held, ...waits])).toMatchObject({ evidence: [{ toMs: 2550 }] });
    expect(verdictOf([...brief, ...held, ...hold("W2/1", { at: 2800 })])).toEqual(VALID);
  });

  test("a paused worker proves nothing until it has resumed and reconnected", () => {
    const stopped = (resumedMs: number): readonly At[] => [
      [1000, { kind: "worker-paused", worker: "W2" }],
      [resumedMs, { kind: "worker-resumed", worker: "W2" }],
    ];
    const late = [
      ...failedAcquire("W2#1", { at: 2250, returned: 2251, code: "unavailable" }),
      ...hold("W3/1", { at: 2656 }),
    ];

    expect(verdictOf([...outage, ...stopped(1900), ...late])).toMatchObject({ kind: "invalid" });
    expect(verdictOf([...outage, ...stopped(2249), ...late])).toEqual(UNTRIED);
  });

  test("one observed recovery is enough, even if another fault was followed by no attempt", () => {
    const later = ["A", "B", "C"].flatMap((node) => [down(3000, node), up(4000, node)]);

    expect(verdictOf([...outage, ...hold("W2/1", { at: 2300, release: 2400 }), ...later])).toEqual(VALID);
  });
});

describe("checkRecovery: a contender that cannot reach a quorum", () => {
  const attempt = [
    ...hold("W1/1", { at: 5, deadline: 988 }),
    killedAt(10),
    ...WAITS_IN_VAIN,
    ...failedAcquire("W3#1", { at: 1100, returned: 1150 }),
    keySet(1102, "A", "W3/0"),
    keyDeleted(1152, "A", "W3/0"),
  ];

  test("restarts the bound at its rollback, and does not lift it", () => {
    expect(verdictOf(attempt)).toMatchObject({ kind: "invalid", evidence: [{ fromMs: 988 }] });
    expect(verdictOf([...attempt, applied(1050, "cut", "CDE", ["W3"])])).toMatchObject({
      kind: "invalid",
      evidence: [{ fromMs: 1152, toMs: 1302 }],
    });
  });
});

test("a SET that a real node runs just after a stall may block the lock for its TTL, but no longer", () => {
  const real = { nodeStampUncertaintyMs: 2, schedulingGraceMs: 500 };
  const stall = ["A", "B", "C"].flatMap((node): At[] => [
    [10, { kind: "node-stalled", node }],
    [1200, { kind: "node-resumed", node }],
    keySet(1205, node, "orphan"),
  ]);

  expect(verdictOf([...stall, ...hold("W2/1", { at: 2250, release: 2300 })], real)).toEqual(VALID);
  expect(verdictOf([...stall, ...WAITS_IN_VAIN], real).kind).toBe("invalid");
});
