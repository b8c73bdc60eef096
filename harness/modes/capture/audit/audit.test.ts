import { describe, expect, test } from "vitest";
import {
  A,
  A2,
  A3,
  audit,
  B,
  C,
  del,
  hold,
  judged,
  LATE,
  QUIET_START,
  refusedRelease,
  release,
  sent,
  sha1,
  summary,
  take,
} from "../capture.fixture.ts";

const times = (count: number, make: (index: number) => string): string =>
  Array.from({ length: count }, (_, index) => make(index)).join("");

describe("the figures", () => {
  test("group similar keys, and count holds, refusals and times", () => {
    const { locks, outcome } = audit([
      QUIET_START,
      take(0, A, "a1", "order:17:lock"),
      take(10, B, "b1", "order:17:lock"),
      release(300, A, "a1", "order:17:lock"),
      hold(400, B, "b1", "order:17:lock"),
      hold(500, C, "c1", "order:18:lock"),
    ]);
    expect(outcome).toBe("matched");
    expect(locks).toMatchObject([
      {
        name: "order:*:lock",
        holdCount: 3,
        attemptCount: 4,
        refusedCount: 1,
        ttlMs: 1000,
        medianHoldMs: 50,
        longestHoldMs: 300,
        leastLeftMs: 700,
      },
    ]);
  });

  test("do not depend on where the chunks of the file end", () => {
    const text = (QUIET_START + LATE).replaceAll("\n", "\r\n");
    expect(audit([...text])).toEqual(audit([QUIET_START, LATE]));
  });

  test("keep the same key in two databases apart", () => {
    const other = hold(1100, B, "b1").replaceAll("[0 ", "[3 ");
    const result = audit([QUIET_START, take(0, A, "a1"), other, refusedRelease(1500, A, "a1")]);
    expect(summary(result)).toEqual(["matched", "warning late-without-rival"]);
    expect(result.locks.map(({ name }) => name)).toEqual(["lock", "lock (database 3)"]);
  });
});

describe("a late holder", () => {
  test("fails the check if another client had the lock, with the lines that prove it", () => {
    const result = audit([QUIET_START, LATE]);
    expect(summary(result)).toEqual(["violated", "harm late-holder"]);
    expect(result.findings[0]).toMatchObject({
      lateMs: 500,
      cause: expect.stringMatching(/longer .* paused/),
    });
    expect(result.findings[0]?.story.map(({ line }) => line)).toEqual([3, null, 4, 8]);
    expect(JSON.stringify(result)).not.toContain("secret");
  });

  test("is found if its hold is the first of the capture", () => {
    expect(summary(audit([LATE]))).toEqual(["violated", "harm late-holder"]);
  });

  test("is found by its value behind a proxy", () => {
    expect(judged(LATE.replaceAll(B, A))).toEqual(["violated", "harm late-holder"]);
  });

  test("is found if the release script shows its purpose only later", () => {
    const late = take(0, A, "a1") + take(1100, B, "b1") + refusedRelease(1500, A, "a1");
    expect(judged(late, release(1600, B, "b1"))).toEqual(["violated", "harm late-holder"]);
    expect(judged(late)).toEqual(["inconclusive", "undecided possible-late-holder"]);
  });

  test("is found by a script's text, also if the late run names only its digest", () => {
    const text = "if(redis.call('get',KEYS[1])==ARGV[1])then;redis.call('del',KEYS[1])end";
    const late = refusedRelease(1500, A, "a1").replace("de1", sha1(text));
    const loaded = sent(0, A, `SCRIPT LOAD ${text}`);
    expect(judged(loaded, take(0, A, "a1"), take(1100, B, "b1"), late)).toEqual([
      "violated",
      "harm late-holder",
    ]);
  });

  test("is found by a renewal, even of a hold from before the capture", () => {
    const renewal = (atMs: number, ...calls: string[]): string =>
      sent(atMs, A, "EVALSHA e4 1 lock secret-a1 1000", "get lock", ...calls);
    const parts = [renewal(0, "pexpire lock 1000"), hold(1100, B, "b1"), renewal(1500)];
    expect(summary(audit(parts))).toEqual(["violated", "harm late-holder"]);
  });

  test("is not one that only asks whether it holds the lock", () => {
    const ask = (atMs: number): string => sent(atMs, A, "EVALSHA a5c 1 lock secret-a1", "get lock");
    expect(judged(take(0, A, "a1"), ask(10), hold(1100, B, "b1"), ask(1500))).toEqual([
      "matched",
      "warning unreleased",
    ]);
  });

  test("is only a warning without a rival, like a hold near its TTL", () => {
    expect(judged(hold(-100, B, "b1"), take(0, A, "a1"), refusedRelease(1500, A, "a1"))).toEqual([
      "matched",
      "warning late-without-rival",
    ]);
    expect(judged(take(0, A, "a1"), release(810, A, "a1"))).toEqual(["matched", "warning near-expiry"]);
    expect(judged(take(0, A, "a1"), release(790, A, "a1"))).toEqual(["matched"]);
  });

  test("is found by DELIFEQ, and by the GET of a lock that sends GET and then DEL", () => {
    const remove = (atMs: number, client: string, id: string): string =>
      sent(atMs, client, `DELIFEQ lock secret-${id}`);
    const both = take(0, A, "a1") + take(1100, B, "b1");
    expect(judged(both, remove(1500, A, "a1"), remove(1600, B, "b1"))).toEqual([
      "violated",
      "harm late-holder",
    ]);
    expect(judged(both, sent(1500, A, "GET lock"), sent(1600, B, "GET lock"), del(1601, B))).toEqual([
      "violated",
      "harm late-holder",
      "bug get-then-del",
    ]);
  });

  test("is undecided if its script reads the key and deletes the rival's all the same", () => {
    expect(
      judged(hold(-100, C, "c1"), take(0, A, "a1"), take(1100, B, "b1"), release(1500, A, "a1")),
    ).toContain("undecided possible-late-holder");
  });
});

describe("a command without an owner value", () => {
  const both = (other: string): string => take(0, A, "a1") + take(1100, other, "b1");

  test("fails the check if it removes another host's key", () => {
    expect(judged(both(B), del(1500, A))).toEqual(["violated", "harm late-holder", "harm unchecked-delete"]);
  });

  test.each([
    ["PEXPIRE lock 1000", "unchecked-extension"],
    ["SET lock secret-a1 XX PX 1000", "overwrite"],
  ])("%s on another holder's key is %s", (command, code) => {
    expect(judged(hold(-100, C, "c1"), both(B), sent(1500, A, command))).toContain(`harm ${code}`);
  });

  test("is a bug without harm, which fails only with --fail-on", () => {
    const parts = [QUIET_START, take(0, A, "a1"), del(50, A)];
    expect(summary(audit(parts))).toEqual(["matched", "bug unchecked-delete"]);
    expect(audit(parts, { failOn: "bug" }).outcome).toBe("violated");
  });

  test("does not accuse a client that had no hold", () => {
    expect(judged(hold(-100, A, "a0"), take(0, A, "a1"), del(50, C))).toEqual([
      "matched",
      "warning handed-over",
    ]);
  });

  test("does not accuse the next caller at the address of a holder that crashed", () => {
    expect(judged(both(A2), del(1150, A2), take(1200, A2, "b2"), del(1250, A2))).toEqual([
      "matched",
      "bug unchecked-delete",
      "warning unreleased",
    ]);
  });

  test("is told from another caller's by its connection, unless the lock uses a pool", () => {
    const usual = times(5, (index) => take(100 * index - 900, A3, `c${index}`) + del(100 * index - 850, A3));
    expect(judged(usual, both(A2), del(1500, A), del(1600, A2))).toContain("harm unchecked-delete");
    const pooled = take(-100, A3, "c1") + del(-50, A2);
    expect(judged(pooled, both(A2), del(1500, A))[0]).toBe("matched");
    const twice = audit([QUIET_START, pooled, both(A2), del(1500, A), del(1600, A3)]);
    expect(summary(twice)).toEqual(["violated", "harm late-holder", "bug unchecked-delete"]);
    expect(twice.findings[0]?.cause).toContain("at least 500 ms");
  });

  test("is taken for the latest hold of its address, and not for that of an earlier crash", () => {
    const pooled = take(-100, A3, "c1") + del(-50, A2);
    expect(judged(pooled, both(A2), del(2500, A))).toEqual([
      "matched",
      "bug unchecked-delete",
      "warning late-without-rival",
      "warning unreleased",
    ]);
  });
});

describe("an acquire", () => {
  const setnx = (atMs: number, client: string, id: string): string =>
    sent(atMs, client, `SETNX lock secret-${id}`);
  const expire = (atMs: number, client: string): string => sent(atMs, client, "EXPIRE lock 5");
  const atomic = (atMs: number, client: string, id: string): string =>
    sent(atMs, client, "MULTI") + setnx(atMs, client, id) + expire(atMs, client) + sent(atMs, client, "EXEC");

  test("with a separate EXPIRE is a bug, but not in a transaction", () => {
    expect(judged(setnx(0, A, "a1"), expire(1, A), release(50, A, "a1"))).toEqual([
      "matched",
      "bug set-then-expire",
    ]);
    expect(judged(atomic(0, A, "a1"), release(50, A, "a1"))).toEqual(["matched"]);
  });

  test("that always sends EXPIRE extends the holder's key", () => {
    expect(
      judged(atomic(0, A, "a1"), atomic(10, B, "b1"), atomic(20, C, "c1"), release(50, A, "a1")),
    ).toEqual(["violated", "harm unchecked-extension"]);
  });

  test("that was refused is not blamed for the holder's EXPIRE on a connection of their pool", () => {
    const round = (atMs: number): string =>
      setnx(atMs, A, `a${atMs}`) +
      setnx(atMs + 1, A2, `b${atMs}`) +
      expire(atMs + 2, A2) +
      expire(atMs + 300, A2) +
      release(atMs + 400, A, `a${atMs}`);
    expect(judged(times(3, (index) => round(500 * index)))).toEqual([
      "matched",
      "bug set-then-expire",
      "bug unchecked-extension",
    ]);
  });

  test("with a TTL of 1 ms is only a test of the server", () => {
    const probes = times(3, (index) => sent(10 * index, A, "SET ready secret-a1 NX PX 1"));
    expect(audit([QUIET_START, probes])).toMatchObject({ locks: [], otherKinds: [] });
  });

  test("without a TTL is a bug", () => {
    expect(judged(setnx(0, A, "a1"), release(50, A, "a1"))).toEqual(["matched", "bug no-expiry"]);
  });

  test("with a constant value is a bug, and harm once a late holder removes another's key", () => {
    expect(judged(hold(0, A, "same"), hold(100, B, "same"))).toEqual(["matched", "bug constant-value"]);
    expect(judged(take(0, A, "same"), take(1100, B, "same"), release(1500, A, "same"))).toEqual([
      "violated",
      "harm late-holder",
      "harm constant-value",
    ]);
    expect(judged(hold(0, A, "thread"), hold(100, A, "thread"))).toEqual(["matched"]);
  });

  test("by a plain SET replaces the holder's key, if --lock-key names it", () => {
    const set = (atMs: number, client: string): string =>
      sent(atMs, client, `SET lock secret-${client} PX 1000`);
    const parts = [QUIET_START, set(0, A), set(10, B), del(50, B)];
    expect(audit(parts).outcome).toBe("inconclusive");
    expect(summary(audit(parts, { lockKeys: ["lock"] }))).toContain("harm overwrite");
  });
});

describe("what the capture does not show", () => {
  test("a capture that begins inside a hold accuses nobody, and counts the first attempt as refused", () => {
    const result = audit([take(0, B, "b1"), release(20, A, "a1"), hold(100, B, "b1")]);
    expect(summary(result)).toEqual(["matched"]);
    expect(result.locks).toMatchObject([{ holdCount: 1, refusedCount: 1 }]);
    expect(summary(audit([take(0, B, "b1"), del(20, A), take(100, B, "b2"), del(150, B)]))).toEqual([
      "matched",
      "bug unchecked-delete",
    ]);
  });

  test("a waiter that gets the key of a crashed earlier holder is not late", () => {
    const waiter = take(0, B, "b1") + take(500, B, "b1") + take(1100, C, "c1") + release(1200, B, "b1");
    expect(summary(audit([waiter]))).toEqual(["matched"]);
  });

  test("a late release of an attempt that the replay may have refused wrongly is no pass", () => {
    const parts = [take(0, A, "a1"), take(500, B, "b1"), hold(1600, C, "c1"), refusedRelease(1700, B, "b1")];
    expect(summary(audit(parts))).toEqual(["inconclusive", "undecided possible-late-holder"]);
  });

  test("an eviction makes the state unknown, and is no late holder", () => {
    expect(
      judged(take(0, A, "a1"), hold(100, B, "b1"), hold(1100, C, "c1"), refusedRelease(1200, A, "a1")),
    ).toContain("warning unknown-state");
    expect(judged(take(0, A, "a1"), sent(9, C, "FLUSHALL"), hold(100, B, "b1"))).toEqual([
      "matched",
      "warning unknown-state",
    ]);
  });

  test("a release of a hold from before the capture that finds no key is a warning", () => {
    expect(summary(audit([hold(0, B, "b1"), refusedRelease(500, A, "a1")]))).toEqual([
      "matched",
      "warning unmatched-release",
    ]);
  });

  test("a rollback on one server of a Redlock is no fault, and no rival", () => {
    const rollback =
      take(-500, A, "a0") + take(-490, B, "b0") + refusedRelease(-489, B, "b0") + release(-450, A, "a0");
    const known = hold(-900, C, "c0") + rollback;
    expect(judged(known)).toEqual(["matched"]);
    const minority = take(1100, B, "b1") + release(1101, B, "b1");
    expect(judged(known, take(0, A, "a1"), minority, refusedRelease(1500, A, "a1"))).toEqual([
      "inconclusive",
      "undecided possible-late-holder",
    ]);
  });

  test("a renewal may be missing between two captures, so no hold spans them", () => {
    expect(
      judged(take(0, A, "a1"), "OK\n", take(1100, B, "b1"), release(1500, A, "a1"), hold(1600, B, "b1")),
    ).toEqual(["matched", "warning capture-restart"]);
  });

  test("a capture may end inside a line, but a damaged line within it is no pass", () => {
    const whole = hold(0, A, "a1") + hold(100, B, "b1");
    for (let length = hold(0, A, "a1").length; length < whole.length; length++)
      expect(judged(whole.slice(0, length))[0]).toBe("matched");
    expect(judged(hold(0, A, "a1"), `${take(90, B, "b1").slice(0, 57)}\n`, hold(100, B, "b1"))).toEqual([
      "inconclusive",
      "undecided capture-damage",
    ]);
  });

  test("calls without their script are no pass", () => {
    const calls = release(150, B, "b1").replace(/.*\n/, "");
    expect(judged(hold(0, A, "a1"), take(100, B, "b1"), calls)).toEqual([
      "inconclusive",
      "undecided capture-no-caller",
    ]);
  });
});

describe("keys that are no locks", () => {
  const each = (...commands: string[]): string =>
    times(20, (id) =>
      commands.map((text) => sent(id * 100, A, ...text.replaceAll("#", `${id}`).split("; "))).join(""),
    );

  test.each([
    ["a cache", ["GET user:#", "SET user:# secret-data NX EX 60", "GET user:#", "GET user:#", "DEL user:#"]],
    ["an idempotency key", ["SET seen:# 1 NX EX 600", "SET seen:# 1 NX EX 600"]],
    ["an idempotency key with its result", ["SET job:# pending NX EX 600", "SET job:# secret-result EX 60"]],
    ["a throttle", ["SET tries:# 0 NX EX 60", "INCR tries:#", "DEL tries:#"]],
    ["a rate limit", ["EVALSHA 1 1 rate:# 5; get rate:#; incr rate:#; expire rate:# 1"]],
    ["a queue", ["LPUSH jobs secret-job#", "RPOP jobs", "DEL jobs"]],
    ["a session", ["EVALSHA 2 1 user:# secret-data; get user:#; expire user:# 60", "GET user:#"]],
  ])("%s", (_name, commands) => {
    const result = audit([QUIET_START, each(...commands)]);
    expect(result.locks).toEqual([]);
    expect(result).toMatchObject({ outcome: "inconclusive", reason: expect.stringContaining("--lock-key") });
  });

  test("a pattern that names no hold is no pass", () => {
    expect(audit([QUIET_START, hold(0, A, "a1")], { lockKeys: ["lokc"] }).outcome).toBe("inconclusive");
  });

  test("a late holder is found among more idempotency keys than are followed", () => {
    const others = times(15_000, (id) => sent(10, C, `SET ${"gikmoqsuwyz"[id % 11]}:${id} 1 NX EX 600`));
    expect(judged(take(0, A, "a1"), others, hold(1100, B, "b1"), refusedRelease(1500, A, "a1"))).toEqual([
      "violated",
      "harm late-holder",
    ]);
  });
});

describe("other layouts", () => {
  const hash = {
    take: (atMs: number, client: string, id: string): string =>
      sent(
        atMs,
        client,
        `EVALSHA a 1 lock 1000 ${id}`,
        "exists lock",
        `hincrby lock ${id} 1`,
        "pexpire lock 1000",
      ),
    idle: (atMs: number, client: string, id: string, script: string): string =>
      sent(atMs, client, `EVALSHA ${script} 1 lock 1000 ${id}`, `hexists lock ${id}`),
    renew: (atMs: number, client: string, id: string): string =>
      sent(atMs, client, `EVALSHA b 1 lock 1000 ${id}`, `hexists lock ${id}`, "pexpire lock 1000"),
    release: (atMs: number, client: string, id: string): string =>
      sent(
        atMs,
        client,
        `EVALSHA c 2 lock latch:${atMs} 0 1000 ${id}`,
        `get latch:${atMs}`,
        `hexists lock ${id}`,
        `hincrby lock ${id} -1`,
        "del lock",
        `set latch:${atMs} 1 px 9000`,
      ) + sent(atMs, client, `DEL latch:${atMs}`),
  };
  const [one, twelve] = ["9563f680-0c67:1", "9563f680-0c67:12"];

  test("a hash lock with a watchdog may be held for longer than its TTL", () => {
    const renewals = times(9, (index) => hash.renew(300 * (index + 1), A2, one));
    const parts = [hash.take(0, A, one), hash.idle(10, A, twelve, "a"), renewals, hash.release(2900, A, one)];
    const result = audit([QUIET_START, ...parts]);
    expect(summary(result)).toEqual(["matched"]);
    expect(result.locks).toMatchObject([
      { name: "lock", holdCount: 1, refusedCount: 1, longestHoldMs: 2900 },
    ]);
  });

  test("a late thread of a hash lock is found, but not one that asks for the lock again", () => {
    const both = hash.take(0, A, one) + hash.take(1100, A, twelve);
    const end = hash.release(1600, A, twelve);
    expect(judged(both, hash.idle(1500, A, one, "c"), end)).toEqual(["violated", "harm late-holder"]);
    expect(judged(both, hash.idle(1500, A, one, "a"), end)).toEqual(["matched", "warning unreleased"]);
  });

  test("a read lock is not judged as if it were exclusive", () => {
    const readers = times(5, (round) => {
      const atMs = round * 100;
      return hash.take(atMs, A, one) + hash.take(atMs + 1, B, twelve) + hash.release(atMs + 50, B, twelve);
    });
    expect(judged(readers)).toEqual(["inconclusive", "warning not-exclusive"]);
  });

  test("a sorted set with one holder is a lock", () => {
    const script = (atMs: number, client: string, name: string, ...calls: string[]): string =>
      sent(atMs, client, `EVALSHA ${name} 1 lock secret-${client}`, `zscore lock secret-${client}`, ...calls);
    const add = (atMs: number, client: string): string =>
      script(atMs, client, "a", `zadd lock 9 secret-${client}`, "zadd lock 9 __write__", "pexpire lock 1000");
    const remove = script(1150, B, "b", `zrem lock secret-${B}`, "zrem lock __write__");
    expect(judged(add(0, A), add(1100, B), remove, script(1500, A, "b"))).toEqual([
      "violated",
      "harm late-holder",
    ]);
  });

  test("a lock that releases by shortening its expiry has complete holds", () => {
    const run = (atMs: number, client: string): string =>
      take(atMs, client, client) + sent(atMs + 50, client, `SET lock secret-${client} XX PX 100`);
    const result = audit([QUIET_START, run(0, A), run(300, B), run(600, A), sent(2000, C, "ping")]);
    expect(summary(result)).toEqual(["matched", "bug overwrite"]);
    expect(result.locks).toMatchObject([{ holdCount: 3, medianHoldMs: 50, ttlMs: 1000 }]);
  });
});
