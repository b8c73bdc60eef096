/** The standard that a run holds one checker to: the verdict that it expects, and the evidence that fails it. */
import type { CheckerId } from "../model/checker-name.ts";
import { eventsOf, hasEvent } from "../model/history/events-of.ts";
import { type History, hasCalls } from "../model/history/history.ts";
import { firstOutside } from "../model/plan/envelope.ts";
import type { LockPromise } from "../model/plan/promises.ts";
import type { RunPlan } from "../model/plan/run-plan.ts";
import type { Expectation, Expectations } from "../model/plan/scenario.ts";
import { isAtLeast, type Severity } from "../model/severity.ts";
import { isTextbook, promises } from "./causes/claims.ts";

export interface Terms {
  readonly history: History;
  readonly plan?: RunPlan | undefined;
  /** A checker that is not named must be valid or, if the plan has `promises`, show no broken one. */
  readonly expect?: Expectations | undefined;
  /** Evidence of this kind or worse fails the run, expected or not, and no other evidence does. */
  readonly failOn?: Severity | undefined;
  /** If it names checkers, only those decide the outcome. */
  readonly only?: readonly CheckerId[] | undefined;
}

export interface Standard {
  readonly expected: Expectation;
  /** Takes the place of `expected` if the checker could not decide. */
  readonly ifUnknown: Expectation;
  /** Takes the place of `expected` if the checker crashed. */
  readonly ifCrashed: Expectation;
  readonly fails: (evidence: { readonly code: string; readonly severity: Severity }) => boolean;
}

const IGNORED: Standard = { expected: "any", ifUnknown: "any", ifCrashed: "any", fails: () => false };

export function standardFor(checker: CheckerId, terms: Terms): Standard {
  const { history, plan, failOn, only = [] } = terms;
  const isSelected = only.includes(checker);
  if (only.length > 0 && !isSelected) return IGNORED;
  const stated = terms.expect?.[checker] ?? (isSelected ? "valid" : undefined);
  const expected = stated ?? (isHeldTo(checker, terms) ? "valid" : "any");
  // Slowness is only a missing safeguard of a lock that promises no progress, so `--fail-on bug` needs no verdict on it.
  const needsNoVerdict =
    isAboutSpeed(checker) && failOn === "bug" && !isSelected && !promises({ history, plan }, "progress");
  return {
    expected,
    ifUnknown: needsNoVerdict ? "any" : expected,
    ifCrashed: stated ?? "valid",
    fails({ code, severity }) {
      // A scenario may allow slow calls, but not a crash.
      if (code === "aborted-run") return true;
      // Such a key ends a chaos run, so nothing else has been tested.
      if (code === "unexpiring-key" && !hasCalls(history.header)) return true;
      if (failOn !== undefined) return isAtLeast(severity, failOn);
      if (stated !== undefined || plan?.promises === undefined) return expected === "valid";
      return breaksPromise(checker, severity, { history, plan });
    },
  };
}

export const isAboutSpeed = (checker: CheckerId): boolean => checker === "recovery" || checker === "progress";

const PROMISE_OF: Partial<Record<CheckerId, LockPromise>> = {
  hygiene: "cleanup",
  settling: "time-limits",
  recovery: "progress",
  progress: "progress",
};

/** Whether the lock must keep all of the checker's rules, if the run states no expectation. */
export function isHeldTo(checker: CheckerId, { history, plan }: Terms): boolean {
  const { header } = history;
  // A service's commands count only by their severity, and fencing makes its overlaps harmless.
  if (
    !hasCalls(header) &&
    ((checker === "hygiene" && hasEvent(history, "section-entered")) ||
      (checker === "actual" && header.fencing))
  )
    return false;
  if (plan?.promises === undefined) return true;
  // No lock keeps a late holder out of its section, and a shrunk schedule may lack contention.
  if (checker === "actual" || checker === "vacuity") return false;
  if (checker === "stale") return header.fencing;
  if (checker === "tokens")
    return eventsOf(history, "acquire-granted").some(({ fencingToken }) => fencingToken !== undefined);
  const promise = PROMISE_OF[checker];
  return promise === undefined || plan.promises.includes(promise);
}

function breaksPromise(
  checker: CheckerId,
  severity: Severity,
  run: { history: History; plan: RunPlan },
): boolean {
  // These are consequences of an unprotected lease, which is not counted again.
  if (checker === "actual" || (checker === "stale" && !run.history.header.fencing)) return false;
  if (severity === "bug") return true;
  // A textbook lock need not have every safeguard, unless the plan lifts an assumption in order to test one.
  const toleratesGaps = isTextbook(run) && firstOutside(run.plan, []) === undefined;
  return (checker === "declared" || checker === "danger") && !toleratesGaps;
}
