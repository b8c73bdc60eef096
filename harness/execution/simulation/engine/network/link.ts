/** A worker's link to one node: the current connection, reconnects and link faults. Simulates `LockNode.send`. */
import { unreachable } from "../../../../model/errors.ts";
import { type EndConnectionCommand, type NodeReply, ReconnectPauses } from "../../../../../src/internal.ts";
import { type LinkDirection, type LinkFault, refusesConnections } from "../../../../model/faults/fault.ts";
import type { NodeName } from "../../../../model/history/event.ts";
import type { RandomStream } from "../../../../model/random-stream.ts";
import type { LabCommand } from "../../../clients/strategies/lab-effect.ts";
import type { EventQueue } from "../event-queue.ts";
import type { LinkGuard } from "../guard/link-guard.ts";
import type { VirtualProcess } from "../process/virtual-process.ts";
import type { VirtualNode } from "../virtual-node.ts";
import { type ReplyHandler, Connection } from "./connection.ts";
import { type MessageScript, Wire } from "./wire.ts";

export interface LinkParts {
  readonly queue: EventQueue;
  readonly process: VirtualProcess;
  readonly node: VirtualNode;
  /** Index among the worker's links. */
  readonly place: number;
  readonly random: RandomStream;
  readonly script?: MessageScript | undefined;
}

/** Limits on outstanding commands, as in the real client. Deletes get more room because they roll back. */
const OUTSTANDING_MAX = 10_000;
const OUTSTANDING_DELETES_MAX = 2 * OUTSTANDING_MAX;
const NOT_ENDED = "the old connection was not ended";

/** A rollback command that waits for a reconnect. */
interface HeldCommand {
  readonly command: LabCommand;
  readonly handler: ReplyHandler;
  readonly untilMs: number;
}

/** The two directions between a worker and a node, and the faults on them. */
export abstract class FaultyLink {
  readonly nodeName: NodeName;
  /** Set if the link leads to this Sentinel of the node, counted from 1. */
  sentinel: number | undefined;
  readonly request: Wire;
  readonly reply: Wire;
  /** IDs of the active faults that refuse connections. */
  #refusedFor: readonly string[] = [];

  constructor({ node, random, script }: Pick<LinkParts, "node" | "random" | "script">) {
    this.nodeName = node.name;
    this.request = new Wire(random.fork("request"), script, script && { node: node.name });
    this.reply = new Wire(random.fork("reply"), script);
  }

  get isRefusing(): boolean {
    return this.#refusedFor.length > 0;
  }

  get isHealthy(): boolean {
    return !this.isRefusing && this.request.isHealthy && this.reply.isHealthy;
  }

  apply(faultId: string, fault: LinkFault): void {
    if (fault.kind === "reset-link" || refusesConnections(fault)) {
      if (fault.kind !== "reset-link") this.#refusedFor = [...this.#refusedFor, faultId];
      // `reset-link` also loses the replies that `slow-link` is delaying. The real proxies deliver those at once.
      this.closeConnections();
      return;
    }
    for (const wire of this.#wiresOf(fault.direction ?? "both")) applyToWire(fault, faultId, wire);
  }

  heal(faultId: string, fault: LinkFault): void {
    this.#refusedFor = this.#refusedFor.filter((id) => id !== faultId);
    this.request.heal(faultId);
    this.reply.heal(faultId);
    if (fault.kind === "slow-link" && fault.keepsLate !== true) this.flushDelayed();
    // Part of a command may have been lost, so healing closes the connection, as the real proxies do.
    if (fault.kind === "cut-link" && !refusesConnections(fault)) this.closeConnections();
  }

  #wiresOf(direction: LinkDirection): readonly Wire[] {
    if (direction === "both") return [this.request, this.reply];
    return [direction === "request" ? this.request : this.reply];
  }

  protected abstract closeConnections(): void;

  /** Delivers the messages that a fault has delayed. */
  protected abstract flushDelayed(): void;
}

export class Link extends FaultyLink {
  readonly #parts: LinkParts;
  #connection: Connection | undefined;
  /** In FIFO order. */
  #held: HeldCommand[] = [];
  /** By owner value, the connections that broke with an acquire in flight. */
  readonly #brokenUnder = new Map<string, readonly Connection[]>();
  readonly #pauses = new ReconnectPauses();
  #disconnectReason = "not connected";
  #guard: LinkGuard | undefined;

  /** Starts connected: workers warm up before a scenario begins. */
  constructor(parts: LinkParts) {
    super(parts);
    this.#parts = parts;
    this.#connect();
  }

  get node(): VirtualNode {
    return this.#parts.node;
  }

  /** From now on, the guard judges each command that names one. */
  guardBy(guard: LinkGuard, start: { readonly isWarm: boolean }): void {
    this.#guard = guard;
    if (this.#connection !== undefined && this.node.isListening) guard.open(this.#connection, start);
  }

  get isConnected(): boolean {
    return this.#connection !== undefined;
  }

  /**
   * Like `LockNode.send`: never throws, and delivers at most one reply, asynchronously.
   *
   * @param untilMsOf process time until which a rollback command waits for a reconnect.
   */
  send(command: LabCommand, handler: ReplyHandler, untilMsOf: (place: number) => number = atOnce): void {
    const connection = this.#connection;
    if (connection !== undefined && connection.outstandingCount < OUTSTANDING_MAX) {
      const { place } = this.#parts;
      const isGuarded = this.#guard?.send({ command, handler, untilMs: untilMsOf(place), place }) === true;
      if (!isGuarded) this.#write(command, handler, connection);
    } else {
      this.#sendLater(command, handler, untilMsOf(this.#parts.place));
    }
  }

  #sendLater(command: LabCommand, handler: ReplyHandler, untilMs: number): void {
    const isRollback = command.kind === "delete" || command.kind === "end-connection";
    const outstandingMax = isRollback ? OUTSTANDING_DELETES_MAX : OUTSTANDING_MAX;
    const outstandingCount = this.#held.length + (this.#connection?.outstandingCount ?? 0);
    if (outstandingCount >= outstandingMax) {
      this.#refuse(handler, `${outstandingCount} commands are waiting for this node already`);
    } else if (this.#connection !== undefined) {
      this.#write(command, handler, this.#connection);
    } else if (isRollback && this.#parts.process.nowMs() < untilMs) {
      this.#held.push({ command, handler, untilMs });
    } else {
      this.#refuse(handler, this.#disconnectReason);
    }
  }

  protected override closeConnections(): void {
    this.#connection?.close();
  }

  protected override flushDelayed(): void {
    this.#connection?.flushDelayed();
  }

  #write(command: LabCommand, handler: ReplyHandler, connection: Connection): void {
    if (command.kind === "end-connection") this.#endConnection(command, handler, connection);
    else connection.send(command, handler);
  }

  /** Like the real client, kills only known connections to the same server process. */
  #endConnection(command: EndConnectionCommand, handler: ReplyHandler, connection: Connection): void {
    const broken = this.#brokenUnder.get(command.value);
    if (broken?.every((one) => one.isOfSameServer(connection)) === true) {
      connection.send(command, handler, { others: broken });
    } else {
      this.#refuse(handler, NOT_ENDED);
    }
  }

  #refuse(handler: ReplyHandler, cause: string): void {
    const { queue, process, place } = this.#parts;
    const reply: NodeReply = { kind: "unknown", cause, mayHaveRun: false };
    queue.at(queue.nowMs, () => process.receive(() => handler.onReply(reply, place)));
  }

  #connect(): void {
    const { queue, process, node, place } = this.#parts;
    this.#pauses.noteConnected(process.nowMs());
    const request = this.request;
    const reply = this.reply;
    const connection = new Connection({ queue, process, node, place, request, reply, onLost: this.#lose });
    this.#connection = connection;
    this.#guard?.open(connection, { isWarm: false });
    this.#sendHeld(connection);
  }

  #sendHeld(connection: Connection): void {
    const held = this.#held;
    this.#held = [];
    for (const { command, handler, untilMs } of held) {
      if (this.#parts.process.nowMs() < untilMs) this.#write(command, handler, connection);
      else this.#refuse(handler, this.#disconnectReason);
    }
  }

  readonly #lose = (connection: Connection, inFlight: readonly LabCommand[]): void => {
    for (const command of inFlight) {
      if (command.kind !== "acquire") continue;
      const others = this.#brokenUnder.get(command.value) ?? [];
      this.#brokenUnder.set(command.value, [...others, connection]);
    }
    if (this.#connection !== connection) return;
    this.#connection = undefined;
    this.#guard?.close();
    this.#disconnectReason = "the connection was closed";
    this.#tryLater();
  };

  /** Schedules the next reconnect; attempts continue until the run ends. */
  #tryLater(): void {
    const { process } = this.#parts;
    const nowMs = process.nowMs();
    process.at(nowMs + this.#pauses.nextMs(nowMs), () => this.#try());
  }

  /** Connects if the node listens and no fault refuses. Message loss does not prevent connecting. */
  #try(): void {
    const { queue, process, node } = this.#parts;
    const roundTripMs = this.request.sampleBaseDelayMs() + this.reply.sampleBaseDelayMs();
    queue.at(queue.nowMs + roundTripMs, () => {
      process.receive(() => {
        if (!this.isRefusing && node.isListening) this.#connect();
        else this.#fail();
      });
    });
  }

  #fail(): void {
    this.#disconnectReason = "the connection was refused";
    this.#tryLater();
  }
}

function applyToWire(fault: Exclude<LinkFault, { kind: "reset-link" }>, faultId: string, wire: Wire): void {
  switch (fault.kind) {
    case "cut-link":
      wire.lose(faultId);
      return;
    case "lossy-link":
      wire.loseSome(faultId, fault.share);
      return;
    case "slow-link":
      wire.slow(faultId, { latencyMs: fault.latencyMs, jitterMs: fault.jitterMs ?? 0 });
      return;
    default:
      unreachable(fault);
  }
}

/** Default deadline: do not wait for a reconnect. */
function atOnce(): number {
  return 0;
}
