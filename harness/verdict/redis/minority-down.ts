/** The part of the `progress` checker that demands a lock while a minority of the nodes is down. */
import { callerOf } from "../../evidence/leases/calls.ts";
import { holdsOf } from "../../evidence/leases/holds.ts";
import {
  blockedStartIn,
  type MinorityOutage,
  outageAt,
  type Setback,
  setbacksIn,
} from "../../evidence/minority-outages.ts";
import { listText } from "../../model/list-text.ts";
import type { KnownRun } from "../causes/claims.ts";
import { type Checker, type Evidence, formatMs, verdictFromEvidence } from "../checker.ts";
import type { Minority } from "../outcome.ts";

/** Adds this rule to the checker. It needs no deadlines, so it also decides where the checker cannot. */
export function withMinorityRule(check: Checker): Checker {
  return (history, demands, plan) => {
    const own = findMinorityFailures({ history, plan });
    const verdict = check(history, demands, plan);
    if (own.length === 0) return verdict;
    return verdictFromEvidence([...own, ...(verdict.kind === "invalid" ? verdict.evidence : [])]);
  };
}

export const failuresIn = (run: KnownRun): readonly Setback[] =>
  setbacksIn(run).filter(({ kind }) => kind === "gave-up");

export function findMinorityFailures(run: KnownRun): readonly Evidence[] {
  return failuresIn(run).map((failure) => {
    const { fromMs, toMs, seqs, outage } = failure;
    const healthy = `${outage.healthy.length} of ${run.history.header.nodes.length} nodes were healthy`;
    const sentence = `${failureText(failure)} while ${outageText(outage)}, although ${healthy} and nobody else wanted the lock`;
    return { code: "minority-failure", sentence, fromMs, toMs, seqs };
  });
}

function failureText({ step, worker, call, fromMs, toMs, threw }: Setback): string {
  const caller = call === undefined ? worker : callerOf(call.id);
  const took = `${formatMs(toMs - fromMs)} ms`;
  switch (step) {
    case "acquire":
      return `${caller}'s acquire gave up an attempt after ${took}, and got no lock`;
    case "extend":
      return `${caller}'s extension failed after ${took}`;
    case "renewal":
      return `${caller}'s lease was not renewed, and ended at ${formatMs(toMs)} ms`;
    case "release":
      return `${caller}'s release ${threw === true ? "threw an error" : "left the lock blocked"}`;
  }
}

function outageText({ nodes, fault, isTaken }: MinorityOutage): string {
  const [names, were] = [listText(nodes), nodes.length === 1 ? "was" : "were"];
  if (isTaken === true) return `${names} still had the key of a dead holder`;
  if (fault.kind === "errors") return `${names} answered with errors`;
  if (fault.kind === "slow-link") return `${names} answered ${formatMs(fault.latencyMs)} ms late`;
  if (fault.kind !== "cut-link") return `${names} ${were} down`;
  return fault.how === "refuse" ? `${names} refused connections` : `${names} ${were} silent`;
}

/** How the lock fared in a run that took a minority down. `undefined` if the run does not show that. */
export function minorityOutcomeOf(run: KnownRun): Minority | undefined {
  const { history } = run;
  const setbacks = setbacksIn(run);
  const worst = setbacks.find(({ kind }) => kind === "gave-up") ?? setbacks[0];
  const grantedIn = holdsOf(history).flatMap(
    ({ worker, granted }) => outageAt(worker, granted.atMs, run) ?? [],
  );
  const atStart = blockedStartIn(run);
  const outage = worst?.outage ?? atStart ?? grantedIn[0];
  if (outage === undefined) return undefined;
  const nodeCount = history.header.nodes.length;
  return {
    downCount: outage.nodes.length,
    nodeCount,
    result: worst?.kind ?? "locked",
    ...(atStart && { blocksStart: true }),
  };
}
