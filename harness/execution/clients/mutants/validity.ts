/** Mutants of the validity calculation. */
import {
  type AcquireOutcome,
  Lease,
  type Procedure,
  type Resumption,
  type Rules,
} from "../../../../src/internal.ts";
import { intercept, type LabProcedure, perform } from "../strategies/lab-effect.ts";
import type { Strategy } from "../strategies/strategy.ts";

/** The times that an attempt reads: before the first send, and after the votes. */
interface Readings {
  startedAtMs: number;
  checkedAtMs: number;
}

/** Never reads the clock after the votes, and waits for them even beyond the TTL. */
function* withoutCheck(
  procedure: Procedure<AcquireOutcome>,
  readings: Readings,
  { nodeTimeoutMs }: Pick<Rules, "nodeTimeoutMs">,
): LabProcedure<AcquireOutcome> {
  let place: "before" | "starting" | "voting" = "before";
  return yield* intercept(procedure, (effect) => {
    if (effect.kind === "draw-value") place = "starting";
    if (effect.kind === "send") place = "voting";
    if (effect.kind === "receive") {
      return perform({ ...effect, untilMs: readings.startedAtMs + nodeTimeoutMs });
    }
    if (effect.kind !== "now" || place === "before") return undefined;
    const isStart = place === "starting";
    if (!isStart) place = "before";
    return (function* (): LabProcedure<Resumption> {
      const time = yield effect;
      if (time.kind !== "time") return time;
      if (isStart) readings.startedAtMs = time.nowMs;
      readings.checkedAtMs = time.nowMs;
      return { kind: "time", nowMs: readings.startedAtMs };
    })();
  });
}

const NO_VALIDITY_CHECK: Strategy = {
  name: "mutant:no-validity-check",
  summary: "Elapsed time is not checked after the votes.",
  acquire: ({ shipped, rules }) => withoutCheck(shipped(rules), { startedAtMs: 0, checkedAtMs: 0 }, rules),
};

const START_AFTER_QUORUM: Strategy = {
  name: "mutant:start-after-quorum",
  summary: "Validity counts from the votes instead of from before the first send.",
  acquire: function* ({ shipped, rules }) {
    const readings: Readings = { startedAtMs: 0, checkedAtMs: 0 };
    const outcome = yield* withoutCheck(shipped(rules), readings, rules);
    if (outcome.kind === "failed") return outcome;
    const { resource, value, deadlineMs } = outcome.lease;
    const lateMs = readings.checkedAtMs - readings.startedAtMs;
    return { ...outcome, lease: new Lease({ resource, value, deadlineMs: deadlineMs + lateMs }) };
  },
};

const WALL_CLOCK: Strategy = {
  name: "mutant:wall-clock",
  summary: "Times are read on the wall clock, which can be stepped.",
  clock: "wall",
};

const DRIFT_ZERO: Strategy = {
  name: "mutant:drift-zero",
  summary: "There is no allowance for clock drift.",
  rules: (rules) => ({ ...rules, driftFactor: 0 }),
};

export const VALIDITY_MUTANTS: readonly Strategy[] = [
  NO_VALIDITY_CHECK,
  START_AFTER_QUORUM,
  WALL_CLOCK,
  DRIFT_ZERO,
];
