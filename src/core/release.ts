/** Releases a lock. The lease ends before the first delete is sent, and no outcome is an exception. */
import type { RefusalReason } from "../ports/command.ts";
import type { Procedure } from "../ports/effect.ts";
import { detach, now } from "./effects.ts";
import type { Lease } from "./lease.ts";
import { askAll, awaitDecision, type Limit, limitOf } from "./asking.ts";
import { Round } from "./round.ts";
import { quorumTimeoutMs, replyTimeoutMs } from "./timeouts.ts";
import { type Rules, type Tally, tally } from "./rules.ts";
import { areSettled, type EndedValue, followDeletes, sendDeletes } from "./undo.ts";

/** How a release ended. */
export interface ReleaseOutcome {
  /** See `ReleaseKind`. */
  readonly kind: "released" | "expired" | "unconfirmed";
  readonly round: Round;
  /** The replies prove that the lock was lost before its release. */
  readonly wasLost?: boolean;
}

/** A held lock: its lease, its acquire round and the largest TTL requested. */
export interface Held {
  readonly lease: Lease;
  readonly acquired: Round;
  readonly longestTtlMs: number;
  /** Whether the release also waits for replies that could still prove a loss. */
  readonly awaitsLoss?: boolean;
}

/** Ends the lease, deletes the value, and waits for a quorum of confirmations. */
export function* release(held: Held, rules: Rules): Procedure<ReleaseOutcome> {
  return yield* deleteAndConfirm(held, { wasOver: endHold(held, yield* now()) }, rules);
}

/** Ends the lease, which calls its listener synchronously. Returns whether it had already ended. */
export function endHold({ lease }: Held, nowMs: number): boolean {
  const wasOver = lease.isOver(nowMs);
  lease.end(wasOver ? "expired" : "released");
  return wasOver;
}

/**
 * Deletes an ended lease's value and waits for a quorum of confirmations. Commands that `afterDeletes` causes run after
 * the deletes.
 */
export function* deleteAndConfirm(
  held: Held,
  { wasOver, afterDeletes }: { readonly wasOver: boolean; readonly afterDeletes?: () => Procedure<void> },
  rules: Rules,
): Procedure<ReleaseOutcome> {
  const deletes = yield* sendDeletes(endedOf(held), rules);
  if (wasOver) deletes.wasOver = true;
  if (afterDeletes !== undefined) yield* afterDeletes();
  const { round } = deletes;
  const untilMs = round.startedAtMs + replyTimeoutMs(rules, held.longestTtlMs);
  const limit = limitOf({ fromMs: round.startedAtMs, untilMs }, rules);
  const replies = new ReleaseReplies(round, DELETE_REFUSALS, rules);
  yield* replies.awaitFor(held, limit);
  const isMissing = !wasOver && (yield* replies.proveLossOf(held));
  const wasLost = isMissing && !(yield* keptRivalsOut(round, held, rules));
  const outcome = { kind: outcomeOf(wasOver, replies.areConfirmed, round), round, wasLost };
  if (!areSettled(deletes)) yield detach(followDeletes(deletes, rules));
  return outcome;
}

/**
 * Whether so many of the nodes that lacked the key are in quarantine that no rival can have had a quorum. A quarantine
 * outlasts the lease, so it has lasted since the loss. Extending the ended value changes nothing, but checks the guard.
 */
function* keptRivalsOut(deletes: Round, held: Held, rules: Rules): Procedure<boolean> {
  const { guard } = rules;
  if (guard === undefined || held.awaitsLoss !== true) return false;
  const { resource, others, value } = held.lease;
  const missing = deletes.refusers("missing");
  const neededCount = deletes.refusedCount(...DELETE_REFUSALS) - (deletes.nodeCount - rules.quorum);
  const round = new Round(rules.nodeNames, yield* now());
  const untilMs = round.startedAtMs + quorumTimeoutMs(rules, held.longestTtlMs);
  yield askAll(round, { command: { kind: "extend", resource, others, value, ttlMs: 1, guard }, untilMs });
  const decision = yield* awaitDecision(round, limitOf({ fromMs: round.startedAtMs, untilMs }, rules), () => {
    const yes = round.refusers("quarantined").filter((nodeIndex) => missing.includes(nodeIndex)).length;
    const silent = missing.filter((nodeIndex) => round.replyOf(nodeIndex) === undefined).length;
    return tally({ yes, silent, quorum: neededCount });
  });
  return decision === "won";
}

/** The value to delete after a lease has ended. */
export function endedOf({ lease, acquired, longestTtlMs }: Held): EndedValue {
  const { resource, others, value, reseeds, keysExpireAtMs } = lease;
  return { resource, others, value, reseeds, keysExpireAtMs, ttlMs: longestTtlMs, acquired, wasHeld: true };
}

const DELETE_REFUSALS: readonly RefusalReason[] = ["missing", "foreign"];

/** Judges the round that takes a released value from the nodes: its deletes, or the swap of a hand-off. */
export class ReleaseReplies {
  readonly #round: Round;
  readonly #goneReasons: readonly RefusalReason[];
  readonly #quorum: number;

  /** @param goneReasons the refusals by which a node says that it did not have the value. */
  constructor(round: Round, goneReasons: readonly RefusalReason[], { quorum }: Rules) {
    this.#round = round;
    this.#goneReasons = goneReasons;
    this.#quorum = quorum;
  }

  /** Whether a quorum no longer holds the value. */
  get areConfirmed(): boolean {
    return this.#confirmation() === "won";
  }

  /** Waits until further replies cannot change the outcome, or until the limit. */
  awaitFor({ awaitsLoss = false, acquired }: Held, limit: Limit): Procedure<unknown> {
    return awaitDecision(this.#round, limit, () => {
      const confirmation = this.#confirmation();
      if (!awaitsLoss || confirmation === "undecided" || this.#loss() !== "undecided") return confirmation;
      return this.#loss(this.#expectedCount(acquired)) === "undecided" ? "undecided" : confirmation;
    });
  }

  /**
   * As for an extension, the lock is lost if so many nodes lack the value that no quorum can have it. Silence proves
   * nothing. Nor does a reply after the deadline, because the key may have expired while the command was on its way.
   */
  *proveLossOf({ lease }: Held): Procedure<boolean> {
    return this.#loss() === "won" && (yield* now()) < lease.deadlineMs;
  }

  #confirmation(): Tally {
    const { grantedCount, lateCount, silentCount } = this.#round;
    return tally({
      yes: grantedCount + lateCount + this.#goneCount(),
      silent: silentCount,
      quorum: this.#quorum,
    });
  }

  #loss(silentCount = this.#round.silentCount): Tally {
    const spareCount = this.#round.nodeCount - this.#quorum;
    return tally({ yes: this.#goneCount(), silent: silentCount, quorum: spareCount + 1 });
  }

  /** The silent nodes that are worth a wait. One that has not even answered the acquire is probably cut off. */
  #expectedCount(acquired: Round): number {
    return this.#round.nodesWhere((at, reply) => reply === undefined && acquired.replyOf(at) !== undefined)
      .length;
  }

  #goneCount(): number {
    return this.#round.refusedCount(...this.#goneReasons);
  }
}

function outcomeOf(wasOver: boolean, confirmed: boolean, round: Round): ReleaseOutcome["kind"] {
  if (wasOver) return "expired";
  if (!confirmed) return "unconfirmed";
  return round.grantedCount === 0 ? "expired" : "released";
}
