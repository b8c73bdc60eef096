import { expect, expectTypeOf, test } from "vitest";
import { CHAOS_FAULTS } from "../../modes/chaos/options.ts";
import { FAULT_NAMES } from "../../modes/evaluate/fault-list.ts";
import { ALLOWANCE_NAMES } from "../plan/allowance.ts";
import { FAULT_CATALOGUE } from "./fault-catalogue.ts";
import { faultName, type FaultSpelling, findFault } from "./fault-names.ts";

test.each(["clock-jump", "jump-clock", "clock"])("%s selects the spelling of each command", (name) => {
  const found = [CHAOS_FAULTS, ALLOWANCE_NAMES, FAULT_NAMES].map((names) => findFault(name, names));
  expect(found).toEqual(["clock", "clock-jump", "clock-jump"]);
  expect(faultName(name)).toBe("clock-jump");
  expectTypeOf<FaultSpelling<"clock-jump">>().toEqualTypeOf<"clock-jump" | "jump-clock" | "clock">();
});

test("no two faults of one command share a name", () => {
  for (const names of [CHAOS_FAULTS, ALLOWANCE_NAMES, FAULT_NAMES, Object.keys(FAULT_CATALOGUE)])
    expect(names.map((name) => findFault(name, names))).toEqual(names);
});

test("a fault that a command lacks is not replaced by a similar one", () => {
  expect(findFault("power-loss", CHAOS_FAULTS)).toBeUndefined();
  expect(findFault("restart", ALLOWANCE_NAMES)).toBeUndefined();
});
