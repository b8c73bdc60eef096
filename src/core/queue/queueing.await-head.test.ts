import { expect, test, vi } from "vitest";
import { Callers } from "../callers.fixture.ts";

test("only the next waiter wakes at the old deadline of an extended lock", () => {
  const callers = new Callers();
  callers.onGrant = (_caller, { lease }) => {
    callers.world.at(510, () => lease.raise(1498, 510));
  };
  for (let caller = 1; caller <= 50; caller++) callers.acquire(caller, { waitMs: 1200, atMs: 10 * caller });
  callers.world.runUntil(900);
  const checks = vi.spyOn(callers.waiters, "blockerOf");
  callers.world.runUntil(1100);
  expect(checks).toHaveBeenCalledTimes(1);
});
