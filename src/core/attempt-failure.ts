/** Says why an attempt has failed. */
import { isCrossSlot } from "../ports/command.ts";
import type { AcquireRequest, Failure } from "./acquisition.ts";
import type { Round } from "./round.ts";
import type { Rules, Tally } from "./rules.ts";
import type { IssuedTokens } from "./fencing/tokens.ts";

interface FailedAttempt {
  readonly request: AcquireRequest;
  readonly attemptCount: number;
  readonly decision: Tally;
  readonly issued: IssuedTokens | undefined;
  /** The lock's deadline has cut the wait for replies short. */
  readonly isCut: boolean;
}

/** As of the replies so far. */
export function failureOf(round: Round, failed: FailedAttempt, rules: Rules): Failure {
  const { request, attemptCount, decision, issued, isCut } = failed;
  const code = failureCodeOf(round, failed, rules);
  const cause = issued?.kind === "failed" ? issued.cause : undefined;
  const isLate = decision === "won" || (decision === "undecided" && isCut);
  const spansSlots = request.others !== undefined && areKeysRejected(round, rules);
  // Another caller may be able to wait longer.
  const isOwn =
    isLate ||
    spansSlots ||
    hasLateQuorum(round, rules) ||
    (code === "misuse" && round.finalCauses.length > 0);
  const latest = (issued?.kind === "failed" ? issued.round : undefined) ?? round;
  return { kind: "failed", code, round: latest, attemptCount, cause, isOwn };
}

/** Whether so many nodes have the keys in different slots that the others are no quorum. */
export function areKeysRejected(round: Round, { quorum }: Rules): boolean {
  const spareCount = round.nodeCount - quorum;
  return round.unknownCount > spareCount && round.votes.filter(isCrossSlot).length > spareCount;
}

/** Distinguishes contention, outage, lateness and misuse. */
function failureCodeOf(round: Round, { decision, issued }: FailedAttempt, rules: Rules): Failure["code"] {
  if (round.hasConflict) return "misuse";
  if (issued?.kind === "failed" || round.isVetoed) return "unavailable";
  if (decision === "won") return "expired";
  const unheard = decision === "undecided" ? round.silentCount : 0;
  // A node that was not awaited might have voted `held`.
  const mightVote = round.voterCount + round.silentCount - unheard;
  if (hasLateQuorum(round, rules)) return "unavailable";
  if (mightVote + round.lateCount >= rules.quorum) return "contended";
  return round.nodeCount - round.neverCount < rules.quorum ? "misuse" : "unavailable";
}

/** Whether only a clock is in the way. If the nodes that a rival holds would do as well, the failure is contention. */
function hasLateQuorum(round: Round, { quorum }: Rules): boolean {
  const { grantedCount, lateCount } = round;
  return grantedCount + lateCount >= quorum && grantedCount + round.refusedCount("held") < quorum;
}
