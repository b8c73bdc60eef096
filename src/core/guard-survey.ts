/**
 * Decides whether a client may write a guard, from the guards of its other nodes. A client that has the wrong
 * configuration must not claim a restarted node: its guard would stop the correct clients.
 */
import type { GuardTerms, GuardVerdict } from "../ports/command.ts";
import type { GuardReport, GuardState, LockNode } from "../ports/node.ts";
import { accepts, recordFromText } from "./guard-record.ts";
import { majorityOf } from "./rules.ts";

/** How long a silent node is awaited, if the answers so far do not decide. */
const LIMIT_MS = 1000;
const NO_GUARD: GuardReport = { kind: "read", guard: null, quarantineMs: 0, targetsMs: [] };

/** Reads the guards until they decide. Never rejects. */
export function surveyGuards(
  nodes: readonly Pick<LockNode, "readGuard">[],
  terms: GuardTerms,
): Promise<GuardVerdict> {
  const reports: GuardReport[] = [];
  return new Promise((resolve) => {
    for (const node of nodes) {
      void (node.readGuard?.(LIMIT_MS) ?? Promise.resolve(NO_GUARD)).then((report) => {
        // A user who may not read the guard would otherwise never get a verdict.
        reports.push(report.kind === "unknown" && report.isDenied === true ? NO_GUARD : report);
        const verdict = verdictFrom(reports, nodes.length, terms);
        if (verdict !== undefined) resolve(verdict);
      });
    }
  });
}

/** @returns `undefined` while the remaining nodes must be awaited. */
function verdictFrom(
  reports: readonly GuardReport[],
  nodeCount: number,
  terms: GuardTerms,
): GuardVerdict | undefined {
  const majority = majorityOf(nodeCount);
  const states = reports.filter((report) => report.kind === "read");
  const holding = states.filter((state) => holds(state, terms));
  const other = states.find((state) => termsIn(state) !== undefined && !holds(state, terms))?.guard;
  // During a raise, a guard is never written with a lower maximum TTL than the others have.
  const found = holding.map((state) => termsIn(state)?.longestLifetimeMs ?? 0);
  const longestLifetimeMs = Math.max(terms.longestLifetimeMs, ...found);
  if (holding.length >= majority) return { kind: "majority", longestLifetimeMs };
  const isComplete = reports.length === nodeCount;
  if (typeof other !== "string") {
    // New servers have no guard to agree with, so the slowest node may have the only one.
    const isUnopposed = states.length >= majority && (isComplete || holding.length > 0);
    if (isUnopposed) return { kind: "unopposed", longestLifetimeMs };
  } else if (holding.length + nodeCount - states.length < majority) return { kind: "opposed", guard: other };
  return isComplete ? { kind: "undecided" } : undefined;
}

/** Whether the node has the client's configuration, or is prepared for the raise to it. */
export function holds(state: GuardState, terms: GuardTerms): boolean {
  const found = termsIn(state);
  if (found === undefined) return false;
  return accepts(terms, found) || (raises(terms, found) && state.targetsMs.includes(terms.longestLifetimeMs));
}

/** Whether the client is the second deployment of a raise from the terms that were found. */
export function raises(terms: GuardTerms, found: GuardTerms): boolean {
  return (
    found.membership === terms.membership &&
    found.longestLifetimeMs === terms.otherLifetimeMs &&
    found.longestLifetimeMs < terms.longestLifetimeMs
  );
}

/** The configuration in the node's guard, if it has a readable one. */
export function termsIn({ guard }: Pick<GuardState, "guard">): GuardTerms | undefined {
  return recordFromText(guard ?? "")?.terms;
}
