/** The audit on the commands of particular libraries, and on patterns that look like them. */
import { describe, expect, test } from "vitest";
import {
  A,
  A2,
  audit,
  B,
  C,
  del,
  hold,
  judged,
  QUIET_START,
  release,
  sent,
  take,
} from "../capture.fixture.ts";

const get = (atMs: number, client: string): string => sent(atMs, client, "GET lock");
const getThenDel = (atMs: number, client: string): string => get(atMs, client) + del(atMs + 1, client);

describe("a long constant value, as Django's cache.add stores it", () => {
  const add = (atMs: number, client: string): string =>
    sent(atMs, client, String.raw`SET lock \x80\x05\x95\x08\x8c\x04true\x94. NX EX 1`);

  test.each([
    ["two processes of one host", A2],
    ["two callers on one connection", A],
  ])("does not hide a late holder among %s", (_name, other) => {
    const earlier = add(-500, A) + del(-400, A);
    expect(judged(earlier, add(0, A), add(1100, other), del(1200, other), del(1500, A))).toContain(
      "harm late-holder",
    );
  });
});

test("a lock that a script takes and GET and UNLINK release, as in Spring Integration, is checked", () => {
  const obtain = (atMs: number, client: string): string =>
    sent(
      atMs,
      client,
      `EVALSHA a 1 lock secret-${client} 1000`,
      "GET lock",
      `SET lock secret-${client} PX 1000`,
    );
  const unlock = (atMs: number, client: string): string =>
    get(atMs, client) + sent(atMs + 1, client, "UNLINK lock");
  expect(judged(obtain(0, A), unlock(50, A))).toEqual(["matched", "bug get-then-del"]);
  expect(judged(obtain(0, A), obtain(1100, B), unlock(1200, B), get(1500, A))).toEqual([
    "violated",
    "harm late-holder",
    "bug get-then-del",
  ]);
});

describe("a GET after the end of a hold", () => {
  test("is no late release if callers read the key before each attempt, as in python-redis-lock", () => {
    const ask = (atMs: number, client: string, id: string): string =>
      get(atMs, client) + take(atMs + 1, client, id);
    const crash = ask(0, A, "a1") + ask(20, A2, "a2") + release(50, A, "a1") + take(51, A2, "a2");
    expect(judged(crash, take(1100, B, "b1"), ask(1200, A, "a3"), release(1300, B, "b1"))).toEqual([
      "matched",
      "warning unreleased",
    ]);
  });

  test("is a late release if holders ask whether they own the key before their script", () => {
    const owned = get(1200, B) + release(1201, B, "b1");
    expect(judged(take(0, A, "a1"), take(1100, B, "b1"), owned, get(1500, A))).toEqual([
      "violated",
      "harm late-holder",
    ]);
  });

  test("is no pass if both holders and refused callers send it", () => {
    const refused = take(100, C, "c1") + get(101, C);
    expect(
      judged(
        hold(-100, C, "c0"),
        take(0, A, "a1"),
        refused,
        take(1100, B, "b1"),
        getThenDel(1200, B),
        get(1500, A),
      ),
    ).toEqual(["inconclusive", "undecided possible-late-holder", "bug get-then-del"]);
  });
});

describe("the reads of a key", () => {
  test("do not make a cache of a lock whose waiters poll it", () => {
    const waiter = take(10, B, "b1") + get(11, B) + get(500, B) + get(900, B);
    expect(judged(take(0, A, "a1"), waiter, take(1100, B, "b1"), del(1500, A))).toContain(
      "harm unchecked-delete",
    );
  });

  test("do not hide the takeover of a GETSET lock beside a healthy lock", () => {
    const waiter = [500, 800, 1100]
      .map((atMs) => sent(atMs, B, "SETNX lock 1800000002") + get(atMs + 1, B))
      .join("");
    const takeover = sent(0, A, "SETNX lock 1800000001") + waiter + sent(1102, B, "GETSET lock 1800000002");
    const earlier = sent(-100, A, "SETNX lock 1800000000") + del(-50, A);
    expect(judged(hold(-900, C, "c1", "other"), earlier, takeover, del(1500, A))[0]).not.toBe("matched");
  });

  test("include the miss before a cache's first fill", () => {
    const fill = (atMs: number, client: string): string =>
      get(atMs, client) + sent(atMs + 5, client, "SET lock secret-data NX EX 1");
    expect(judged(fill(0, A), fill(1100, B), del(1500, A))).toEqual(["inconclusive"]);
  });
});

describe("the rollback of an attempt that a script refused, as in node-redlock with two keys", () => {
  const script = (atMs: number, client: string, name: string, id: string, calls: string): string =>
    sent(atMs, client, `EVALSHA ${name} 2 x y secret-${id} 1000`, ...calls.split("; "));
  const acquire = (atMs: number, client: string, id: string): string =>
    script(
      atMs,
      client,
      "a",
      id,
      `exists x; exists y; set x secret-${id} PX 1000; set y secret-${id} PX 1000`,
    );
  const remove = (atMs: number, client: string, id: string): string =>
    script(atMs, client, "d", id, "get x; del x; get y; del y");
  const missed = (atMs: number, client: string, id: string): string =>
    script(atMs, client, "d", id, "get x; get y");
  const contended =
    acquire(-300, C, "c0") +
    remove(-200, C, "c0") +
    acquire(-100, B, "b0") +
    script(-90, C, "a", "c1", "exists x") +
    missed(-89, C, "c1") +
    remove(-50, B, "b0");

  test("is no fault", () => {
    expect(judged(contended)).toEqual(["matched"]);
  });

  test("shows that a short hold may have had no majority", () => {
    const minority = acquire(1100, B, "b1") + remove(1101, B, "b1");
    expect(judged(contended, acquire(0, A, "a1"), minority, missed(1500, A, "a1"))[0]).toBe("inconclusive");
  });
});

describe("a pass says that it may have missed a late holder", () => {
  const renewal = (atMs: number, client: string, id: string, ...calls: string[]): string =>
    sent(atMs, client, `EVALSHA e 1 lock secret-${id} 1000`, "get lock", ...calls);

  test.each([
    ["that never releases", [QUIET_START, take(0, A, "a1"), hold(1100, B, "b1")]],
    [
      "that began before the capture, and fails to renew",
      [
        take(0, B, "b1"),
        renewal(50, A, "a1"),
        renewal(90, B, "b1", "pexpire lock 1000"),
        release(99, B, "b1"),
      ],
    ],
    [
      "that began before the capture, and sends a plain DEL",
      [QUIET_START, take(0, B, "b1"), del(50, B), take(100, B, "b2"), del(120, A)],
    ],
  ])("%s", (_name, parts) => {
    expect(audit(parts)).toMatchObject({
      outcome: "matched",
      reason: expect.stringContaining("late holder"),
    });
  });

  test("but not if it has judged every hold", () => {
    expect(audit([QUIET_START, hold(0, A, "a1")]).reason).toBe(
      "The capture never shows two holders of lock.",
    );
  });
});
