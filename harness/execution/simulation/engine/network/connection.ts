/**
 * One connection from a worker to a node. Messages are ordered per direction, but not across connections. The ends
 * close independently: a command written before the client closed still runs, and its reply is lost.
 */
import type { NodeReply } from "../../../../../src/internal.ts";
import type { LabCommand, LabReply } from "../../../clients/strategies/lab-effect.ts";
import type { Callback, EventQueue, QueueEvent } from "../event-queue.ts";
import { DISCONNECTED, type Question } from "../guard/question.ts";
import type { VirtualProcess } from "../process/virtual-process.ts";
import type { NodeRequest, VirtualNode } from "../virtual-node.ts";
import type { Wire } from "./wire.ts";

export interface ReplyHandler {
  /** @param place index of the link among the worker's links. */
  onReply(reply: LabReply, place: number): void;
}

export interface ConnectionParts {
  readonly queue: EventQueue;
  readonly process: VirtualProcess;
  readonly node: VirtualNode;
  readonly place: number;
  readonly request: Wire;
  readonly reply: Wire;
  /** Called with the in-flight commands when the worker notices the disconnect. */
  readonly onLost: (connection: Connection, inFlight: readonly LabCommand[]) => void;
}

const GONE: NodeReply = { kind: "unknown", cause: "the connection was closed", mayHaveRun: true };

const NO_HANDLER: ReplyHandler = { onReply: () => undefined };

interface Extras {
  /** The connections that `end-connection` kills. */
  readonly others?: readonly Connection[];
  /** They run behind the command. */
  readonly questions?: readonly Question[];
}

/** A command and its reply. The same object is the arrival event of both. */
class Exchange implements QueueEvent, NodeRequest {
  readonly command: LabCommand | undefined;
  readonly questions: readonly Question[] | undefined;
  readonly handler: ReplyHandler;
  readonly others: readonly Connection[] | undefined;
  readonly connection: Connection;
  reply: LabReply | undefined = undefined;
  isSettled = false;

  constructor(connection: Connection, asked: Pick<Exchange, "command" | "handler" | "others" | "questions">) {
    this.questions = asked.questions;
    this.command = asked.command;
    this.handler = asked.handler;
    this.others = asked.others;
    this.connection = connection;
  }

  get worker(): string {
    return this.connection.worker;
  }

  get connectionId(): string {
    return this.connection.id;
  }

  fire(): void {
    if (this.reply === undefined) this.connection.deliverRequest(this);
    else this.connection.deliverReply(this, this.reply);
  }

  answer(reply: LabReply): void {
    this.reply = reply;
    this.connection.sendBack(this);
  }
}

export class Connection {
  readonly id: string;
  readonly #parts: ConnectionParts;
  /** Commands sent since the oldest unanswered one. */
  readonly #outstanding: Exchange[] = [];
  #outstandingCount = 0;
  readonly #nodeLife: number;
  #isClientOpen = true;
  #isKilled = false;
  #hasServerExited = false;
  readonly #requests: OneWayChannel;
  readonly #replies: OneWayChannel;

  constructor(parts: ConnectionParts) {
    this.#parts = parts;
    this.#nodeLife = parts.node.lifeCount;
    this.#requests = new OneWayChannel(parts.queue, parts.request);
    this.#replies = new OneWayChannel(parts.queue, parts.reply);
    this.id = parts.node.accept(this);
  }

  get worker(): string {
    return this.#parts.process.id;
  }

  get outstandingCount(): number {
    return this.#outstandingCount;
  }

  /** Sends a question of the restart guard alone. */
  ask(question: Question): void {
    this.send(undefined, NO_HANDLER, { questions: [question] });
  }

  send(command: LabCommand | undefined, handler: ReplyHandler, extras?: Extras): void {
    const exchange = new Exchange(this, {
      command,
      handler,
      others: extras?.others,
      questions: extras?.questions,
    });
    this.#outstanding.push(exchange);
    this.#outstandingCount += 1;
    this.#requests.send(exchange);
  }

  /** Whether both connect to the same server process, so that their client IDs are comparable. */
  isOfSameServer(other: Connection): boolean {
    return other.#nodeLife === this.#nodeLife;
  }

  /** Closes the client's end. In-flight commands still reach the node. */
  close(): void {
    if (!this.#isClientOpen) return;
    this.#isClientOpen = false;
    this.#parts.process.receive(() => this.#lose());
  }

  /** Closes the server's end because its process died. The client notices after the in-flight replies. */
  onServerExit(): void {
    this.#hasServerExited = true;
    this.#parts.queue.at(this.#replies.nextArrivalMs, () => this.close());
  }

  /** CLIENT KILL from the successor connection: the node reads no more commands from this one. */
  onClientKill(): void {
    this.#isKilled = true;
  }

  /** Delivers delayed messages when a latency fault heals. */
  flushDelayed(): void {
    this.#requests.flushDelayed((event) => this.#isOurs(event) && event.reply === undefined);
    this.#replies.flushDelayed((event) => this.#isOurs(event) && event.reply !== undefined);
    // The close follows the last reply, so it moves forward too.
    if (this.#hasServerExited) this.onServerExit();
  }

  #isOurs(event: Callback | QueueEvent): event is Exchange {
    return event instanceof Exchange && event.connection === this;
  }

  /** Whether the server process is alive and has not closed this connection. */
  #isServerOpen(): boolean {
    return !this.#isKilled && this.#parts.node.lifeCount === this.#nodeLife;
  }

  deliverRequest(exchange: Exchange): void {
    if (this.#isServerOpen()) this.#parts.node.take(exchange);
  }

  sendBack(exchange: Exchange): void {
    if (this.#isServerOpen()) this.#replies.send(exchange);
  }

  deliverReply(exchange: Exchange, reply: LabReply): void {
    if (!this.#isClientOpen) return;
    const { process } = this.#parts;
    if (process.isRunning) this.#settle(exchange, reply);
    else process.receive(() => this.#settle(exchange, reply));
  }

  #settle(exchange: Exchange, reply: LabReply): void {
    if (exchange.isSettled) return;
    exchange.isSettled = true;
    this.#outstandingCount -= 1;
    while (this.#outstanding[0]?.isSettled === true) this.#outstanding.shift();
    exchange.handler.onReply(reply, this.#parts.place);
    exchange.questions?.forEach((question) => question.deliver());
  }

  #lose(): void {
    this.#parts.node.forget(this);
    const lost = this.#outstanding.splice(0).filter(({ isSettled }) => !isSettled);
    this.#outstandingCount = 0;
    for (const exchange of lost) exchange.isSettled = true;
    this.#parts.onLost(
      this,
      lost.flatMap(({ command }) => command ?? []),
    );
    for (const { handler, questions = [] } of lost) {
      handler.onReply(GONE, this.#parts.place);
      for (const { result } of questions) result.reject(DISCONNECTED);
    }
  }
}

/**
 * One direction of a connection, in FIFO order. Like a proxy, it flushes delayed messages when the delay is
 * removed.
 */
export class OneWayChannel {
  readonly #queue: EventQueue;
  readonly #wire: Wire;
  /** No message may arrive before the one that was sent before it. */
  #arrivesFromMs = 0;

  constructor(queue: EventQueue, wire: Wire) {
    this.#queue = queue;
    this.#wire = wire;
  }

  /** Arrival time of a message sent now without faults, after those in flight. */
  get nextArrivalMs(): number {
    return Math.max(this.#queue.nowMs + this.#wire.sampleBaseDelayMs(), this.#arrivesFromMs);
  }

  /** Schedules `arrival` unless the message is lost. */
  send(arrival: QueueEvent): void {
    this.#schedule(arrival, this.#wire.sampleDelayMs());
  }

  /** Sends part of a byte stream, in which random loss is a delay. */
  sendReliably(arrival: QueueEvent): void {
    this.#schedule(arrival, this.#wire.sampleReliableDelayMs());
  }

  /** Sends the end of a stream, which no fault drops. */
  sendLast(arrival: QueueEvent): void {
    this.#schedule(arrival, this.#wire.sampleBaseDelayMs());
  }

  #schedule(arrival: QueueEvent, travelMs: number | undefined): void {
    if (travelMs === undefined) return;
    this.#arrivesFromMs = Math.max(this.#queue.nowMs + travelMs, this.#arrivesFromMs);
    this.#queue.at(this.#arrivesFromMs, arrival);
  }

  /** Makes in-flight messages arrive no later than a message sent now. */
  flushDelayed(isInFlight: (event: Callback | QueueEvent) => boolean): void {
    if (this.#arrivesFromMs <= this.#queue.nowMs) return;
    const atMs = this.#queue.nowMs + this.#wire.sampleBaseDelayMs();
    if (atMs >= this.#arrivesFromMs) return;
    this.#arrivesFromMs = atMs;
    this.#queue.expedite(atMs, isInFlight);
  }
}
