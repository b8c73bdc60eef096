/**
 * Two servers behind one address, and clients that follow their gate's rulings as `src/redis` does. The world knows
 * which leases are valid, and nothing of the gate's beliefs.
 */
import { GRANTED, HELD, type NodeReply } from "../../ports/command.ts";
import type { NodeLook } from "../../ports/node.ts";
import { admissionOf } from "../guard/guard-admission.ts";
import { type Ballot, type Facts, isReply } from "./ballot.ts";
import { ACQUIRE, gateOf, guardOf, MASTER, serverOf, TERMS, TTL_MS } from "./gate.fixture.ts";
import { guardToWrite, type Replication, type Server } from "./server.ts";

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
  readonly #gate = gateOf();
  #open: { readonly process: Process; readonly server: Server } | undefined;

  constructor(world: World) {
    this.#world = world;
  }

  disconnect(): void {
    if (this.#open !== undefined) this.#gate.noteHeard(this.#open.server, this.#world.nowMs);
    this.#gate.noteClosed();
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
    const screening = this.#gate.screen(server, nowMs);
    if (screening.kind === "read-locks")
      this.#gate.screen(
        server,
        nowMs,
        screening.grants.map((grant) => ({ grant, key: this.#look(data), atMs: nowMs })),
      );
    this.#gate.noteOpen(server);
    this.#open = { process, server };
    if (!replication.isReplica) this.#admit(process, server);
  }

  /** One attempt. @returns whether it got the lock. */
  lock(): boolean {
    // A replica answers READONLY, after which the client dials again.
    const open = this.#open?.process;
    const { nowMs } = this.#world;
    if (open !== undefined)
      this.#gate.noteRole(this.#open!.server, open.replication, { askedAtMs: nowMs, nowMs });
    if (open === undefined || open.replication.isReplica) this.connect();
    const { process, server } = this.#open!;
    if (process.replication.isReplica) return false;
    const command = { ...ACQUIRE, value: this.#world.newId() };
    const isCleared = this.#gate.clear(command, server, nowMs).kind === "write";
    if (!isCleared || !process.data.guard.startsWith(`${process.runId} `)) {
      this.#admit(process, server);
      return false;
    }
    const ballot = { command, written: command, connection: server, sentAtMs: nowMs, facts: undefined };
    const vote = this.#gate.noteVote(ballot, this.#judge(ballot, process, this.#set(process, command.value)));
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
    const leftMs = process.data.quarantineUntilMs - this.#world.nowMs;
    if (leftMs > 0) return { kind: "refused", reason: "quarantined", leftMs };
    if (this.#look(process.data).kind === "found") return HELD;
    this.#world.write(process, { key: { value, untilMs: this.#world.nowMs + TTL_MS } });
    return GRANTED;
  }

  #judge(ballot: Ballot, process: Process, reply: NodeReply): NodeReply {
    const { nowMs } = this.#world;
    const { runId, replication, data } = process;
    const facts: Facts = { pollCount: 0 };
    for (let count = 0; count < 10; count++) {
      const ruling = this.#gate.judge(ballot, reply, nowMs);
      if (isReply(ruling)) return ruling;
      ballot.facts = facts;
      if (ruling.kind === "record-promotion") {
        if (data.recordedId !== ruling.replicationId)
          this.#world.write(process, {
            recordedId: ruling.replicationId,
            quarantineUntilMs: nowMs + ruling.quarantineMs,
          });
        facts.recorded = data.quarantineUntilMs - nowMs;
      } else if (ruling.kind === "read-replicas") facts.replicas = replication;
      else {
        const quarantine = data.quarantineUntilMs > nowMs ? "on" : null;
        const answers = { runId, replication, askedAtMs: nowMs, recordedId: data.recordedId, quarantine };
        facts.replication = this.#gate.promotions.note(answers, TERMS, nowMs);
      }
    }
    throw new Error("the gate keeps asking for facts");
  }

  #admit(process: Process, server: Server): void {
    const { nowMs } = this.#world;
    const { guard } = process.data;
    const hasLostKeys = this.#gate.hasLostKeys(server, TERMS, nowMs);
    const isPromoted = process.replication.promotedFrom !== undefined;
    const candidate = { ...server, guard, hasLostKeys, isPromoted, terms: TERMS, isIdle: false };
    const { kind } = admissionOf(candidate, { kind: "unopposed", longestLifetimeMs: TTL_MS });
    if (kind === "adopt" || kind === "quarantine")
      this.#world.write(process, { guard: guardToWrite(TERMS, server, guard) });
    if (kind === "quarantine") this.#world.write(process, { quarantineUntilMs: nowMs + TTL_MS });
    if (kind === "quarantine" && hasLostKeys) this.#gate.noteQuarantined(server);
    const ballot = {
      command: ACQUIRE,
      written: ACQUIRE,
      connection: server,
      sentAtMs: nowMs,
      facts: undefined,
    };
    if (isPromoted) this.#judge(ballot, process, GRANTED);
  }
}
