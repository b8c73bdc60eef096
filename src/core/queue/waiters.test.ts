import { fc, test as property } from "@fast-check/vitest";
import { describe, expect, test } from "vitest";
import { Lease } from "../lease.ts";
import { type Ticket, Waiters } from "./waiters.ts";

const entered = (waiters: Waiters, ...resources: readonly string[]): Ticket => {
  const ticket = waiters.enter(resources);
  if (ticket === undefined) throw new Error("there is no place");
  return ticket;
};

describe("Waiters", () => {
  test("the first waiter runs at once, and the next when it leaves", () => {
    const waiters = new Waiters();
    const [first, second, third] = [1, 2, 3].map(() => entered(waiters, "orders"));
    expect(waiters.blockerOf(first!)).toBeUndefined();
    expect(waiters.blockerOf(third!)).toBe(first);
    expect(waiters.leave(first!)).toEqual([second]);
    expect(waiters.leave(second!)).toEqual([third]);
  });

  test("a waiter that leaves mid-queue blocks no other, and its successor checks again", () => {
    const waiters = new Waiters();
    const [first, second, third] = [1, 2, 3].map(() => entered(waiters, "orders"));
    expect(waiters.leave(second!)).toEqual([third]);
    expect(waiters.blockerOf(third!)).toBe(first);
    expect(waiters.leave(second!)).toEqual([]);
    expect(waiters.leave(first!)).toEqual([third]);
  });

  test("queues of other resources do not block", () => {
    const waiters = new Waiters();
    entered(waiters, "orders");
    expect(waiters.blockerOf(entered(waiters, "invoices"))).toBeUndefined();
  });

  test("a waiter for several resources runs when it heads all their queues", () => {
    const waiters = new Waiters();
    const a = entered(waiters, "a");
    const b = entered(waiters, "b");
    const both = entered(waiters, "a", "b");
    const behind = entered(waiters, "b");
    expect(waiters.leave(b)).toEqual([both]);
    expect(waiters.blockerOf(behind)).toBe(both);
    waiters.leave(a);
    expect(waiters.blockerOf(both)).toBeUndefined();
    expect(waiters.leave(both)).toEqual([behind]);
  });

  test("leaving wakes the next waiter, and the first that no other queue blocks", () => {
    const waiters = new Waiters();
    const [first, holder] = [entered(waiters, "a"), entered(waiters, "b")];
    const lease = new Lease({ resource: "b", others: undefined, value: "v1", deadlineMs: 100 });
    holder.lease = lease;
    const kept = Array.from({ length: 5 }, () => entered(waiters, "a", "b"));
    const free = entered(waiters, "a");
    entered(waiters, "a");
    expect(waiters.leave(first)).toEqual([kept[0], free]);
    for (const ticket of [...kept, free]) waiters.overtakeBlocked(ticket, 10);
    expect(waiters.blockerOf(free)).toBe(kept[0]);
    expect(waiters.leave(kept[0]!)).toEqual([kept[1]]);
    expect(kept[0]?.blockage).toBeUndefined();
    waiters.overtakeBlocked(free, 510);
    expect(waiters.blockerOf(free)).toBeUndefined();
  });

  test("releasing several resources checks only the next waiters, without scanning the queues", () => {
    const waiters = new Waiters();
    const [holder, next, last] = [1, 2, 3].map(() => entered(waiters, "a", "b")) as [Ticket, Ticket, Ticket];
    holder.lease = new Lease({ resource: "a", others: ["b"], value: "v1", deadlineMs: 100 });
    const { places } = last;
    let checkCount = 0;
    Object.defineProperty(last, "places", { get: () => ((checkCount += 1), places) });
    expect(waiters.leave(holder)).toEqual([next]);
    expect(checkCount).toBe(0);
  });

  test("a holder is found by its lock until it leaves the queue", () => {
    const waiters = new Waiters();
    const ticket = entered(waiters, "orders");
    const lease = new Lease({ resource: "orders", others: undefined, value: "v1", deadlineMs: 100 });
    expect(waiters.holderOf(lease)).toBeUndefined();
    ticket.lease = lease;
    expect(waiters.holderOf(lease)).toBe(ticket);
    waiters.leave(ticket);
    expect(waiters.holderOf(lease)).toBeUndefined();
  });

  test("no waiter gets a turn after close", () => {
    const waiters = new Waiters();
    const first = entered(waiters, "orders");
    entered(waiters, "orders");
    waiters.close();
    expect(waiters.leave(first)).toEqual([]);
  });

  test("queues are bounded", () => {
    const waiters = new Waiters();
    for (let count = 0; count < 100_000; count++) entered(waiters, "orders");
    expect(waiters.enter(["orders"])).toBeUndefined();
  });

  test("a sweep of a long queue removes expired holders and wakes their successors", () => {
    const waiters = new Waiters();
    const holders = Array.from({ length: 999 }, (_, index) => entered(waiters, `r${String(index)}`));
    for (const [index, ticket] of holders.entries()) {
      ticket.lease = new Lease({
        resource: `r${String(index)}`,
        value: "v",
        deadlineMs: index < 900 ? 100 : 1000,
      });
    }
    expect(waiters.wantsSweep(100)).toBe(false);
    const waiting = entered(waiters, "r0");
    expect(waiters.wantsSweep(100)).toBe(true);

    expect(waiters.sweep(100)).toEqual([waiting]);
    expect(waiters.size).toBe(100);
    expect(waiters.blockerOf(waiting)).toBeUndefined();
    expect(waiters.wantsSweep(100)).toBe(false);
  });

  test("removes expired holders even if the last sweep left the queue nearly full", () => {
    const waiters = new Waiters();
    const hold = (from: number, to: number): void => {
      for (let index = from; index < to; index++) {
        const resource = `r${String(index)}`;
        entered(waiters, resource).lease = new Lease({ resource, value: "v", deadlineMs: 5000 });
      }
    };
    hold(0, 60_000);
    waiters.sweep(100);
    hold(60_000, 100_000);
    expect(waiters.enter(["one more"])).toBeUndefined();
    expect(waiters.wantsSweep(5000)).toBe(true);
    waiters.sweep(5000);
    expect(waiters.enter(["one more"])).toBeDefined();
  });

  const RESOURCES = fc.uniqueArray(fc.constantFrom("a", "b", "c"), { minLength: 1 });

  property.prop([fc.array(fc.oneof(RESOURCES, fc.nat({ max: 9 })), { maxLength: 60 })])(
    "a woken waiter gets its turn once all earlier waiters for its resources have left",
    (steps) => {
      const waiters = new Waiters();
      const standing: Ticket[] = [];
      const waitForHead = new Set<Ticket>();
      const check = (ticket: Ticket): void => {
        if (waiters.blockerOf(ticket) === undefined) waitForHead.add(ticket);
      };
      const leave = (ticket: Ticket): void => {
        standing.splice(standing.indexOf(ticket), 1);
        for (const next of waiters.leave(ticket)) check(next);
      };
      for (const step of steps) {
        if (typeof step === "number") {
          const ticket = standing[step];
          if (ticket !== undefined) leave(ticket);
        } else {
          const ticket = entered(waiters, ...step);
          standing.push(ticket);
          check(ticket);
        }
        for (const [index, ticket] of standing.entries()) {
          const earlier = standing.slice(0, index);
          const isBlocked = earlier.some(({ resources }) =>
            resources.some((one) => ticket.resources.includes(one)),
          );
          expect(waitForHead.has(ticket)).toBe(!isBlocked);
        }
      }
      while (standing[0] !== undefined) leave(standing[0]);
      expect(waiters.size).toBe(0);
    },
  );
});
