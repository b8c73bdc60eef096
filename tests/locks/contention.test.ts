/** The search tries contention, and takes the owner of a value from the commands. */
import { describe, expect, test } from "vitest";
import { checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import { freedBeforeLastTry } from "../../harness/modes/explore/schedules/last-try.ts";
import { minorityTrials } from "../../harness/modes/explore/schedules/minority-trials.ts";
import { after, at } from "../../harness/model/plan/builders.ts";
import { eventsOf } from "../../harness/model/history/events-of.ts";
import type { RunPlan } from "../../harness/model/plan/run-plan.ts";
import * as locks from "./contention.fixture.ts";
import { useProject } from "./modules.fixture.ts";
import { checkWithLines, lineOf, measure, planOf } from "./search.fixture.ts";

const write = useProject();
let count = 0;
const moduleOf = (source: string): string => write(`lock-${count++}.mjs`, source);

const trial = (name: string) => (strategy: string) =>
  minorityTrials({ strategy, seed: "1", nodeCount: 5, faultsMax: 6 }).find(
    ({ variant }) => variant === name,
  )!;

describe.each<[string, (isFaulty: boolean) => string, (strategy: string) => RunPlan]>([
  ["unasked-server", locks.waitsForOneServer, trial("taken-first-2-of-5")],
  ["aborted-round", locks.readsAfterRelease, trial("refused-last-2-of-5-hold")],
  [
    "stopped-renewal",
    locks.watchdogByName,
    (strategy) => planOf(strategy, { schedule: "late-release-reply", leaseMs: 3000 }),
  ],
  [
    "stopped-renewal",
    locks.remembersLostRenewal,
    (strategy) => planOf(strategy, { schedule: "hold-after-loss" }),
  ],
  ["wrong-expiry", locks.expiryOfScript, (strategy) => planOf(strategy, { schedule: "two-callers" })],
])("%s", (code, sourceOf, planFor) => {
  test("is the cause of the faulty lock", () => {
    const { causes } = checkWithLines(planFor(moduleOf(sourceOf(true))));

    expect(causes).toMatchObject([{ code, severity: "bug" }]);
  });

  test("is not found in its twin", () => {
    const { finding, isVacuous } = checkSchedule(planFor(moduleOf(sourceOf(false))));

    expect({ finding, isVacuous }).toEqual({ finding: undefined, isVacuous: false });
  });
});

test("a lock that is not renewed after a loss is told to start a new renewal", () => {
  const plan = planOf(moduleOf(locks.remembersLostRenewal(true)), { schedule: "hold-after-loss" });

  expect(checkSchedule(plan).causes[0]?.fix).toMatch(/^Start a new renewal at every grant/);
});

test("a fair lock may store the value of another waiter", () => {
  const client = { callers: [{ delayMs: 40, resources: ["orders"] }] };
  const waiter = { waitMs: 2000, workMs: 100, acquireCount: 3, grantsMax: 0 };
  const workers = [
    { ...waiter, client },
    { ...waiter, startWhen: at(15) },
    { ...waiter, startWhen: at(25) },
  ];

  const { finding, history } = checkSchedule(
    planOf(moduleOf(locks.FAIR_LOCK), { schedule: { ttlMs: 1000, workers } }),
  );

  expect(eventsOf(history, "key-set").some(({ owner, by }) => owner !== by?.worker)).toBe(true);
  expect(finding).toBeUndefined();
});

test("a last try that wins, and is then given up, has a cause and a line", () => {
  // W2's last try comes just after W1's key is gone. Each later caller then meets the key of the one before it.
  const once = { waitMs: 0, idleMs: 0, grantsMax: 0, workMs: 1000 };
  const workers = [
    { ...once, acquireCount: 2 },
    { ...once, startWhen: at(1000), acquireCount: 3 },
    { id: "probe", startWhen: { ...at(3800), calmWithinMs: 6000 }, waitMs: 6000, workMs: 0 },
  ];
  const when = after({ kind: "acquire-invoked", worker: "W1" });
  const faults = [{ id: "f1", when, fault: { kind: "pause-worker", worker: "W1", forMs: 2000 } }] as const;
  const plan = planOf(moduleOf(locks.LAST_TRY_IGNORED), { schedule: { ttlMs: 1000, workers, faults } });

  const { causes } = checkWithLines({ ...plan, seed: "1/325", limitMs: 20_000, promises: ["availability"] });

  expect(causes).toMatchObject([{ code: "missing-undo", severity: "bug" }]);
  expect(lineOf(causes[0])).toContain("redis.set(");
});

test.each([
  ["ignores it", locks.LAST_TRY_IGNORED, [{ code: "missing-undo", severity: "bug" }]],
  ["reads it first", locks.LAST_TRY_IGNORED.replace("if (Date.now()", "if (!isOurs && Date.now()"), []],
])("the holder releases just before the last try of a waiter that %s", (_how, source, expected) => {
  const first = checkSchedule(planOf(moduleOf(source), { schedule: "refused-waiter" }));
  const { causes } = checkWithLines(freedBeforeLastTry(first)!);

  expect(first.finding).toBeUndefined();
  expect(causes).toMatchObject(expected);
  for (const cause of causes) {
    expect(lineOf(cause)).toContain("redis.set(");
    expect(cause.fix).toMatch(/Look at the reply before/);
  }
});

test("a command that the client sends again after a reconnect is no second attempt", () => {
  const fault = {
    kind: "cut-link",
    workers: ["W1"],
    nodes: ["A"],
    how: "lose",
    direction: "reply",
    forMs: 100,
  } as const;
  const schedule = { workers: [{ workMs: 0, lingerMs: 1000 }], faults: [{ id: "f1", when: at(0), fault }] };
  const plan = planOf(moduleOf(locks.COUNTS_FROM_LATER), { schedule });
  const settings = { ...plan.settings, nodeCount: 3, quorum: 2 };

  const { causes } = checkSchedule({ ...plan, nodes: ["A", "B", "C"], settings });

  expect(causes.map(({ code }) => code)).toEqual(["lease-outlives-keys"]);
});

test("a key without expiry that a rival takes over has its deadline in its value", () => {
  const { options } = measure({ strategy: moduleOf(locks.DEADLINE_IN_VALUE), nodeCount: 1, seed: "1" });

  expect(options.keyOutlivesLease).toBe(true);
});
