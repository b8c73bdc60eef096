/** Extracts and ranks the violations of a run. A *violation* is all the evidence of one checker. */
import { isOfLogs } from "../model/history/history.ts";
import type { Evidence } from "./checker.ts";
import { CHECKER_NAMES, type CheckerId, propertyOf } from "../model/checker-name.ts";
import { SEVERITIES, SEVERITY_NOUNS } from "../model/severity.ts";
import type { RunResult } from "./run-result.ts";

export interface Violation {
  readonly checker: CheckerId;
  /** False if the violation was expected or allowed. */
  readonly unexpected: boolean;
  readonly evidence: readonly [Evidence, ...Evidence[]];
}

/** Overlapping leases rank first, then their consequences. */
const ORDER_OF_INTEREST: readonly CheckerId[] = ["declared", "stale", "actual", ...CHECKER_NAMES];

/** All violations, the unexpected ones first. */
export function violationsOf(run: Pick<RunResult, "checkers">): readonly Violation[] {
  const violations = run.checkers.flatMap(({ checker, verdict, met }) =>
    verdict.kind === "invalid" ? [{ checker, unexpected: !met, evidence: verdict.evidence }] : [],
  );
  return violations.toSorted((left, right) => interestOf(left) - interestOf(right));
}

/** The worst violation, whether or not it was expected. */
export function worstOf(violations: readonly Violation[]): Violation | undefined {
  const rankOf = (violation: Violation): number => interestOf({ ...violation, unexpected: true });
  return violations.toSorted((left, right) => rankOf(left) - rankOf(right))[0];
}

/** The unexpected safety and liveness violations. */
export function unexpectedViolations(run: Pick<RunResult, "checkers">): readonly Violation[] {
  return violationsOf(run).filter(
    ({ checker, unexpected }) => unexpected && propertyOf(checker) !== "coverage",
  );
}

/** Each distinct code of the run's evidence with its kind, worst first: `lease-overlap (a bug)`. */
export function evidenceKinds(
  run: Pick<RunResult, "checkers"> & Partial<Pick<RunResult, "header">>,
): readonly string[] {
  const nouns = isOfLogs(run.header) ? { ...SEVERITY_NOUNS, limit: "cause unknown" } : SEVERITY_NOUNS;
  const evidence = violationsOf(run).flatMap((violation) => violation.evidence);
  return SEVERITIES.flatMap((severity) => {
    const codes = evidence.flatMap((one) => (one.severity === severity ? (one.code ?? []) : []));
    return [...new Set(codes)].map((code) => `${code} (${nouns[severity]})`);
  });
}

function interestOf({ checker, unexpected }: Violation): number {
  return [...ORDER_OF_INTEREST, checker].indexOf(checker) + (unexpected ? 0 : ORDER_OF_INTEREST.length + 1);
}

/** The accepted writes that the checker flagged or that fencing would have rejected. */
export function staleWriteSeqs({
  checkers,
  events,
}: Pick<RunResult, "checkers" | "events">): ReadonlySet<number> {
  const verdict = checkers.find(({ checker }) => checker === "stale")?.verdict;
  const proofs = verdict?.kind === "invalid" ? verdict.evidence.map(({ seqs }) => seqs) : [];
  const writes = events.filter((event) => event.kind === "write-judged" && event.accepted);
  // Evidence lists the overtaking write first and the stale write last.
  const proven = proofs.map((seqs) => writes.findLast(({ seq }) => seqs.includes(seq))?.seq);
  const refusable = writes.filter((event) => event.kind === "write-judged" && !event.acceptedIfFenced);
  return new Set([...proven.filter((seq) => seq !== undefined), ...refusable.map(({ seq }) => seq)]);
}

/** Whether every accepted write had read the one before it, which proves that no update was lost. */
export function keptEveryUpdate({ events }: Pick<RunResult, "events">): boolean {
  const latest = new Map<string, string>();
  for (const event of events) {
    if (event.kind !== "write-judged" || !event.accepted) continue;
    if (event.basedOn !== (latest.get(event.resource) ?? null)) return false;
    latest.set(event.resource, event.write);
  }
  return latest.size > 0;
}

/** The `stale` checker also flags a write for its token alone. Returns the token violation, if it did no damage. */
export function harmlessTokenViolation(run: Pick<RunResult, "checkers" | "events">): Violation | undefined {
  return keptEveryUpdate(run) ? violationsOf(run).find(({ checker }) => checker === "tokens") : undefined;
}
