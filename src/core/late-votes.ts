/**
 * Waits out a clock's gain. Suppose that C's clock has gained 2 s, and that W2's quorum needs C. A key that C has expired
 * early belongs to a lock that ends within 2 s. W2 keeps its own key on C meanwhile, so nobody else gets that vote. It
 * then extends its keys once more, and its validity counts from that round.
 */
import type { AcquireCommand, ExtendCommand } from "../ports/command.ts";
import type { Procedure } from "../ports/effect.ts";
import { askAll, askForVotes, awaitVotes } from "./asking.ts";
import { now, sleepUntil } from "./effects.ts";
import { Round } from "./round.ts";
import { deadlineOf, type Rules, tally, type Tally } from "./rules.ts";
import { quorumTimeoutMs } from "./timeouts.ts";

/** An acquire waits for this share of its TTL, even without `waitMs`. */
export const PATIENCE_SHARE = 1 / 2;
const KEEP_AFTER_SHARE = 1 / 3;
/** A retry is not worth its pause and its round if it saves less than this. */
const RETRY_MS = 200;

/** The round that decides an attempt, and the deadline that it gives. */
export interface Decided {
  readonly round: Round;
  readonly decision: Tally;
  readonly deadlineMs: number;
}

/** @returns `undefined` at once, unless the late votes complete a quorum in time. */
export function* awaitLateVotes(
  acquired: Round,
  { command, giveUpAtMs }: { readonly command: AcquireCommand; readonly giveUpAtMs: number },
  rules: Rules,
): Procedure<Decided | undefined> {
  const { resource, others, value, ttlMs, guard, draw } = command;
  const { nodeNames, quorum, driftFactor } = rules;
  const countsAtMs = acquired.lateVotesCountAtMs(quorum - acquired.grantedCount);
  const latestMs = Math.max(giveUpAtMs, acquired.startedAtMs + PATIENCE_SHARE * ttlMs);
  if (countsAtMs > latestMs || acquired.isVetoed || mayWinSooner(acquired, countsAtMs, rules))
    return undefined;

  const extension: ExtendCommand = { kind: "extend", resource, others, value, ttlMs, hasOneTtl: true, guard };
  let nowMs = acquired.startedAtMs;
  do {
    yield sleepUntil(Math.min(nowMs + KEEP_AFTER_SHARE * ttlMs, countsAtMs));
    nowMs = yield* now();
    if (nowMs < countsAtMs) yield askAll(new Round(nodeNames, nowMs), { command: extension, untilMs: nowMs });
  } while (nowMs < countsAtMs);

  acquired.countLateVotes(nowMs);
  const round = new Round(nodeNames, nowMs, rules.conflicts);
  const deadlineMs = deadlineOf({ startedAtMs: nowMs, ttlMs, driftFactor });
  const untilMs = Math.min(nowMs + quorumTimeoutMs(rules, ttlMs), deadlineMs);
  const unproven = acquired.nodesWhere((_, reply) => reply?.kind !== "granted");
  yield askForVotes(round, { command: { ...extension, draw }, untilMs, unproven }, rules);
  const decide = (): Tally => tally({ yes: round.grantedCount, silent: round.silentCount, quorum });
  const decision = yield* awaitVotes(round, { rules, untilMs, deadlineMs }, decide);
  // An old server cannot extend a key without scripts. The first round's votes count by now, for what is left of their TTL.
  const firstDeadlineMs = deadlineOf({ startedAtMs: acquired.startedAtMs, ttlMs, driftFactor });
  const hasOnlyErrors = decision === "lost" && round.answerCount === round.grantedCount && !round.isVetoed;
  if (hasOnlyErrors && draw === undefined && nowMs < firstDeadlineMs)
    return { round: acquired, decision: "won", deadlineMs: firstDeadlineMs };
  return { round, decision, deadlineMs };
}

/** After a split vote, a rival's keys are soon gone. A retry then needs fewer late votes, and blocks nobody meanwhile. */
function mayWinSooner(acquired: Round, countsAtMs: number, { quorum }: Rules): boolean {
  const lateCount = quorum - acquired.grantedCount - acquired.refusedCount("held");
  return countsAtMs > Math.max(acquired.startedAtMs, acquired.lateVotesCountAtMs(lateCount)) + RETRY_MS;
}
