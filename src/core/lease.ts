/** The holder's view of its lock. */
import type { Target } from "../ports/command.ts";
import { Reseeds } from "./reseeds.ts";
import type { Round } from "./round.ts";
import { hasBroken, isLate } from "./votes.ts";

/** The reason why a lease ended. */
export type Ending = "released" | "lost" | "expired" | "transferred";

/** The period in which a client holds its lock. It ends at its deadline whatever the nodes do, and never resumes. */
export class Lease implements Target {
  readonly resource: string;
  readonly others: readonly string[] | undefined;
  readonly value: string;
  /** The TTL of the acquire in milliseconds, if known. */
  readonly ttlMs: number | undefined;
  /** The time of the grant on the holder's monotonic clock, if known. */
  readonly grantedAtMs: number | undefined;
  /** Extensions with a different TTL that a quorum may have granted. */
  otherTtlCount = 0;
  /** When the keys expire if every extension has run, even one that got no reply. */
  keysExpireAtMs: number;
  /** The one listener, called synchronously when the lease is raised or ended. */
  onChange: (() => void) | undefined;
  #deadlineMs: number;
  #ending: Ending | undefined;
  #reseeds: Reseeds | undefined;
  /** Extensions with `despiteQuarantine`. Those that can no longer run are dropped with the next one. */
  #keepingRounds: readonly Round[] | undefined;
  readonly #acquired: Round | undefined;
  /** By node, the round whose grant proves its key, if that is not the acquire. */
  #proofs: Map<number, Round | undefined> | undefined;
  /** The latest completed round. */
  round: Round | undefined;

  constructor(
    lock: Target & {
      readonly value: string;
      readonly deadlineMs: number;
      readonly ttlMs?: number;
      readonly round?: Round;
      readonly grantedAtMs?: number;
    },
  ) {
    this.round = lock.round;
    this.#acquired = lock.round;
    this.resource = lock.resource;
    this.others = lock.others;
    this.value = lock.value;
    this.ttlMs = lock.ttlMs;
    this.grantedAtMs = lock.grantedAtMs;
    this.#deadlineMs = lock.deadlineMs;
    this.keysExpireAtMs = (lock.grantedAtMs ?? lock.deadlineMs) + (lock.ttlMs ?? 0);
  }

  /** End of validity on the holder's monotonic clock. */
  get deadlineMs(): number {
    return this.#deadlineMs;
  }

  /** The re-seeds of this value, if there were any. */
  get reseeds(): Reseeds | undefined {
    return this.#reseeds;
  }

  noteReseed(nodeIndex: number, answer: Round): void {
    this.#reseeds ??= new Reseeds();
    this.#reseeds.note(nodeIndex, answer);
  }

  /** Whether the application has built it from a value. Another lease may then have that value too. */
  get isRebuilt(): boolean {
    return this.#acquired === undefined;
  }

  /** Whether the node's key may have been set without a vote, and has had none since. guard/loss.ts says why that matters. */
  isUnproven(nodeIndex: number): boolean {
    return this.isRebuilt || this.#proofOf(nodeIndex)?.replyOf(nodeIndex)?.kind !== "granted";
  }

  /** The nodes that judge this round's extension like a new lock. Their grant then proves their key, as a late vote will. */
  unprovenIn(round: Round): readonly number[] {
    return round.nodesWhere((nodeIndex) => {
      const proof = this.#proofOf(nodeIndex);
      proof?.countLateVotes(round.startedAtMs);
      if (!this.isUnproven(nodeIndex)) return false;
      if (!isLate(proof?.replyOf(nodeIndex))) this.awaitProof(nodeIndex, round);
      return true;
    });
  }

  #proofOf(nodeIndex: number): Round | undefined {
    return this.#proofs?.has(nodeIndex) === true ? this.#proofs.get(nodeIndex) : this.#acquired;
  }

  /** From now on, only this round's grant proves the node's key. Without a round, nothing does. */
  awaitProof(nodeIndex: number, round: Round | undefined): void {
    (this.#proofs ??= new Map()).set(nodeIndex, round);
  }

  noteKeepingRound(round: Round): void {
    const earlier = this.#keepingRounds?.filter(mayRunLate) ?? [];
    this.#keepingRounds = [...earlier, round];
  }

  /** Whether an extension with `despiteQuarantine` may still reach the only node. */
  get mayBeKeptLate(): boolean {
    return this.#keepingRounds?.some(mayRunLate) ?? false;
  }

  /** The recorded ending. A passed deadline alone does not set it. */
  get ending(): Ending | undefined {
    return this.#ending;
  }

  isOver(nowMs: number): boolean {
    return this.#ending !== undefined || nowMs >= this.#deadlineMs;
  }

  remainingMs(nowMs: number): number {
    return this.isOver(nowMs) ? 0 : this.#deadlineMs - nowMs;
  }

  /** Moves the deadline forward, unless the lease has ended. */
  raise(deadlineMs: number, nowMs: number): boolean {
    if (this.isOver(nowMs)) return false;
    this.#deadlineMs = Math.max(this.#deadlineMs, deadlineMs);
    this.onChange?.();
    return true;
  }

  /** Only the first ending counts. */
  end(ending: Ending): void {
    if (this.#ending !== undefined) return;
    this.#ending = ending;
    this.onChange?.();
  }
}

function mayRunLate(round: Round): boolean {
  const reply = round.replyOf(0);
  return reply === undefined || hasBroken(reply);
}
