import { expect, test } from "vitest";
import { acquireQueued, releaseQueued } from "../core/queue/queueing.ts";
import { rulesOf } from "../core/rules.fixture.ts";
import { Waiters } from "../core/queue/waiters.ts";
import { manualRuntime } from "./manual-runtime.fixture.ts";

test("a process paused during a hand-off does not lose the swap", async () => {
  const { driver, pauseAtNextValue, answer, pass, takeArrivals } = manualRuntime();
  const rules = rulesOf({ nodeNames: ["A"], quorum: 1 });
  const waiters = new Waiters();
  const acquire = () =>
    driver.run(acquireQueued({ resource: "orders", ttlMs: 1000, waitMs: 500 }, rules, waiters));
  const first = acquire();
  answer(0);
  const grant = await first;
  if (grant.kind === "failed") throw new Error("the lock was not granted");
  const second = acquire();

  pauseAtNextValue(60);
  const held = { lease: grant.lease, acquired: grant.round, longestTtlMs: 1000 };
  const releasing = driver.run(releaseQueued(held, { ticket: grant.ticket, waiters }, rules));
  // The releaser has waited long enough, even with its time for the pause. The next holder called only at 60 ms.
  for (const atMs of [61, 97, 98]) {
    pass(atMs);
    takeArrivals();
  }
  answer(1);
  pass(200);
  takeArrivals();
  expect((await second).kind).toBe("granted");
  expect((await releasing).kind).toBe("unconfirmed");
});
