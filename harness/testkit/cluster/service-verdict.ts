/** The verdict of a cluster. It rests on more than its history, so a matcher must ask its judge to check it again. */
import type { RunResult } from "../../verdict/run-result.ts";
import type { Terms } from "../../verdict/standard.ts";

export interface ServiceJudge {
  readonly judge: (terms: Pick<Terms, "failOn" | "accept">) => RunResult;
  /** The time from the end of the last fault to the next grant. It is `undefined` unless the faults have ended. */
  readonly recoveryMs: number | undefined;
}

/** A spread copies a symbol's property, and JSON leaves it out. */
const JUDGE = Symbol("judge");

interface ServiceVerdict extends RunResult {
  readonly [JUDGE]?: ServiceJudge;
}

export function serviceVerdict(judge: ServiceJudge): RunResult {
  const verdict: ServiceVerdict = { ...judge.judge({}), [JUDGE]: judge };
  return verdict;
}

/** `undefined` for the verdict of a lab. */
export const serviceJudgeOf = (verdict: ServiceVerdict): ServiceJudge | undefined => verdict[JUDGE];
