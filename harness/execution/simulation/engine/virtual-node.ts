/** A node on the virtual network: the server, its connections, and the commands queued while it is stalled. */
import { unreachable } from "../../../model/errors.ts";
import { GRANTED, type NodeReply } from "../../../../src/internal.ts";
import type { FaultOf } from "../../../model/faults/fault.ts";
import type { EventBody, NodeName } from "../../../model/history/event.ts";
import type { Origin } from "../redis/command-causes.ts";
import { needsOf, redisCommandOf, rejectionOf } from "../redis/error-replies.ts";
import type { Restart, SimulatedNode } from "../redis/simulated-node.ts";
import type { LabCommand, LabReply } from "../../clients/strategies/lab-effect.ts";
import type { Question } from "./guard/question.ts";
import type { Replication } from "./replication.ts";

/** The node's end of a connection. */
export interface NodeEnd {
  /** The server process died. */
  onServerExit(): void;
  /** The server killed the connection and dropped its unread commands. */
  onClientKill(): void;
}

/** Faults that act on a running server's data. */
type DataFault = FaultOf<
  "flush-node" | "flush-scripts" | "evict-key" | "delete-key" | "fail-back" | "back-up-node"
>;

/** A received command and its reply callback. */
export interface NodeRequest extends Origin {
  /** Absent if the request has only questions. */
  readonly command: LabCommand | undefined;
  readonly questions?: readonly Question[] | undefined;
  /** The connections that `end-connection` kills. */
  readonly others?: readonly NodeEnd[] | undefined;
  answer(reply: LabReply): void;
}
const KILL_DENIED: NodeReply = {
  kind: "unknown",
  cause: "NOPERM this user has no permissions to run the 'client|kill' command",
  mayHaveRun: false,
};

export interface VirtualNodeParts {
  readonly name: NodeName;
  readonly server: SimulatedNode;
  readonly replication: Replication;
  readonly record: (body: EventBody) => void;
  /** Called between a command and its reply, so that a fault can occur there. */
  readonly afterCommand: () => void;
  /** Workers may end their old connections (CLIENT KILL). */
  readonly endsConnections: boolean;
}

export class VirtualNode {
  readonly name: NodeName;
  readonly server: SimulatedNode;
  readonly #parts: VirtualNodeParts;
  #ends: NodeEnd[] = [];
  /** Work queued during a stall; bounded by the links' limits. */
  #waiting: (() => void)[] = [];
  #isStalled = false;
  #lifeCount = 1;
  #connectionCount = 0;

  constructor(parts: VirtualNodeParts) {
    this.name = parts.name;
    this.server = parts.server;
    this.#parts = parts;
  }

  /** A stalled process still accepts connections. */
  get isListening(): boolean {
    return this.server.isUp;
  }

  /** Incremented when the process dies. Commands sent to an earlier process are dropped. */
  get lifeCount(): number {
    return this.#lifeCount;
  }

  /** @returns the connection's id. */
  accept(end: NodeEnd): string {
    this.#ends.push(end);
    return String(++this.#connectionCount);
  }

  forget(end: NodeEnd): void {
    this.#ends = this.#ends.filter((one) => one !== end);
  }

  /** Closes all client connections, as `CLIENT KILL TYPE normal` does. */
  killClients(): void {
    for (const end of this.#ends) end.onClientKill();
  }

  get isStalled(): boolean {
    return this.#isStalled;
  }

  get isRunning(): boolean {
    return this.server.isUp && !this.#isStalled;
  }

  /** Runs a callback, or queues it during a stall. */
  whenRunning(callback: () => void): void {
    if (this.#isStalled) this.#waiting.push(() => this.whenRunning(callback));
    else callback();
  }

  /** Runs a command, or queues it during a stall. */
  take(request: NodeRequest): void {
    if (this.#isStalled) this.#waiting.push(() => this.take(request));
    else this.#run(request);
  }

  goDown(cause: "killed" | "power-loss"): void {
    this.#endConnections(() => this.server.goDown(cause));
  }

  /** Restarts from persisted data; replicas resynchronise. */
  comeUp(restart?: Restart): void {
    if (this.server.isUp) return;
    this.server.comeUp(restart);
    this.#parts.replication.noteRestart(this.server.storedKeys());
  }

  /** Replaces the server with an empty one; replicas resynchronise. */
  exchange(): void {
    this.#endConnections(() => this.server.replaceServer(new Map()));
    this.#parts.replication.noteRestart(this.server.storedKeys());
  }

  /** Replaces the master with a replica. */
  failOver(replica: number | undefined): void {
    this.#endConnections(() => this.server.replaceServer(this.#parts.replication.promote(replica)));
  }

  holdReplication(replica: number, isHeld: boolean): void {
    this.#parts.replication.hold(replica, isHeld);
  }

  /** Does nothing if the node is down. */
  applyDataFault(fault: DataFault): void {
    if (!this.server.isUp) return;
    switch (fault.kind) {
      case "flush-node":
        this.server.flushAll();
        return;
      case "fail-back":
        if (fault.snapshotAgeMs !== undefined) this.server.failBackToFirstReplica(fault.snapshotAgeMs);
        else this.server.failBack(this.#parts.replication.failBack(fault.replica ?? 1));
        return;
      case "back-up-node":
        this.server.backUp();
        return;
      case "flush-scripts":
        this.server.answer({ kind: "flush-scripts" });
        return;
      case "evict-key":
        this.server.evict(fault.resource);
        return;
      case "delete-key":
        this.server.answer({ kind: "remove", resource: fault.resource });
        return;
      default:
        unreachable(fault);
    }
  }

  /** Does nothing if the node is down. */
  stall(): void {
    if (!this.server.isUp) return;
    this.#isStalled = true;
    this.#parts.record({ kind: "node-stalled", node: this.name });
  }

  resume(): void {
    if (!this.#isStalled) return;
    this.#isStalled = false;
    this.#parts.record({ kind: "node-resumed", node: this.name });
    const waiting = this.#waiting;
    this.#waiting = [];
    // If a fault stalls the node again, the rest is queued again.
    for (const callback of waiting) callback();
  }

  /** Ends the process, dropping its connections and queued work. */
  #endConnections(go: () => void): void {
    this.#isStalled = false;
    this.#waiting = [];
    this.#lifeCount += 1;
    go();
    const ends = this.#ends;
    this.#ends = [];
    for (const end of ends) end.onServerExit();
  }

  /** The key's value on the first replica, unless it has expired. */
  findOnReplica(resource: string): string | undefined {
    const key = this.#parts.replication.find(1, resource);
    return key === undefined || !this.server.isAlive(key) ? undefined : key.value;
  }

  #run(request: NodeRequest): void {
    const { command, others } = request;
    if (command === undefined) {
      this.#answerQuestions(request);
      this.#parts.afterCommand();
      request.answer(GRANTED);
      return;
    }
    if (command.kind === "end-connection") {
      request.answer(this.#end(others));
      return;
    }
    const { errors } = this.server;
    const error = errors.size === 0 ? undefined : rejectionOf(errors, needsOf(redisCommandOf(command)));
    const reply: LabReply =
      error === undefined
        ? this.server.execute(command, request)
        : { kind: "unknown", cause: error.message, code: error.reply, mayHaveRun: false };
    this.#parts.afterCommand();
    this.#answerQuestions(request);
    if (command.kind !== "acquire-replicated" || reply.kind !== "granted") request.answer(reply);
    else this.#parts.replication.whenAcknowledged(command.replicaCount, () => request.answer(reply));
  }

  /** A fault may have come between the command and its questions. */
  #answerQuestions(request: NodeRequest): void {
    if (request.questions === undefined || !this.server.isUp) return;
    const { errors } = this.server;
    for (const question of request.questions) {
      const error = errors.size === 0 ? undefined : rejectionOf(errors, needsOf(question.name));
      if (error === undefined) this.server.ask(question.run, request);
      else question.reject(error.message);
    }
  }

  /** CLIENT KILL. */
  #end(others: readonly NodeEnd[] = []): NodeReply {
    if (!this.#parts.endsConnections) return KILL_DENIED;
    for (const other of others) other.onClientKill();
    return GRANTED;
  }
}
