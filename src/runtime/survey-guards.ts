/** Asks the nodes for their guards, on behalf of a client that wants to write one. */
import { verdictFrom } from "../core/guard-survey.ts";
import type { GuardTerms, GuardVerdict } from "../ports/command.ts";
import type { GuardReport, LockNode } from "../ports/node.ts";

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
