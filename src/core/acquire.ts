/** Repeats the attempts of an acquire. */
import type { Procedure } from "../ports/effect.ts";
import type { AcquireOutcome, AcquireRequest, Failure, WakeUps } from "./acquisition.ts";
import { areKeysRejected } from "./attempt-failure.ts";
import { attempt } from "./attempt.ts";
import { now, randomFraction, receive, sleepUntil } from "./effects.ts";
import { type HandOff, withHandOff } from "./queue/hand-off.ts";
import type { Rules } from "./rules.ts";
import { backoffMs } from "./timeouts.ts";

/** Connects an acquire to the local queue. */
export interface QueueHooks {
  /** The latest start of a retry. */
  readonly giveUpAtMs: number;
  /** The previous local holder's value, for the next attempt to replace. */
  readonly handOff: HandOff | undefined;
  /** The pause before a retry, which is longer than the backoff if very many callers poll. */
  readonly pauseMs: (attemptCount: number, fraction: number) => number;
  /** Whether many callers poll. */
  readonly isCrowded: boolean;
  /** In a crowd, whether the caller may make its attempt at `giveUpAtMs`. */
  readonly takeLastAttempt: (nowMs: number) => boolean;
  /** Runs after each failed attempt. */
  readonly afterFailure: (failure: Failure) => Procedure<void>;
  /** Runs before each retry. Returns a failure to end the acquire. */
  readonly beforeRetry: () => Procedure<Failure | undefined>;
}

/** Reached only with a wait of days and almost no backoff. */
const ATTEMPTS_MAX = 1_000_000;
/** So many attempts are repeated, even without `waitMs`, if the client cuts them off. */
const CUTS_MAX = 2;

/** Retries until granted or out of time. The last backoff is shortened, so that an attempt starts at the wait limit. */
export function* acquire(
  request: AcquireRequest,
  rules: Rules,
  queue?: QueueHooks,
): Procedure<AcquireOutcome> {
  const giveUpAtMs = queue?.giveUpAtMs ?? (yield* now()) + request.waitMs;
  let cutCount = 0;
  let attemptRules = rules;
  for (let attemptCount = 1; ; attemptCount++) {
    const handOff = queue?.handOff;
    const attempting = attempt(request, { attemptCount, swap: handOff, giveUpAtMs }, attemptRules);
    const outcome = yield* handOff === undefined ? attempting : withHandOff(attempting, handOff, rules);
    if (outcome.kind === "granted") return outcome;
    if (wasCutOff(outcome) && ++cutCount <= CUTS_MAX) {
      // The new connection is not there yet, and with a `nodeTimeoutMs` a round would not wait for it.
      attemptRules = { ...rules, awaitsReconnect: true };
      continue;
    }
    if (queue !== undefined) yield* queue.afterFailure(outcome);
    const failedAtMs = yield* now();
    if (failedAtMs >= giveUpAtMs || attemptCount >= ATTEMPTS_MAX || isFinal(outcome, rules)) {
      return outcome;
    }
    // Replies that were read after a pause overstate what is left of a quarantine.
    const staleMs = Math.max(0, failedAtMs - outcome.round.startedAtMs - rules.nodeTimeoutMs);
    const eligibleAtMs = Math.max(failedAtMs, outcome.round.quorumEligibleAtMs(rules.quorum) - staleMs);
    const fraction = yield* randomFraction();
    const pauseMs =
      queue?.pauseMs(attemptCount, fraction) ?? backoffMs(rules.backoff, attemptCount, fraction);
    yield* awaitRetry(Math.min(eligibleAtMs + pauseMs, giveUpAtMs), request.releases, giveUpAtMs);
    // The nodes that the round did not wait for may have answered by now.
    if (isFinal(outcome, rules)) return outcome;
    // Any other failure may be over by now, or may have come from this process's own load.
    if (outcome.code === "contended" && queue?.isCrowded === true) {
      const nowMs = yield* now();
      if (nowMs >= giveUpAtMs && !queue.takeLastAttempt(nowMs)) return { isShed: true, ...outcome };
    }
    const refusal = queue === undefined ? undefined : yield* queue.beforeRetry();
    if (refusal === undefined) continue;
    // Prefer this request's own token failure to the queue's reason.
    const { kind, code, cause } = outcome.cause === undefined ? refusal : outcome;
    const round = outcome.cause === undefined ? refusal.round : outcome.round.asOf(yield* now());
    return { kind, code, round, cause, attemptCount };
  }
}

/** Whether a retry would fail too. Other errors, such as WRONGPASS or MOVED, can end while the caller waits. */
function isFinal({ code, round }: Failure, rules: Rules): boolean {
  return code === "misuse" || (code === "unavailable" && areKeysRejected(round, rules));
}

/** Whether the client itself has replaced a connection on which this attempt was waiting. */
function wasCutOff({ code, round }: Failure): boolean {
  const cut = round.nodesWhere((_, reply) => reply?.kind === "unknown" && reply.isCutOff === true);
  return code === "unavailable" && cut.length > 0;
}

const SPREAD_MS = 10;

/** Waits until `untilMs`, or until shortly after a release notification. A visible holder extends that to `giveUpAtMs`. */
export function* awaitRetry(
  untilMs: number,
  releases: WakeUps | undefined,
  giveUpAtMs = untilMs,
): Procedure<void> {
  if (releases === undefined) {
    yield sleepUntil(untilMs);
    return;
  }
  if ((yield* receive(releases, untilMs)) === "deadline") {
    if (releases.seesHolder === true && untilMs < giveUpAtMs) yield* receive(releases, giveUpAtMs);
    return;
  }
  const pauseMs = (releases.spreadMs ?? SPREAD_MS) * (yield* randomFraction());
  yield sleepUntil(Math.min((yield* now()) + pauseMs, untilMs));
}
