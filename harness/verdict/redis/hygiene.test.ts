import { describe, expect, test } from "vitest";
import { mentioning, type Fact } from "../../../src/message-facts.fixture.ts";
import { RECONNECT_ALLOWANCE_MS } from "../../evidence/reachability.ts";
import {
  applied,
  type At,
  down,
  failedAcquire,
  healed,
  historyOf,
  hold,
  keyDeleted,
  keyFound,
  keySet,
  settled,
  up,
} from "../../model/history/history.fixture.ts";
import type { HistoryHeader } from "../../model/history/history.ts";
import { acquire, del, onOneServer, set } from "../causes/sent.fixture.ts";
import { checkHygiene } from "./hygiene.ts";

const verdictOf = (events: readonly At[], header: Partial<HistoryHeader> = {}) =>
  checkHygiene(historyOf([...events, ...settled(5000)], header));
const VALID = { kind: "valid" };
const violation = (code: string, ...expected: Fact[]) => ({
  kind: "invalid",
  evidence: [{ code, sentence: mentioning(...expected) }],
});

const RELEASED = hold("W1/1", { at: 5, deadline: 988, release: 100 });
const UNRELEASED = hold("W1/1", { at: 5, deadline: 988 });
const raisedBy = (atMs: number, claim: string | null): At => {
  const claimed = claim === null ? {} : { claimedValue: `v-${claim}` };
  return [
    atMs,
    { kind: "key-raised", node: "A", resource: "orders", value: "v-W1/1", ...claimed, expiresInMs: 1000 },
  ];
};

describe("checkHygiene", () => {
  test("is unknown if no key was observed", () => {
    expect(verdictOf([])).toEqual({ kind: "unknown", reason: "no key was ever seen on a node" });
  });

  test("is unknown for a run that was cut short", () => {
    expect(checkHygiene(historyOf(RELEASED))).toEqual({
      kind: "unknown",
      reason: mentioning("run ended", "scanned"),
    });
  });

  test("deleting one's own value after the release was invoked is clean", () => {
    expect(verdictOf(RELEASED)).toEqual(VALID);
  });
});

describe("checkHygiene: touching keys", () => {
  test("S26: deleting another owner's key, however it was compared", () => {
    expect(verdictOf([...UNRELEASED, keyDeleted(100, "A", "W1/1", { claim: "W2/1" })])).toMatchObject(
      violation("foreign-change", "W1/1", "A", "deleted", 100, "v-W2/1"),
    );
  });

  test("S31: extending another owner's key", () => {
    expect(
      verdictOf([...UNRELEASED, ...hold("W2/1", { at: 10, nodes: "DE" }), raisedBy(100, "W2/1")]),
    ).toMatchObject(violation("foreign-change", "W1/1", "A", "extended", 100, "W2 (W2/1)"));
    expect(verdictOf([...UNRELEASED, raisedBy(100, "W1/1")])).toEqual(VALID);
  });

  test("extending a held key without comparing its owner", () => {
    expect(verdictOf([...UNRELEASED, raisedBy(200, null)])).toMatchObject(
      violation("foreign-change", "W1/1", "A", "extended", 200, "without a value check", 988),
    );
    expect(verdictOf([...UNRELEASED, raisedBy(2000, null)])).toEqual(VALID);
  });

  test("S25: deleting a held key without comparing its owner", () => {
    expect(verdictOf([...UNRELEASED, keyDeleted(100, "A", "W1/1", { claim: null })])).toMatchObject(
      violation("foreign-change", "W1/1", "A", "deleted", 100, "without a value check", 988),
    );
    expect(verdictOf([...UNRELEASED, keyDeleted(990, "A", "W1/1", { claim: null })])).toEqual(VALID);
  });

  test("S58: deleting one's own value before the lease has ended", () => {
    expect(verdictOf([...UNRELEASED, keyDeleted(350, "A", "W1/1")])).toMatchObject(
      violation("early-delete", "W1/1", "A", "deleted", 350, 988),
    );
  });

  test("deleting a value before its grant shows that it was reused across attempts", () => {
    const late = hold("W1/1", { at: 205, nodes: "ABC" });
    const undone = [keySet(50, "D", "W1/1"), keyDeleted(60, "D", "W1/1")];
    expect(verdictOf([...late, ...undone])).toMatchObject(
      violation("reused-value", "W1/1", "D", "deleted", 60, 205),
    );
  });

  test("a delete timestamped just before the release proves nothing, unless timestamps are exact", () => {
    const early = [...RELEASED, keyDeleted(98, "D", "W1/1"), keySet(3, "D", "W1/1")];

    expect(verdictOf(early, { nodeStampUncertaintyMs: 2 })).toEqual(VALID);
    expect(verdictOf(early, { nodeStampUncertaintyMs: 1 })).toMatchObject({ kind: "invalid" });
    expect(verdictOf(early)).toMatchObject({ kind: "invalid" });
  });

  test("rollbacks, flushes and evictions are not violations", () => {
    const flushed: At = [
      100,
      { kind: "key-deleted", node: "A", resource: "orders", value: "v-W1/1", cause: "flushed" },
    ];

    expect(verdictOf([...UNRELEASED, flushed, keySet(1, "E", "W2/x"), keyDeleted(50, "E", "W2/x")])).toEqual(
      VALID,
    );
  });

  test("S61: setting over a live key, but not over one that is about to expire", () => {
    const over = [...UNRELEASED, ...hold("W2/1", { at: 505, nodes: "CDE" })];
    const late = [...UNRELEASED, ...hold("W2/1", { at: 1002, nodes: "CDE" })];

    expect(verdictOf(over)).toMatchObject(violation("overwritten-key", "W1/1", "C", 503, "W2/1"));
    expect(verdictOf(late, { nodeStampUncertaintyMs: 5 })).toEqual(VALID);
  });

  test("reports violations in time order", () => {
    const events = [
      ...UNRELEASED,
      keySet(50, "A", "W2/1"),
      keyDeleted(30, "B", "W1/1"),
      keyDeleted(70, "C", "W1/1"),
    ];

    expect(verdictOf(events)).toMatchObject({ evidence: [{ fromMs: 30 }, { fromMs: 50 }, { fromMs: 70 }] });
  });
});

describe("checkHygiene: keys left behind", () => {
  test("a key of a released hold is a leak", () => {
    expect(verdictOf([...RELEASED, keyFound(5100, "D", "W1/1", 200)])).toMatchObject(
      violation("leftover-key", 5100, "orders", "D", "W1/1", "200 ms", 100),
    );
  });

  test("a key without expiry is always a leak", () => {
    const dead: At = [50, { kind: "worker-killed", worker: "W1" }];

    expect(verdictOf([...UNRELEASED, dead, keyFound(5100, "A", "W1/1", null)])).toMatchObject(
      violation("unexpiring-key", 5100, "orders", "A", "W1/1", "no expiry"),
    );
  });

  test("a value that is still held, unreleased or a dead owner's is not a leak", () => {
    const leased = hold("W1/1", { at: 4600, deadline: 5588 });
    const dead: At = [50, { kind: "worker-killed", worker: "W1" }];

    expect(verdictOf([...leased, keyFound(5100, "A", "W1/1", 500)])).toEqual(VALID);
    expect(verdictOf([...UNRELEASED, dead, keyFound(5100, "A", "W1/1", 500)])).toEqual(VALID);
    expect(verdictOf([...UNRELEASED, keyFound(990, "A", "W1/1", 12)])).toEqual(VALID);
  });

  test("S34: a key may remain on a node that the owner cannot reach since the release", () => {
    const found = keyFound(5100, "D", "W1/1", 200);

    expect(verdictOf([...RELEASED, applied(90, "cut", "D", ["W1"]), healed(400, "cut"), found])).toEqual(
      VALID,
    );
    expect(verdictOf([...RELEASED, down(50, "D"), up(150, "D"), found])).toEqual(VALID);
    expect(verdictOf([...RELEASED, applied(90, "cut", "D", ["W2"]), found])).toMatchObject({
      kind: "invalid",
    });
    expect(verdictOf([...RELEASED, applied(90, "cut", "E", ["W1"]), found])).toMatchObject({
      kind: "invalid",
    });
  });

  test("an outage that ended before the release is an excuse only for the reconnection time", () => {
    const cutUntil = (atMs: number) => [
      ...hold("W1/1", { at: 2005, release: 2100 }),
      applied(90, "cut", "D", ["W1"]),
      healed(atMs, "cut"),
      keyFound(5100, "D", "W1/1", 200),
    ];

    expect(verdictOf(cutUntil(2100 - RECONNECT_ALLOWANCE_MS))).toEqual(VALID);
    expect(verdictOf(cutUntil(2099 - RECONNECT_ALLOWANCE_MS))).toMatchObject({ kind: "invalid" });
  });
});

describe("checkHygiene: a run that reaches its time limit", () => {
  const atLimit = (events: readonly At[]) =>
    checkHygiene(historyOf([...events, keyFound(5100, "D", "W1/1", 200), ...settled(5000, "limit")]));

  test("a key is a leak only if its owner had a node timeout to delete it", () => {
    expect(atLimit(hold("W1/1", { at: 4600, release: 5051 }))).toEqual(VALID);
    expect(atLimit(hold("W1/1", { at: 4600, release: 5049 }))).toMatchObject(violation("leftover-key", "D"));
  });

  test("an open acquire may have set a key with the value of an earlier hold", () => {
    const call = { worker: "W1", call: "W1#9", resource: "orders", ttlMs: 1000, waitMs: 9000 };
    const waiting: At = [4000, { kind: "acquire-invoked", ...call }];

    expect(atLimit([...RELEASED, waiting, keySet(4300, "D", "W1/1")])).toEqual(VALID);
    expect(atLimit([...RELEASED, keySet(3900, "D", "W1/1"), waiting])).toMatchObject({ kind: "invalid" });
  });
});

describe("checkHygiene: keys of failed attempts left behind", () => {
  const tried = failedAcquire("W2#1", { at: 4000, returned: 4050 });
  const key = keySet(4002, "D", "W2/x");
  const found = keyFound(5100, "D", "W2/x", 200);

  test("a value that belongs to no hold is a leak", () => {
    expect(verdictOf([...tried, key, found])).toMatchObject(
      violation("leftover-key", 5100, "orders", "D", "no caller", "200 ms"),
    );
    expect(verdictOf([keySet(1, "A", "W1/x"), found])).toMatchObject({ kind: "invalid" });
  });

  test("is excused if the owner died, is still trying, or was cut off from the node", () => {
    const dead: At = [4010, { kind: "worker-killed", worker: "W2" }];
    const open = failedAcquire("W2#2", { at: 4000, returned: null });

    expect(verdictOf([...tried, key, found, dead])).toEqual(VALID);
    expect(verdictOf([...open, key, found])).toEqual(VALID);
    expect(verdictOf([...tried, key, found, applied(4001, "cut", "D", ["W2"])])).toEqual(VALID);
  });

  test("only later faults excuse a key that was deleted and set again", () => {
    const cut = [applied(4001, "cut", "D", ["W2"]), healed(4100, "cut")];
    const again = [keyDeleted(4200, "D", "W2/x"), keySet(4400, "D", "W2/x")];

    expect(verdictOf([...tried, key, ...cut, found])).toEqual(VALID);
    expect(verdictOf([...tried, key, ...cut, ...again, found])).toMatchObject({ kind: "invalid" });
  });

  test("another worker's fault does not excuse a leak", () => {
    const other = failedAcquire("W3#1", { at: 4000, returned: null, resource: "stock" });
    const later = failedAcquire("W3#2", { at: 4900, returned: null });

    expect(verdictOf([...tried, ...other, ...later, key, found])).toMatchObject({ kind: "invalid" });
  });
});

test("a write whose effect is unknown is no pass", () => {
  const changed: At = [50, { kind: "key-changed", node: "A", resource: "orders", to: "unknown" }];

  expect(verdictOf([...hold("W1/1", { at: 5, release: 100 }), changed])).toMatchObject({ kind: "unknown" });
});

describe("checkHygiene: a foreign lock that retries with one value", () => {
  const remove = (atMs: number): At => del(atMs, "W1 DEL", { value: "one", claimedValue: "one" });
  const granted = acquire(100, "W1", "one");

  test("is not blamed for an undo if its lease loses a later key", () => {
    const events = [set(100.5, "W1 SET", "one"), remove(101), set(102, "W1 SET", "one"), remove(500)];

    expect(checkHygiene(onOneServer([...granted, ...events]))).toMatchObject(violation("early-delete", 500));
  });

  test("is blamed for an undo that removed the key of its lease", () => {
    expect(checkHygiene(onOneServer([...granted, set(101, "W1 SET", "one"), remove(102)]))).toMatchObject(
      violation("reused-value", 102),
    );
  });
});
