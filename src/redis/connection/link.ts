/** What a node's connections have shown about the way to its server: how long it is, and whether it is open. */
import type { NodeEvent } from "../../ports/node.ts";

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
  /** The server of the connection that broke last. */
  brokenRunId: string | undefined;
  readonly #node: string;
  readonly #nowMs: () => number;
  readonly #emit: (event: NodeEvent) => void;
  #isUnreachable = false;
  #isClosed = false;
  #brokeAtMs = -Infinity;
  #closeCount = 0;
  /** The command whose round trip is being measured. One at a time costs few readings of the clock. */
  #timed: object | undefined;
  /** When that command, or the handshake, was sent. */
  #timedAtMs = 0;

  constructor(node: string, nowMs: () => number, emit: (event: NodeEvent) => void) {
    this.#node = node;
    this.#nowMs = nowMs;
    this.#emit = emit;
  }

  startHandshake(): void {
    this.#timed = undefined;
    this.#timedAtMs = this.#nowMs();
  }

  endHandshake(): void {
    this.noteAnswer(this.#timedAtMs);
  }

  startTiming(command: object): void {
    if (this.#timed !== undefined) return;
    this.#timed = command;
    this.#timedAtMs = this.#nowMs();
  }

  endTiming(command: object, isAnswered: boolean): void {
    if (command !== this.#timed) return;
    this.#timed = undefined;
    if (isAnswered) this.noteAnswer(this.#timedAtMs);
  }

  noteAnswer(sentAtMs: number): void {
    this.roundTripMs = this.#nowMs() - sentAtMs;
    this.heardAtMs = sentAtMs;
  }

  /** A connection that was in use has ended. */
  noteBreak(runId: string | undefined): void {
    this.brokenRunId = runId;
    this.#brokeAtMs = this.#nowMs();
    this.#closeCount = 0;
  }

  /** The server has answered, but cannot be used. */
  noteRefusal(): void {
    this.#brokeAtMs = -Infinity;
  }

  /** Whether the connection has only just broken, so that the next one may be moments away. */
  get isReconnecting(): boolean {
    return (
      !this.#isClosed && this.#closeCount <= CLOSES_MAX && this.#nowMs() < this.#brokeAtMs + RECONNECT_MS
    );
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
