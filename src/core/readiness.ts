/** Waits until a quorum of nodes can vote. Asking is also what starts the quarantine of a new node. */
import { type GuardTerms, isCrossSlot, type LockCommand } from "../ports/command.ts";
import type { Procedure } from "../ports/effect.ts";
import { generateValue, now, sleepUntil } from "./effects.ts";
import { GUARD_KEY } from "./guard/guard-record.ts";
import { askAll, askForVotes, awaitDecision, awaitVotes, limitOf } from "./asking.ts";
import { Round } from "./round.ts";
import { quorumTimeoutMs } from "./timeouts.ts";
import type { Rules } from "./rules.ts";

/** Set for one millisecond, so it needs no rollback. A write also finds nodes that are read-only or out of memory. */
const READY_KEY = "redlock:ready";
const POLL_INTERVAL_MS = 100;

/** How the wait ended, and its last round. */
export interface Readiness {
  readonly kind: "ready" | "misuse" | "unavailable";
  readonly round: Round;
}

/** Polls for at most `waitMs`, and sleeps through a quarantine. Each round awaits all nodes, so that a slow node can still report a conflict. */
export function* awaitQuorum(
  waitMs: number,
  rules: Rules,
  onRound?: (round: Round) => void,
): Procedure<Readiness> {
  const giveUpAtMs = (yield* now()) + waitMs;
  const trial = { value: yield* generateValue(), ttlMs: 1, guard: rules.guard };
  let command: LockCommand = { kind: "acquire", resource: READY_KEY, ...trial };
  for (;;) {
    const round = new Round(rules.nodeNames, yield* now(), rules.conflicts);
    // A slow quorum gets as long as in an acquire, but only within the wait.
    const deadlineMs = Math.max(giveUpAtMs, round.startedAtMs + rules.nodeTimeoutMs);
    const untilMs = Math.min(round.startedAtMs + quorumTimeoutMs(rules, Infinity), deadlineMs);
    onRound?.(round);
    yield askForVotes(round, { command, untilMs }, rules);
    yield* awaitVotes(round, { rules, untilMs, deadlineMs }, ({ silentCount }) =>
      silentCount === 0 ? "heard" : "undecided",
    );
    const readyAtMs = round.isVetoed ? Infinity : round.lateVotesCountAtMs(rules.quorum - round.voterCount);
    if (readyAtMs > -Infinity && readyAtMs <= giveUpAtMs) yield sleepUntil(readyAtMs);
    if (readyAtMs <= giveUpAtMs) return { kind: "ready", round };
    if (round.deniedCount > 0 && command.kind === "acquire") {
      // The ACL may list its keys one by one. Extending a value that no key has changes nothing, but checks the guard.
      command = { kind: "extend", resource: GUARD_KEY, ...trial };
      continue;
    }
    if (round.hasConflict || round.nodeCount - round.neverCount < rules.quorum)
      return { kind: "misuse", round };
    const nowMs = yield* now();
    const possibleCount = round.nodeCount - round.neverCount - round.votes.filter(isCrossSlot).length;
    if (nowMs >= giveUpAtMs || possibleCount < rules.quorum) return { kind: "unavailable", round };
    const pollAtMs = Math.max(nowMs + POLL_INTERVAL_MS, round.quorumEligibleAtMs(rules.quorum));
    yield sleepUntil(Math.min(pollAtMs, giveUpAtMs));
  }
}

/** Asks each node once. A slow node gets as long as in any acquire. */
export function* countVoters(rules: Rules): Procedure<number> {
  const { round } = yield* awaitQuorum(0, { ...rules, nodeTimeoutMs: quorumTimeoutMs(rules, Infinity) });
  return round.isVetoed ? 0 : round.voterCount;
}

/** Includes time to connect. An unreachable node fails at once. */
const TRUST_LIMIT_MS = 2000;

/**
 * Writes guards without a quarantine, but only if every node answers and none has a guard: otherwise a lock may be
 * live.
 * @returns whether all nodes can vote now.
 */
export function* trustFirstUse(guard: GuardTerms, rules: Rules): Procedure<boolean> {
  const untilMs = (yield* now()) + TRUST_LIMIT_MS;
  if (!(yield* allGrant({ kind: "survey" }, untilMs, rules))) return false;
  return yield* allGrant({ kind: "trust", guard }, untilMs, rules);
}

function* allGrant(
  command: Parameters<typeof askAll>[1]["command"],
  untilMs: number,
  rules: Rules,
): Procedure<boolean> {
  const round = new Round(rules.nodeNames, yield* now());
  yield askAll(round, { command, untilMs });
  const decision = yield* awaitDecision(
    round,
    limitOf({ fromMs: round.startedAtMs, untilMs }, rules),
    ({ grantedCount, silentCount, nodeCount }) => {
      if (grantedCount + silentCount < nodeCount) return "lost";
      return silentCount === 0 ? "won" : "undecided";
    },
  );
  return decision === "won";
}
