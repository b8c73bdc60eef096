/** A printed fix must remove the violation that it is printed for. */
import { expect, test } from "vitest";
import { checkSchedule } from "../../harness/modes/explore/check-schedule.ts";
import type { Fault, PlannedFault } from "../../harness/model/faults/fault.ts";
import { at } from "../../harness/model/plan/builders.ts";
import { failedRemedies } from "../verdict/tested-advice.fixture.ts";
import type { Setup } from "./lock-table.fixture.ts";
import { type LockName, useLocks } from "./modules.fixture.ts";
import { planOf } from "./search.fixture.ts";

const moduleOf = useLocks();

const run = (name: LockName, workers: Setup["workers"], faults: readonly PlannedFault[] = []) =>
  checkSchedule(planOf(moduleOf(name), { schedule: { ttlMs: 1000, workers, faults } }), "limit");

const faultAt = (atMs: number, fault: Fault): readonly PlannedFault[] => [
  { id: "f1", when: at(atMs), fault },
];
const HOLDER_AND_RIVAL = [{ workMs: 3000 }, { startWhen: at(50), waitMs: 3000 }];
const restart = (fields: { downForMs: number; snapshotAgeMs?: number }) =>
  run("no-watchdog", HOLDER_AND_RIVAL, faultAt(100, { kind: "crash-node", node: "A", ...fields }));
const FSYNC = [{ code: "restarted-empty", fix: "Use appendfsync always" }];

test("both remedies work for a quick restart", () => {
  const checked = restart({ downForMs: 20 });

  expect(checked.causes).toMatchObject([
    { code: "restarted-empty", fix: expect.stringContaining("appendfsync") },
  ]);
  expect(failedRemedies(checked)).toEqual([]);
});

test("a restart is not blamed for a key that would have expired before the node was back", () => {
  const checked = restart({ downForMs: 1500 });

  expect(failedRemedies(checked, FSYNC)).toHaveLength(1);
  expect(checked.causes.map(({ code }) => code)).toEqual(["unnoticed-expiry"]);
});

test("a restart from an old snapshot gets no advice about fsync", () => {
  const checked = restart({ downForMs: 20, snapshotAgeMs: 5000 });

  expect(failedRemedies(checked, FSYNC)).toHaveLength(1);
  expect(checked.causes).toMatchObject([{ fix: expect.stringContaining("restarts from older data") }]);
  expect(failedRemedies(checked)).toEqual([]);
});

test.each([
  ["without a fault", []],
  ["after an unrelated error", faultAt(0, { kind: "errors", node: "A", reply: "OOM", forMs: 300 })],
])("a caller that gets another caller's lease is told so %s", (_, faults) => {
  const client = { callers: [{ delayMs: 20, resources: ["orders"] }] };
  const { causes } = run("per-process", [{ workMs: 500, waitMs: 1000, client }], faults);

  expect(causes[0]?.cause).toMatch(/another caller in its process/);
  expect(causes[0]?.fix).toMatch(/re-entrant/);
});
