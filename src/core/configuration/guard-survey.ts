/**
 * Decides whether a client may write a guard, from the guards of its other nodes. A client that has the wrong
 * configuration must not claim a restarted node: its guard would stop the correct clients.
 *
 * It may write if a majority has its configuration, or if a majority answers and no node has another. Otherwise the vote
 * is `mismatched`, or `unknown` if too few answered.
 *
 * A running server with another node list outweighs any majority, because removed nodes keep their guards. That costs
 * nothing: the client gets no lock beside such a server anyway.
 */
import type { GuardTerms, GuardVerdict } from "../../ports/command.ts";
import type { GuardReport, GuardState } from "../../ports/node.ts";
import { accepts, isOfEarlierProcess, recordFromText } from "../guard/guard-record.ts";
import { Future } from "../future.ts";
import { majorityOf } from "../rules.ts";

/** @returns `undefined` while the remaining nodes must be awaited. */
export function verdictFrom(
  reports: readonly GuardReport[],
  nodeCount: number,
  terms: GuardTerms,
): GuardVerdict | undefined {
  const majority = majorityOf(nodeCount);
  const states = reports.filter((report) => report.kind === "read");
  const conflicting = states.find((state) => isConflict(state, terms))?.guard;
  if (typeof conflicting === "string") return { kind: "opposed", guard: conflicting };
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

function isConflict({ guard, runId }: GuardState, { membership }: GuardTerms): boolean {
  const record = recordFromText(guard ?? "");
  return record !== undefined && record.terms.membership !== membership && !isOfEarlierProcess(record, runId);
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

/**
 * Collects the nodes' guards until they decide.
 * @param grace until it ends, a verdict that allows a write waits for the remaining nodes, which may have another list.
 *   The verdict ends it.
 */
export function survey(
  readings: readonly Future<GuardReport>[],
  terms: GuardTerms,
  grace: Future<void>,
): Future<GuardVerdict> {
  const result = new Future<GuardVerdict>();
  const reports: GuardReport[] = [];
  let isGraceOver = false;
  const decide = (): void => {
    const verdict = verdictFrom(reports, readings.length, terms);
    if (verdict === undefined) return;
    if (verdict.kind !== "opposed" && reports.length < readings.length && !isGraceOver) return;
    const isDurable = reports.filter(hasDurableGuard).length >= majorityOf(readings.length);
    result.resolve(isDurable && verdict.kind === "majority" ? { isDurable, ...verdict } : verdict);
    grace.resolve();
  };
  grace.whenEnded(() => {
    isGraceOver = true;
    decide();
  });
  for (const reading of readings) {
    reading.whenEnded(() => {
      reports.push(reading.value);
      decide();
    });
  }
  return result;
}

function hasDurableGuard(report: GuardReport): boolean {
  return report.kind === "read" && recordFromText(report.guard ?? "")?.durability === "durable";
}
