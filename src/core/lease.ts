/** The holder's view of its lock. */
import type { Target } from "../ports/command.ts";
import type { Round } from "./round.ts";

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
  #deadlineMs: number;
  #ending: Ending | undefined;
  #onChange: (() => void) | undefined;
  #reseeds: Reseeds | undefined;
  /** Extensions with `despiteQuarantine`. Those that can no longer run are dropped with the next one. */
  #keepingRounds: readonly Round[] | undefined;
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
    this.#onChange?.();
    return true;
  }

  /** Only the first ending counts. */
  end(ending: Ending): void {
    if (this.#ending !== undefined) return;
    this.#ending = ending;
    this.#onChange?.();
  }

  /** Sets the one listener, called synchronously when the lease is raised or ended. */
  set onChange(listener: (() => void) | undefined) {
    this.#onChange = listener;
  }
}

function mayRunLate(round: Round): boolean {
  const reply = round.replyOf(0);
  return reply === undefined || (reply.kind === "unknown" && reply.mayHaveRun);
}

/** The re-seeds of one value, by node. */
export class Reseeds {
  readonly #latest = new Map<number, Round>();
  /** Nodes whose connection broke with a re-seed in flight. */
  readonly #broken = new Set<number>();
  /** Nodes that an earlier re-seed may have given the value. */
  readonly #seeded = new Set<number>();

  /** Whether a re-seed is unanswered. Each node has at most one in flight. */
  isSilent(nodeIndex: number): boolean {
    const latest = this.#latest.get(nodeIndex);
    return latest !== undefined && latest.replyOf(nodeIndex) === undefined;
  }

  note(nodeIndex: number, answer: Round): void {
    if (this.isUnderWay(nodeIndex)) this.#broken.add(nodeIndex);
    if (this.canHold(nodeIndex)) this.#seeded.add(nodeIndex);
    this.#latest.set(nodeIndex, answer);
  }

  wereSentTo(nodeIndex: number): boolean {
    return this.#latest.has(nodeIndex);
  }

  canHold(nodeIndex: number): boolean {
    const reply = this.#latest.get(nodeIndex)?.replyOf(nodeIndex);
    const wasSet = reply?.kind === "granted" || (reply?.kind === "refused" && reply.mayHold === true);
    return wasSet || this.#seeded.has(nodeIndex) || this.isSilent(nodeIndex) || this.isUnderWay(nodeIndex);
  }

  /** Whether a re-seed may still run on a broken connection. */
  isUnderWay(nodeIndex: number): boolean {
    const reply = this.#latest.get(nodeIndex)?.replyOf(nodeIndex);
    return this.#broken.has(nodeIndex) || (reply?.kind === "unknown" && reply.mayHaveRun);
  }
}
