import { expect, test } from "vitest";
import { Leases } from "../watching/leases.ts";
import { EPOCH_MS } from "../observations.fixture.ts";
import type { ReportedSection } from "../watching/service-log.ts";
import { Targets } from "./targets.ts";

test("finds a lock without a TTL from its first sections, also on a machine that is slow to match them", () => {
  const leases = new Leases();
  const sections: ReportedSection[] = [];
  const instances = { logs: [{ sections }], hasLines: () => true, openSections: () => [] };
  const clock = { atMs: 0, stepMs: 200 };
  const targets = new Targets({
    instances,
    leases,
    epochMs: EPOCH_MS,
    nowMs: () => (clock.atMs += clock.stepMs),
  });
  expect(targets.recent()).toEqual([]);
  clock.stepMs = 0;

  for (const [turn, worker] of ["W1", "W2", "W1", "W2"].entries()) {
    const atMs = 1000 + 100 * turn;
    const key = { node: "A", resource: "mutex", value: `v${turn}`, cause: "command" } as const;
    const by = { sender: "worker", worker, database: 0, step: turn, command: "SET" } as const;
    const line = (ms: number) => ({ afterMs: atMs + ms - 1, beforeMs: atMs + ms + 1 });
    leases.record({ ...key, kind: "key-set", expiresInMs: null, by: { ...by, condition: "NX" }, atMs });
    sections.push({ worker, resource: "stock", enter: line(5), leave: line(45) });
    leases.record({ ...key, kind: "key-deleted", by: { ...by, command: "DEL" }, atMs: atMs + 50 });
  }

  expect(targets.recent().map(({ key }) => key)).toContain("mutex");
});
