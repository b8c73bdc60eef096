/** Wraps checkers for leases whose deadline or owner value is neither reported nor inferred. Nothing is guessed. */
import { knownOf } from "../evidence/known.ts";
import type { History } from "../model/history/history.ts";
import {
  type Checker,
  type Evidence,
  notApplicable,
  unknown,
  type Verdict,
  verdictFromEvidence,
} from "./checker.ts";

/**
 * If a lease has no known deadline, runs the checker twice: with the longest possible lease, and with the shortest. If
 * both verdicts agree, the verdict is the same for every deadline in between. Otherwise it is `unknown`.
 */
export function withoutDeadlines(check: Checker): Checker {
  return (history, ...context) => {
    const [unreported] = knownOf(history).withoutDeadline;
    const longest = check(history, ...context);
    if (unreported === undefined || longest.kind === "unknown") return longest;
    const shortest = check(withShortestLeases(history), ...context);
    if (shortest.kind === "valid" && longest.kind === "valid") return shortest;
    // The shortest lease has no length, which makes its own grant look late. So evidence is certain only if the longest
    // lease gives evidence with the same code.
    const certain = evidenceIn(shortest).filter(({ code }) =>
      evidenceIn(longest).some((one) => one.code === code),
    );
    if (certain.length > 0) return verdictFromEvidence(certain);
    const { worker, hold } = unreported;
    return unknown(
      `the lock of ${worker} (${hold}) does not report its deadline, its keys could not be identified, and the verdict depends on that`,
    );
  };
}

const evidenceIn = (verdict: Verdict): readonly Evidence[] =>
  verdict.kind === "invalid" ? verdict.evidence : [];

/**
 * Runs a checker that needs to know whose key is whose. The verdict is `unknown` if some hold's owner value is neither
 * reported nor inferred, and `not-applicable` if the lock's keys name no owner at all.
 */
export function withoutValues(check: Checker): Checker {
  return (history, ...context) => {
    const { hasReadableKeys, withoutOwner: unreported } = knownOf(history);
    if (!hasReadableKeys) return notApplicable("the lock's keys do not show their owner");
    if (unreported === undefined) return check(history, ...context);
    const { worker, id } = unreported;
    return unknown(
      `the lock of ${worker} (${id}) does not report its value, and its keys could not be identified`,
    );
  };
}

function withShortestLeases(history: History): History {
  const unknowns = new Map(knownOf(history).withoutDeadline.map((grant) => [grant.seq, grant]));
  return {
    header: history.header,
    events: history.events.map((event) => {
      const grant = unknowns.get(event.seq);
      return grant === undefined ? event : { ...grant, deadlineMs: grant.atMs };
    }),
  };
}
