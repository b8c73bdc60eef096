/** Sends the command of a round, and waits until its caller's rule decides it. */
import type { GuardCommand, LockCommand } from "../ports/command.ts";
import type { Effect, Grace, Procedure, SendAll } from "../ports/effect.ts";
import { now } from "./effects.ts";
import type { Round } from "./round.ts";
import type { Rules } from "./rules.ts";
import { replyTimeoutMs } from "./timeouts.ts";

interface Asked extends Pick<SendAll, "unproven"> {
  readonly command: LockCommand | GuardCommand;
  readonly untilMs: number;
}

/** Sends one command to every node without waiting. */
export function askAll(
  round: Round,
  { command, untilMs, unproven }: Asked,
  isAwaited?: () => boolean,
): Effect {
  const { nodeCount } = round;
  return {
    kind: "send-all",
    nodeCount,
    command,
    untilMsOf: () => untilMs,
    record: round,
    unproven,
    isAwaited,
  };
}

/** Like `askAll`, for a round of votes. A node that is reconnecting may hold the command while the round is awaited. */
export function askForVotes(round: Round, asked: Asked, rules: Rules): Effect {
  const isAwaited = (): boolean => !round.isDecided && round.waiter !== undefined;
  return askAll(round, asked, rules.awaitsReconnect === true ? isAwaited : undefined);
}

/** The end of a wait for replies. */
export interface Limit {
  readonly untilMs: number;
  readonly grace: Grace | undefined;
}

/**
 * If this process is blocked during the wait, its commands may leave only afterwards. The wait then gets the time that a
 * reply needs, but no more than it had at first, and only until `latestMs`.
 */
export function limitOf(
  { fromMs, untilMs }: { readonly fromMs: number; readonly untilMs: number },
  rules: Rules,
  latestMs = Infinity,
): Limit {
  const forMs = Math.max(rules.nodeTimeoutMs, Math.min(replyTimeoutMs(rules, Infinity), untilMs - fromMs));
  return { untilMs, grace: { forMs, latestMs } };
}

/**
 * Waits until `decide` reaches a decision, or until the limit. Each wait consumes a reply, so the node count bounds the
 * loop.
 */
export function* awaitDecision<Decision extends string>(
  round: Round,
  { untilMs, grace }: Limit,
  decide: (round: Round) => Decision | "undecided",
): Procedure<Decision | "undecided"> {
  const nextReply: Effect = { kind: "receive", record: round, untilMs, grace };
  let decision = decide(round);
  round.listenFor(() => decide(round) !== "undecided");
  while (decision === "undecided" && (yield nextReply).kind === "reply") decision = decide(round);
  round.listenFor(undefined);
  round.isDecided = decision !== "undecided";
  return decision;
}

/** The limits of `awaitVotes`. */
interface VoteLimits {
  readonly rules: Rules;
  /** The end of the wait for a quorum's replies. */
  readonly untilMs: number;
  /** The end of any wait. */
  readonly deadlineMs: number;
}

/**
 * Like `awaitDecision`, but under the default timeout the wait is cut once a quorum has voted: the other nodes then get
 * one node timeout, or the time that their measured round trip needs. A split vote beside a stalled node therefore does
 * not hold its keys for the whole timeout. A quarantined node has replied but not voted, so it cuts no wait.
 */
export function awaitVotes<Decision extends string>(
  round: Round,
  limits: VoteLimits,
  decide: (round: Round) => Decision | "undecided",
): Procedure<Decision | "undecided"> {
  const { rules, untilMs, deadlineMs } = limits;
  if (rules.scalesTimeout !== true)
    return awaitDecision(round, limitOf({ fromMs: round.startedAtMs, untilMs }, rules, deadlineMs), decide);
  return awaitQuorumThenRest(round, limits, decide);
}

function* awaitQuorumThenRest<Decision extends string>(
  round: Round,
  { rules, untilMs, deadlineMs }: VoteLimits,
  decide: (round: Round) => Decision | "undecided",
): Procedure<Decision | "undecided"> {
  const limit = limitOf({ fromMs: round.startedAtMs, untilMs }, rules, deadlineMs);
  const first = yield* awaitDecision<Decision | "heard-quorum">(round, limit, () => {
    const decision = decide(round);
    if (decision !== "undecided" || round.answerCount < rules.quorum) return decision;
    return round.voterCount + round.lateCount >= rules.quorum ? "heard-quorum" : decision;
  });
  if (first !== "heard-quorum") return first;
  round.isDecided = false;
  const distantAtMs = Math.min(round.startedAtMs + replyTimeoutMs(rules, Infinity), untilMs);
  const restUntilMs = Math.max((yield* now()) + rules.nodeTimeoutMs, distantAtMs);
  return yield* awaitDecision(
    round,
    { untilMs: Math.min(restUntilMs, deadlineMs), grace: limit.grace },
    decide,
  );
}
