/** A round: one command sent to all nodes in parallel, and the count of their votes. */
import type { NodeReply, RefusalReason } from "../ports/command.ts";
import type { ReplyRecord, Waiter } from "../ports/effect.ts";
import type { MembershipConflicts } from "./configuration/membership-conflicts.ts";
import { Replies } from "./replies.ts";
import { aged, countsAtMs, isLate } from "./votes.ts";

/** The replies to one fan-out. A late reply updates its own round and never counts for another (S65). */
export class Round extends Replies implements ReplyRecord {
  waiter: Waiter | undefined;
  isNotified = false;
  /** A node replied that it is guarded for another node list. */
  hasConflict = false;
  /** The lease that this round granted or extended: a conflict that is reported late ends it. */
  lease: { isOver(nowMs: number): boolean; end(ending: "lost"): void } | undefined;
  readonly #conflicts: MembershipConflicts | undefined;
  #replyCount = 0;
  #grantedCount = 0;
  #unknownCount = 0;
  #lateCount = 0;
  #shouldNotify: ((nodeIndex: number) => boolean) | undefined;

  /** @param conflicts receives every reply, late ones too; only for commands that check the guard. */
  constructor(nodeNames: readonly string[], startedAtMs: number, conflicts?: MembershipConflicts) {
    super(nodeNames, startedAtMs);
    this.#conflicts = conflicts;
  }

  /** Filters which replies notify, so that the waiter wakes once per round instead of once per node. */
  listenFor(shouldNotify: ((nodeIndex: number) => boolean) | undefined): void {
    this.#shouldNotify = shouldNotify;
  }

  /** The first reply of a node stays; a repeated one is ignored. */
  settle(nodeIndex: number, reply: NodeReply, atMs: number): void {
    if (this.replies[nodeIndex] !== undefined) return;
    this.replies[nodeIndex] = reply;
    this.atMs[nodeIndex] = atMs;
    this.#replyCount += 1;
    if (reply.kind === "granted") this.#grantedCount += 1;
    else if (reply.kind === "unknown") this.#unknownCount += 1;
    else if (isLate(reply)) this.#lateCount += 1;
    if (this.#conflicts?.noteReply(this.nodeNames[nodeIndex] ?? "", reply, atMs) === true) {
      this.hasConflict = true;
      if (this.lease?.isOver(atMs) === false) this.lease.end("lost");
    }
    if (this.#shouldNotify === undefined || this.#shouldNotify(nodeIndex)) this.isNotified = true;
  }

  /** Whether a membership conflict, seen in this round or another, forbids winning it. */
  get isVetoed(): boolean {
    return this.hasConflict || this.#conflicts?.isEmpty === false;
  }

  /** Nodes that have not answered yet. */
  get silentCount(): number {
    return this.nodeCount - this.#replyCount;
  }

  get grantedCount(): number {
    return this.#grantedCount;
  }

  get lateCount(): number {
    return this.#lateCount;
  }

  /** The time from which this many late votes count; `Infinity` if there are fewer. */
  lateVotesCountAtMs(count: number): number {
    const times = Array.from(this.replies, countsAtMs).sort((left, right) => left - right);
    return count <= 0 ? -Infinity : (times[count - 1] ?? Infinity);
  }

  /** Turns the late votes whose time has come into grants. */
  countLateVotes(nowMs: number): void {
    if (this.#lateCount === 0) return;
    for (const [nodeIndex, reply] of this.replies.entries()) {
      if (reply === undefined || !("clockGainMs" in reply) || countsAtMs(reply) > nowMs) continue;
      this.replies[nodeIndex] = { kind: "granted", clockGainMs: reply.clockGainMs ?? 0 };
      this.#lateCount -= 1;
      this.#grantedCount += 1;
    }
  }

  /** Nodes that gave no usable answer. */
  get unknownCount(): number {
    return this.#unknownCount;
  }

  /** Nodes that granted or refused. */
  get answerCount(): number {
    return this.#replyCount - this.#unknownCount;
  }

  refusedCount(...reasons: readonly RefusalReason[]): number {
    return this.answerCount === this.#grantedCount ? 0 : this.refusers(...reasons).length;
  }

  /** The round with its remaining quarantine times updated to `nowMs`. */
  asOf(nowMs: number): Round {
    if (this.refusedCount("quarantined") === 0) return this;
    const later = new Round(this.nodeNames, this.startedAtMs);
    later.isDecided = this.isDecided;
    for (const [nodeIndex, reply] of this.replies.entries()) {
      if (reply === undefined) continue;
      const atMs = this.repliedAtMs(nodeIndex);
      later.settle(nodeIndex, aged(reply, nowMs - atMs), atMs);
    }
    return later;
  }
}
