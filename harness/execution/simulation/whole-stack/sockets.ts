/** TCP on the simulated network: a client's socket at one end, a node's RESP server at the other. */
import type { LinkFault } from "../../../model/faults/fault.ts";
import type { RespServer, Sending } from "../redis/resp/resp-server.ts";
import type { Callback, QueueEvent } from "../engine/event-queue.ts";
import { OneWayChannel } from "../engine/network/connection.ts";
import { FaultyLink, type LinkParts } from "../engine/network/link.ts";
import type { NodeEnd, VirtualNode } from "../engine/virtual-node.ts";

/** The client's end of a connection. */
interface ClientEnd {
  readonly destroyed: boolean;
  /** @param stream `undefined` if the connection was refused. */
  onDialed(stream: Stream | undefined): void;
  /** @param bytes `null` at the end of the stream. */
  onBytes(bytes: string | null, onRead?: Callback): void;
}

/** A process that accepts connections: a Redis server or a Sentinel. */
export interface Listener {
  readonly node: Pick<VirtualNode, "isListening" | "accept" | "forget" | "whenRunning">;
  readonly server: Pick<RespServer, "connect">;
}

interface StreamLinkParts extends Omit<LinkParts, "place"> {
  /** The process that a new connection to this port reaches. */
  readonly listenerAt: (port: number) => Listener;
  readonly sendingNow: (heardUntilMs: number) => Sending | undefined;
  /** Performs a write of the worker, now or at the end of its turn. */
  readonly write: (send: Callback) => void;
}

/** A worker's link to one node. The client decides when to connect, and how often. */
export class StreamLink extends FaultyLink {
  readonly parts: StreamLinkParts;
  readonly streams = new Set<Stream>();
  /** The fault that makes this address lead to another node. */
  misroutedBy: string | undefined;
  /** When the node gave the last reply that the worker has read, on the queue's clock. */
  heardUntilMs = 0;

  constructor(parts: StreamLinkParts) {
    super(parts);
    this.parts = parts;
  }

  /** Like a proxy, a link that drops traffic still accepts connections. */
  dial(socket: ClientEnd, port: number): void {
    const { queue, listenerAt } = this.parts;
    queue.at(queue.nowMs + this.request.sampleBaseDelayMs() + this.reply.sampleBaseDelayMs(), () => {
      if (socket.destroyed) return;
      const listener = listenerAt(port);
      const isOpen = !this.isRefusing && listener.node.isListening;
      socket.onDialed(isOpen ? new Stream(this, socket, listener) : undefined);
    });
  }

  override apply(faultId: string, fault: LinkFault): void {
    if (fault.kind === "cut-link" && fault.misroutes === true) this.misroutedBy = faultId;
    super.apply(faultId, fault);
  }

  override heal(faultId: string, fault: LinkFault): void {
    if (this.misroutedBy === faultId) this.misroutedBy = undefined;
    super.heal(faultId, fault);
    if (fault.kind === "lossy-link") this.flushDelayed();
  }

  protected override closeConnections(): void {
    for (const stream of [...this.streams]) stream.reset();
  }

  protected override flushDelayed(): void {
    for (const stream of this.streams) stream.flushDelayed();
  }
}

class Segment implements QueueEvent {
  readonly lane: OneWayChannel;
  readonly fire: Callback;

  constructor(lane: OneWayChannel, fire: Callback) {
    this.lane = lane;
    this.fire = fire;
  }
}

/** An established connection. Bytes that were sent before it closed still reach the node. */
export class Stream implements NodeEnd {
  readonly #link: StreamLink;
  readonly #socket: ClientEnd;
  readonly #node: Listener["node"];
  readonly #requests: OneWayChannel;
  readonly #replies: OneWayChannel;
  readonly #server: ReturnType<RespServer["connect"]>;
  #isClientOpen = true;
  #isServerOpen = true;
  #isReset = false;
  #lastWrite: { readonly atMs: number; bytes: string } | undefined;

  constructor(link: StreamLink, socket: ClientEnd, { node, server }: Listener) {
    const { queue, process } = link.parts;
    this.#node = node;
    this.#link = link;
    this.#socket = socket;
    this.#requests = new OneWayChannel(queue, link.request);
    this.#replies = new OneWayChannel(queue, link.reply);
    this.#server = server.connect({
      worker: process.id,
      write: (bytes) => this.#reply(bytes),
      after: (delayMs, run) => queue.at(queue.nowMs + delayMs, run),
      close: () => this.onClientKill(),
    });
    link.streams.add(this);
    node.accept(this);
  }

  send(bytes: string): void {
    if (!this.#isClientOpen) return;
    const sending = this.#link.parts.sendingNow(this.#link.heardUntilMs);
    const arrive = (): void => {
      if (this.#isServerOpen) this.#server.receive(bytes, sending);
    };
    this.#link.parts.write(() => this.#requests.sendReliably(new Segment(this.#requests, arrive)));
  }

  /** Closes the client's end. The server closes its own after the commands that it has received. */
  end(): void {
    if (!this.#isClientOpen) return;
    this.#isClientOpen = false;
    const close = (): void => {
      this.#server.close();
      this.onClientKill();
    };
    const last = new Segment(this.#requests, () => this.#node.whenRunning(close));
    this.#link.parts.write(() => this.#requests.sendLast(last));
  }

  /** Breaks the connection in the network. Replies in flight are lost. */
  reset(): void {
    const { queue } = this.#link.parts;
    this.#isReset = true;
    this.#link.streams.delete(this);
    this.end();
    queue.at(queue.nowMs, () => this.#socket.onBytes(null));
  }

  onClientKill(): void {
    this.#node.forget(this);
    this.onServerExit();
  }

  onServerExit(): void {
    if (!this.#isServerOpen) return;
    this.#isServerOpen = false;
    const arrive = (): void => {
      if (this.#link.streams.delete(this)) this.#socket.onBytes(null);
    };
    this.#replies.sendLast(new Segment(this.#replies, arrive));
  }

  flushDelayed(): void {
    for (const lane of [this.#requests, this.#replies]) {
      lane.flushDelayed((event) => event instanceof Segment && event.lane === lane);
    }
  }

  /** Like Redis, answers a pipeline with one write. */
  #reply(bytes: string): void {
    if (!this.#isServerOpen) return;
    const { parts, isHealthy } = this.#link;
    if (isHealthy && this.#lastWrite?.atMs === parts.queue.nowMs) {
      this.#lastWrite.bytes += bytes;
      return;
    }
    const write = { atMs: parts.queue.nowMs, bytes };
    this.#lastWrite = write;
    const arrive = (): void => {
      if (!this.#isReset) this.#socket.onBytes(write.bytes, () => (this.#link.heardUntilMs = write.atMs));
    };
    this.#replies.sendReliably(new Segment(this.#replies, arrive));
  }
}
