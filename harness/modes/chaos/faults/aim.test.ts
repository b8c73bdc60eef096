import { expect, test } from "vitest";
import { RandomStream } from "../../../model/random-stream.ts";
import { leased, Service } from "../observations.fixture.ts";
import { aim, type AimParts } from "./aim.ts";

test("after the lock was blocked, a fault still waits for a holder that is inside its section", async () => {
  const { leases } = leased(["W1", 5000, 5100], ["W2", 5200, 5300]);
  let nowMs = 0;
  const recent = () => leases.filter(({ fromMs }) => fromMs <= nowMs);
  const instances = {
    hasEnded: () => false,
    hasLines: () => true,
    isRunning: () => true,
    openSections: () => (nowMs > 5200 ? [{ worker: "W2" }] : []),
    until(limitMs: number, probe?: () => unknown) {
      const untilMs = nowMs + limitMs;
      while (nowMs < untilMs && probe?.() === undefined) nowMs += 1;
      return Promise.resolve(probe?.());
    },
  };
  const parts = { instances, leases: { recent }, targets: { recent }, nowMs: () => nowMs };

  const target = await aim(parts as unknown as AimParts, {
    random: RandomStream.fromSeed("1"),
    untilMs: 60_000,
    paceMs: 100,
    hit: new Set(),
    missCount: 0,
    accepts: () => true,
  });

  expect(target?.worker).toBe("W2");
});

test("a fault waits for the next enter line of a leader that is between two tasks at every renewal", async () => {
  const [lease] = new Service().set("one", 100).renew("one", 400).observe().leases;
  let nowMs = 400;
  const instances = {
    hasEnded: () => false,
    hasLines: () => true,
    isRunning: () => true,
    openSections: () => (nowMs > 900 && nowMs < 950 ? [{ worker: "W1" }] : []),
    until(limitMs: number, probe?: () => unknown) {
      const untilMs = nowMs + limitMs;
      while (nowMs < untilMs && probe?.() === undefined) nowMs += 1;
      return Promise.resolve(probe?.());
    },
  };
  const recent = () => [lease];
  const parts = { instances, leases: { recent }, targets: { recent }, nowMs: () => nowMs };

  const target = await aim(parts as unknown as AimParts, {
    random: RandomStream.fromSeed("1"),
    untilMs: 60_000,
    paceMs: 300,
    hit: new Set(),
    missCount: 0,
    accepts: () => true,
  });

  expect(target?.section).toEqual({ worker: "W1" });
});

test.each([
  ["enters a section", [{ worker: "W1", enter: { beforeMs: 9000 } }], 9000],
  ["stays in an old section", [{ worker: "W1", enter: { beforeMs: 101 } }], 25_000],
  ["does no work", [], undefined],
])("a holder that never writes its key again, and %s", async (_name, sections, hitMs) => {
  const service = new Service();
  service.ttlMs = 60_000;
  const { leases } = service.set("one", 100).observe();
  let nowMs = 5000;
  const instances = {
    hasEnded: () => false,
    hasLines: () => true,
    isRunning: () => true,
    openSections: () => sections.filter(({ enter }) => enter.beforeMs <= nowMs),
    until(limitMs: number, probe?: () => unknown) {
      const untilMs = nowMs + limitMs;
      while (nowMs < untilMs && probe?.() === undefined) nowMs += 10;
      return Promise.resolve(probe?.());
    },
  };
  const recent = () => leases;
  const parts = { instances, leases: { recent }, targets: { recent }, nowMs: () => nowMs };

  const target = await aim(parts as unknown as AimParts, {
    random: RandomStream.fromSeed("1"),
    untilMs: 45_000,
    paceMs: 300,
    hit: new Set(),
    missCount: 0,
    accepts: () => true,
  });

  expect(target && nowMs).toBe(hitMs);
});
