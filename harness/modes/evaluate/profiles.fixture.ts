/** Generates profiles for the shipped run. */
import { fc } from "@fast-check/vitest";
import type { Parameters } from "./evaluation.ts";
import { FAULT_NAMES } from "./fault-list.ts";
import { CASES } from "./pricing/assessment.ts";
import { SET_UP } from "./shipped-run.fixture.ts";

/** Every power of ten in the range is equally likely. */
export const magnitude = (min: number, max: number) =>
  fc.integer({ min: 0, max: 1000 }).map((step) => min * (max / min) ** (step / 1000));
const optional = <Value>(value: fc.Arbitrary<Value>) => fc.option(value, { nil: undefined, freq: 3 });
export const anyCase = fc.constantFrom(...CASES);
export const anyProfile = fc
  .record({
    repairMs: magnitude(10_000, 86_400_000),
    failoverMs: optional(magnitude(500, 300_000)),
    faultsPerServerPerYear: magnitude(0.1, 100),
    costPerServerPerYear: magnitude(10, 100_000),
    costPerMinuteDown: magnitude(0.01, 1e6),
    costPerIncident: optional(magnitude(0.001, 1e7)),
    costPerNewSystemPerYear: optional(magnitude(10, 100_000)),
    pricedFor: optional(fc.record({ ttlMs: magnitude(200, 600_000), holdMs: magnitude(10, 120_000) })),
    locksPerDay: optional(magnitude(1, 1e7)),
    faultsPerYear: fc.dictionary(fc.constantFrom(...FAULT_NAMES.slice(1)), magnitude(0.01, 50), {
      maxKeys: 3,
    }),
  })
  .map((numbers): Parameters => ({ ...SET_UP, ...numbers }));
