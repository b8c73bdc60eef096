/**
 * Events and their delivery. Observers are called synchronously, and lock events are built only if there is an
 * observer.
 */
import { targetText } from "../arguments.ts";
import type { ExtendOutcome } from "../core/extend.ts";
import type { Lease, Ending } from "../core/lease.ts";
import type { ReleaseOutcome } from "../core/release.ts";
import type { ResumeOutcome } from "../core/transfer.ts";
import { RedlockError, type RedlockErrorCode } from "../errors.ts";
import { codeOfExtension } from "../failures.ts";
import type { Target, Vote } from "../ports/command.ts";
import type { MonotonicClock, Procedure } from "../ports/effect.ts";
import type { NodeEvent } from "../ports/node.ts";
import { emitWarning } from "../runtime/system.ts";
import type { Finding, FindingCode } from "./findings.ts";

export type RedlockEvent = AcquireEvent | HoldEvent | OrphanEvent | NodeEvent | FindingEvent;

export type AcquireEvent =
  | { readonly kind: "acquire-started"; readonly resource: string; readonly ttlMs: number }
  | {
      readonly kind: "acquired";
      readonly resource: string;
      readonly value: string;
      /** Milliseconds from the call to the grant, including retries and fencing. */
      readonly waitedMs: number;
      readonly attemptCount: number;
      /** Remaining validity in milliseconds. */
      readonly validityMs: number;
      readonly votes: readonly Vote[];
    }
  | {
      readonly kind: "acquire-failed";
      readonly resource: string;
      readonly code: RedlockErrorCode;
      readonly waitedMs: number;
      /** The number of attempts; `undefined` if the coordinator was closed meanwhile. */
      readonly attemptCount: number | undefined;
      readonly votes: readonly Vote[];
    };

export type HoldEvent =
  | {
      readonly kind: "extend-started";
      readonly resource: string;
      readonly value: string;
      readonly ttlMs: number;
      /** True for an automatic extension by `keepAlive` or `using`. */
      readonly isRenewal: boolean;
    }
  | {
      readonly kind: "extended";
      readonly resource: string;
      readonly value: string;
      readonly isRenewal: boolean;
      /** Remaining validity in milliseconds. */
      readonly validityMs: number;
      readonly votes: readonly Vote[];
    }
  | {
      readonly kind: "extend-failed";
      readonly resource: string;
      readonly value: string;
      readonly isRenewal: boolean;
      readonly code: RedlockErrorCode;
      readonly votes: readonly Vote[];
    }
  /** Emitted once per lock, when it is released, transferred, lost or expired. */
  | {
      readonly kind: "ended";
      readonly resource: string;
      readonly value: string;
      readonly ending: Ending;
      readonly heldMs: number;
      /** Validity left at the end, in milliseconds; 0 after expiry. */
      readonly validityLeftMs: number;
      /**
       * Grants beyond the quorum in the latest round, including late replies. Negative if the lock was lost or could
       * not be extended.
       */
      readonly quorumMargin: number;
    }
  /** A release has an outcome. */
  | {
      readonly kind: "released";
      readonly resource: string;
      readonly value: string;
      readonly outcome: "released" | "expired" | "unconfirmed";
      /** Only the release has shown that the lock was lost, so `ended` said `released`. */
      readonly hasFoundLoss?: true;
      readonly tookMs: number;
      readonly votes: readonly Vote[];
    };

/** Deletes were abandoned unconfirmed, so keys may remain until they expire. */
export interface OrphanEvent {
  readonly kind: "orphaned";
  /** Nodes on which one value may have been left. */
  readonly count: number;
}

/** The start-up probe found a problem. Each finding is reported once. */
export interface FindingEvent {
  readonly kind: "finding";
  readonly finding: Finding;
}

/** Receives every event synchronously, so it should be fast. Its exceptions and rejections are ignored. */
export type Observer = (event: RedlockEvent) => void;

/** TypeScript also accepts an asynchronous function as an `Observer`. */
type Listener = (event: RedlockEvent) => unknown;

/** The observers of one coordinator. */
export class Observers {
  #observers: readonly Listener[] = [];
  readonly #quarantinedUntilMs = new Map<string, number>();

  get areListening(): boolean {
    return this.#observers.length > 0;
  }

  /** @returns an idempotent function that removes the observer. */
  add(observer: Observer): () => void {
    // Wrapped, so that two registrations of one function are independent.
    const added: Listener = (event) => observer(event);
    this.#observers = [...this.#observers, added];
    return () => {
      this.#observers = this.#observers.filter((one) => one !== added);
    };
  }

  /** Never throws. */
  emit(event: RedlockEvent): void {
    for (const observer of this.#observers) {
      try {
        const returned = observer(event);
        if (returned instanceof Promise) returned.catch(ignore);
      } catch {
        // An observer's error must not affect the lock.
      }
    }
  }

  /** Reports each quarantine in these votes once. */
  emitQuarantines(votes: readonly Vote[], nowMs: number): void {
    for (const vote of votes) {
      if (vote.kind === "refused" && vote.reason === "quarantined") this.emitQuarantine(vote, nowMs);
    }
  }

  /** Reports a quarantine, unless it is known. */
  emitQuarantine({ node, leftMs }: { readonly node: string; readonly leftMs: number }, nowMs: number): void {
    if (!this.areListening || (this.#quarantinedUntilMs.get(node) ?? 0) > nowMs) return;
    this.#quarantinedUntilMs.set(node, nowMs + leftMs);
    this.emit({ kind: "node-quarantined", node, leftMs });
  }
}

function ignore(): void {
  // The rejection of an asynchronous observer must not end the process.
}

/** The details of an unexpected error. */
const NOTHING_KNOWN = { votes: [], attemptCount: undefined };

/** The observers, and the clock that times their events. */
export interface EventContext {
  readonly observers: Observers;
  readonly clock: MonotonicClock;
}

/**
 * Emits `acquire-started`. The returned function takes the acquire's promise and emits its outcome before the caller
 * resumes.
 */
export function observeAcquire(
  { observers, clock }: EventContext,
  { resource, ttlMs }: { readonly resource: string; readonly ttlMs: number },
): (acquiring: Promise<ResumeOutcome>) => void {
  const startedAtMs = clock.nowMs();
  observers.emit({ kind: "acquire-started", resource, ttlMs });
  const onOutcome = (outcome: ResumeOutcome): void => {
    const nowMs = clock.nowMs();
    const { attemptCount, round } = outcome;
    const facts = { resource, waitedMs: nowMs - startedAtMs, attemptCount, votes: round.votes };
    observers.emitQuarantines(facts.votes, nowMs);
    if (outcome.kind === "failed") {
      observers.emit({ kind: "acquire-failed", code: outcome.code, ...facts });
    } else {
      const { lease } = outcome;
      const validityMs = lease.remainingMs(nowMs);
      observers.emit({ kind: "acquired", value: lease.value, validityMs, ...facts });
    }
  };
  const onError = (error: unknown): void => {
    const waitedMs = clock.nowMs() - startedAtMs;
    const { votes, attemptCount } = error instanceof RedlockError ? error : NOTHING_KNOWN;
    const facts = { resource, code: codeOf(error), waitedMs, attemptCount, votes };
    observers.emit({ kind: "acquire-failed", ...facts });
  };
  return (acquiring) => {
    acquiring.then(onOutcome, onError);
  };
}

/** The input of `observeHold`. */
export interface ObservedHold {
  readonly lease: Lease;
  readonly signal: AbortSignal;
  readonly quorum: number;
}

/** Emits `ended` when the lock's signal aborts. */
export function observeHold(
  { observers, clock }: EventContext,
  { lease, signal, quorum }: ObservedHold,
): void {
  const { value } = lease;
  const resource = targetText(lease);
  const startedAtMs = clock.nowMs();
  const onOver = (): void => {
    const nowMs = clock.nowMs();
    observers.emit({
      kind: "ended",
      resource,
      value,
      ending: lease.ending ?? "expired",
      heldMs: nowMs - startedAtMs,
      validityLeftMs: Math.max(0, lease.deadlineMs - nowMs),
      quorumMargin: (lease.round?.grantedCount ?? 0) - quorum,
    });
  };
  // The lock may have expired during a pause after the grant.
  if (signal.aborted) onOver();
  else signal.addEventListener("abort", onOver, { once: true });
}

/** One extension of a lock. */
export interface Extension {
  readonly lease: Lease;
  readonly ttlMs: number;
  readonly isRenewal: boolean;
  readonly extending: Procedure<ExtendOutcome>;
}

/** Wraps an extension in events for its start and its end, including interruption. */
export function* observeExtension(
  { observers, clock }: EventContext,
  { lease, ttlMs, isRenewal, extending }: Extension,
): Procedure<ExtendOutcome> {
  const same = { resource: targetText(lease), value: lease.value, isRenewal };
  observers.emit({ kind: "extend-started", ...same, ttlMs });
  try {
    const outcome = yield* extending;
    const facts = { ...same, votes: outcome.round?.votes ?? [] };
    observers.emitQuarantines(facts.votes, clock.nowMs());
    if (outcome.kind !== "extended") {
      observers.emit({ kind: "extend-failed", code: codeOfExtension(outcome), ...facts });
    } else {
      observers.emit({ kind: "extended", validityMs: lease.remainingMs(clock.nowMs()), ...facts });
    }
    return outcome;
  } catch (error) {
    observers.emit({ kind: "extend-failed", code: codeOf(error), ...same, votes: [] });
    throw error;
  }
}

/** Emits the outcome of a release. */
export function observeRelease(
  { observers, clock }: EventContext,
  lease: Target & { readonly value: string },
  releasing: Promise<ReleaseOutcome>,
): void {
  const { value } = lease;
  const resource = targetText(lease);
  const startedAtMs = clock.nowMs();
  const onOutcome = ({ kind: outcome, round, wasLost }: ReleaseOutcome): void => {
    const tookMs = clock.nowMs() - startedAtMs;
    const loss = wasLost === true && { hasFoundLoss: wasLost };
    observers.emit({ kind: "released", resource, value, outcome, ...loss, tookMs, votes: round.votes });
  };
  releasing.then(onOutcome, ignore);
}

function codeOf(error: unknown): RedlockErrorCode {
  return error instanceof RedlockError ? error.code : "aborted";
}

/** Emits a node event. A `node-warning` is printed too if it allows two holders, or if there is no observer. */
export function reportNodeEvent(event: NodeEvent, { observers, clock }: EventContext): void {
  if (event.kind === "node-warning" && (event.allowsTwoHolders === true || !observers.areListening))
    emitWarning(event.message, "redlock-node");
  if (event.kind === "node-quarantined") observers.emitQuarantine(event, clock.nowMs());
  else observers.emit(event);
}

/** Warns that renewal stopped, unless observers have received `extend-failed`. */
export function warnOfRenewal({ message }: RedlockError, observers: Observers): void {
  if (!observers.areListening) emitWarning(message, "redlock-renewal");
}

/** Without the restart guard, these allow two holders. An observer may only count them, as `recordMetrics` does. */
const RISKS: readonly FindingCode[] = ["eviction", "clock-difference"];

/** Emits a finding. It is printed too if it allows two holders, or if there is no observer. */
export function reportFinding(finding: Finding, observers: Observers, isGuarded = true): void {
  const allowsTwoHolders = !isGuarded && RISKS.includes(finding.code);
  if (allowsTwoHolders || !observers.areListening) emitWarning(finding.message, `redlock-${finding.code}`);
  observers.emit({ kind: "finding", finding });
}
