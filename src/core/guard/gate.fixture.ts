/** The real gate of one node, on a port that answers at once. */
import {
  type AcquireCommand,
  GRANTED,
  type GuardCommand,
  type GuardTerms,
  type LockCommand,
  type NodeReply,
} from "../../ports/command.ts";
import type { GivenAs } from "../../ports/node.ts";
import { Future, start } from "../future.ts";
import { OtherSetups } from "../setups/other-setups.ts";
import type { SetupPort } from "../setups/setup-port.ts";
import { type Ballot, type Clearance, purposeOf, termsOf } from "./ballot.ts";
import { Gate } from "./gate.ts";
import { quarantineMsOf } from "./guard-record.ts";
import type { ServerPort } from "./server-port.ts";
import type { Server } from "./server.ts";
import type { Replication } from "../setups/replicas/replication.ts";

export const TTL_MS = 10_000;
export const TERMS: GuardTerms = { membership: '["A"]', longestLifetimeMs: TTL_MS, driftFactor: 0.01 };
export const ACQUIRE: AcquireCommand = {
  kind: "acquire",
  resource: "orders",
  value: "v1",
  ttlMs: TTL_MS,
  guard: TERMS,
};
export const MASTER: Replication = {
  id: "first",
  offset: 0,
  hasReplicas: false,
  isReplica: false,
  isReadOnly: false,
};

export function answered<Value>(value: Value): Future<Value> {
  const future = new Future<Value>();
  future.resolve(value);
  return future;
}

export function failed<Value>(message: string): Future<Value> {
  const future = new Future<Value>();
  future.reject(new Error(message));
  return future;
}

type Port = { -readonly [Name in keyof (ServerPort & SetupPort)]: (ServerPort & SetupPort)[Name] };
type Command = LockCommand | GuardCommand;

interface Options {
  readonly givenAs?: GivenAs;
  readonly wantsScripts?: boolean;
  readonly neverEvicts?: boolean;
}

interface Sending {
  readonly atMs?: number;
  readonly repliedAtMs?: number;
  readonly reply?: NodeReply;
  /** Replaces the gate's own clearance. */
  readonly as?: "scripted" | "unguarded";
}

/** A test replaces the answers of `port`. By default they are those of a healthy master. */
export class TestNode {
  nowMs = 0;
  readonly pauses: { readonly forMs: number; readonly pause: Future<void> }[] = [];
  readonly port: Port = {
    nowMs: () => this.nowMs,
    pause: (forMs) => {
      const pause = new Future<void>();
      this.pauses.push({ forMs, pause });
      return pause;
    },
    isOpenOn: () => true,
    readClock: () => answered(undefined),
    readGainRecord: () => answered(null),
    recordGain: () => undefined,
    readGuardKeys: () => answered(undefined),
    checkGuard: () => answered<NodeReply>({ kind: "refused", reason: "quarantined", leftMs: 0 }),
    readEvictions: () => answered({ count: 0, memory: { policy: "noeviction" } }),
    readEvictionRecord: () => answered(undefined),
    recordEviction: () => undefined,
    readGuard: () => failed("the guard is unread"),
    survey: () => answered(undefined),
    writeGuard: (_server, { candidate, marginMs }) => answered(quarantineMsOf(candidate.terms) + marginMs),
    report: () => undefined,
    replyTo: (failure) => ({ kind: "unknown", cause: (failure as Error).message, mayHaveRun: true }),
    readReplication: ({ replication }) => answered({ replication }),
    readRole: ({ replication }) => answered(replication),
    readBacklogTtlMs: () => answered(0),
    wasNeverReplica: () => answered(true),
    recordPromotion: (_server, _id, quarantineMs) => answered(quarantineMs),
    readGuardText: () => failed("the guard is unread"),
    readLocks: () => answered(undefined),
    sentinels: undefined,
    pollSentinels: () => answered(undefined),
    onRole: () => undefined,
    warn: () => undefined,
  };
  readonly setups: OtherSetups;
  readonly gate: Gate;

  constructor({ givenAs = "server", wantsScripts = true, neverEvicts = false }: Options = {}) {
    this.setups = new OtherSetups({ port: this.port, givenAs, wantsScripts });
    this.gate = new Gate({ neverEvicts, port: this.port, setups: this.setups });
  }

  /** @returns why the connection cannot be used yet, if it cannot. */
  screen(server: Server, atMs: number): string | undefined {
    this.nowMs = atMs;
    return start(this.setups.screen(server)).value;
  }

  /** Replaces the connection, and hears from the server at that time only. */
  connect(server: Server, atMs: number): void {
    this.setups.noteClosed();
    this.screen(server, atMs);
    this.gate.evictions.noteOpen(server);
    this.setups.fallback.noteOpen(server);
    this.setups.history.noteHeard(server, atMs);
  }

  readRole(server: Server, replication: Replication, atMs: number): void {
    const { readRole } = this.port;
    this.nowMs = atMs;
    this.port.readRole = () => answered(replication);
    start(this.setups.replicas.readRole(server));
    this.port.readRole = readRole;
  }

  open(command: Command, server: Server, atMs: number): Ballot {
    this.nowMs = atMs;
    this.setups.noteWrite(command, server);
    return this.gate.open({ server, terms: termsOf(command), purpose: purposeOf(command) });
  }

  /** `write`, `admit`, or the reply that the command gets without being written. */
  clear(command: Command, server: Server, atMs: number): NodeReply | { readonly kind: "write" | "admit" } {
    const { clearance } = this.open(command, server, atMs);
    if (clearance.kind === "withheld") return clearance.reply.value;
    return { kind: clearance.kind === "admit" ? "admit" : "write" };
  }

  /** Sends a write of one command. @returns its vote, if the gate has all that it needs. */
  vote(command: Command, server: Server, sending: Sending = {}): NodeReply | undefined {
    const { atMs = this.nowMs, repliedAtMs = atMs, reply = GRANTED, as } = sending;
    const opened = this.open(command, server, atMs);
    const ballot = as === undefined ? opened : { ...opened, clearance: { kind: as } as Clearance };
    if (ballot.clearance.kind === "free") return reply;
    let vote: NodeReply | undefined;
    const isWritten = ballot.clearance.kind !== "admit" && ballot.clearance.kind !== "withheld";
    const count = (counted: NodeReply): void => void (vote = counted);
    ballot.voters.push({ command, untilMs: atMs + 1000, reply: isWritten ? reply : undefined, count });
    const replies = new Future<void>();
    this.gate.judge(ballot, replies);
    this.nowMs = Math.max(this.nowMs, repliedAtMs);
    replies.resolve();
    return vote;
  }
}

export function guardOf(runId: string, durability = "volatile", membership = TERMS.membership): string {
  return `${runId} 1 ${membership} ${String(TTL_MS)} ${durability}`;
}

/** A plain master with a valid guard. */
export function serverOf(runId: string, changes: Partial<Server> = {}): Server {
  return {
    runId,
    identity: runId,
    keySpace: "0 ",
    guard: guardOf(runId, changes.durability),
    whyNoGuardKeys: undefined,
    durability: "volatile",
    isDeclaredDurable: false,
    replication: MASTER,
    ...changes,
  };
}
