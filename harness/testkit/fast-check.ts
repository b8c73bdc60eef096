/**
 * `redlock-lab/fast-check`: arbitraries for faults and schedules, and `judge` to run one. See
 * docs/guides/testing-your-lock.md.
 */
export type { Allowance } from "../model/plan/allowance.ts";
export type { Fault } from "../model/faults/fault.ts";
export type { RunResult } from "../verdict/run-result.ts";
export type { RunPlan } from "../model/plan/run-plan.ts";
export type { AnyArbitrary } from "./schedules/schedules.ts";
export { type FaultOptions, faults } from "./schedules/faults.ts";
export { judge } from "./schedules/check.ts";
export { type ScheduleOptions, schedules } from "./schedules/schedules.ts";
