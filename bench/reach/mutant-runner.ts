/** Runs schedules with chosen mutants switched on. */
import type { WholeStack } from "../../harness/execution/simulation/whole-stack/whole-stack.ts";
import { findAbort } from "../../harness/verdict/liveness/settling.ts";
import { type CheckedSchedule, checkHistory } from "../../harness/modes/explore/check-schedule.ts";
import type { RunPlan } from "../../harness/model/plan/run-plan.ts";
import { ACTIVE, COVERED, HITS_MAX, openStack } from "./instrumented-stack.ts";
import type { Mutant, MutantSet } from "./mutants.ts";

export interface Kill {
  /** A checker, `contract` (a check of the API), `leak`, or `crash` (an exception, a loop or a failed start). */
  readonly by: string;
  readonly reason: string;
  /** `explore` exits with code 1. */
  readonly isSafety?: boolean | undefined;
}

export class MutantRunner {
  readonly #mutants: readonly Mutant[];
  readonly #states: Int32Array;
  readonly #stack: WholeStack;

  constructor({ mutants, sources, luaEdits }: MutantSet) {
    this.#mutants = mutants;
    this.#states = new Int32Array(new SharedArrayBuffer(mutants.length * Int32Array.BYTES_PER_ELEMENT));
    this.#stack = openStack({ sources, switches: { states: this.#states, luaEdits } });
  }

  check(plan: RunPlan, active: readonly Mutant[]): CheckedSchedule {
    this.#states.set(this.#mutants.map((mutant) => (active.includes(mutant) ? ACTIVE : 0)));
    return checkHistory(this.#stack.simulate(plan), plan);
  }

  run(plan: RunPlan, active: readonly Mutant[]): Kill | undefined {
    try {
      const { history, finding } = this.check(plan, active);
      // The coordinator may have caught the exception that ended the loop.
      if (this.#states.some((hits) => hits > HITS_MAX)) return { by: "crash", reason: "endless loop" };
      if (finding === undefined) return undefined;
      const abort = finding.kind === "unsafe" ? undefined : findAbort(history)?.sentence;
      if (abort !== undefined) return { by: kindOfAbort(abort), reason: abort };
      return {
        by: finding.kind === "unchecked" ? "crash" : finding.checker,
        reason: finding.evidence.sentence,
        isSafety: finding.kind === "unsafe",
      };
    } catch (error) {
      if (active.length === 0) throw error;
      return { by: "crash", reason: String(error) };
    }
  }

  /** The mutants of a group that cause a finding alone. Most groups have none, and cost one run. */
  kills(plan: RunPlan, group: readonly Mutant[]): readonly (readonly [Mutant, Kill])[] {
    const [first] = group;
    const kill = first && this.run(plan, group);
    if (first === undefined || kill === undefined) return [];
    if (group.length === 1) return [[first, kill]];
    const half = group.length >> 1;
    return [...this.kills(plan, group.slice(0, half)), ...this.kills(plan, group.slice(half))];
  }

  /** The inactive mutants whose code the last run executed. For Lua, the unit is the script. */
  get covered(): readonly Mutant[] {
    return this.#mutants.filter((_, slot) => this.#states[slot] === COVERED);
  }

  close(): void {
    this.#stack.close();
  }
}

function kindOfAbort(reason: string): string {
  if (reason.includes("API contract violated")) return "contract";
  return reason.includes(" leaked ") ? "leak" : "crash";
}
