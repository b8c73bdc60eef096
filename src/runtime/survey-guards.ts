/** Asks the nodes for their guards, on behalf of a client that wants to write one. */
import { recordFromText } from "../core/guard/guard-record.ts";
import { verdictFrom } from "../core/configuration/guard-survey.ts";
import { majorityOf } from "../core/rules.ts";
import type { GuardTerms, GuardVerdict } from "../ports/command.ts";
import type { GuardReport, LockNode } from "../ports/node.ts";
import { afterInput } from "./global-timers.ts";

/** How long a silent node is awaited, if the answers so far do not decide. */
const LIMIT_MS = 1000;
const NO_GUARD: GuardReport = { kind: "read", guard: null, quarantineMs: 0, targetsMs: [] };

/**
 * Reads the guards until they decide. Never rejects.
 * @param graceMs how long a verdict that allows a write waits for the remaining nodes, which may have another list.
 */
export function surveyGuards(
  nodes: readonly Pick<LockNode, "readGuard">[],
  terms: GuardTerms,
  graceMs = LIMIT_MS,
): Promise<GuardVerdict> {
  const reports: GuardReport[] = [];
  return new Promise((resolve) => {
    let isGraceOver = false;
    const decide = (): void => {
      const verdict = verdictFrom(reports, nodes.length, terms);
      if (verdict === undefined) return;
      if (verdict.kind !== "opposed" && reports.length < nodes.length && !isGraceOver) return;
      clearTimeout(timer);
      const isDurable = reports.filter(hasDurableGuard).length >= majorityOf(nodes.length);
      resolve(isDurable && verdict.kind === "majority" ? { isDurable, ...verdict } : verdict);
    };
    const endGrace = (): void => {
      isGraceOver = true;
      decide();
    };
    // After a pause of this process, replies that have arrived are read first.
    const timer = setTimeout(() => afterInput(endGrace), graceMs);
    for (const node of nodes) {
      void (node.readGuard?.(LIMIT_MS) ?? Promise.resolve(NO_GUARD)).then((report) => {
        // A user who may not read the guard would otherwise never get a verdict.
        reports.push(report.kind === "unknown" && report.isDenied === true ? NO_GUARD : report);
        decide();
      });
    }
  });
}

function hasDurableGuard(report: GuardReport): boolean {
  return report.kind === "read" && recordFromText(report.guard ?? "")?.durability === "durable";
}
