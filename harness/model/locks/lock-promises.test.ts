import { expect, test } from "vitest";
import { planWith } from "../../runner/runner.fixture.ts";
import { at, planWorker } from "../plan/builders.ts";
import { DEFAULT_SETTINGS } from "../plan/lab-settings.ts";
import { promisesFor } from "./lock-promises.ts";

test.each([
  [["A"], true],
  [["A", "C"], false],
])("a client lists only A and C, and %j are flushed: availability is promised: %s", (flushed, isPromised) => {
  const stranger = planWorker("W1", DEFAULT_SETTINGS, { startWhen: at(1), membership: ["A", "C"] });
  const faults = flushed.map(
    (node) => ({ id: node, when: at(0), fault: { kind: "flush-node", node } }) as const,
  );
  const plan = { ...planWith(), strategy: "coordinator", workers: [stranger], faults };

  expect(promisesFor(plan).includes("availability")).toBe(isPromised);
});
