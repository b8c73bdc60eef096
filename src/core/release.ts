/** Releases a lock. The lease ends before the first delete is sent, and no outcome is an exception. */
import type { Procedure } from "../ports/effect.ts";
import { detach, now } from "./effects.ts";
import type { Lease } from "./lease.ts";
import { awaitDecision, limitOf, type Round } from "./round.ts";
import { replyTimeoutMs, type Rules, tally } from "./rules.ts";
import { type EndedValue, followDeletes, sendDeletes } from "./undo.ts";

/** How a release ended. */
export interface ReleaseOutcome {
  /** See `ReleaseKind`. */
  readonly kind: "released" | "expired" | "unconfirmed";
  readonly round: Round;
}

/** A held lock: its lease, its acquire round and the largest TTL requested. */
export interface Held {
  readonly lease: Lease;
  readonly acquired: Round;
  readonly longestTtlMs: number;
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
  const decision = yield* awaitDecision(
    round,
    limitOf({ fromMs: round.startedAtMs, untilMs }, rules),
    ({ silentCount }) => tally({ yes: confirmedCount(round), silent: silentCount, quorum: rules.quorum }),
  );
  const outcome = { kind: outcomeOf(wasOver, decision === "won", round), round };
  yield detach(followDeletes(deletes, rules));
  return outcome;
}

/** The value to delete after a lease has ended. */
export function endedOf({ lease, acquired, longestTtlMs }: Held): EndedValue {
  const { resource, others, value, reseeds, keysExpireAtMs } = lease;
  return { resource, others, value, reseeds, keysExpireAtMs, ttlMs: longestTtlMs, acquired, wasHeld: true };
}

function confirmedCount(round: Round): number {
  return round.grantedCount + round.refusedCount("missing", "foreign");
}

function outcomeOf(wasOver: boolean, confirmed: boolean, round: Round): ReleaseOutcome["kind"] {
  if (wasOver) return "expired";
  if (!confirmed) return "unconfirmed";
  return round.grantedCount === 0 ? "expired" : "released";
}
