import { fc, test as property } from "@fast-check/vitest";
import { describe, expect, test } from "vitest";
import { Callers, TTL_MS } from "../callers.fixture.ts";
import { acquireQueued, type QueuedGrant, type QueuedOutcome } from "./queueing.ts";
import { rulesOf } from "../rules.fixture.ts";
import { CUT, PROMPT } from "../virtual-world.fixture.ts";
import { Waiters } from "./waiters.ts";

describe("acquireQueued", () => {
  test("callers of one process are granted in the order in which they called", () => {
    const callers = new Callers();
    callers.releaseAfter(10);
    for (let caller = 1; caller <= 20; caller++) callers.acquire(caller, { waitMs: 5000 });
    callers.world.runUntil(3000);
    expect(callers.granted).toEqual(Array.from({ length: 20 }, (_, index) => index + 1));
    expect(callers.waiters.size).toBe(0);
  });

  test("only the head of the queue contacts the nodes, so every attempt succeeds", () => {
    const callers = new Callers();
    callers.releaseAfter(10);
    for (let caller = 1; caller <= 20; caller++) callers.acquire(caller, { waitMs: 5000 });
    callers.world.runUntil(3000);
    expect(callers.acquiresSent()).toBe(20);
  });

  test("a caller without a wait fails locally while this process holds the lock", () => {
    const callers = new Callers();
    callers.acquire(1);
    callers.acquire(2, { atMs: 10 });
    callers.world.runUntil(10);
    expect(callers.outcomeOf(2)).toBe("contended");
    expect(callers.outcomes.get(2)?.round.votes).toEqual([]);
    expect(callers.acquiresSent()).toBe(1);
  });

  test("a caller without a wait shares the failure of the attempt in progress", () => {
    const callers = new Callers(({ nodeIndex }) => (nodeIndex < 3 ? CUT : PROMPT));
    for (let caller = 1; caller <= 9; caller++) callers.acquire(caller, { atMs: caller });
    callers.world.runUntil(100);
    expect([1, 2, 9].map((caller) => callers.outcomeOf(caller))).toEqual([
      "unavailable",
      "unavailable",
      "unavailable",
    ]);
    expect(callers.outcomes.get(9)?.atMs).toBeLessThan(60);
    expect(callers.outcomes.get(9)?.round.votes).toHaveLength(5);
    expect(callers.acquiresSent()).toBe(1);
    expect(callers.waiters.size).toBe(0);
  });

  test("a caller without a wait is contended once the attempt before it has won", () => {
    const callers = new Callers();
    callers.acquire(1);
    callers.acquire(2);
    callers.world.runUntil(10);
    expect(callers.outcomes.get(2)).toMatchObject({ code: "contended", atMs: 4 });
  });

  test("a queued caller times out with the last failure of the queue's head", () => {
    const callers = new Callers(() => CUT);
    callers.acquire(1, { waitMs: 5000 });
    callers.acquire(2, { waitMs: 300 });
    callers.world.runUntil(400);
    expect(callers.outcomes.get(2)).toMatchObject({ code: "unavailable", atMs: 300 });
  });

  test("the wait limit counts from the call, including time in the queue", () => {
    const callers = new Callers();
    callers.world.nodes.forEach((keys) => keys.set("orders", { value: "other", expiresAtMs: 10_000 }));
    callers.acquire(1, { waitMs: 300 });
    callers.acquire(2, { waitMs: 500 });
    callers.world.runUntil(2000);
    expect(callers.outcomes.get(1)?.atMs).toBeLessThan(310);
    expect(callers.outcomes.get(2)?.atMs).toBeLessThan(510);
    expect(callers.outcomes.get(2)?.atMs).toBeGreaterThan(490);
  });

  test("waits for a holder that never releases until its deadline and no longer", () => {
    const callers = new Callers();
    callers.acquire(1);
    callers.acquire(2, { waitMs: 5000 });
    callers.world.runUntil(3000);
    // The keys live for 12 ms more than the lease does.
    expect(callers.outcomes.get(2)?.atMs).toBeLessThan(TTL_MS + 100);
  });

  test("a waiter that moves up behind a holder also watches its deadline", () => {
    const callers = new Callers();
    callers.acquire(1);
    callers.acquire(2, { waitMs: 500 });
    callers.acquire(3, { waitMs: 5000 });
    callers.world.runUntil(3000);
    expect(callers.outcomes.get(3)?.atMs).toBeLessThan(TTL_MS + 100);
  });

  test("a holder that extends its lock is waited for until the new deadline", () => {
    const callers = new Callers();
    callers.onGrant = (caller, { lease }) => {
      if (caller === 1) callers.world.at(500, () => lease.raise(1488, 500));
    };
    callers.acquire(1);
    callers.acquire(2, { waitMs: 1200 });
    callers.world.runUntil(3000);
    expect(callers.outcomes.get(2)).toMatchObject({ code: "contended", atMs: 1200 });
  });

  test("a lost lock blocks no waiter, even before its holder releases it", () => {
    const callers = new Callers();
    callers.onGrant = (caller, { lease }) => {
      if (caller === 1) callers.world.at(50, () => lease.end("lost"));
    };
    callers.acquire(1);
    callers.world.at(50, () => callers.world.nodes.forEach((keys) => keys.clear()));
    callers.acquire(2, { atMs: 60 });
    callers.world.runUntil(100);
    expect(callers.granted).toEqual([1, 2]);
  });

  test("a holder gets a free resource, even if others wait for both", () => {
    const callers = new Callers();
    callers.releaseAfter(900);
    callers.acquire(1, { resource: "a" });
    callers.acquire(2, { resource: "a", others: ["b"], waitMs: 5000, atMs: 10 });
    callers.acquire(3, { resource: "b", waitMs: 5000, atMs: 20 });
    callers.acquire(4, { resource: "b", waitMs: 5000, atMs: 30 });
    callers.acquire(5, { resource: "b", waitMs: 100, atMs: 600 });
    callers.world.runUntil(10_000);
    expect(callers.granted).toEqual([1, 3, 2, 4]);
    expect(callers.outcomes.get(3)?.atMs).toBeLessThan(530);
    expect(callers.outcomeOf(5)).toBe("contended");
    expect(callers.waiters.size).toBe(0);
  });

  test("a caller without a wait takes a resource that blocked waiters left idle for half a second", () => {
    const callers = new Callers();
    callers.acquire(1, { resource: "a" });
    callers.acquire(2, { resource: "a", others: ["b"], waitMs: 900, atMs: 10 });
    callers.acquire(3, { resource: "b", atMs: 400 });
    callers.acquire(4, { resource: "b", atMs: 600 });
    callers.world.runUntil(700);
    expect(callers.outcomeOf(3)).toBe("contended");
    expect(callers.granted).toEqual([1, 4]);
  });

  test("a bypassed resource is handed on, so the rest of its queue does not wait long", () => {
    const callers = new Callers();
    callers.onGrant = (caller, grant) => {
      callers.world.at(callers.world.nowMs + (caller === 1 ? 5000 : 5), () => callers.release(grant));
    };
    callers.acquire(1, { resource: "b", ttlMs: 9000 });
    callers.acquire(2, { resource: "a", others: ["b"], waitMs: 9000, atMs: 1 });
    for (let caller = 3; caller < 33; caller += 1)
      callers.acquire(caller, { resource: "a", waitMs: 2000, atMs: 2 });
    callers.world.runUntil(9000);
    expect(callers.granted).toHaveLength(32);
    expect(callers.outcomes.get(32)?.atMs).toBeLessThan(1500);
    expect(callers.outcomes.get(2)?.atMs).toBeLessThan(5100);
  });

  test("a waiter for several resources does not starve", () => {
    const callers = new Callers();
    const wants = new Map<number, string>();
    let count = 10;
    const ask = (resource: string, atMs: number): void => {
      count += 1;
      wants.set(count, resource);
      callers.acquire(count, { resource, ttlMs: 60_000, waitMs: 60_000, atMs });
    };
    callers.onGrant = (caller, grant) => {
      const { nowMs } = callers.world;
      if (caller === 1 || nowMs > 50_000) return;
      callers.world.at(nowMs + 700 + (caller % 7) * 100, () => {
        callers.release(grant);
        ask(wants.get(caller) ?? "", callers.world.nowMs + 1);
      });
    };
    for (const resource of ["a", "b", "a", "b", "a", "b"]) ask(resource, count * 50);
    callers.acquire(1, { resource: "a", others: ["b"], ttlMs: 60_000, waitMs: 40_000, atMs: 1000 });
    callers.world.runUntil(45_000);
    expect(callers.outcomeOf(1)).toBe("granted");
    expect(callers.outcomes.get(1)?.atMs).toBeLessThan(20_000);
  });

  test("another process does not share these queues", () => {
    const callers = new Callers();
    callers.acquire(1);
    let outcome: QueuedOutcome | undefined;
    const elsewhere = acquireQueued(
      { resource: "orders", ttlMs: TTL_MS, waitMs: 0 },
      rulesOf(),
      new Waiters(),
    );
    callers.world.at(5, () => {
      callers.world.start(2, elsewhere, (result) => {
        outcome = result;
      });
    });
    callers.world.runUntil(10);
    expect(callers.granted).toEqual([1]);
    expect(outcome).toMatchObject({ code: "contended", attemptCount: 1 });
  });

  property.prop([
    fc.array(
      fc.record({
        atMs: fc.nat({ max: 400 }),
        waitMs: fc.oneof(fc.constant(0), fc.nat({ max: 3000 })),
        holdMs: fc.nat({ max: 1200 }),
        resource: fc.constantFrom("orders", "invoices"),
      }),
      { minLength: 1, maxLength: 12 },
    ),
    fc.array(fc.constantFrom(PROMPT, PROMPT, PROMPT, CUT, { requestMs: 30, replyMs: 5 }), { minLength: 1 }),
  ])(
    "no two holders overlap, no waiter is overtaken, every call ends in time, and no queue entry is left",
    (calls, fates) => {
      const callers = new Callers((_sent, count) => fates[count % fates.length] ?? PROMPT);
      const plans = calls.toSorted((left, right) => left.atMs - right.atMs);
      const holding = new Map<string, QueuedGrant>();
      callers.onGrant = (caller, grant) => {
        const { resource, holdMs } = plans[caller]!;
        expect(holding.get(resource)?.lease.isOver(callers.world.nowMs) ?? true).toBe(true);
        holding.set(resource, grant);
        callers.world.at(callers.world.nowMs + holdMs, () => callers.release(grant));
      };
      for (const [caller, { waitMs, resource, atMs }] of plans.entries()) {
        callers.acquire(caller, { waitMs, resource, atMs });
      }
      callers.world.runUntil(60_000);

      for (const resource of ["orders", "invoices"]) {
        const granted = callers.granted.filter((caller) => plans[caller]!.resource === resource);
        expect(granted).toEqual(granted.toSorted((left, right) => left - right));
      }
      for (const [caller, { atMs, waitMs }] of plans.entries()) {
        expect(callers.outcomes.get(caller)!.atMs - atMs).toBeLessThanOrEqual(
          waitMs + 2 * rulesOf().nodeTimeoutMs + 1,
        );
      }
      expect(callers.waiters.size).toBe(0);
    },
  );

  const RESOURCES = ["a", "b", "c", "d"];
  property.prop([
    fc.array(
      fc.record({
        atMs: fc.nat({ max: 300 }),
        holdMs: fc.nat({ max: 100 }),
        wanted: fc.subarray(RESOURCES, { minLength: 1 }),
        isAtOnce: fc.boolean(),
      }),
      { minLength: 1, maxLength: 8 },
    ),
  ])("callers that lock resources in one order, singly or all at once, never deadlock", (plans) => {
    const callers = new Callers();
    const grants = new Map<number, QueuedGrant[]>();
    const ask = (caller: number, atMs: number): void => {
      const { wanted, isAtOnce } = plans[caller]!;
      const held = grants.get(caller) ?? [];
      const [resource = "", ...others] = wanted.slice(held.length);
      callers.acquire(caller, {
        atMs,
        resource,
        others: isAtOnce && others.length > 0 ? others : undefined,
        ttlMs: 1_000_000,
        waitMs: 900_000,
      });
    };
    let doneCount = 0;
    callers.onGrant = (caller, grant) => {
      const { wanted, isAtOnce, holdMs } = plans[caller]!;
      const held = [...(grants.get(caller) ?? []), grant];
      grants.set(caller, held);
      const { nowMs } = callers.world;
      if (!isAtOnce && held.length < wanted.length) {
        ask(caller, nowMs + holdMs);
        return;
      }
      doneCount += 1;
      callers.world.at(nowMs + holdMs, () => {
        for (const one of held) callers.release(one);
      });
    };
    for (const [caller, { atMs }] of plans.entries()) ask(caller, atMs);
    callers.world.runUntil(100_000);
    expect(doneCount).toBe(plans.length);
    expect(callers.waiters.size).toBe(0);
  });
});
