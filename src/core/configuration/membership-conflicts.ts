/**
 * Nodes that this client has found guarded for another node list. Quorums of two lists need not overlap, so one such
 * node is enough to withhold every lock, however many others grant it.
 *
 * Silence does not end a conflict. It ends when a node that had the other list is guarded for this client and its
 * quarantine has passed. That holds for all nodes with that list, because one of them may have died since
 * `reconfigure()`. A node that still has the list restores the conflict with its next reply.
 */
import type { NodeReply } from "../../ports/command.ts";

interface Conflict {
  readonly membership: string;
  endsAtMs: number;
}

/** The reasons for which one client withholds locks although it has a quorum. */
export class MembershipConflicts {
  readonly #membership: string;
  readonly #conflicts = new Map<string, Conflict>();
  #waitsUntilMs: number | undefined;

  /** @param membership the client's own node list, as `membershipOf` writes it. */
  constructor(membership: string) {
    this.#membership = membership;
  }

  get isEmpty(): boolean {
    return this.#conflicts.size === 0 && this.#waitsUntilMs === undefined;
  }

  /** Why no lock is granted, for an error message. */
  get reason(): string | undefined {
    if (this.#waitsUntilMs !== undefined)
      return "reconfigure() has lowered the maximum TTL or replaced another node list, and no lock is granted until the old locks have expired";
    if (this.isEmpty) return undefined;
    return (
      `another node list was seen on ${[...this.#conflicts.keys()].join(", ")}, and no lock is granted until such a node ` +
      "votes again; if it is gone for good, replace it or restart this client"
    );
  }

  /** Withholds locks until the locks of an earlier configuration have expired. */
  waitUntil(untilMs: number): void {
    this.#waitsUntilMs = Math.max(untilMs, this.#waitsUntilMs ?? untilMs);
  }

  /** The rest of that wait, in whole milliseconds. */
  waitLeftMs(nowMs: number): number {
    return Math.max(0, Math.ceil((this.#waitsUntilMs ?? nowMs) - nowMs));
  }

  /** Records the node list in a node's guard. @returns whether it conflicts with the client's. */
  noteGuard(node: string, membership: string | undefined): boolean {
    if (membership === undefined || membership === this.#membership) return false;
    this.#conflicts.set(node, { membership, endsAtMs: Infinity });
    return true;
  }

  /** Records the reply to a guarded command. @returns whether it reports a conflict. */
  noteReply(node: string, reply: NodeReply, atMs: number): boolean {
    if (reply.kind === "refused" && reply.reason === "mismatched")
      return this.noteGuard(node, reply.membership);
    if (this.isEmpty) return false;
    if (this.waitLeftMs(atMs) === 0) this.#waitsUntilMs = undefined;
    const ended = reply.kind === "unknown" ? undefined : this.#conflicts.get(node)?.membership;
    const endsAtMs = atMs + ("leftMs" in reply ? reply.leftMs : 0);
    for (const [name, conflict] of this.#conflicts) {
      if (conflict.membership === ended) conflict.endsAtMs = endsAtMs;
      if (conflict.endsAtMs <= atMs) this.#conflicts.delete(name);
    }
    return false;
  }
}
