/** A round: one command sent to all nodes in parallel, and their replies. */
import type { NodeReply, RefusalReason, Vote } from "../ports/command.ts";
import type { ReplyRecord, Waiter } from "../ports/effect.ts";
import type { MembershipConflicts } from "./configuration/membership-conflicts.ts";
import { aged, countsAtMs, isLate, NOT_WAITED_FOR, SILENT, voteFrom } from "./votes.ts";

/** The replies to one fan-out. A late reply updates its own round and never counts for another (S65). */
export class Round implements ReplyRecord {
  /** Monotonic time before the first command left. */
  readonly startedAtMs: number;
  waiter: Waiter | undefined;
  isNotified = false;
  /** The caller has stopped waiting because the outcome is known. */
  isDecided = false;
  /** A node replied that it is guarded for another node list. */
  hasConflict = false;
  /** The lease that this round granted or extended: a conflict that is reported late ends it. */
  lease: { isOver(nowMs: number): boolean; end(ending: "lost"): void } | undefined;
  readonly #conflicts: MembershipConflicts | undefined;
  readonly #nodeNames: readonly string[];
  readonly #replies: (NodeReply | undefined)[];
  /** The time of each reply. */
  readonly #atMs: number[];
  #replyCount = 0;
  #grantedCount = 0;
  #unknownCount = 0;
  #lateCount = 0;
  #shouldNotify: ((nodeIndex: number) => boolean) | undefined;

  /** @param conflicts receives every reply, late ones too; only for commands that check the guard. */
  constructor(nodeNames: readonly string[], startedAtMs: number, conflicts?: MembershipConflicts) {
    this.#conflicts = conflicts;
    this.startedAtMs = startedAtMs;
    this.#nodeNames = nodeNames;
    this.#replies = new Array<NodeReply | undefined>(nodeNames.length);
    this.#atMs = new Array<number>(nodeNames.length);
  }

  get nodeCount(): number {
    return this.#nodeNames.length;
  }

  /** Filters which replies notify, so that the waiter wakes once per round instead of once per node. */
  listenFor(shouldNotify: ((nodeIndex: number) => boolean) | undefined): void {
    this.#shouldNotify = shouldNotify;
  }

  /** The first reply of a node stays; a repeated one is ignored. */
  settle(nodeIndex: number, reply: NodeReply, atMs: number): void {
    if (this.#replies[nodeIndex] !== undefined) return;
    this.#replies[nodeIndex] = reply;
    this.#atMs[nodeIndex] = atMs;
    this.#replyCount += 1;
    if (reply.kind === "granted") this.#grantedCount += 1;
    else if (reply.kind === "unknown") this.#unknownCount += 1;
    else if (isLate(reply)) this.#lateCount += 1;
    if (this.#conflicts?.noteReply(this.#nodeNames[nodeIndex] ?? "", reply, atMs) === true) {
      this.hasConflict = true;
      if (this.lease?.isOver(atMs) === false) this.lease.end("lost");
    }
    if (this.#shouldNotify === undefined || this.#shouldNotify(nodeIndex)) this.isNotified = true;
  }

  /** Whether a membership conflict, seen in this round or another, forbids winning it. */
  get isVetoed(): boolean {
    return this.hasConflict || this.#conflicts?.isEmpty === false;
  }

  replyOf(nodeIndex: number): NodeReply | undefined {
    return this.#replies[nodeIndex];
  }

  /** The indexes of the nodes that match. */
  nodesWhere(matches: (nodeIndex: number, reply: NodeReply | undefined) => boolean): readonly number[] {
    const nodes: number[] = [];
    for (let nodeIndex = 0; nodeIndex < this.nodeCount; nodeIndex++)
      if (matches(nodeIndex, this.#replies[nodeIndex])) nodes.push(nodeIndex);
    return nodes;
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
    const times = Array.from(this.#replies, countsAtMs).sort((left, right) => left - right);
    return count <= 0 ? -Infinity : (times[count - 1] ?? Infinity);
  }

  /** Turns the late votes whose time has come into grants. */
  countLateVotes(nowMs: number): void {
    if (this.#lateCount === 0) return;
    for (const [nodeIndex, reply] of this.#replies.entries()) {
      if (reply === undefined || !("clockGainMs" in reply) || countsAtMs(reply) > nowMs) continue;
      this.#replies[nodeIndex] = { kind: "granted", clockGainMs: reply.clockGainMs ?? 0 };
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

  /** One cause for each node that can never run the command. */
  get finalCauses(): readonly string[] {
    return this.#replies.flatMap((reply) =>
      reply?.kind === "unknown" && reply.isFinal === true ? [reply.cause] : [],
    );
  }

  /** Nodes that would refuse again however long the client waited. */
  get neverCount(): number {
    return this.refusedCount("mismatched") + this.finalCauses.length;
  }

  /** Nodes that denied the command by ACL. */
  get deniedCount(): number {
    return this.nodesWhere((_, reply) => reply?.kind === "unknown" && reply.isDenied === true).length;
  }

  refusedCount(...reasons: readonly RefusalReason[]): number {
    return this.answerCount === this.#grantedCount ? 0 : this.refusers(...reasons).length;
  }

  /** The indexes of the nodes that refused for one of these reasons. A late vote is no refusal. */
  refusers(...reasons: readonly RefusalReason[]): readonly number[] {
    return this.nodesWhere(
      (_, reply) => reply?.kind === "refused" && reasons.includes(reply.reason) && !isLate(reply),
    );
  }

  /** Nodes that were reachable and allowed to vote by their guard. */
  get voterCount(): number {
    return this.#replies.filter(isVote).length;
  }

  /** The earliest time at which enough quarantines have ended for a quorum. */
  quorumEligibleAtMs(quorum: number): number {
    const endsMs = this.quarantineEndsMs;
    return endsMs[quorum - (this.nodeCount - endsMs.length) - 1] ?? -Infinity;
  }

  /** The ends of the reported quarantines on the caller's clock, earliest first. */
  get quarantineEndsMs(): readonly number[] {
    const ends: number[] = [];
    for (const [nodeIndex, reply] of this.#replies.entries()) {
      if (reply?.kind !== "refused" || reply.reason !== "quarantined") continue;
      ends.push(this.#repliedAtMs(nodeIndex) + reply.leftMs);
    }
    return ends.sort((left, right) => left - right);
  }

  /** The current votes; silence is `unknown`. */
  get votes(): readonly Vote[] {
    return this.#nodeNames.map((node, nodeIndex) => this.#voteOf(node, nodeIndex));
  }

  /** The round with its remaining quarantine times updated to `nowMs`. */
  asOf(nowMs: number): Round {
    if (this.refusedCount("quarantined") === 0) return this;
    const later = new Round(this.#nodeNames, this.startedAtMs);
    later.isDecided = this.isDecided;
    for (const [nodeIndex, reply] of this.#replies.entries()) {
      if (reply === undefined) continue;
      const atMs = this.#repliedAtMs(nodeIndex);
      later.settle(nodeIndex, aged(reply, nowMs - atMs), atMs);
    }
    return later;
  }

  #voteOf(node: string, nodeIndex: number): Vote {
    const reply = this.#replies[nodeIndex];
    if (reply === undefined)
      return { node, kind: "unknown", cause: this.isDecided ? NOT_WAITED_FOR : SILENT };
    return voteFrom(reply, node, this.#repliedAtMs(nodeIndex) - this.startedAtMs);
  }

  #repliedAtMs(nodeIndex: number): number {
    return this.#atMs[nodeIndex] ?? this.startedAtMs;
  }
}

/** Whether the node was reachable and allowed to vote by its guard. */
export function isVote(reply: NodeReply | undefined): boolean {
  if (reply?.kind !== "refused") return reply?.kind === "granted";
  return reply.reason !== "quarantined" && reply.reason !== "mismatched";
}
