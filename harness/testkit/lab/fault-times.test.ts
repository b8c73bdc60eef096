import { expect, test } from "vitest";
import { after, applied, at, granted, healed } from "../../model/plan/builders.ts";
import { crashNode, planInjections } from "./fault-functions.ts";
import { fixedTimeOf } from "./fault-times.ts";

test.each([
  [after(applied("first"), 50), 750],
  [after(healed("first"), 50), 1050],
  [after(granted("W1")), undefined],
])("a fault that waits for %j has the fixed time %s", (when, atMs) => {
  const faults = planInjections(
    [],
    [crashNode("A", { id: "first", when: at(700), downForMs: 300 }), crashNode("B", { when })],
  );

  expect(fixedTimeOf(faults[1]!, faults)).toBe(atMs);
});
