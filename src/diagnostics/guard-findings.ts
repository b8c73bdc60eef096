/** Reports the nodes that their guard keeps from voting, now or after a restart. */
import { QUARANTINE_KEY, quarantineMsOf, recordFromText } from "../core/guard/guard-record.ts";
import { describeGuard, MISMATCH_REMEDY } from "../core/configuration/mismatch.ts";
import { isStillDurable } from "../core/configuration/guard-repair.ts";
import { holds, raises, termsIn } from "../core/configuration/guard-survey.ts";
import type { GuardTerms } from "../ports/command.ts";
import type { GuardState, LockNode } from "../ports/node.ts";
import type { Finding } from "./findings.ts";

const DOWNGRADED =
  "is durable, but its guard is volatile, so its next restart costs a quarantine: a client without durable has " +
  "written or downgraded it. Give every client the option, then restart the nodes one quarantine apart";
const STILL_DURABLE =
  "has a durable guard, so it votes right after a restart, even one from a backup, although this client has no durable " +
  "option. If no client has the option any more, call redlock.reconfigure() to switch that off";

/** Reads every guard within `limitMs`. Never rejects. */
export async function guardFindings(
  nodes: readonly LockNode[],
  terms: GuardTerms,
  limitMs: number,
): Promise<readonly Finding[]> {
  const reports = await Promise.all(nodes.map(async (node) => await node.readGuard?.(limitMs)));
  return nodes.flatMap(({ name }, index): readonly Finding[] => {
    const report = reports[index];
    if (report?.kind !== "read") return [];
    const durable = isStillDurable(report)
      ? ({ code: "still-durable", message: STILL_DURABLE } as const)
      : undefined;
    return [problemOf(report, terms), durable]
      .filter((problem) => problem !== undefined)
      .map(({ code, message }) => ({
        code,
        severity: "warning",
        nodes: [name],
        message: `Node ${name} ${message}`,
      }));
  });
}

function problemOf(state: GuardState, terms: GuardTerms): Pick<Finding, "code" | "message"> | undefined {
  if (state.guard !== null && !holds(state, terms)) {
    const found = termsIn(state);
    const remedy =
      found !== undefined && raises(terms, found)
        ? `no raise to this maximum TTL is recorded, so deploy raisingToMs: ${String(terms.longestLifetimeMs)} first`
        : MISMATCH_REMEDY;
    return { code: "mismatched", message: `is guarded for ${describeGuard(state.guard)}: ${remedy}` };
  }
  if (state.quarantineMs === 0) {
    const isDowngraded =
      state.isDurable === true && recordFromText(state.guard ?? "")?.durability === "volatile";
    return isDowngraded ? { code: "downgraded", message: DOWNGRADED } : undefined;
  }
  const ownMs = quarantineMsOf(terms);
  const length = state.quarantineMs === Infinity ? "without an end" : `for ${String(state.quarantineMs)} ms`;
  const remedy =
    state.quarantineMs <= ownMs || (state.isReconfigured === true && state.quarantineMs < Infinity)
      ? "it votes again after that"
      : `if no client takes locks above ${String(ownMs)} ms, shorten that with PEXPIRE ${QUARANTINE_KEY} ${String(ownMs)}`;
  return { code: "quarantined", message: `is quarantined ${length}: ${remedy}` };
}
