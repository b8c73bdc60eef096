import { fc, test as property } from "@fast-check/vitest";
import { describe, expect, test } from "vitest";
import { EventQueue } from "./event-queue.ts";

/** Schedules an event at each time, runs them all, and returns their order. */
function orderOf(times: readonly number[]): readonly number[] {
  const queue = new EventQueue();
  const order: number[] = [];
  for (const [index, atMs] of times.entries()) queue.at(atMs, () => order.push(index));
  for (let left = times.length; left > 0; left -= 1) queue.step();
  return order;
}

describe("EventQueue", () => {
  property.prop([fc.array(fc.nat(20), { maxLength: 400 })])(
    "events run in time order, and simultaneous ones in scheduling order",
    (times) => {
      const expected = times
        .map((atMs, index) => ({ atMs, index }))
        .toSorted((left, right) => left.atMs - right.atMs || left.index - right.index)
        .map(({ index }) => index);

      expect(orderOf(times)).toEqual(expected);
    },
  );

  test("the clock shows the time of the current event", () => {
    const queue = new EventQueue();
    const shown: number[] = [];
    queue.at(7, () => shown.push(queue.nowMs));
    queue.at(3, () => {
      shown.push(queue.nowMs);
      queue.at(5, () => shown.push(queue.nowMs));
    });
    for (let steps = 0; steps < 3; steps += 1) queue.step();

    expect(shown).toEqual([3, 5, 7]);
    expect(queue.nextAtMs).toBe(Infinity);
  });

  test("an event scheduled in the past runs after all events that are due now", () => {
    const queue = new EventQueue();
    const order: string[] = [];
    queue.at(5, () => {
      queue.at(1, () => order.push(`late at ${queue.nowMs}`));
    });
    queue.at(5, () => order.push("due"));
    for (let steps = 0; steps < 3; steps += 1) queue.step();

    expect(order).toEqual(["due", "late at 5"]);
  });

  property.prop([
    fc.array(fc.record({ atMs: fc.nat(300), matches: fc.boolean() }), { maxLength: 60 }),
    fc.nat(300),
  ])(
    "events moved earlier keep their order and run after those already due then; no other event moves",
    (planned, toMs) => {
      const queue = new EventQueue();
      const order: number[] = [];
      const acts = planned.map((_, index) => () => void order.push(index));
      for (const [index, { atMs }] of planned.entries()) queue.at(atMs, acts[index] ?? (() => undefined));
      queue.expedite(
        toMs,
        (event) => planned[acts.findIndex((callback) => callback === event)]?.matches === true,
      );
      while (queue.nextAtMs < Infinity) queue.step();

      const expected = planned
        .map(({ atMs, matches }, index) => ({ atMs, isHastened: matches && atMs > toMs, index }))
        .toSorted((left, right) => {
          const dueMs = ({ atMs, isHastened }: typeof left): number => (isHastened ? toMs : atMs);
          const isLast = Number(left.isHastened) - Number(right.isHastened);
          return dueMs(left) - dueMs(right) || isLast || left.atMs - right.atMs || left.index - right.index;
        })
        .map(({ index }) => index);
      expect(order).toEqual(expected);
    },
  );

  test("a runaway simulation stops at the step limit", () => {
    const queue = new EventQueue();
    const plan = (): void => {
      for (let count = 0; count < 2 ** 15; count += 1) queue.at(count % 2 === 0 ? 1 : 5_000, plan);
    };
    plan();
    expect(() => queue.at(1, plan)).toThrow("pending events");
  });

  test("the clock can advance without events, but not past a pending event", () => {
    const queue = new EventQueue();
    queue.passTo(4);
    queue.at(6, () => undefined);

    expect(queue.nowMs).toBe(4);
    expect(() => queue.passTo(7)).toThrow("would be skipped");
    queue.step();
    expect(() => queue.step()).toThrow("empty");
  });
});
