/** Runs the checkers on a history and compares their verdicts with the expectations. */
import { type Checker, type Checkers, unknown, type Verdict, type VerdictKind } from "../checkers/checker.ts";
import { findAbort } from "../checkers/liveness/settling.ts";
import {
  CHECKER_NAMES,
  type CheckerId,
  isCheckerId,
  isCheckerName,
  propertyOf,
} from "../model/checker-name.ts";
import type { History } from "../model/history/history.ts";
import type { RunPlan } from "../model/plan/run-plan.ts";
import type { Expectation, Expectations } from "../model/plan/scenario.ts";
import type { Severity } from "../model/severity.ts";
import type { CheckerResult, RunOutcome, RunResult } from "../report/run-result.ts";
import { addedCheckers, ALL_CHECKERS, checkerOf } from "../systems/all-checkers.ts";

export type CheckedOutcome = Exclude<RunOutcome, "infrastructure" | "skipped">;

export interface Evaluation {
  readonly checkers: readonly CheckerResult[];
  readonly outcome: CheckedOutcome;
  readonly reason: string;
}

export interface CheckRequest {
  readonly history: History;
  readonly plan: Pick<RunPlan, "demands">;
  readonly expect: Expectations;
  readonly checkers: Checkers;
}

export interface RunToCheck {
  readonly history: History;
  /** Without a plan, the history must at least show contention. */
  readonly plan?: Pick<RunPlan, "demands"> | undefined;
  readonly expect?: Expectations | undefined;
  /** Evidence of this kind or worse fails the run, and no other evidence does. */
  readonly failOn?: Severity | undefined;
  /** Verdicts that were reached outside the history, such as that of a `--verify` command. */
  readonly observed?: Readonly<Partial<Record<CheckerId, Verdict>>> | undefined;
  /** A reason why the run cannot pass. Only a safety violation outranks it. */
  readonly gap?: string | undefined;
}

export function checkRun({ history, plan, expect = {}, observed = {}, gap }: RunToCheck): Evaluation {
  const { demands } = plan ?? { demands: { contention: true, events: [] } };
  const own = evaluateRun({ history, plan: { demands }, expect, checkers: ALL_CHECKERS }).checkers;
  const names = new Set([...own.map(({ checker }) => checker), ...Object.keys(observed).filter(isCheckerId)]);
  const verdicts = [...names].flatMap((checker) => {
    const verdict = observed[checker] ?? own.find((result) => result.checker === checker)?.verdict;
    return verdict === undefined ? [] : [{ checker, verdict }];
  });
  const isFenced = history.header.evidence === "sections" && history.header.fencing;
  const evaluation = evaluateVerdicts(verdicts, { ...(isFenced && { actual: "any" }), ...expect });
  if (gap === undefined || evaluation.outcome === "violated") return evaluation;
  return { ...evaluation, outcome: "inconclusive", reason: gap };
}

export function evaluateRun({ history, plan, expect, checkers }: CheckRequest): Evaluation {
  const names = new Set([
    ...CHECKER_NAMES,
    ...addedCheckers(history),
    ...Object.keys(expect).filter(isCheckerId),
  ]);
  const verdicts = [...names].map((checker) => ({
    checker,
    verdict: runChecker(isCheckerName(checker) ? checkers[checker] : checkerOf(checker), history, plan),
  }));
  // A scenario may allow slow calls, but not a crash.
  return evaluateVerdicts(
    verdicts,
    findAbort(history) === undefined ? expect : { ...expect, settling: "valid" },
  );
}

/** Compares existing verdicts with the given expectations. */
export function evaluateVerdicts(
  verdicts: readonly Pick<CheckerResult, "checker" | "verdict">[],
  expect: Expectations,
): Evaluation {
  const results = verdicts.map(({ checker, verdict }): CheckerResult => {
    const expected = expect[checker] ?? "valid";
    return { checker, expected, verdict, met: isMet(expected, verdict.kind) };
  });
  return { checkers: results, ...conclude(results) };
}

/** A crash in a checker is not a pass. */
function runChecker(checker: Checker, history: History, { demands }: CheckRequest["plan"]): Verdict {
  try {
    return checker(history, demands);
  } catch (cause) {
    return unknown(`the checker failed: ${cause instanceof Error ? cause.message : String(cause)}`);
  }
}

function isMet(expected: Expectation, found: VerdictKind): boolean {
  return expected === "any" || expected === found || found === "not-applicable";
}

/** Precedence: safety violation, liveness violation, unknown verdict, missing expected violation. */
function conclude(results: readonly CheckerResult[]): Pick<Evaluation, "outcome" | "reason"> {
  const unmet = results.filter(({ met }) => !met);
  const broken = unmet.filter(({ verdict }) => verdict.kind === "invalid");
  const unsafe = broken.find(({ checker }) => propertyOf(checker) === "safety");
  if (unsafe !== undefined) return { outcome: "violated", reason: describeVerdict(unsafe) };
  const late = broken.find(({ checker }) => propertyOf(checker) === "liveness");
  if (late !== undefined) return { outcome: "late", reason: describeVerdict(late) };
  const undecided =
    broken[0] ?? unmet.find(({ verdict }) => verdict.kind === "unknown") ?? nothingApplies(results);
  if (undecided !== undefined) return { outcome: "inconclusive", reason: describeVerdict(undecided) };
  const missing = unmet.map(({ checker }) => checker);
  if (missing.length > 0) return { outcome: "not-reproduced", reason: describeMissing(missing) };
  return { outcome: "matched", reason: describeMatched(results) };
}

/** A run proves nothing if none of the checkers that it is about applies. Returns the first of them in that case. */
function nothingApplies(results: readonly CheckerResult[]): CheckerResult | undefined {
  const asked = results.filter(({ checker, expected }) => expected !== "any" && checker !== "vacuity");
  const violations = asked.filter(({ expected }) => expected === "invalid");
  const decisive = violations.length > 0 ? violations : asked;
  return decisive.every(({ verdict }) => verdict.kind === "not-applicable") ? decisive[0] : undefined;
}

function describeVerdict({ checker, verdict }: CheckerResult): string {
  switch (verdict.kind) {
    case "valid":
      return `${checker}: no violation.`;
    case "invalid":
      return `${checker}: ${verdict.evidence[0].sentence}`;
    case "unknown":
    case "not-applicable":
      return `${checker}: ${verdict.reason}`;
  }
}

function describeMissing(checkers: readonly CheckerId[]): string {
  return `The expected violation of ${checkers.join(", ")} did not occur.`;
}

/** Names the expected and allowed violations of a matched run. */
function describeMatched(results: readonly CheckerResult[]): string {
  const found = results.find(({ expected, verdict }) => expected === "invalid" && verdict.kind === "invalid");
  const allowed = results.filter(({ expected, verdict }) => expected === "any" && verdict.kind === "invalid");
  const names = allowed.map(({ checker }) => checker).join(", ");
  const aside = names === "" ? "" : `Allowed violations: ${names}. `;
  if (found !== undefined) return `${aside}As expected, ${describeVerdict(found)}`;
  return `${aside}All ${names === "" ? "" : "other "}required properties held.`;
}

export interface Recorded extends Pick<RunResult, "title" | "summary" | "replay" | "digest"> {
  /** The plan that ran. Its preconditions are assumed to be met. */
  readonly plan: RunPlan;
  readonly history: History;
  readonly expect: Expectations;
}

export function resultFromHistory({ plan, history, expect, ...labels }: Recorded): RunResult {
  const { header, events } = history;
  return {
    version: 1,
    scenario: plan.scenario,
    variant: plan.variant,
    backend: header.backend,
    seed: plan.seed,
    repetition: 1,
    ...labels,
    ...evaluateRun({ history, plan, expect, checkers: ALL_CHECKERS }),
    stagings: ["Preconditions met."],
    durationMs: events.at(-1)?.atMs ?? 0,
    plan,
    header,
    events,
  };
}
