/** One attempt to acquire a lock, in the five steps of "Distributed Locks with Redis". See docs/internals/coordinator.md. */
import type { Procedure } from "../ports/effect.ts";
import type { AcquireOutcome, AcquireRequest } from "./acquisition.ts";
import { askForVotes, awaitVotes } from "./asking.ts";
import { failureOf } from "./attempt-failure.ts";
import { detach, generateValue, now } from "./effects.ts";
import { firstDrawFor, issueTokens } from "./fencing/tokens.ts";
import { awaitLateVotes } from "./late-votes.ts";
import { Lease } from "./lease.ts";
import { withLabel } from "./owner-value.ts";
import type { Swap } from "./queue/hand-off.ts";
import { Round } from "./round.ts";
import { deadlineOf, type Rules, tally, type Tally } from "./rules.ts";
import { quorumTimeoutMs } from "./timeouts.ts";
import { undo } from "./undo.ts";

interface Turn {
  readonly attemptCount: number;
  readonly swap: Swap | undefined;
  /** The end of the caller's `waitMs`. */
  readonly giveUpAtMs: number;
}

/** Runs one round with a fresh value, and undoes it on failure or interruption. */
export function* attempt(
  request: AcquireRequest,
  { attemptCount, swap, giveUpAtMs }: Turn,
  rules: Rules,
): Procedure<AcquireOutcome> {
  const { resource, others, ttlMs, tokenSource } = request;
  const { guard, driftFactor } = rules;
  const value = withLabel(yield* generateValue(), request.label);

  // 1. Read the clock before any command is sent.
  const round = new Round(rules.nodeNames, yield* now(), rules.conflicts);
  const deadlineMs = deadlineOf({ startedAtMs: round.startedAtMs, ttlMs, driftFactor });
  const untilMs = Math.min(round.startedAtMs + quorumTimeoutMs(rules, ttlMs), deadlineMs);
  const replaces = swap?.begin(round);
  const ended = { resource, others, ttlMs, value, acquired: round };
  request.onAttempt?.({ round, attemptCount });
  try {
    // 2. Set the same key and value on all nodes in parallel, with a short timeout.
    const draw = firstDrawFor(tokenSource);
    const command = { kind: "acquire", resource, others, value, ttlMs, replaces, guard, draw } as const;
    yield askForVotes(round, { command, untilMs }, rules);
    const decision = yield* awaitVotes(round, { rules, untilMs, deadlineMs }, () => decide(round, rules));
    if (swap !== undefined) yield swap.decided();
    const needsLateVotes = decision !== "won" && round.lateCount > 0;
    const late = needsLateVotes ? yield* awaitLateVotes(round, { command, giveUpAtMs }, rules) : undefined;
    const last = late ?? { round, decision, deadlineMs };

    // 3. Require a quorum, and time left after any fencing tokens have been issued.
    const issued =
      last.decision === "won"
        ? yield* issueTokens(tokenSource, { command, round: last.round, deadlineMs: last.deadlineMs }, rules)
        : undefined;
    const grantedAtMs = issued?.kind === "drawn" ? yield* now() : Infinity;
    const isVetoed = round.isVetoed || last.round.isVetoed;
    if (issued?.kind === "drawn" && grantedAtMs < last.deadlineMs && !isVetoed) {
      // 4. The lock is valid for its TTL, less elapsed time and drift.
      const terms = { resource, others, value, ttlMs, round, grantedAtMs, deadlineMs: last.deadlineMs };
      const lease = new Lease(terms);
      round.lease = lease;
      last.round.lease = lease;
      return { kind: "granted", lease, round, fencingTokens: issued.tokens, attemptCount };
    }

    // 5. Otherwise unlock all nodes, including those that did not answer.
    const ending = { request, attemptCount, decision: last.decision, issued, isCut: untilMs === deadlineMs };
    const failure = failureOf(last.round, ending, rules);
    yield detach(undo(ended, rules));
    return failure;
  } catch (interruption) {
    yield detach(undo(ended, rules));
    throw interruption;
  }
}

/** With a conflict open, a quorum is not enough: the silent nodes may still confirm or end the conflict. */
function decide(round: Round, { quorum }: Rules): Tally {
  const { grantedCount: yes, silentCount, lateCount } = round;
  if (round.isVetoed) return round.hasConflict || silentCount === 0 ? "lost" : "undecided";
  // While a node is silent, it may complete a quorum with the late votes.
  return tally({ yes, silent: silentCount === 0 ? 0 : silentCount + lateCount, quorum });
}
