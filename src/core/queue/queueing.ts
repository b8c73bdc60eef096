/**
 * Acquire and release through the local FIFO queue. Only its head contacts the nodes, because the attempts of many local
 * callers would collide. A caller that makes a single attempt queues too, or it would overtake the waiters.
 */
import { resourcesOf } from "../../ports/command.ts";
import type { Effect, Procedure } from "../../ports/effect.ts";
import { acquire, type QueueHooks } from "../acquire.ts";
import type { AcquireRequest, Failure, Grant } from "../acquisition.ts";
import { detach, randomFraction, notify, now, receive, sleepUntil } from "../effects.ts";
import { HandOff } from "./hand-off.ts";
import type { Lease } from "../lease.ts";
import {
  endedOf,
  endHold,
  type Held,
  deleteAndConfirm,
  type ReleaseOutcome,
  ReleaseReplies,
} from "../release.ts";
import { limitOf } from "../asking.ts";
import { Round } from "../round.ts";
import { backoffMs, roundLimitMs, replyTimeoutMs } from "../timeouts.ts";
import type { Rules } from "../rules.ts";
import { BEHIND_CAUSE, YIELD_LEAST_MS } from "./renewals.ts";
import type { Turns } from "./turns.ts";
import { undo } from "../undo.ts";
import { OVERTAKE_AFTER_MS, type Ticket, type Waiters, WAITERS_MAX } from "./waiters.ts";

/** A grant, and the ticket that the holder keeps until the lock ends. */
export type QueuedGrant = Grant & { readonly ticket: Ticket };

export type QueuedOutcome = QueuedGrant | Failure;

/** After a streak of hand-offs, the process pauses for up to this share of the streak's duration. */
const STEP_BACK_SHARE = 1 / 4;
/**
 * Waits for the head of the queue, then acquires. The wait limit counts from the call.
 *
 * A caller that times out in the queue awaits the head's current attempt, for one round at most, and shares its
 * failure if that applies. Otherwise it makes one attempt if it is now the head, or fails as `contended`.
 * Sharing the failure keeps an outage from being reported as contention.
 */
export function* acquireQueued(
  request: AcquireRequest,
  rules: Rules,
  waiters: Waiters,
): Procedure<QueuedOutcome> {
  const calledAtMs = yield* now();
  // A lock that expires unreleased would otherwise keep its ticket for ever.
  if (waiters.wantsSweep(calledAtMs)) for (const next of waiters.sweep(calledAtMs)) yield wake(next);
  const ticket = waiters.enter(resourcesOf(request));
  if (ticket === undefined) return yield* refusedLocally(FULL_CAUSE);
  ticket.ttlMs = request.ttlMs;
  const giveUpAtMs = calledAtMs + request.waitMs;
  const place = new QueuedAcquire(ticket, { calledAtMs, giveUpAtMs, rules, waiters });
  try {
    let refusal = waiters.blockerOf(ticket) === undefined ? undefined : yield* place.waitForHead();
    if (refusal === undefined && waiters.turns?.has(ticket.resources) === true)
      yield* takeTurn(ticket, waiters.turns, request);
    if (refusal === undefined && request.waitMs > 0 && place.handOff === undefined) {
      if (!waiters.firstAttempts.tryTake()) yield* waiters.firstAttempts.take(giveUpAtMs);
      place.hasSlot = true;
    }
    if (refusal === undefined && waiters.renewals.wereBehind) refusal = yield* place.yieldToRenewals();
    const outcome = refusal ?? (yield* acquire(request, rules, place));
    if (outcome.kind === "failed") {
      yield* leave(place.ticket, waiters);
      return outcome;
    }
    for (const other of place.hold(outcome.lease)) yield wake(other);
    const { kind, lease, round, fencingTokens, attemptCount } = outcome;
    return { kind, lease, round, fencingTokens, attemptCount, ticket: place.ticket };
  } catch (interruption) {
    yield* place.giveUp();
    throw interruption;
  } finally {
    place.stopPolling();
    if (place.hasSlot) yield* waiters.firstAttempts.giveBack();
  }
}

/** Continues the process's streak, or waits out the pause after it. A loop without `waitMs` must pause too. */
function* takeTurn(ticket: Ticket, turns: Turns, { skipsPause }: AcquireRequest): Procedure<void> {
  const nowMs = yield* now();
  const { notBeforeMs, ...streak } = turns.begin(ticket.resources, nowMs, skipsPause);
  ticket.streak = streak;
  if (notBeforeMs <= nowMs) return;
  // Local callers that cannot wait share this failure instead of the pause.
  ticket.latestFailure = yield* contendedLocally();
  yield sleepUntil(notBeforeMs);
  ticket.latestFailure = undefined;
}

interface QueuedCall {
  readonly calledAtMs: number;
  readonly giveUpAtMs: number;
  readonly rules: Rules;
  readonly waiters: Waiters;
}

/** One acquire's state in the queue. */
class QueuedAcquire implements QueueHooks {
  ticket: Ticket;
  /** Whether it has a slot of `Waiters.firstAttempts`. */
  hasSlot = false;
  readonly giveUpAtMs: number;
  readonly #calledAtMs: number;
  readonly #rules: Rules;
  readonly #waiters: Waiters;
  #isPolling = false;

  constructor(ticket: Ticket, { calledAtMs, giveUpAtMs, rules, waiters }: QueuedCall) {
    this.ticket = ticket;
    this.#calledAtMs = calledAtMs;
    this.giveUpAtMs = giveUpAtMs;
    this.#rules = rules;
    this.#waiters = waiters;
  }

  /** Returns a failure if the acquire ends before it reaches the head. */
  *waitForHead(): Procedure<Failure | undefined> {
    const { ticket } = this;
    const failure = yield* awaitHead(ticket, this.giveUpAtMs, { rules: this.#rules, waiters: this.#waiters });
    if (failure !== undefined) return failure;
    if (ticket.stepsBackAfterMs !== undefined && !this.#waiters.isClockFrozen()) {
      const pauseEndsAtMs = (yield* now()) + (yield* stepBackMs(ticket.stepsBackAfterMs, this.#rules));
      yield sleepUntil(Math.min(pauseEndsAtMs, this.giveUpAtMs));
    }
    return undefined;
  }

  /** Makes no attempt while renewals are behind. Returns a failure if they do not catch up in time. */
  *yieldToRenewals(): Procedure<Failure | undefined> {
    const { renewals } = this.#waiters;
    // A hand-off adds no lock, and the previous holder is waiting for it.
    if (this.handOff !== undefined || !renewals.wereBehind) return undefined;
    const untilMs = Math.max(this.giveUpAtMs, this.#calledAtMs + YIELD_LEAST_MS);
    const sharesAtMs = Math.min((yield* now()) + YIELD_LEAST_MS, untilMs);
    for (let checkCount = 1; ; checkCount++) {
      const nowMs = yield* now();
      if (!renewals.areBehindAt(nowMs)) return undefined;
      const failure = yield* refusedLocally(BEHIND_CAUSE);
      // The backlog may be brief. Until then, a local caller that cannot wait learns only that this one is ahead of it.
      if (nowMs >= sharesAtMs) yield* this.afterFailure(failure);
      else this.ticket.latestFailure ??= yield* contendedLocally();
      if (nowMs >= untilMs) return failure;
      yield sleepUntil(Math.min(nowMs + this.pauseMs(checkCount, yield* randomFraction()), untilMs));
      this.ticket.latestFailure = undefined;
    }
  }

  /** From its first pause, the caller counts as polling. */
  pauseMs(attemptCount: number, fraction: number): number {
    const { polls } = this.#waiters;
    if (!this.#isPolling) polls.join();
    this.#isPolling = true;
    return Math.max(backoffMs(this.#rules.backoff, attemptCount, fraction), polls.leastPauseMs(fraction));
  }

  get isCrowded(): boolean {
    return this.#waiters.polls.isCrowded;
  }

  takeLastAttempt(nowMs: number): boolean {
    return this.#waiters.polls.takeLastAttempt(nowMs);
  }

  stopPolling(): void {
    if (this.#isPolling) this.#waiters.polls.leave();
  }

  /** The pending hand-off, unless an attempt has used it. */
  get handOff(): HandOff | undefined {
    const { handOff } = this.ticket;
    return handOff?.round === undefined ? handOff : undefined;
  }

  /** Shares the failure with timed-out waiters, and yields to the next waiter if that one could succeed. */
  *afterFailure(failure: Failure): Procedure<void> {
    const { ticket } = this;
    ticket.latestFailure = failure;
    if (this.hasSlot) yield* this.#waiters.firstAttempts.giveBack();
    this.hasSlot = false;
    const nowMs = yield* now();
    for (const late of this.#waiters.lateBehind(ticket)) {
      late.sharedFailure ??= sharedFailureOf(ticket, late, nowMs);
      if (late.sharedFailure !== undefined) yield wake(late);
    }
    // A quarantine that has just ended is no reason to yield: the retry benefits from it too.
    const isOthersToo = (next: Ticket): boolean => appliesTo(next, ticket, failure);
    if (!this.#waiters.after(ticket).every(isOthersToo)) yield* leave(ticket, this.#waiters);
  }

  *beforeRetry(): Procedure<Failure | undefined> {
    const refusal = this.ticket.hasLeft ? yield* this.#rejoin() : undefined;
    return refusal ?? (yield* this.yieldToRenewals());
  }

  /** Rejoins the queue after yielding to the next waiter. */
  *#rejoin(): Procedure<Failure | undefined> {
    const ticket = this.#waiters.enter(this.ticket.resources);
    if (ticket === undefined) return yield* refusedLocally(FULL_CAUSE);
    ticket.ttlMs = this.ticket.ttlMs;
    this.ticket = ticket;
    return yield* this.waitForHead();
  }

  /** Records the lease. Returns the waiters that must now watch its deadline. */
  hold(lease: Lease): readonly Ticket[] {
    this.ticket.lease = lease;
    return [...this.#waiters.after(this.ticket), ...this.#waiters.lateBehind(this.ticket)];
  }

  /** Cleans up after an interruption. */
  *giveUp(): Procedure<void> {
    const { handOff } = this;
    if (handOff !== undefined) yield detach(undo(handOff.ended, this.#rules));
    yield* leave(this.ticket, this.#waiters);
  }
}

/** A pause that lets other processes acquire. It grows with the streak, because their backoff has grown too. */
function* stepBackMs(afterMs: number, { backoff: { baseMs, capMs } }: Rules): Procedure<number> {
  const longestMs = Math.min(capMs, Math.max(baseMs, STEP_BACK_SHARE * afterMs));
  return backoffMs({ baseMs: longestMs, capMs }, 1, yield* randomFraction());
}

const FULL_CAUSE = `${WAITERS_MAX.toString()} callers of this coordinator already hold or await locks: reduce concurrency`;

function* refusedLocally(cause: string): Procedure<Failure> {
  return { kind: "failed", code: "unavailable", round: new Round([], yield* now()), cause, attemptCount: 0 };
}

/** Bounds the wake-ups of one waiter. */
const WAKES_MAX = 1_000_000;

/** Waits for the head of the queue. Returns a failure if the acquire ends first. */
function* awaitHead(
  ticket: Ticket,
  giveUpAtMs: number,
  { rules, waiters }: { readonly rules: Rules; readonly waiters: Waiters },
): Procedure<Failure | undefined> {
  for (let wakeCount = 0; wakeCount < WAKES_MAX; wakeCount++) {
    if (ticket.sharedFailure !== undefined) return ticket.sharedFailure;
    const nowMs = yield* now();
    if (waiters.hasMultiResourceWaiters) waiters.overtakeBlocked(ticket, nowMs);
    const blocker = waiters.blockerOf(ticket);
    if (blocker === undefined) return undefined;
    if (blocker.isOver(nowMs)) {
      yield* leave(blocker, waiters);
      continue;
    }
    const isLate = nowMs >= giveUpAtMs;
    const graceUntilMs = giveUpAtMs + roundLimitMs(rules, blocker.ttlMs);
    if (isLate && (blocker.lease !== undefined || nowMs >= graceUntilMs)) break;
    const sharedFailure = isLate ? sharedFailureOf(blocker, ticket, nowMs) : undefined;
    if (sharedFailure !== undefined) return sharedFailure;
    if (isLate) waiters.makeLate(ticket);
    const limitMs = isLate ? graceUntilMs : giveUpAtMs;
    const checkAgainAtMs = waiters.hasMultiResourceWaiters ? nowMs + OVERTAKE_AFTER_MS : limitMs;
    const watchUntilMs = waiters.watches(ticket) ? blocker.lease?.deadlineMs : undefined;
    yield* receive(ticket, Math.min(limitMs, checkAgainAtMs, watchUntilMs ?? limitMs));
  }
  return yield* contendedLocally();
}

function* contendedLocally(): Procedure<Failure> {
  return { kind: "failed", code: "contended", round: new Round([], yield* now()), attemptCount: 0 };
}

/** Whether the head's failure is a problem with the nodes, or contention on resources that the waiter wants too. */
function appliesTo(waiter: Ticket, head: Ticket, { code, isOwn }: Failure): boolean {
  if (isOwn === true) return false;
  return code !== "contended" || head.resources.every((resource) => waiter.resources.includes(resource));
}

/** The head's latest failure, if it applies to the waiter too and no quarantine has ended since. */
function sharedFailureOf(head: Ticket, waiter: Ticket, nowMs: number): Failure | undefined {
  const failure = head.latestFailure;
  if (failure === undefined || !appliesTo(waiter, head, failure)) return undefined;
  const { code, round, cause } = failure;
  const [firstEndMs = Infinity] = round.quarantineEndsMs;
  if (firstEndMs <= nowMs) return undefined;
  return { kind: "failed", code, round: round.asOf(nowMs), cause, attemptCount: 0 };
}

/** Leaves the queues and wakes the affected waiters. */
export function* leave(ticket: Ticket, waiters: Waiters): Procedure<void> {
  for (const next of waiters.leave(ticket)) yield wake(next);
}

/** Wakes a queued waiter. */
export function wake(ticket: Ticket): Effect {
  ticket.post();
  return notify(ticket);
}

/** Bounds consecutive hand-offs, which would starve other processes. */
const HAND_OFFS_MAX = 8;

/** Hands the lock to the next waiter if it wants the same resources; otherwise deletes it. */
export function* releaseQueued(
  held: Held,
  { ticket, waiters }: { readonly ticket: Ticket; readonly waiters: Waiters },
  rules: Rules,
): Procedure<ReleaseOutcome> {
  const endedAtMs = yield* now();
  const wasOver = endHold(held, endedAtMs);
  const { grantedAtMs = endedAtMs } = held.lease;
  const roundTripMs = grantedAtMs - held.acquired.startedAtMs;
  const hold = { before: ticket.streak, heldMs: endedAtMs - grantedAtMs, roundTripMs };
  const isPauseDue = !wasOver && waiters.turns?.end(ticket.resources, hold, endedAtMs) === true;
  // Chosen after the lease ends, because a listener may abort a waiter.
  const successor = waiters.successorOf(ticket);
  const isSpent = ticket.handOffCount >= HAND_OFFS_MAX;
  const streakStartedAtMs = ticket.streakStartedAtMs ?? held.acquired.startedAtMs;
  if (successor !== undefined && isSpent) successor.stepsBackAfterMs = (yield* now()) - streakStartedAtMs;
  if (successor === undefined || isSpent || isPauseDue || wasOver) {
    return yield* deleteAndConfirm(held, { wasOver, afterDeletes: () => leave(ticket, waiters) }, rules);
  }
  const nowMs = yield* now();
  const handOff = new HandOff(endedOf(held));
  successor.handOff = handOff;
  successor.handOffCount = ticket.handOffCount + 1;
  successor.streakStartedAtMs = streakStartedAtMs;
  yield* leave(ticket, waiters);
  const limit = limitOf({ fromMs: nowMs, untilMs: nowMs + replyTimeoutMs(rules, held.longestTtlMs) }, rules);
  const isNotified = (yield* receive(handOff, limit.untilMs, limit.grace)) === "reply";
  const round = handOff.round ?? new Round(rules.nodeNames, nowMs);
  // A swap takes a free key too, so it reports only a rival's value.
  const replies = new ReleaseReplies(round, ["held"], rules);
  // An interrupted successor notifies before its round is decided. Without a notification it still waits on the round,
  // which allows only one waiter.
  if (isNotified) yield* replies.awaitFor(held, limit);
  if (held.awaitsLoss === true && (yield* replies.proveLossOf(held))) return yield* confirmLoss(held, rules);
  return { kind: replies.areConfirmed ? "released" : "unconfirmed", round };
}

/** A server with neither scripts nor compare commands refuses every swap. It cannot delete either, which tells it from a rival. */
function* confirmLoss(held: Held, rules: Rules): Procedure<ReleaseOutcome> {
  const outcome = yield* deleteAndConfirm(held, { wasOver: false }, rules);
  return outcome.round.finalCauses.length === 0 ? outcome : { ...outcome, wasLost: false };
}
