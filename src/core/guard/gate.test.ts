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
function readsCount(keys: TestNode, sending: { atMs: number }, server = SERVER): boolean {
  const read = vi.fn(() => failed<never>("closed"));
  keys.port.readEvictions = read;
  keys.vote(ACQUIRE, server, sending);
  return read.mock.calls.length > 0;
}

test("the count is read behind every write, even under noeviction", () => {
  const keys = open();
  vote(keys, ACQUIRE, { atMs: 0, count: 0, policy: "noeviction" });

  expect(vote(keys, ACQUIRE, { atMs: 1, count: 1, policy: "volatile-ttl" })).toMatchObject(WAITING);
});

test("a server that reports nothing and never evicts is read once a minute, and on each new connection", () => {
  const keys = open({ neverEvicts: true });
  vote(keys, ACQUIRE, { atMs: 0, count: undefined, policy: undefined });

  expect([59_999, 60_000].map((atMs) => readsCount(keys, { atMs }))).toEqual([false, true]);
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
  const LATE = { reason: "quarantined", clockGainMs: 5000, leftMs: 5000, countsAtMs: 5000, mayHold: true };

  test("by 5 s, a new key is a late vote, and only the extension of a proven key counts at once", () => {
    const votes = [ACQUIRE, UNPROVEN, EXTEND].map((command) =>
      vote(jumped(5000), command, { atMs: 0, count: 0 }),
    );

    expect(votes).toMatchObject([LATE, LATE, GRANTED]);
  });

  test("a witness records the gain once", () => {
    const keys = jumped(5000);
    const written: string[] = [];
    keys.port.recordGain = (text) => void written.push(text);
    keys.port.readGainRecord = () => answered(written.at(-1) ?? null);
    vote(keys, ACQUIRE, { atMs: 0, count: 0 });
    vote(keys, ACQUIRE, { atMs: 0, count: 0 });

    expect(written).toEqual([`5000 5000 ${String(MAX_TTL_MS)}`]);
  });
});

/** A node whose server shows this time. */
function showing(serverMs: (nowMs: number) => number | undefined): TestNode {
  const keys = open();
  keys.port.readClock = vi.fn(() => {
    const [atMs, shownMs] = [keys.nowMs, serverMs(keys.nowMs)];
    const times = { askedAtMs: atMs, answeredAtMs: atMs, askedWallMs: 0, answeredWallMs: 0 };
    return answered(shownMs === undefined ? undefined : { serverMs: shownMs, ...times });
  });
  return keys;
}

test.each([
  ["a fresh record", "600 100000 9000", { leftMs: 600 }],
  ["a record near its end", "600 91100 9000", { leftMs: 100 }],
  ["a record that lasts longer than any lock", "999999 100000 999999", { leftMs: MAX_TTL_MS }],
  ["a record that has ended", "600 91000 9000", GRANTED],
  ["a record from before the clock was set back", "600 100001 9000", { leftMs: 600 }],
  ["an unreadable record", "600", GRANTED],
  ["no record", null, GRANTED],
  ["a denied record", undefined, GRANTED],
])("a new client that finds %s", (_what, text, expected) => {
  const keys = showing(() => 100_000);
  keys.port.readGainRecord = () => answered(text);

  expect(vote(keys, ACQUIRE, { atMs: 0, count: 0 })).toMatchObject(expected);
});

test("a denied TIME is asked for again, after a pause that doubles, and the jump meanwhile is seen", () => {
  const keys = showing((nowMs) => (nowMs === 0 ? 0 : nowMs < 3000 ? undefined : nowMs + 700));
  const askedCountAt = (atMs: number) => {
    vote(keys, ACQUIRE, { atMs, count: 0 });
    return vi.mocked(keys.port.readClock).mock.calls.length;
  };

  expect([0, 100, 1099, 1100, 3099].map(askedCountAt)).toEqual([1, 2, 2, 3, 3]);
  expect(vote(keys, ACQUIRE, { atMs: 3100, count: 0 })).toMatchObject({ clockGainMs: 700 });
});

test.each([
  ["an idle client", true, 3],
  ["a holder", false, 10],
])("in one maximum TTL of heartbeats, %s reads the clock", (_who, isIdle, count) => {
  const keys = showing((nowMs) => nowMs);
  for (; keys.nowMs < MAX_TTL_MS; keys.nowMs += MAX_TTL_MS / 10) keys.gate.watch(SERVER, guard, isIdle);

  expect(keys.port.readClock).toHaveBeenCalledTimes(count);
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
