/**
 * Passes a lock to another process. The sender ends its lease and leaves the keys. A receiver consumes the transferred
 * value on a quorum, by swapping it for a fresh one or by deleting it. Any two quorums share a node, and the value never
 * returns to a node that counts, so at most one receiver succeeds.
 *
 * Neither a failed resume nor an extension sets that value. A re-seed in flight could, so the transfer names such nodes
 * and their votes do not count. An old snapshot could too, but the quarantine outlasts the key. The hand-off's script
 * would be unsafe here, because it also grants on a free key.
 *
 * With `heldLocks: "keep"`, a late extension could make the key of that snapshot outlast the quarantine. While such an
 * extension is in flight, the transfer therefore names the only node too.
 */
import type { AcquireCommand, Target } from "../ports/command.ts";
import type { Procedure } from "../ports/effect.ts";
import type { AcquireOutcome, AcquireRequest, Failure } from "./acquisition.ts";
import { firstDrawFor, issueTokens } from "./fencing/tokens.ts";
import { detach, generateValue, now } from "./effects.ts";
import { followSwap } from "./queue/hand-off.ts";
import { Lease } from "./lease.ts";
import { withLabel } from "./owner-value.ts";
import type { Held, ReleaseOutcome } from "./release.ts";
import { askAll, awaitDecision, limitOf } from "./asking.ts";
import { isVote } from "./replies.ts";
import { Round } from "./round.ts";
import { deadlineOf, type Rules, tally } from "./rules.ts";
import { canHold, type EndedValue, followDeletes, isUnderWay, sendDeletes, undo } from "./undo.ts";

/** A lock between its sender and a receiver. */
export interface Transfer extends Target {
  readonly value: string;
  /** The largest TTL that the sender requested, in milliseconds. */
  readonly ttlMs: number;
  /** Nodes that a command of the sender could still give the value a second time, or whose key is unproven. Their votes do not count. */
  readonly uncounted: readonly string[];
}

/**
 * Describes a held lock. End its lease in the same step, so that it sends no further re-seed.
 * @param inDoubt the nodes that may have lost a single key. An unproven key may have replaced it.
 */
export function transferOf(
  { lease, acquired, longestTtlMs }: Held,
  { nodeNames }: Rules,
  inDoubt: readonly string[] = [],
): Transfer {
  const { resource, others, value, reseeds } = lease;
  if (lease.mayBeKeptLate) return { resource, others, value, ttlMs: longestTtlMs, uncounted: nodeNames };
  // Without a re-seed, only the acquire sets the value, and it runs at most once.
  const uncounted = nodeNames.filter(
    (name, nodeIndex) =>
      (inDoubt.includes(name) && lease.isUnproven(nodeIndex) && canHold({ acquired, reseeds }, nodeIndex)) ||
      (reseeds?.wereSentTo(nodeIndex) === true &&
        (reseeds.isSilent(nodeIndex) || isUnderWay({ acquired, reseeds }, nodeIndex))),
  );
  return { resource, others, value, ttlMs: longestTtlMs, uncounted };
}

/** The arguments of a resume. */
export type ResumeRequest = Pick<AcquireRequest, "ttlMs" | "tokenSource" | "label" | "onAttempt">;

/** `lost`: the transferred value is gone from too many nodes, so no later resume can succeed either. */
export type ResumeOutcome = AcquireOutcome | (Omit<Failure, "code"> & { readonly code: "lost" });

/** A receiver waits longer than an acquire: it may still be connecting, and a retry cannot tell that it consumed the value. */
const RECEIVER_TIMEOUT_COUNT = 20;

/** Swaps the transferred value for a fresh one. A failure deletes the fresh value, and never restores the old one. */
export function* resume(transfer: Transfer, request: ResumeRequest, rules: Rules): Procedure<ResumeOutcome> {
  const { resource, others, value: replaces, uncounted } = transfer;
  const { ttlMs, tokenSource } = request;
  const { guard, driftFactor } = rules;
  const value = withLabel(yield* generateValue(), request.label);
  const round = new Round(rules.nodeNames, yield* now(), rules.conflicts);
  const deadlineMs = deadlineOf({ startedAtMs: round.startedAtMs, ttlMs, driftFactor });
  const untilMs = Math.min(round.startedAtMs + RECEIVER_TIMEOUT_COUNT * rules.nodeTimeoutMs, deadlineMs);
  const fresh = { resource, others, ttlMs, value };
  request.onAttempt?.({ round, attemptCount: 1 });
  try {
    const command: AcquireCommand = {
      kind: "acquire",
      replaces,
      mustReplace: true,
      guard,
      draw: firstDrawFor(tokenSource),
      ...fresh,
    };
    const unproven = uncounted.map((name) => rules.nodeNames.indexOf(name));
    yield askAll(round, { command, untilMs, unproven });
    const decision = yield* awaitDecision(
      round,
      limitOf({ fromMs: round.startedAtMs, untilMs }, rules, deadlineMs),
      () => decide(round, transfer, rules),
    );
    const issued =
      decision === "won"
        ? yield* issueTokens(tokenSource, { command, round, deadlineMs, uncounted: unproven }, rules)
        : undefined;
    const grantedAtMs = yield* now();
    if (issued?.kind === "drawn" && grantedAtMs < deadlineMs && !round.isVetoed) {
      const lease = new Lease({ deadlineMs, round, grantedAtMs, ...fresh });
      round.lease = lease;
      yield detach(followSwap(endedFrom(transfer, rules), round, rules));
      return { kind: "granted", lease, round, fencingTokens: issued.tokens, attemptCount: 1 };
    }
    yield detach(undo({ acquired: round, ...fresh }, rules));
    const failure = { kind: "failed", round, attemptCount: 1 } as const;
    // The swap has consumed the transferred value, so a retry would fail.
    if (issued?.kind === "failed") return { code: "lost", cause: issued.cause, ...failure };
    if (decision === "won" && !round.isVetoed) return { code: "expired", ...failure };
    return { code: failureCodeOf(round, transfer, rules), ...failure };
  } catch (interruption) {
    yield detach(undo({ acquired: round, ...fresh }, rules));
    throw interruption;
  }
}

/** After a defeat, it awaits the silent nodes while they could still prove that the lock is lost. */
function decide(round: Round, transfer: Transfer, rules: Rules): "won" | "lost" | "undecided" {
  if (round.hasConflict) return "lost";
  const yes = consumedCount(round, transfer, rules);
  const decision = tally({ yes, silent: round.silentCount, quorum: rules.quorum });
  if (decision === "won" && !round.isVetoed) return "won";
  return round.silentCount === 0 || (decision === "lost" && isGone(round, transfer, rules))
    ? "lost"
    : "undecided";
}

/** Nodes that had the value, and count. */
function consumedCount(round: Round, { uncounted }: Transfer, { nodeNames }: Rules): number {
  return nodeNames.filter((name, at) => round.replyOf(at)?.kind === "granted" && !uncounted.includes(name))
    .length;
}

/** Whether no quorum that counts has the transferred value after this round. A node that swapped it no longer has it. */
function isGone(round: Round, { uncounted }: Transfer, { quorum, nodeNames }: Rules): boolean {
  const mayHaveIt = nodeNames.filter((name, at) => !isVote(round.replyOf(at)) && !uncounted.includes(name));
  return mayHaveIt.length < quorum;
}

function failureCodeOf(round: Round, transfer: Transfer, rules: Rules): "lost" | "unavailable" | "misuse" {
  if (round.hasConflict || round.nodeCount - round.neverCount < rules.quorum) return "misuse";
  return isGone(round, transfer, rules) ? "lost" : "unavailable";
}

/** The receiver does not know which nodes have the value, so it assumes that all do. */
function endedFrom({ resource, others, value, ttlMs }: Transfer, { nodeNames }: Rules): EndedValue {
  return { resource, others, value, ttlMs, acquired: new Round(nodeNames, 0) };
}

/** Deletes the transferred value. It is `released` only if a quorum still had it, so that no resume can succeed too. */
export function* releaseTransfer(transfer: Transfer, rules: Rules): Procedure<ReleaseOutcome> {
  const deletes = yield* sendDeletes({ wasHeld: true, ...endedFrom(transfer, rules) }, rules);
  const { round } = deletes;
  const { quorum, nodeTimeoutMs } = rules;
  const untilMs = round.startedAtMs + RECEIVER_TIMEOUT_COUNT * nodeTimeoutMs;
  const decision = yield* awaitDecision(round, limitOf({ fromMs: round.startedAtMs, untilMs }, rules), () => {
    const yes = consumedCount(round, transfer, rules);
    const mayHaveHad = round.silentCount + round.unknownCount;
    const result = tally({ yes, silent: mayHaveHad, quorum });
    return result === "undecided" && round.silentCount === 0 ? "unknown" : result;
  });
  yield detach(followDeletes(deletes, rules));
  if (decision === "won") return { kind: "released", round };
  return { kind: decision === "lost" ? "expired" : "unconfirmed", round };
}
