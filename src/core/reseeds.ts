import type { Round } from "./round.ts";
import { hasBroken } from "./votes.ts";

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
    return this.#broken.has(nodeIndex) || hasBroken(this.#latest.get(nodeIndex)?.replyOf(nodeIndex));
  }
}
