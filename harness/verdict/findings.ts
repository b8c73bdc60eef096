/** Reduces the evidence and the diagnoses of a run to its distinct causes. */
import { hasCalls, type History } from "../model/history/history.ts";
import { isAtLeast, type Severity } from "../model/severity.ts";
import { SYMPTOMS } from "./causes/cause-table.ts";
import { worstFirst } from "./causes/cause.ts";
import { type KnownRun, takesAdvice } from "./causes/claims.ts";
import { diagnose, type Diagnosis } from "./causes/diagnosis.ts";
import { cite } from "./causes/facts.ts";
import { explainWrite } from "./service/section-causes.ts";
import { storyOf } from "./causes/story/story.ts";
import { differencesOf } from "./causes/story/differences.ts";
import type { Evidence } from "./checker.ts";
import type { RunResult } from "./run-result.ts";
import { OBSERVED } from "../report/finding-text.ts";
import { findingsOf, unexpectedFindings } from "./violations.ts";

export type CheckedRun = Pick<RunResult, "header" | "events" | "checkers"> & Partial<Pick<RunResult, "plan">>;

export interface RunCause {
  /** The code of a cause or, if the cause is unknown, of the evidence. */
  readonly code: string;
  readonly severity: Severity;
  /** The observation. Like `fix`, a sentence without its full stop. */
  readonly cause: string;
  /** Empty if the record does not show what the lock lacks. */
  readonly fix: string;
  /** False if no recorded fact proves a cause, and `cause` is only the symptom. */
  readonly isProven: boolean;
  readonly seqs: readonly number[];
  /** The story: the calls, commands and faults that led to it, one line each. Observations follow it. */
  readonly commands: readonly string[];
}

/** Every report asks for the same run, and a diagnosis runs checkers again. */
const DIAGNOSED = new WeakMap<CheckedRun, readonly Diagnosis[]>();

/** The proven causes of the run's violations; empty if it has none. */
export function diagnoseRun(run: CheckedRun): readonly Diagnosis[] {
  const { header, events } = run;
  if (header === undefined || findingsOf(run).length === 0) return [];
  const diagnoses = DIAGNOSED.get(run) ?? diagnose({ header, events }, run.plan);
  DIAGNOSED.set(run, diagnoses);
  return diagnoses;
}

/** A lost update or a stale write that is a service's own bug, and does not follow from a bug in its lock. */
export function diagnoseWrites(
  run: CheckedRun,
): readonly (Omit<RunCause, "isProven"> & Pick<Diagnosis, "kind">)[] {
  if (hasCalls(run.header)) return [];
  return failingCauses(run).flatMap(({ isProven, ...cause }) => {
    const isOfWrite = cause.code === "lost-update" || cause.code === "stale-write";
    return isOfWrite && isProven && cause.severity === "bug" ? { ...cause, kind: "bug" } : [];
  });
}

/** The causes that made the run fail, worst first. */
export function failingCauses(run: CheckedRun): readonly RunCause[] {
  const failing = unexpectedFindings(run).map(({ evidence: [first] }) => first);
  if (run.header === undefined || failing.length === 0) return [];
  const history = { header: run.header, events: run.events };
  // A bug is a cause even if other evidence is ranked first.
  const explain = (evidence: Evidence): readonly Diagnosis[] =>
    diagnoseRun(run).filter(
      ({ severity, seqs }) =>
        severity === "bug" ||
        (isAtLeast(severity, evidence.severity ?? "bug") && areRelated(seqs, evidence.seqs, history)),
    );
  const unexplained = failing.filter((evidence) => explain(evidence).length === 0);
  return worstFirst([
    ...[...new Set(failing.flatMap(explain))].map(fromDiagnosis),
    ...worstFirst(unexplained.map((evidence) => fromEvidence(evidence, { history, plan: run.plan }))).slice(
      0,
      1,
    ),
  ]);
}

/** The proven causes, and a failure that none of them explains, if it has a story. */
export const allCauses = (run: CheckedRun): readonly RunCause[] =>
  worstFirst([
    ...diagnoseRun(run).map(fromDiagnosis),
    ...failingCauses(run).filter(
      ({ code, commands }) => commands.length > 0 && !diagnoseRun(run).some((one) => one.code === code),
    ),
  ]);

function fromDiagnosis({ code, severity, cause, fix, seqs, commands }: Diagnosis): RunCause {
  return { code, severity, cause, fix, isProven: true, seqs, commands };
}

export function fromEvidence(evidence: Evidence, run: KnownRun): RunCause {
  const { code = "", severity = "bug", sentence, seqs } = evidence;
  const write = hasCalls(run.history.header) ? undefined : explainWrite(evidence, run.history);
  if (write !== undefined)
    return {
      code,
      severity,
      cause: sentence,
      fix: write.fix,
      isProven: true,
      seqs,
      commands: storyOf(run, write.seqs),
    };
  const fix = (takesAdvice(run) ? SYMPTOMS[code]?.fix?.(evidence, run) : undefined) ?? "";
  // With neither a cause nor advice, the reader's best clue is how the calls differ from healthy ones.
  const differences = fix === "" ? differencesOf(run.history, seqs) : [];
  const commands = [...storyOf(run, seqs), ...differences.map((text) => `${OBSERVED}${text}.`)];
  const cause = sentence.replace(/\.$/, "");
  return { code, severity, cause, fix, isProven: false, seqs, commands };
}

/** Whether two lists of events share an event or a hold. */
export function areRelated(left: readonly number[], right: readonly number[], history: History): boolean {
  const { holds } = cite(history, right);
  return (
    left.some((seq) => right.includes(seq)) || cite(history, left).holds.some((hold) => holds.includes(hold))
  );
}
