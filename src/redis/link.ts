/** What a node's connections have shown about the way to its server: how long it is, and whether it is open. */
import type { NodeEvent } from "../ports/node.ts";

/** The connection that broke, and the first attempt to replace it. One more, and the node is known to be down. */
const CLOSES_MAX = 2;
/** An attempt may also hang. */
const RECONNECT_MS = 1000;

/** The link to one node. It emits `node-away` and `node-back` once per outage. */
export class Link {
  /** The latest measured round trip, in milliseconds. */
  roundTripMs = 0;
  /** When the latest measured command was sent. The server was still answering then, however late its reply was read. */
  heardAtMs = -Infinity;
  readonly #node: string;
  readonly #emit: (event: NodeEvent) => void;
  #isUnreachable = false;
  #isClosed = false;
  #brokeAtMs = -Infinity;
  #closeCount = 0;

  constructor(node: string, emit: (event: NodeEvent) => void) {
    this.#node = node;
    this.#emit = emit;
  }

  noteAnswer(sentAtMs: number, nowMs: number): void {
    this.roundTripMs = nowMs - sentAtMs;
    this.heardAtMs = sentAtMs;
  }

  /** A connection that was in use has ended. */
  noteBreak(nowMs: number): void {
    this.#brokeAtMs = nowMs;
    this.#closeCount = 0;
  }

  /** The server has answered a handshake, but cannot be used. */
  noteRefusal(): void {
    this.#brokeAtMs = -Infinity;
  }

  /** Whether the connection has only just broken, so that the next one may be moments away. */
  isReconnecting(nowMs: number): boolean {
    return !this.#isClosed && this.#closeCount <= CLOSES_MAX && nowMs < this.#brokeAtMs + RECONNECT_MS;
  }

  /** A connection has closed, or could not be made. */
  noteClose(): void {
    this.#closeCount += 1;
  }

  goAway(cause: string): void {
    if (this.#isUnreachable || this.#isClosed) return;
    this.#isUnreachable = true;
    this.#emit({ kind: "node-away", node: this.#node, cause });
  }

  comeBack(): void {
    if (!this.#isUnreachable) return;
    this.#isUnreachable = false;
    this.#emit({ kind: "node-back", node: this.#node });
  }

  /** Suppresses the event for a deliberate close. */
  close(): void {
    this.#isClosed = true;
  }
}
