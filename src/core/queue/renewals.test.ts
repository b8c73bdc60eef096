import { expect, test } from "vitest";
import type { Procedure } from "../../ports/effect.ts";
import { Callers } from "../callers.fixture.ts";
import { sleepUntil } from "../effects.ts";
import { Lease } from "../lease.ts";
import { BEHIND_CAUSE } from "./renewals.ts";
import { SLOT_COUNT } from "./slots.ts";

/** A process whose renewals all last until one time. */
class Renewing extends Callers {
  readonly startsMs: number[] = [];

  /** @returns a function for each renewal that stops it. */
  renew(
    count: number,
    { untilMs = 0, deadlineMs = 10_000, ttlMs = 10_000, lateMs = 0 },
  ): readonly (() => void)[] {
    const lease = new Lease({ resource: "held", value: "own", deadlineMs });
    return Array.from({ length: count }, () =>
      this.world.start(
        1,
        this.waiters.renewals.inTurn({ lease, ttlMs, lateMs }, this.#renewal(untilMs)),
        () => undefined,
      ),
    );
  }

  *#renewal(untilMs: number): Procedure<void> {
    this.startsMs.push(this.world.nowMs);
    yield sleepUntil(untilMs);
  }
}

function behindUntil(untilMs: number): Renewing {
  const process = new Renewing();
  process.renew(SLOT_COUNT + 1, { untilMs });
  return process;
}

test("2,000 renewals that hang delay neither each other nor an acquire", () => {
  const process = new Renewing();
  process.renew(SLOT_COUNT, { untilMs: 5000 });
  process.acquire(1);
  process.world.runUntil(4);
  expect(process.startsMs).toHaveLength(SLOT_COUNT);
  expect(process.outcomeOf(1)).toBe("granted");
});

test.each([
  { count: 1000, ttlMs: 1000, lateMs: 222, waitedMs: 0 },
  { count: 100, ttlMs: 1000, lateMs: 500, waitedMs: 0 },
  { count: 101, ttlMs: 1000, lateMs: 223, waitedMs: 333 },
  { count: 101, ttlMs: 30_000, lateMs: 9000, waitedMs: 1000 },
])(
  "$count renewals of $ttlMs ms that are $lateMs ms late delay an acquire by $waitedMs ms",
  ({ count, waitedMs, ...timing }) => {
    const process = new Renewing();
    process.renew(count, timing);
    process.acquire(1);
    process.world.runUntil(2000);
    expect(process.outcomeOf(1)).toBe("granted");
    expect(process.outcomes.get(1)?.atMs).toBeGreaterThan(waitedMs);
    expect(process.outcomes.get(1)?.atMs).toBeLessThan(waitedMs === 0 ? 5 : waitedMs + 205);
  },
);

test("a further renewal waits for room, but not until its lock is about to expire", () => {
  const process = behindUntil(2000);
  process.renew(1, { deadlineMs: 400 });
  process.world.runUntil(3000);
  expect(process.startsMs.slice(SLOT_COUNT)).toEqual([300, 2000]);
  expect(process.waiters.renewals.wereBehind).toBe(false);
});

test("a renewal that is stopped gives up its place, whether it runs, waits or has just been woken", () => {
  const process = new Renewing();
  const [running] = process.renew(SLOT_COUNT, { untilMs: 5000 });
  const [woken, waiting] = process.renew(4, { untilMs: 5000 });
  for (const stop of [waiting, running, woken]) stop?.();
  process.world.runUntil(1);
  expect(process.startsMs).toHaveLength(SLOT_COUNT + 1);
  expect(process.waiters.renewals.wereBehind).toBe(true);
});

test("an acquire without waitMs outlasts a short backlog, as after a blocked event loop", () => {
  const process = behindUntil(600);
  process.acquire(1);
  process.world.runUntil(599);
  expect(process.world.sent).toEqual([]);
  process.world.runUntil(800);
  expect(process.outcomeOf(1)).toBe("granted");
});

test("a short backlog does not refuse a second caller for the same name as unavailable", () => {
  const process = behindUntil(600);
  process.acquire(1);
  process.acquire(2);
  process.world.runUntil(800);
  expect([process.outcomeOf(1), process.outcomeOf(2)]).toEqual(["granted", "contended"]);
});

test("while renewals stay behind, an acquire is refused at its limit, and so is a caller behind it", () => {
  const process = behindUntil(5000);
  process.acquire(1);
  process.acquire(2, { resource: "other", waitMs: 3000 });
  process.acquire(3, { resource: "other", waitMs: 2500 });
  process.world.runUntil(4000);
  const refusal = { code: "unavailable", cause: BEHIND_CAUSE };
  expect(process.outcomes.get(1)).toMatchObject({ atMs: 2000, ...refusal });
  expect(process.outcomes.get(2)).toMatchObject({ atMs: 3000, ...refusal });
  expect(process.outcomes.get(3)).toMatchObject({ atMs: 2500, ...refusal });
  expect(process.world.sent).toEqual([]);
  expect(process.waiters.size).toBe(0);
});

test("a waiter makes no retry while renewals are behind, and gets its lock afterwards", () => {
  const process = new Renewing();
  for (const keys of process.world.nodes) keys.set("orders", { value: "other", expiresAtMs: 100 });
  process.acquire(1, { waitMs: 5000 });
  process.world.runUntil(5);
  process.renew(SLOT_COUNT + 1, { untilMs: 2000 });
  process.world.runUntil(1999);
  expect(process.acquiresSent()).toBe(1);
  process.world.runUntil(2200);
  expect(process.outcomeOf(1)).toBe("granted");
});

test("a hand-off adds no lock, and goes ahead while renewals are behind", () => {
  const process = new Renewing();
  process.releaseAfter(100);
  process.acquire(1);
  process.acquire(2, { waitMs: 500 });
  process.world.runUntil(10);
  process.renew(SLOT_COUNT + 1, { untilMs: 2000 });
  process.world.runUntil(110);
  expect(process.granted).toEqual([1, 2]);
});
