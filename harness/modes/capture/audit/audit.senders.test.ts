/** Locks whose commands do not come from where the acquire came from, or that present their owner value in a read. */
import { describe, expect, test } from "vitest";
import {
  A,
  A2,
  audit,
  auditAll,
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
  summary,
  take,
} from "../capture.fixture.ts";
import { withLimits } from "../capture-report.ts";

const obtain = (atMs: number, client: string, id: string): string =>
  sent(
    atMs,
    client,
    `EVALSHA a 1 lock 1000 secret:${id}`,
    "exists lock",
    `hincrby lock secret:${id} 1`,
    "pexpire lock 1000",
  );
const refused = (atMs: number, client: string, id: string): string =>
  sent(atMs, client, `EVALSHA a 1 lock 1000 secret:${id}`, "exists lock", `hexists lock secret:${id}`);
const isHeld = (atMs: number, client: string, id: string): string =>
  sent(atMs, client, `HEXISTS lock secret:${id}`);
const unlock = (atMs: number, client: string, id: string): string =>
  isHeld(atMs, client, id) +
  sent(atMs + 1, client, `EVALSHA d 1 lock secret:${id}`, `hexists lock secret:${id}`, "del lock");

describe("a forced unlock", () => {
  const forced = (client: string): string =>
    hold(-100, C, "c0") + take(0, A, "a1") + del(200, client) + hold(300, B, "b1");

  test.each([
    ["another host", B, ["violated", "harm forced-unlock"]],
    ["another connection", A2, ["violated", "harm forced-unlock", "bug unchecked-delete"]],
    ["the holder's connection", A, ["inconclusive", "undecided forced-unlock", "bug unchecked-delete"]],
  ])("from %s shows when the holder releases", (_name, client, expected) => {
    expect(judged(forced(client), refusedRelease(500, A, "a1"))).toEqual(expected);
    expect(judged(forced(client))[0]).toBe("matched");
  });

  test("in a script, as in Redisson, shows when the holder asks whether it holds the lock", () => {
    const start = obtain(0, A, "a1") + sent(200, B, "EVALSHA f 1 lock 0", "del lock") + obtain(300, B, "b1");
    expect(judged(start, unlock(400, B, "b1"), isHeld(500, A, "a1"))).toEqual([
      "violated",
      "harm forced-unlock",
    ]);
    expect(judged(start, refused(350, A, "a1"), isHeld(351, A, "a1"), unlock(400, B, "b1"))[0]).toBe(
      "matched",
    );
  });

  test("is not a plain release that a renewal follows", () => {
    const renewal = (atMs: number, ...calls: string[]): string =>
      sent(atMs, A, "EVALSHA e 1 lock secret-a1 1000", "get lock", ...calls);
    const holder = take(0, A, "a1") + renewal(100, "pexpire lock 1000") + del(200, A2);
    expect(judged(holder, take(201, B, "b1"), renewal(202), del(300, B))).toEqual([
      "matched",
      "bug unchecked-delete",
    ]);
  });

  test("is not a holder's own delete before its release, if no rival came between", () => {
    const start = hold(-100, C, "c0") + take(0, A, "a1") + del(200, A2);
    expect(judged(start, refusedRelease(201, A, "a1"))).toEqual(["matched", "bug unchecked-delete"]);
  });

  test("is not a script that compares an id which the capture has not shown", () => {
    const start = hold(-100, C, "c0") + take(0, A, "a1") + release(10, B, "unseen") + hold(300, B, "b1");
    expect(judged(start, refusedRelease(500, A, "a1"))).toEqual(["matched"]);
  });

  test("on a minority of a Redlock's servers is no harm", () => {
    const [hit, spared] = [
      forced(B) + refusedRelease(500, A, "a1"),
      hold(-100, C, "c0") + take(0, A, "a1") + release(500, A, "a1"),
    ];
    const outcomeOf = (...files: string[]) => auditAll(files.map((text) => QUIET_START + text))[0]?.outcome;
    expect([outcomeOf(hit, hit, spared), outcomeOf(hit, spared, spared)]).toEqual([
      "violated",
      "inconclusive",
    ]);
  });
});

describe("a read that presents an owner value", () => {
  const overlap = obtain(0, A, "a1") + obtain(1100, B, "b1") + isHeld(1150, A, "a2") + unlock(1200, B, "b1");

  test("is that holder's, and not that of another thread on its host", () => {
    expect(judged(overlap)).toEqual(["matched", "warning unreleased"]);
    expect(audit([QUIET_START, overlap, isHeld(1500, A2, "a1")]).findings).toMatchObject([
      { code: "late-holder", lateMs: 500 },
    ]);
  });

  test("belongs to the thread's next attempt once it has asked again", () => {
    const again = refused(1120, A, "a1") + isHeld(1150, A, "a1");
    expect(judged(obtain(0, A, "a1"), obtain(1100, B, "b1"), again, unlock(1200, B, "b1"))[0]).toBe(
      "matched",
    );
  });

  test("may be a script that holders run before they release", () => {
    const ask = (atMs: number, client: string, id: string): string =>
      sent(atMs, client, `EVALSHA a5c 1 lock secret-${id}`, "get lock");
    const rival = take(1100, B, "b1") + ask(1199, B, "b1") + release(1200, B, "b1");
    expect(judged(take(0, A, "a1"), rival, ask(1500, A, "a1"))).toEqual(["violated", "harm late-holder"]);
  });
});

describe("a lock that one host takes and another deletes, as in celery-once", () => {
  const task = (atMs: number): string => take(atMs, C, `c${atMs}`) + del(atMs + 100, A);
  const named = (...parts: string[]) => audit(parts, { lockKeys: ["lock"] });
  const start = task(-600) + task(-300);

  test("is judged with --lock-key, also within the first TTL of the capture", () => {
    expect(named(start)).toMatchObject({
      outcome: "matched",
      locks: [{ holdCount: 2, refusedCount: 0, ttlMs: 1000 }],
    });
  });

  test("has a late holder if one delete too many follows an expiry", () => {
    const expired = start + take(0, C, "slow") + task(1100);
    expect(summary(named(expired, del(1500, B)))).toEqual([
      "violated",
      "harm late-holder",
      "bug unchecked-delete",
    ]);
    expect(named(expired).outcome).toBe("matched");
    expect(
      named(QUIET_START, start, del(-100, B), take(0, C, "slow"), task(1100), del(1500, B)).outcome,
    ).toBe("inconclusive");
  });

  test("may have none if a task crashed, and a later one sent its delete twice", () => {
    const crashed = start + take(0, C, "crashed") + task(1100);
    expect(summary(named(crashed, del(1201, A))).slice(0, 2)).toEqual([
      "inconclusive",
      "undecided possible-late-holder",
    ]);
  });

  test("is named in the verdict line without that option, however many files there are", () => {
    expect(audit([QUIET_START, start]).reason).toMatch(/^[^.]*not judged: lock\./);
    const audits = auditAll([QUIET_START + start + hold(0, A, "a1", "mutex"), hold(0, B, "b1", "other")]);
    const reports = audits.map((one) => ({ ...one, startedAt: null, moreServers: null, next: null }));
    expect(withLimits({ exitCode: 0, reason: "2 checks passed." }, reports).reason).toContain(
      "Not judged: lock.",
    );
  });
});

describe("files that lock one key under other owner values, as Redisson's Redlock does", () => {
  const outcomes = (...files: string[]) =>
    auditAll(files.map((text, index) => QUIET_START + text.replaceAll("secret", `server${index}`))).map(
      summary,
    );
  const frozen = take(1499, A, "a1") + release(1501, A, "a1");
  const start = hold(-2000, C, "c0");

  test("say that they were not joined, and accuse a holder only if all of them show it", () => {
    const apart = "warning capture-not-joined";
    expect(outcomes(start + LATE, start + LATE, start + frozen)).toEqual([
      ["inconclusive", "undecided possible-late-holder", apart],
      ["inconclusive", "undecided possible-late-holder", apart],
      ["matched", apart],
    ]);
    expect(outcomes(LATE, LATE, LATE)[0]).toEqual(["violated", "harm late-holder", apart]);
  });

  test("are unrelated if they have other clients or cover other times", () => {
    for (const other of [LATE.replaceAll("10.0.0.", "10.0.9."), hold(5000, A, "a1")])
      expect(outcomes(LATE, other)[0]).toEqual(["violated", "harm late-holder"]);
  });
});

test.each([
  ["a new token begins a new hold", "77aa01bc9d3e4f5a6b7c", 2],
  ["the same token with a new deadline is a renewal", "0f3c9a7be1d2a4c5b6e7:1800000002", 1],
])("a holder's write of %s", (_name, next, holdCount) => {
  const old = "0f3c9a7be1d2a4c5b6e7:1800000001";
  const write = sent(100, A, `EVALSHA p 1 lock ${next} ${old}`, "get lock", `set lock ${next} PX 1000`);
  const end = sent(200, A, `EVALSHA d 1 lock ${next}`, "get lock", "del lock");
  expect(audit([QUIET_START, sent(0, A, `SET lock ${old} NX PX 1000`), write, end])).toMatchObject({
    findings: [],
    locks: [{ holdCount }],
  });
});
