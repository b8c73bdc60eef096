/**
 * Two servers behind one address, and clients with the real gate. The world knows
 * which leases are valid, and nothing of the gate's beliefs.
 */
import { GRANTED, HELD, type NodeReply } from "../../ports/command.ts";
import type { NodeLook } from "../../ports/node.ts";
import { start } from "../future.ts";
import {
  ACQUIRE,
  answered,
  guardOf,
  MASTER,
  serverOf,
  TERMS,
  TestNode,
  TTL_MS,
} from "../guard/gate.fixture.ts";
import type { GuardChange } from "../guard/guard-admission.ts";
import { mismatchReply } from "../configuration/mismatch.ts";
import { guardToWrite, type Server } from "../guard/server.ts";
import type { Replication } from "./replicas/replication.ts";

/** What a server stores. A replica or a disk holds a copy. */
export interface Data {
  guard: string;
  recordedId: string | null;
  quarantineUntilMs: number;
  key: { readonly value: string; readonly untilMs: number } | undefined;
}

export interface Process {
  readonly runId: string;
  readonly startedAtMs: number;
  readonly hasAof: boolean;
  replication: Replication;
  data: Data;
}

export const EMPTY: Readonly<Data> = { guard: "", recordedId: null, quarantineUntilMs: 0, key: undefined };

export class World {
  nowMs = 0;
  /** The server that the address leads to, and the other one. */
  here: Process;
  there: Process;
  quarantineCount = 0;
  hasTwoHolders = false;
  readonly isDeclaredDurable: boolean;
  #heldUntilMs = 0;
  #idCount = 0;

  constructor(isDeclaredDurable: boolean) {
    this.isDeclaredDurable = isDeclaredDurable;
    this.here = this.start(EMPTY, isDeclaredDurable);
    this.here.data.guard = guardOf(this.here.runId, isDeclaredDurable ? "durable" : "volatile");
    this.there = this.start(EMPTY, false);
  }

  newId(): string {
    return `id${String(++this.#idCount)}`;
  }

  /** A millisecond passes, so that no process starts while its predecessor answers. */
  start(data: Data, hasAof: boolean): Process {
    const replication = { ...MASTER, id: this.newId() };
    return { runId: this.newId(), startedAtMs: ++this.nowMs, hasAof, replication, data: { ...data } };
  }

  write(process: Process, changes: Partial<Data>): void {
    Object.assign(process.data, changes);
    process.replication = { ...process.replication, offset: (process.replication.offset ?? 0) + 1 };
    if (changes.quarantineUntilMs !== undefined) this.quarantineCount += 1;
  }

  noteLease(): void {
    this.hasTwoHolders ||= this.nowMs < this.#heldUntilMs;
    this.#heldUntilMs = this.nowMs + TTL_MS;
  }
}

export class Client {
  readonly #world: World;
  readonly #node = new TestNode();
  #open: { readonly process: Process; readonly server: Server } | undefined;

  constructor(world: World) {
    this.#world = world;
  }

  disconnect(): void {
    if (this.#open !== undefined) this.#node.setups.history.noteHeard(this.#open.server, this.#world.nowMs);
    this.#node.setups.noteClosed();
    this.#open = undefined;
  }

  /** The handshake, and the admission that follows it without a lock command. */
  connect(): void {
    this.disconnect();
    const { here: process, nowMs, isDeclaredDurable } = this.#world;
    const { runId, replication, data, hasAof, startedAtMs } = process;
    const durability = hasAof ? "durable" : "volatile";
    const uptimeMs = nowMs - startedAtMs;
    const server = serverOf(runId, {
      guard: data.guard,
      replication,
      durability,
      isDeclaredDurable,
      uptimeMs,
    });
    this.#answerFrom(process);
    this.#node.connect(server, nowMs);
    this.#open = { process, server };
    start(this.#node.gate.admissions.admitIdle(server, { ...TERMS, isInUse: () => true }));
  }

  /** One attempt. @returns whether it got the lock. */
  lock(): boolean {
    // A replica answers READONLY, after which the client dials again.
    const open = this.#open?.process;
    const { nowMs } = this.#world;
    if (open !== undefined) this.#node.readRole(this.#open!.server, open.replication, nowMs);
    if (open === undefined || open.replication.isReplica) this.connect();
    const { process, server } = this.#open!;
    if (process.replication.isReplica) return false;
    const command = { ...ACQUIRE, value: this.#world.newId() };
    const isCleared = this.#node.clear(command, server, nowMs).kind === "write";
    const vote = this.#node.vote(command, server, {
      reply: isCleared ? this.#set(process, command.value) : HELD,
    })!;
    if (vote.kind === "granted") this.#world.noteLease();
    else if (process.data.key?.value === command.value) process.data.key = undefined;
    return vote.kind === "granted";
  }

  #look({ key }: Data): NodeLook {
    const { nowMs } = this.#world;
    if (key === undefined || key.untilMs <= nowMs) return { kind: "missing", node: "A" };
    return { kind: "found", node: "A", value: key.value, leftMs: key.untilMs - nowMs };
  }

  #set(process: Process, value: string): NodeReply {
    const { guard } = process.data;
    if (!guard.startsWith(`${process.runId} `)) return { ...mismatchReply(guard), guard };
    const leftMs = process.data.quarantineUntilMs - this.#world.nowMs;
    if (leftMs > 0) return { kind: "refused", reason: "quarantined", leftMs };
    if (this.#look(process.data).kind === "found") return HELD;
    this.#world.write(process, { key: { value, untilMs: this.#world.nowMs + TTL_MS } });
    return GRANTED;
  }

  #answerFrom(process: Process): void {
    const { port } = this.#node;
    const world = this.#world;
    const leftMs = (): number => Math.max(0, process.data.quarantineUntilMs - world.nowMs);
    port.readLocks = (resources) => answered(resources.map(() => this.#look(process.data)));
    port.readRole = () => answered(process.replication);
    port.readGuard = () => answered({ guard: process.data.guard, replication: process.replication });
    port.readReplication = () =>
      answered({
        replication: process.replication,
        recordedId: process.data.recordedId,
        quarantine: leftMs() > 0 ? "on" : null,
      });
    port.recordPromotion = (_server, recordedId, quarantineMs) => {
      if (process.data.recordedId !== recordedId)
        world.write(process, { recordedId, quarantineUntilMs: world.nowMs + quarantineMs });
      return answered(leftMs());
    };
    port.writeGuard = (server, { admission, candidate }: GuardChange) => {
      world.write(process, { guard: guardToWrite(TERMS, server, candidate.guard) });
      if (admission.kind === "quarantine") world.write(process, { quarantineUntilMs: world.nowMs + TTL_MS });
      return answered(leftMs());
    };
  }
}
