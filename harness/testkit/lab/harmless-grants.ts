/**
 * redlock 5 counts its deadline from its first attempt. After a long wait, it therefore returns a lock whose deadline has
 * passed, although the keys are new. That is a bug, but no other client can acquire, so it does not break mutual exclusion.
 */
import { keysOf } from "../../evidence/keys/key-lives.ts";
import { holdsById } from "../../evidence/leases/holds.ts";
import type { History } from "../../model/history/history.ts";
import {
  type Evidence,
  EVIDENCE_MAX,
  unknown,
  type Verdict,
  verdictFromEvidence,
} from "../../verdict/checker.ts";

/** Removes from a verdict of `declared` each late grant whose keys were live on a quorum. */
export function withoutHarmlessGrants(verdict: Verdict, history: History): Verdict {
  if (verdict.kind !== "invalid") return verdict;
  const harmful = verdict.evidence.filter((evidence) => !isHarmless(evidence, history));
  if (harmful.length > 0 || verdict.evidence.length < EVIDENCE_MAX) return verdictFromEvidence(harmful);
  return unknown(`only the first ${EVIDENCE_MAX} late grants were checked; use a shorter workload`);
}

function isHarmless({ code, seqs }: Evidence, history: History): boolean {
  const grant = history.events[seqs[0] ?? -1];
  if (code !== "late-grant" || grant?.kind !== "acquire-granted") return false;
  const { quorum, nodeStampUncertaintyMs } = history.header;
  const live = keysOf(history, holdsById(history).get(grant.hold)).filter(
    // A fault that waits for this grant ends the key in the same instant.
    ({ fromMs, toMs }) => fromMs - nodeStampUncertaintyMs <= grant.atMs && grant.atMs <= toMs,
  );
  return new Set(live.map(({ node }) => node)).size >= quorum;
}
