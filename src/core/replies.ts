/** Stores the replies of a round, and reads them for a retry or a message. round.ts counts the votes. */
import type { NodeReply, RefusalReason, Vote } from "../ports/command.ts";
import { isLate, NOT_WAITED_FOR, SILENT, voteFrom } from "./votes.ts";

/** One reply for each node, or none yet. */
export class Replies {
  /** Monotonic time before the first command left. */
  readonly startedAtMs: number;
  /** The caller has stopped waiting because the outcome is known. */
  isDecided = false;
  protected readonly nodeNames: readonly string[];
  protected readonly replies: (NodeReply | undefined)[];
  /** The time of each reply. */
  protected readonly atMs: number[];

  constructor(nodeNames: readonly string[], startedAtMs: number) {
    this.startedAtMs = startedAtMs;
    this.nodeNames = nodeNames;
    this.replies = new Array<NodeReply | undefined>(nodeNames.length);
    this.atMs = new Array<number>(nodeNames.length);
  }

  get nodeCount(): number {
    return this.nodeNames.length;
  }

  replyOf(nodeIndex: number): NodeReply | undefined {
    return this.replies[nodeIndex];
  }

  /** The indexes of the nodes that match. */
  nodesWhere(matches: (nodeIndex: number, reply: NodeReply | undefined) => boolean): readonly number[] {
    const nodes: number[] = [];
    for (let nodeIndex = 0; nodeIndex < this.nodeCount; nodeIndex++)
      if (matches(nodeIndex, this.replies[nodeIndex])) nodes.push(nodeIndex);
    return nodes;
  }

  /** One cause for each node that can never run the command. */
  get finalCauses(): readonly string[] {
    return this.replies.flatMap((reply) =>
      reply?.kind === "unknown" && reply.isFinal === true ? [reply.cause] : [],
    );
  }

  /** Nodes that would refuse again however long the client waited. */
  get neverCount(): number {
    return this.refusers("mismatched").length + this.finalCauses.length;
  }

  /** Nodes that denied the command by ACL. */
  get deniedCount(): number {
    return this.nodesWhere((_, reply) => reply?.kind === "unknown" && reply.isDenied === true).length;
  }

  /** The indexes of the nodes that refused for one of these reasons. A late vote is no refusal. */
  refusers(...reasons: readonly RefusalReason[]): readonly number[] {
    return this.nodesWhere(
      (_, reply) => reply?.kind === "refused" && reasons.includes(reply.reason) && !isLate(reply),
    );
  }

  /** Nodes that were reachable and allowed to vote by their guard. */
  get voterCount(): number {
    return this.replies.filter(isVote).length;
  }

  /** The earliest time at which enough quarantines have ended for a quorum. */
  quorumEligibleAtMs(quorum: number): number {
    const endsMs = this.quarantineEndsMs;
    return endsMs[quorum - (this.nodeCount - endsMs.length) - 1] ?? -Infinity;
  }

  /** The ends of the reported quarantines on the caller's clock, earliest first. */
  get quarantineEndsMs(): readonly number[] {
    const ends: number[] = [];
    for (const [nodeIndex, reply] of this.replies.entries()) {
      if (reply?.kind !== "refused" || reply.reason !== "quarantined") continue;
      ends.push(this.repliedAtMs(nodeIndex) + reply.leftMs);
    }
    return ends.sort((left, right) => left - right);
  }

  /** The current votes; silence is `unknown`. */
  get votes(): readonly Vote[] {
    return this.nodeNames.map((node, nodeIndex) => this.#voteOf(node, nodeIndex));
  }

  #voteOf(node: string, nodeIndex: number): Vote {
    const reply = this.replies[nodeIndex];
    if (reply === undefined)
      return { node, kind: "unknown", cause: this.isDecided ? NOT_WAITED_FOR : SILENT };
    return voteFrom(reply, node, this.repliedAtMs(nodeIndex) - this.startedAtMs);
  }

  protected repliedAtMs(nodeIndex: number): number {
    return this.atMs[nodeIndex] ?? this.startedAtMs;
  }
}

/** Whether the node was reachable and allowed to vote by its guard. */
export function isVote(reply: NodeReply | undefined): boolean {
  if (reply?.kind !== "refused") return reply?.kind === "granted";
  return reply.reason !== "quarantined" && reply.reason !== "mismatched";
}
