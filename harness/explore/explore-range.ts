/** Explores a block of schedule indices and counts its coverage. Deterministic. */
import { isForeignLock } from "../clients/libraries.ts";
import type { FaultKind } from "../model/faults/fault.ts";
import type { Shard } from "../runner/lab-request.ts";
import { type CheckedSchedule, checkSchedule } from "./check-schedule.ts";
import type { SearchRules } from "./counterexample.ts";
import { type GeneratorOptions, generateSchedule } from "./generate-schedule.ts";

export type SearchOptions = GeneratorOptions & SearchRules;

export interface Tally {
  readonly scheduleCount: number;
  readonly vacuousCount: number;
  /** Per fault kind, the schedules in which it was applied, and in which it affected a lock or call. */
  readonly faults: Readonly<
    Partial<Record<FaultKind, { readonly applied: number; readonly relevant: number }>>
  >;
  /** With `failOn`: the schedules that showed each kind of milder evidence. */
  readonly allowed?: Readonly<Record<string, number>>;
  /** Index of the first failing schedule, which ends the block. */
  readonly failedIndex: number | undefined;
  /** Index of the first schedule with a liveness violation that did not end the block. */
  readonly lateIndex?: number;
}

export const EMPTY_TALLY: Tally = { scheduleCount: 0, vacuousCount: 0, faults: {}, failedIndex: undefined };

/** The unit of work for threads and shards. */
const BLOCK_SIZE = 100;

export function exploreBlock(
  { fromIndex, toIndex }: { readonly fromIndex: number; readonly toIndex: number },
  options: SearchOptions,
): Tally {
  let tally = EMPTY_TALLY;
  for (let index = fromIndex; index < toIndex; index += 1) {
    const checked = checkSchedule(generateSchedule(index, options), options.failOn);
    const own = tallyOf(index, checked);
    tally = addTallies(
      tally,
      mayHideWorse(checked, options) ? { ...own, failedIndex: undefined, lateIndex: index } : own,
    );
    if (tally.failedIndex !== undefined) break;
  }
  return tally;
}

/**
 * A safety bug in our own clients often shows first as a liveness violation, so the search goes on. It stops at a
 * crash and at a foreign lock that hangs, because every such schedule runs to the simulator's limits.
 */
function mayHideWorse({ finding }: CheckedSchedule, { strategy }: SearchOptions): boolean {
  return finding?.kind === "late" && finding.evidence.code !== "aborted-run" && !isForeignLock(strategy);
}

/** The tally of a finished search: if nothing ended it, its first liveness violation is the failure. */
export function finalTally({ lateIndex, ...tally }: Tally): Tally {
  return { ...tally, failedIndex: tally.failedIndex ?? lateIndex };
}

/** The tally of one schedule. */
export function tallyOf(
  index: number,
  { finding, isVacuous, allowed = [], applied }: CheckedSchedule,
): Tally {
  const faults: Partial<Record<FaultKind, { applied: number; relevant: number }>> = {};
  for (const { kind, isRelevant } of applied) {
    const counted = (faults[kind] ??= { applied: 1, relevant: 0 });
    if (isRelevant && !isVacuous) counted.relevant = 1;
  }
  return {
    ...(allowed.length > 0 && { allowed: Object.fromEntries(allowed.map((kind) => [kind, 1])) }),
    scheduleCount: 1,
    vacuousCount: isVacuous ? 1 : 0,
    faults,
    failedIndex: finding === undefined ? undefined : index,
  };
}

/** Sums two tallies, keeping the lower failing index. */
export function addTallies(left: Tally, right: Tally): Tally {
  const faults: Partial<Record<string, { applied: number; relevant: number }>> = {};
  for (const [kind, { applied, relevant }] of [
    ...Object.entries(left.faults),
    ...Object.entries(right.faults),
  ]) {
    const sum = (faults[kind] ??= { applied: 0, relevant: 0 });
    sum.applied += applied;
    sum.relevant += relevant;
  }
  const failed = [left.failedIndex, right.failedIndex].filter((index) => index !== undefined);
  const lateIndex = Math.min(left.lateIndex ?? Infinity, right.lateIndex ?? Infinity);
  const allowed = { ...left.allowed };
  for (const [kind, count] of Object.entries(right.allowed ?? {}))
    allowed[kind] = (allowed[kind] ?? 0) + count;
  return {
    ...(Object.keys(allowed).length > 0 && { allowed }),
    ...(lateIndex < Infinity && { lateIndex }),
    scheduleCount: left.scheduleCount + right.scheduleCount,
    vacuousCount: left.vacuousCount + right.vacuousCount,
    faults,
    failedIndex: failed.length === 0 ? undefined : Math.min(...failed),
  };
}

export interface Block {
  readonly number: number;
  readonly fromIndex: number;
  readonly toIndex: number;
}

/** The blocks of a shard, the lowest first. */
export function blocksOf(scheduleCount: number, { number, count }: Shard): readonly Block[] {
  const blocks: Block[] = [];
  for (let block = number - 1; block * BLOCK_SIZE < scheduleCount; block += count) {
    const fromIndex = block * BLOCK_SIZE;
    blocks.push({ number: block, fromIndex, toIndex: Math.min(fromIndex + BLOCK_SIZE, scheduleCount) });
  }
  return blocks;
}
