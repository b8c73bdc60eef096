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
import { membersOf } from "./members.ts";

/** Removes from a verdict of `declared` each late grant whose keys were live on a quorum. */
export function withoutHarmlessGrants(verdict: Verdict, history: History): Verdict {
  if (verdict.kind !== "invalid") return verdict;
  const judged = verdict.evidence.map((evidence) => ({ evidence, harm: harmOf(evidence, history) }));
  const harmful = judged.filter(({ harm }) => harm === "harmful").map(({ evidence }) => evidence);
  if (harmful.length > 0) return verdictFromEvidence(harmful);
  const unseen = judged.find(({ harm }) => harm === "unknown")?.evidence;
  if (unseen !== undefined)
    return unknown(`${unseen.sentence}, and the lab cannot see whether the lock's keys were still there`);
  if (verdict.evidence.length < EVIDENCE_MAX) return verdictFromEvidence([]);
  return unknown(`only the first ${EVIDENCE_MAX} late grants were checked; use a shorter workload`);
}

function harmOf({ code, seqs }: Evidence, history: History): "harmless" | "harmful" | "unknown" {
  const grant = history.events[seqs[0] ?? -1];
  if (code !== "late-grant" || grant?.kind !== "acquire-granted") return "harmful";
  const { quorum, nodeStampUncertaintyMs, opaqueKeys } = history.header;
  const keys = opaqueKeys ? membersOf(history, grant) : keysOf(history, holdsById(history).get(grant.hold));
  const live = keys.filter(
    // A fault that waits for this grant ends the key in the same instant.
    ({ fromMs, toMs }) => fromMs - nodeStampUncertaintyMs <= grant.atMs && grant.atMs <= toMs,
  );
  if (new Set(live.map(({ node }) => node)).size >= quorum) return "harmless";
  const isUnseen =
    (opaqueKeys === true && keys.length === 0) || keys.some(({ end }) => end.kind === "unknown");
  return isUnseen ? "unknown" : "harmful";
}
