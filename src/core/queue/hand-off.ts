/**
 * Local hand-off: the next waiter atomically replaces the released value with a fresh one. The old lease ends first
 * (S64), the swap needs a quorum like any acquire, and a failure undoes both values.
 */
import type { DetachedResult, Effect, Procedure } from "../../ports/effect.ts";
import { detach, Notifier, notify, receive } from "../effects.ts";
import type { Round } from "../round.ts";
import { replyTimeoutMs } from "../timeouts.ts";
import type { Rules } from "../rules.ts";
import { type EndedValue, mayComeLate, undo } from "../undo.ts";

/** Makes an attempt replace a released value as if the key were free. */
export interface Swap {
  /** Called before the round's commands are sent. Returns the value to replace. */
  begin(round: Round): string;
  /** The effect to perform once the round is decided. */
  decided(): Effect;
}

/** A released value, offered to the next local waiter. The releaser waits on it until the swap is decided. */
export class HandOff extends Notifier implements Swap {
  readonly ended: EndedValue;
  /** The round that swaps it, once it has begun. */
  round: Round | undefined;

  constructor(ended: EndedValue) {
    super();
    this.ended = ended;
  }

  begin(round: Round): string {
    this.round = round;
    return this.ended.value;
  }

  decided(): Effect {
    this.post();
    return notify(this);
  }
}

/** Runs an attempt that swaps, and cleans up the released value however the attempt ends. */
export function* withHandOff<Outcome extends { readonly kind: "granted" | "failed"; readonly round: Round }>(
  attempt: Procedure<Outcome>,
  handOff: HandOff,
  rules: Rules,
): Procedure<Outcome> {
  try {
    const outcome = yield* attempt;
    const isSwapped = outcome.kind === "granted";
    yield detach(isSwapped ? followSwap(handOff.ended, outcome.round, rules) : undo(handOff.ended, rules));
    return outcome;
  } catch (interruption) {
    yield detach(undo(handOff.ended, rules));
    yield handOff.decided();
    throw interruption;
  }
}

/** After a successful swap, undoes the old value if any node may still hold or receive it. */
export function* followSwap(ended: EndedValue, swap: Round, rules: Rules): Procedure<DetachedResult> {
  const untilMs = swap.startedAtMs + replyTimeoutMs(rules, ended.ttlMs);
  try {
    while (swap.silentCount > 0 && (yield* receive(swap, untilMs)) === "reply");
  } catch {
    // The driver is being closed.
    return { orphanCount: swap.nodeCount - swap.grantedCount };
  }
  if (swap.grantedCount === swap.nodeCount && !mayComeLate(ended)) return { orphanCount: 0 };
  return yield* undo(ended, rules);
}
