/** Asks the nodes for their guards, on behalf of a client that wants to write one. */
import { survey } from "../core/configuration/guard-survey.ts";
import { Future } from "../core/future.ts";
import type { GuardTerms, GuardVerdict } from "../ports/command.ts";
import type { GuardReport, LockNode } from "../ports/node.ts";
import { futureOf, promiseOf } from "./futures.ts";
import { afterInput } from "./global-timers.ts";

/** How long a silent node is awaited, if the answers so far do not decide. */
export const SURVEY_LIMIT_MS = 1000;
const NO_GUARD: GuardReport = { kind: "read", guard: null, quarantineMs: 0, targetsMs: [] };

type Surveyed = Pick<LockNode, "readGuard">;

/** Reads the guards until they decide. Never rejects. */
export function surveyGuards(
  nodes: readonly Surveyed[],
  terms: GuardTerms,
  graceMs: number = SURVEY_LIMIT_MS,
): Promise<GuardVerdict> {
  const grace = new Future<void>();
  // After a pause of this process, replies that have arrived are read first.
  const timer = setTimeout(() => afterInput(() => grace.resolve()), graceMs);
  grace.whenEnded(() => clearTimeout(timer));
  const readings = nodes.map((node) => futureOf(readGuardOf(node)));
  return promiseOf(survey(readings, terms, grace));
}

async function readGuardOf(node: Surveyed): Promise<GuardReport> {
  const report = (await node.readGuard?.(SURVEY_LIMIT_MS)) ?? NO_GUARD;
  // A user who may not read the guard would otherwise never get a verdict.
  return report.kind === "unknown" && report.isDenied === true ? NO_GUARD : report;
}
