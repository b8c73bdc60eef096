/**
 * The schedules of a search in simulation. Each index has a generated schedule. For a user's lock, some of these get a
 * second resource, or a last acquire by each process. The first indices also have a systematic schedule each. That
 * schedule replaces none, so a search of 50 schedules runs the first 50 of its seed, as any longer search does.
 * The coordinator has no systematic schedules. Each of its indices has many schedules of its guard instead.
 */
import { excessOf, isRunaway, type CheckedSchedule, checkSchedule } from "../check-schedule.ts";
import { runErrorPaths } from "./error-paths.ts";
import { isForeignLock } from "../../../model/locks/libraries.ts";
import { isRenewing } from "../../../model/locks/renewal.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import { RandomStream } from "../../../model/random-stream.ts";
import type { Severity } from "../../../model/severity.ts";
import { worstFirst } from "../../../verdict/causes/cause.ts";
import type { Draft } from "../patterns/pattern.ts";
import { MEASURED_NODE_COUNT } from "./accepted-workloads.ts";
import { withSecondResource } from "../patterns/foreign-patterns.ts";
import { generateSchedule, type GeneratorOptions, planFrom } from "./generate-schedule.ts";
import { guardSchedule } from "./guard-schedules.ts";
import { freedBeforeLastTry } from "./last-try.ts";
import { fittedToLock } from "./scale-schedule.ts";
import { withStartOutage } from "./step-drafts.ts";
import { withSurvivorProbes } from "./survivor-probes.ts";
import { systematicDrafts } from "./systematic-drafts.ts";

export interface ScheduleOptions extends GeneratorOptions {
  /** Set if the lock was measured to keep two resources apart. */
  readonly severalResources?: true;
  readonly isElection?: true;
  /** The schedules of the coordinator's guard in each index. */
  readonly guardSchedules?: number;
  readonly failOn?: Severity | undefined;
  readonly accept?: readonly string[] | undefined;
}

/** One in so many generated schedules gets each addition. */
const SECOND_RESOURCE_ODDS = 8;
const SURVIVOR_ODDS = 4;

/** The manual promises that a search of this size runs every systematic schedule. Further ones share the first indices. */
const SYSTEMATIC_INDEX_COUNT = 110;

export interface CheckedIndex extends CheckedSchedule {
  readonly systematic: readonly CheckedSchedule[];
}

/** Simulates the schedules of an index. The result is that of the generated one, with the findings of all. */
export function checkIndex(index: number, options: ScheduleOptions): CheckedIndex {
  const generated = checkSchedule(generatedSchedule(index, options), options.failOn, options.accept);
  const systematic = checkSystematic(index, options);
  if (systematic.length === 0) return { ...generated, systematic };
  const all = [generated, ...systematic];
  const causes = worstFirst(all.flatMap((one) => one.causes));
  return {
    ...generated,
    systematic,
    finding: all.toSorted((left, right) => rankOf(left) - rankOf(right))[0]?.finding,
    causes: causes.filter((cause) => cause === causes.find(({ code }) => code === cause.code)),
  };
}

/** The worst finding among the guard's schedules of this index, if there is one. */
function checkGuard(index: number, options: ScheduleOptions): readonly CheckedSchedule[] {
  const { guardSchedules: count = 0, failOn, accept } = options;
  const failing: CheckedSchedule[] = [];
  for (let number = index * count; number < (index + 1) * count; number += 1) {
    const checked = checkSchedule(guardSchedule(number, options), failOn, accept);
    if (checked.finding !== undefined) failing.push(checked);
  }
  return failing.sort((left, right) => rankOf(left) - rankOf(right)).slice(0, 1);
}

function checkSystematic(index: number, options: ScheduleOptions): readonly CheckedSchedule[] {
  if (options.guardSchedules !== undefined) return checkGuard(index, options);
  return [...systematicDraftsFor(options).keys()]
    .filter((place) => place % SYSTEMATIC_INDEX_COUNT === index)
    .flatMap((place) => systematicSchedule(place, options) ?? [])
    .map((plan) => checkSchedule(plan, options.failOn, options.accept))
    .flatMap((checked) => [checked, ...repeatsOf(checked, options)]);
}

/** Some schedules can be aimed only once a run has shown what the lock sends. */
function repeatsOf(checked: CheckedSchedule, options: ScheduleOptions): readonly CheckedSchedule[] {
  if (isRunaway(checked) || excessOf([checked]) > 0) return [];
  const freed = freedBeforeLastTry(checked);
  return freed ? [checkSchedule(freed, options.failOn, options.accept)] : runErrorPaths(checked, options);
}

/** The schedule of an index that shows this cause at its worst, accepted or not. Without `code`, the one with the worse finding. */
export function failingSchedule(index: number, options: ScheduleOptions, code?: string): RunPlan {
  const generated = generatedSchedule(index, options);
  const systematic = checkSystematic(index, options);
  if (systematic.length === 0) return generated;
  const runs = [checkSchedule(generated, options.failOn, options.accept), ...systematic].sort(
    (left, right) => rankOf(left) - rankOf(right),
  );
  const sightings = runs.flatMap(({ plan, causes }) => causes.map((cause) => ({ ...cause, plan })));
  const failing = worstFirst(sightings).find((sighting) => sighting.code === code);
  const accepted = runs.find(({ evaluation }) => evaluation.accepted?.includes(code ?? ""));
  return (failing ?? accepted ?? runs[0])?.plan ?? generated;
}

/** Lower is worse. */
const rankOf = ({ finding }: CheckedSchedule): number =>
  ["unsafe", "late", "unchecked", undefined].indexOf(finding?.kind);

/** Every index asks for them, and they depend on little. */
const DRAFTS = new Map<string, readonly Draft[]>();

/** The first indices of a search have one of these each. */
export function systematicDraftsFor(options: Omit<ScheduleOptions, "seed">): readonly Draft[] {
  const { strategy, faultsMax, nodeCount = MEASURED_NODE_COUNT } = options;
  if (!isForeignLock(strategy)) return [];
  const hasSeveral = options.severalResources === true;
  const renews = isRenewing(options.renewal);
  const isElection = options.isElection === true;
  const key = `${nodeCount} ${hasSeveral} ${renews} ${isElection}`;
  const drafts = DRAFTS.get(key) ?? [
    ...systematicDrafts(nodeCount, { hasSeveralResources: hasSeveral, renews, isElection }).values(),
  ];
  DRAFTS.set(key, drafts);
  return drafts.filter(({ faults }) => faults.length <= faultsMax);
}

export function systematicSchedule(index: number, options: ScheduleOptions): RunPlan | undefined {
  const draft = systematicDraftsFor(options)[index];
  const seed = `${options.seed}/${index}`;
  return draft && withSurvivorProbes(withStartOutage(fittedToLock(planFrom(draft, seed, options), options)));
}

export function generatedSchedule(index: number, options: ScheduleOptions): RunPlan {
  const generated = generateSchedule(index, options);
  if (!isForeignLock(options.strategy)) return generated;
  const random = RandomStream.fromSeed(generated.seed).fork("additions");
  const hasProbes = random.below(SURVIVOR_ODDS) === 0;
  const hasSecond = options.severalResources === true && random.below(SECOND_RESOURCE_ODDS) === 0;
  const plan = hasSecond ? withSecondResource(generated, random) : generated;
  return hasProbes ? withSurvivorProbes(plan) : plan;
}
