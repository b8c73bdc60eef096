/**
 * The coordinator's schedules that run as procedures, with the shipped guard but without sockets. Each takes about a
 * hundredth of the time of a whole-stack schedule, so every index of a search has a hundred of them.
 */
import { COORDINATOR } from "../../../model/locks/libraries.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { RandomStream } from "../../../model/random-stream.ts";
import { ordinaryClocks, ordinaryContest } from "../patterns/deployment-patterns.ts";
import { clockGain, unequalTtls } from "../patterns/guard-patterns.ts";
import { pick, withPattern } from "../patterns/pattern.ts";
import { rotatingQuorums } from "../patterns/token-pattern.ts";
import { draw } from "./draw.ts";
import { type GeneratorOptions, planFrom, randomDraftOf } from "./generate-schedule.ts";

export const GUARD_SCHEDULES_PER_INDEX = 100;
/** One in so many keeps its random faults. */
const RANDOM_ODDS = 4;

/** They use the guard and their own TTLs, and keep to the assumptions. */
export function hasGuardSchedules(options: Omit<GeneratorOptions, "seed">): boolean {
  const { strategy, allow, faultsMax, ttlMs, failOn = "bug" } = options;
  const isDefault = allow.length === 0 && ttlMs === undefined && failOn === "bug";
  return strategy === COORDINATOR.name && faultsMax > 0 && isDefault;
}

/** The same for the same seed and number, on every machine. */
export function guardSchedule(number: number, options: GeneratorOptions): RunPlan {
  const random = RandomStream.fromSeed(options.seed).fork(`guard schedule ${number}`);
  const draft = draw(randomDraftOf(options, true), random.uint32() | 0);
  const choose = () =>
    pick(
      random,
      ordinaryContest,
      ordinaryContest,
      ordinaryContest,
      ordinaryClocks,
      clockGain,
      unequalTtls,
      rotatingQuorums,
    );
  const isRandom = random.below(RANDOM_ODDS) === 0;
  const shaped = isRandom ? draft : withPattern(draft, { choose, faultsMax: options.faultsMax }, random);
  return planFrom(shaped, `${options.seed}/guard-${number}`, { ...options, asProcedures: true });
}
