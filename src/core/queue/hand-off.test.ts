import { describe, expect, test } from "vitest";
import { Callers, TTL_MS } from "../callers.fixture.ts";
import { acquireQueued, type QueuedGrant } from "./queueing.ts";
import { rulesOf } from "../rules.fixture.ts";
import { BROKEN, CUT, type Fate, PROMPT, type Sent } from "../virtual-world.fixture.ts";
import { Waiters } from "./waiters.ts";

const RELEASED_AT_MS = 104;

/** Caller 1 lets go 100 ms after its grant, and caller 2 waits for it; `fateOf` decides every later message. */
function handingOver(fateOf: (sent: Sent) => Fate = () => PROMPT) {
  const callers = new Callers((sent) => (sent.atMs < RELEASED_AT_MS ? PROMPT : fateOf(sent)));
  const grants: QueuedGrant[] = [];
  callers.onGrant = (caller, grant) => {
    grants.push(grant);
    if (caller === 1) callers.world.at(RELEASED_AT_MS, () => callers.release(grant));
  };
  callers.acquire(1);
  callers.acquire(2, { waitMs: 5000, atMs: 10 });
  const liveOn = (index: number): readonly boolean[] =>
    callers.world.nodes.map((_keys, nodeIndex) =>
      callers.world.isLive(nodeIndex, "orders", grants[index]?.lease.value ?? "none"),
    );
  return { callers, grants, liveOn };
}

describe("releaseQueued", () => {
  test("the next waiter swaps the value in one round, without a delete", () => {
    const { callers, grants, liveOn } = handingOver();
    callers.world.runUntil(500);
    expect(callers.outcomes.get(2)?.atMs).toBe(RELEASED_AT_MS + 4);
    expect(callers.world.sent.map(({ command }) => command.kind)).not.toContain("delete");
    expect(callers.releases.map(({ kind }) => kind)).toEqual(["released"]);
    expect(grants[1]?.lease.value).not.toBe(grants[0]?.lease.value);
    expect(grants[1]?.lease.deadlineMs).toBe(RELEASED_AT_MS + 988);
    expect(liveOn(1)).toEqual([true, true, true, true, true]);
  });

  test("the old lease ends before the first swap is sent (S64)", () => {
    const { callers, grants } = handingOver();
    const wasOver: boolean[] = [];
    callers.world.onSend = ({ atMs }) => {
      if (atMs >= RELEASED_AT_MS) wasOver.push(grants[0]?.lease.isOver(atMs) ?? false);
    };
    callers.world.runUntil(500);
    expect(wasOver).toEqual([true, true, true, true, true]);
  });

  test("a waiter that aborts as the hold ends inherits nothing, and the value is deleted", () => {
    const { callers, grants, liveOn } = handingOver();
    callers.world.at(50, () => {
      grants[0]!.lease.onChange = callers.aborts.get(2);
    });
    callers.world.runUntil(200);
    expect(callers.releases.map(({ kind }) => kind)).toEqual(["released"]);
    expect(liveOn(0)).toEqual([false, false, false, false, false]);
  });

  test("a waiter that aborts during the swap blocks no caller, and both values are rolled back", () => {
    const { callers } = handingOver();
    callers.world.at(RELEASED_AT_MS + 1, () => callers.aborts.get(2)?.());
    callers.world.runUntil(RELEASED_AT_MS + 8);
    expect(callers.releases.map(({ kind }) => kind)).toEqual(["released"]);
    expect(callers.world.nodes.map((keys) => keys.size)).toEqual([0, 0, 0, 0, 0]);
  });

  test("a swap without a quorum rolls back both values, and the waiter retries", () => {
    const { callers, liveOn } = handingOver(({ nodeIndex, atMs }) =>
      nodeIndex > 0 && atMs < RELEASED_AT_MS + 40 ? CUT : PROMPT,
    );
    callers.world.runUntil(RELEASED_AT_MS + 56);
    expect(callers.releases.map(({ kind }) => kind)).toEqual(["unconfirmed"]);
    expect(liveOn(0)).toEqual([false, false, false, false, false]);
    callers.world.runUntil(RELEASED_AT_MS + 300);
    expect(callers.outcomeOf(2)).toBe("granted");
  });

  test("deletes the old value on nodes that the swap did not reach", () => {
    const { callers, liveOn } = handingOver(({ nodeIndex, command }) =>
      nodeIndex === 4 && command.kind === "acquire" ? CUT : PROMPT,
    );
    callers.world.runUntil(RELEASED_AT_MS + 100);
    expect(callers.outcomeOf(2)).toBe("granted");
    expect(liveOn(0)).toEqual([false, false, false, false, false]);
    expect(liveOn(1)).toEqual([true, true, true, true, false]);
  });

  test("rolls back an old value still in flight, even if every node has swapped", () => {
    const callers = new Callers(({ nodeIndex, atMs }) => (nodeIndex === 4 && atMs === 0 ? BROKEN : PROMPT));
    callers.releaseAfter(50);
    callers.acquire(1);
    callers.acquire(2, { waitMs: 5000, atMs: 10 });
    callers.world.runUntil(1000);
    const [acquire, ...others] = callers.world.sent.filter(({ nodeIndex }) => nodeIndex === 4);
    const ofTheSame = others.filter(({ command }) => command.value === acquire?.command.value);

    expect(callers.granted).toEqual([1, 2]);
    expect(ofTheSame.map(({ command }) => command.kind).slice(0, 3)).toEqual([
      "delete",
      "end-connection",
      "delete",
    ]);
  });

  test("leaves another owner's key on a node unchanged", () => {
    const { callers } = handingOver();
    callers.world.at(50, () => {
      callers.world.nodes[0]?.set("orders", { value: "other", expiresAtMs: 9000 });
    });
    callers.world.runUntil(500);
    expect(callers.outcomeOf(2)).toBe("granted");
    expect(callers.world.isLive(0, "orders", "other")).toBe(true);
  });

  test("an ended lock is not handed off", () => {
    const callers = new Callers();
    callers.onGrant = (caller, grant) => {
      if (caller === 1) callers.world.at(TTL_MS - 12, () => callers.release(grant));
    };
    callers.acquire(1);
    callers.acquire(2, { waitMs: 5000 });
    callers.world.runUntil(TTL_MS + 200);
    expect(callers.releases.map(({ kind }) => kind)).toEqual(["expired"]);
    expect(callers.outcomeOf(2)).toBe("granted");
  });

  test("releases the resource after eight hand-offs in a row, so another process gets a turn", () => {
    const callers = new Callers();
    callers.releaseAfter(10);
    for (let caller = 1; caller <= 40; caller++) callers.acquire(caller, { waitMs: 5000 });
    const rules = rulesOf({ backoff: { baseMs: 5, capMs: 5 } });
    let grantedAfter: number | undefined;
    callers.world.at(20, () => {
      const request = { resource: "orders", ttlMs: TTL_MS, waitMs: 5000 };
      callers.world.start(2, acquireQueued(request, rules, new Waiters()), ({ kind }) => {
        if (kind === "granted") grantedAfter = callers.granted.length;
      });
    });
    callers.world.runUntil(4000);
    expect(grantedAfter).toBe(9);
    expect(callers.waiters.size).toBeLessThan(40);
  });

  test("after many hand-offs the resource stays free long enough for slow pollers", () => {
    const callers = new Callers(undefined, { backoff: { baseMs: 20, capMs: 200 } });
    callers.releaseAfter(90);
    for (let caller = 1; caller <= 10; caller++) callers.acquire(caller, { waitMs: 5000 });
    callers.world.runUntil(5000);
    const atMs = [...callers.outcomes.values()].map((outcome) => outcome.atMs);
    expect(atMs).toHaveLength(10);
    // The random fraction is one half, of a quarter of nine holds of about 90 ms each.
    expect(atMs[9]! - atMs[8]! - 90).toBeGreaterThan(100);
  });

  test("swaps cost one round for each grant", () => {
    const callers = new Callers();
    callers.releaseAfter(5);
    for (let caller = 1; caller <= 32; caller++) callers.acquire(caller, { waitMs: 5000 });
    callers.world.runUntil(2000);
    expect(callers.granted).toHaveLength(32);
    expect(callers.world.sent.length / 32).toBeLessThan(6);
  });
});
