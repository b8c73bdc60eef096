import * as fc from "fast-check";
import { describe, expect, test, vi } from "vitest";
import { GRANTED, HELD, type LockCommand, MISSING, type NodeReply } from "../../ports/command.ts";
import { Future } from "../future.ts";
import { RECORD_TTL_MS } from "./evictions.ts";
import type { EvictionRecord } from "./server-port.ts";
import { answered, failed, guardOf, serverOf, TERMS, TestNode } from "./gate.fixture.ts";
import type { Server } from "./server.ts";

const MAX_TTL_MS = 30_000;
const guard = { membership: '["A"]', longestLifetimeMs: MAX_TTL_MS };
const SERVER = serverOf("first");
const ACQUIRE = { kind: "acquire", resource: "orders", value: "own", ttlMs: 1000, guard } as const;
const EXTEND = { ...ACQUIRE, kind: "extend" } as const;
const UNPROVEN = { ...EXTEND, isUnproven: true } as const;
const WAITING = { reason: "quarantined", hasEvicted: true };

interface Step {
  readonly atMs: number;
  readonly count: number | undefined;
  readonly policy?: string | undefined;
  readonly reply?: NodeReply;
  readonly server?: Server;
  readonly record?: EvictionRecord;
}

const open = (options = {}) => new TestNode(options);
const recordOf = (text: string, ageMs: number) => ({ text, leftMs: RECORD_TTL_MS - ageMs });

/** Sends one command, with a reading if the gate asks for one. */
function vote(keys: TestNode, command: LockCommand, step: Step) {
  const { atMs, count, policy, reply, server, record } = {
    policy: "volatile-lru",
    reply: GRANTED,
    server: SERVER,
    ...step,
  };
  keys.port.readEvictions = () => answered({ count, memory: { policy } });
  keys.port.readEvictionRecord = () => answered(record);
  return keys.vote(command, server, { atMs, reply });
}

test.each([0, 2000])("each change of the count costs one maximum TTL, plus a margin of %i ms", (marginMs) => {
  const keys = open({ givenAs: marginMs === 0 ? "server" : "sentinel" });
  const waitMs = MAX_TTL_MS + marginMs;
  expect(vote(keys, ACQUIRE, { atMs: 0, count: 0 })).toBe(GRANTED);

  expect(vote(keys, ACQUIRE, { atMs: 1, count: 5 })).toMatchObject({ leftMs: waitMs, mayHold: true });
  expect(vote(keys, ACQUIRE, { atMs: waitMs, count: 5 })).toMatchObject({ leftMs: 1 });
  expect(vote(keys, ACQUIRE, { atMs: waitMs + 1, count: 5 })).toBe(GRANTED);
  expect(vote(keys, ACQUIRE, { atMs: waitMs + 2, count: 0 })).toMatchObject({ leftMs: waitMs });
});

test.each([
  [{ count: 3 }, WAITING],
  [{ count: 3, policy: undefined }, WAITING],
  [{ count: 3, policy: "noeviction" }, WAITING],
  [
    { count: 3, record: recordOf("first 3 0", 20_000) },
    { ...WAITING, leftMs: 10_000 },
  ],
  [
    { count: 3, record: recordOf("first 3 0", 20_000), policy: "noeviction" },
    { ...WAITING, leftMs: 10_000 },
  ],
  [{ count: 3, record: recordOf("first 3 0", MAX_TTL_MS) }, GRANTED],
  [
    { count: 3, record: recordOf("first 2 0", MAX_TTL_MS) },
    { ...WAITING, leftMs: MAX_TTL_MS },
  ],
  [
    { count: 3, record: recordOf("other 3 0", MAX_TTL_MS) },
    { ...WAITING, leftMs: MAX_TTL_MS },
  ],
  [
    { count: 3, record: { text: "first 3 0", leftMs: -1 } },
    { ...WAITING, leftMs: MAX_TTL_MS },
  ],
  [{ count: 0, record: recordOf("other 3 0", 0) }, GRANTED],
  [
    { count: 0, record: recordOf("first 3 0", MAX_TTL_MS) },
    { ...WAITING, leftMs: MAX_TTL_MS },
  ],
  [
    { count: 0, record: recordOf("first 3 0", 20_000), policy: "noeviction" },
    { ...WAITING, leftMs: 10_000 },
  ],
  [{ count: 0, policy: undefined }, GRANTED],
  [{ count: undefined, policy: "noeviction" }, GRANTED],
  [
    { count: undefined, policy: undefined },
    { kind: "unknown", isFinal: true, mayHaveRun: true },
  ],
  [{ count: undefined }, { kind: "unknown", isFinal: true, mayHaveRun: true }],
])("a first reading of %j gives %j", (step, expected) => {
  expect(vote(open(), ACQUIRE, { atMs: 0, ...step })).toMatchObject(expected);
});

test.each([
  [{ count: undefined, policy: undefined }, GRANTED],
  [
    { count: undefined, policy: "volatile-lru" },
    { kind: "unknown", isFinal: true },
  ],
  [{ count: 3, policy: undefined }, WAITING],
])("with neverEvicts, a first reading of %j gives %j", (step, expected) => {
  expect(vote(open({ neverEvicts: true }), ACQUIRE, { atMs: 0, ...step })).toMatchObject(expected);
});

test("clients that share a record never vote within a maximum TTL of an eviction, and wait no longer than they must", async () => {
  const step = fc.record({
    afterMs: fc.nat(MAX_TTL_MS),
    act: fc.constantFrom("evict", "lose-record", "new-client", "read", "read", "read"),
    client: fc.nat(2),
    policy: fc.constantFrom("noeviction", "volatile-lru"),
  });
  const property = fc.property(fc.array(step, { maxLength: 40, size: "max" }), (steps) => {
    const clients = [open(), open(), open()];
    let [atMs, count, evictedAtMs] = [0, 0, -Infinity];
    let stored: { text: string; atMs: number } | undefined;
    for (const { afterMs, act, client, policy } of steps) {
      atMs += afterMs;
      if (act === "evict") [count, evictedAtMs] = [count + 1, atMs];
      if (act === "lose-record") stored = undefined;
      if (act === "new-client") clients[client] = open();
      if (act !== "read") continue;
      const keys = clients[client]!;
      const record = stored && recordOf(stored.text, atMs - stored.atMs);
      const wasRecordedAtMs = stored?.text === `first ${count} 0` ? stored.atMs : atMs;
      keys.port.recordEviction = (text) => void (stored = { text, atMs });
      const reply = vote(keys, ACQUIRE, { atMs, count, policy, record });
      if (atMs < evictedAtMs + MAX_TTL_MS) expect(reply).toMatchObject(WAITING);
      if (count === 0 || atMs >= wasRecordedAtMs + MAX_TTL_MS) expect(reply).toBe(GRANTED);
    }
  });
  await fc.assert(property, { seed: 173, numRuns: 500 });
});

test("the same count on another server has no age either", () => {
  const keys = open();
  vote(keys, ACQUIRE, { atMs: 0, count: 3 });
  const server = serverOf("second");

  expect(vote(keys, ACQUIRE, { atMs: MAX_TTL_MS, count: 3, server })).toMatchObject(WAITING);
});

/** Whether the gate reads the count for an acquire with these times. */
function readsCount(
  keys: TestNode,
  sending: { atMs: number; repliedAtMs?: number },
  server = SERVER,
): boolean {
  const read = vi.fn(() => failed<never>("closed"));
  keys.port.readEvictions = read;
  keys.vote(ACQUIRE, server, sending);
  return read.mock.calls.length > 0;
}

test("a server that cannot evict is read only every 100 ms, or behind a late reply", () => {
  const keys = open();
  vote(keys, ACQUIRE, { atMs: 0, count: 0, policy: "noeviction" });

  expect([99, 100].map((atMs) => readsCount(keys, { atMs }))).toEqual([false, true]);
  expect([999, 1000].map((repliedAtMs) => readsCount(keys, { atMs: 99, repliedAtMs }))).toEqual([
    false,
    true,
  ]);
});

test("a server that reports nothing and never evicts is read once a minute, and on each new connection", () => {
  const keys = open({ neverEvicts: true });
  vote(keys, ACQUIRE, { atMs: 0, count: undefined, policy: undefined });

  expect([60_000, 60_100].map((atMs) => readsCount(keys, { atMs }))).toEqual([false, true]);
  expect(readsCount(keys, { atMs: MAX_TTL_MS }, { ...SERVER })).toBe(true);
});

test("after an eviction, an extension counts only if its key is proven", () => {
  const keys = open();
  vote(keys, ACQUIRE, { atMs: 0, count: 0 });

  expect(vote(keys, EXTEND, { atMs: 2, count: 1 })).toBe(GRANTED);
  expect(vote(keys, UNPROVEN, { atMs: 2, count: 1, reply: MISSING })).toBe(MISSING);
  expect(vote(keys, UNPROVEN, { atMs: 2, count: 1 })).toMatchObject(WAITING);
  expect(vote(keys, UNPROVEN, { atMs: MAX_TTL_MS + 2, count: 1 })).toBe(GRANTED);
});

test("a server that may evict casts no vote while it denies INFO, and is asked again at once", () => {
  const keys = open();
  vote(keys, ACQUIRE, { atMs: 0, count: 0 });

  const denied = { atMs: 200, count: undefined, policy: undefined };
  expect(vote(keys, ACQUIRE, denied)).toMatchObject({ kind: "unknown" });
  expect(vote(keys, ACQUIRE, { atMs: 201, count: 1, policy: "noeviction" })).toMatchObject(WAITING);
});

test.each([
  [0, GRANTED],
  [1, WAITING],
])("under noeviction, a count that falls from 3 to %i gives %j", (count, expected) => {
  const keys = open();
  const old = { policy: "noeviction", record: recordOf("first 3 0", MAX_TTL_MS) };
  vote(keys, ACQUIRE, { atMs: 0, count: 3, ...old });

  expect(vote(keys, ACQUIRE, { atMs: 200, count, ...old })).toMatchObject(expected);
});

describe("after the clock has jumped", () => {
  function jumped(byMs: number): TestNode {
    const keys = open();
    keys.port.readClock = () =>
      answered({ serverMs: byMs, askedAtMs: 0, answeredAtMs: 0, askedWallMs: 0, answeredWallMs: 0 });
    for (const serverMs of [0, byMs])
      keys.gate.clock.own.noteReading(
        { serverMs, askedAtMs: 0, answeredAtMs: 0, askedWallMs: 0, answeredWallMs: 0 },
        guard,
      );
    return keys;
  }
  const REFUSED = { reason: "quarantined", clockGainMs: 5000, leftMs: MAX_TTL_MS, mayHold: true };

  test("by 600 ms, a grant in a round of 1 s counts after that time", () => {
    const keys = jumped(600);
    const count = vi.fn();
    const ballot = keys.open(ACQUIRE, SERVER, 0);
    ballot.voters.push({ command: ACQUIRE, untilMs: 1000, reply: GRANTED, count });
    keys.gate.judge(ballot, answered(undefined));
    expect([keys.pauses.map(({ forMs }) => forMs), count.mock.calls]).toEqual([[600], []]);

    keys.pauses[0]?.pause.resolve();

    expect(count.mock.calls).toEqual([[GRANTED]]);
  });

  test("by 5 s, only the extension of a proven key counts", () => {
    const votes = [ACQUIRE, UNPROVEN, EXTEND].map((command) =>
      vote(jumped(5000), command, { atMs: 0, count: 0 }),
    );

    expect(votes).toMatchObject([REFUSED, REFUSED, GRANTED]);
  });
});

describe("plain acquires", () => {
  const PLAIN = { ...ACQUIRE, guard: TERMS };
  const VALID = [guardOf("first"), null];
  const clearanceOf = (node: TestNode, server = SERVER, command = PLAIN) =>
    node.open(command, server, 0).clearance.kind;

  /** A script has voted, and the read behind it has found this. */
  function after(found: readonly unknown[] | undefined, server = SERVER): TestNode {
    const node = open();
    node.port.readGuardKeys = () => answered(found);
    node.vote(PLAIN, server);
    return node;
  }

  test("begin once a script has run, and a read has confirmed the guard", () => {
    const nodes = [open(), after([guardOf("first"), "still there"]), after(VALID)];
    expect(nodes.map((node) => clearanceOf(node))).toEqual(["scripted", "scripted", "plain"]);
  });

  test("end with the connection, and do not hold for another configuration", () => {
    const other = { ...PLAIN, guard: { ...TERMS, longestLifetimeMs: 1 } };
    expect([clearanceOf(after(VALID), { ...SERVER }), clearanceOf(after(VALID), SERVER, other)]).toEqual([
      "scripted",
      "scripted",
    ]);
  });

  test("a durable client accepts a volatile guard, but a volatile client does not accept a durable one", () => {
    const durable = serverOf("first", { durability: "durable" });
    expect(clearanceOf(after(VALID, durable), durable)).toBe("plain");
    expect(clearanceOf(after([guardOf("first", "durable"), null]))).toBe("scripted");
  });

  test("count only when the read behind them has come", () => {
    const node = after(VALID);
    expect([GRANTED, HELD].map((reply) => node.vote(PLAIN, SERVER, { reply }))).toEqual([GRANTED, HELD]);
    node.port.readGuardKeys = () => new Future();
    expect(node.vote(PLAIN, SERVER)).toBeUndefined();
  });

  test.each([
    ["no guard", [null, null]],
    ["the guard of another server process", [guardOf("second"), null]],
    ["a quarantine", [guardOf("first"), "first"]],
    ["a denial", undefined],
  ])("lose their vote if the read finds %s", (_what, found) => {
    const node = after(VALID);
    node.port.readGuardKeys = () => answered(found);

    expect(node.vote(PLAIN, SERVER)).toMatchObject({ reason: "quarantined", mayHold: true });
    expect(clearanceOf(node)).toBe("scripted");
  });

  test.each(["readGuardKeys", "checkGuard"] as const)("may have set their key if %s fails", (question) => {
    const node = after(VALID);
    node.port.readGuardKeys = () => answered([null, null]);
    node.port[question] = () => failed<never>("broken");

    expect(node.vote(PLAIN, SERVER)).toEqual({ kind: "unknown", cause: "broken", mayHaveRun: true });
  });

  test("a denied read is not repeated on that connection", () => {
    const node = after(undefined);
    const read = vi.spyOn(node.port, "readGuardKeys");
    node.vote(PLAIN, SERVER);
    expect(read).toHaveBeenCalledTimes(0);
    node.vote(PLAIN, { ...SERVER });
    expect(read).toHaveBeenCalledTimes(1);
  });
});
