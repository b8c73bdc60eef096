/**
 * The next write to one node. Each command joins the ballot of the commands that are like it. Just before the write leaves,
 * the gate gets each ballot, and its questions follow the commands. The gate judges when all replies have come.
 */
import { Future } from "../../core/future.ts";
import { type Ballot, purposeOf, termsOf, type Voter } from "../../core/guard/ballot.ts";
import type { Gate } from "../../core/guard/gate.ts";
import { canBePlain } from "../../core/guard/guard-keys.ts";
import { haveSameTerms } from "../../core/guard/guard-record.ts";
import type { GuardCommand, GuardTerms, LockCommand, NodeReply } from "../../ports/command.ts";
import { queueRealMicrotask } from "../../runtime/real-timers.ts";
import type { ServerConnection } from "../connection/handshake.ts";
import type { Settle } from "./held-commands.ts";
import type { Recipient } from "./quick-command.ts";
import { replyFromWire } from "./replies.ts";
import { type CommandEncoder, type Encoded, unguarded, type WireCommand } from "./wire.ts";
import type { CommandWriter } from "./writer.ts";

/** What a node does with its commands. */
export interface ExchangeEnds {
  /** The server has answered. The vote follows. */
  readonly replied: (exchange: Exchange) => void;
  /** The command gets no vote. The node must send it again, or settle it. */
  readonly failed: (exchange: Exchange, failure: Error) => void;
  readonly counted: (exchange: Exchange, vote: NodeReply) => void;
}

/** A ballot, and how many of its replies are missing. */
export class Share {
  readonly ballot: Ballot;
  readonly connection: ServerConnection;
  readonly ends: ExchangeEnds;
  readonly answered = new Future<void>();
  #missingCount = 0;

  constructor(ballot: Ballot, connection: ServerConnection, ends: ExchangeEnds) {
    this.ballot = ballot;
    this.connection = connection;
    this.ends = ends;
  }

  get isWritten(): boolean {
    return this.ballot.clearance.kind !== "admit" && this.ballot.clearance.kind !== "withheld";
  }

  encode(command: LockCommand | GuardCommand, encoder: CommandEncoder): Encoded {
    const { kind } = this.ballot.clearance;
    if (kind === "plain" && canBePlain(command)) return unguarded(command);
    const dropsGuard = kind === "unguarded" && this.ballot.terms !== undefined;
    return encoder.encode(
      dropsGuard ? Object.assign({}, command, { guard: undefined }) : command,
      this.connection,
    );
  }

  add(voter: Voter): void {
    if (this.ballot.clearance.kind === "free") return;
    this.ballot.voters.push(voter);
    this.#missingCount += 1;
  }

  /** Call for each voter's reply or failure. */
  noteEnd(voter: Voter): void {
    if (this.ballot.clearance.kind !== "free") {
      if (--this.#missingCount === 0) this.answered.resolve();
    } else if (voter.reply !== undefined) voter.count(voter.reply);
  }
}

/** One command on one node. It has only what is its own. */
export class Exchange implements Recipient, Voter {
  readonly command: LockCommand | GuardCommand;
  readonly untilMs: number;
  readonly settle: Settle;
  readonly share: Share;
  encoded: WireCommand | undefined;
  reply: NodeReply | undefined;

  constructor({ command, untilMs, settle }: Pick<Exchange, "command" | "untilMs" | "settle">, share: Share) {
    this.command = command;
    this.untilMs = untilMs;
    this.settle = settle;
    this.share = share;
  }

  onAnswer(answer: unknown): void {
    this.reply = replyFromWire(this.command.kind, answer);
    this.share.ends.replied(this);
    this.share.noteEnd(this);
  }

  onFailure(failure: Error): void {
    this.share.ends.failed(this, failure);
    this.share.noteEnd(this);
  }

  count(vote: NodeReply): void {
    this.share.ends.counted(this, vote);
  }
}

/** What a write needs of its node's guard. */
interface WriteGuard {
  readonly gate: Gate;
  /** Called before the first guarded command of a write. */
  prepareWrite(connection: ServerConnection, terms: GuardTerms): void;
}

/** The ballots that commands can still join. */
export class NextWrite {
  readonly #guard: WriteGuard;
  readonly #writer: Pick<CommandWriter, "writeLast">;
  readonly #ends: ExchangeEnds;
  #shares: readonly Share[] = [];

  constructor(guard: WriteGuard, writer: Pick<CommandWriter, "writeLast">, ends: ExchangeEnds) {
    this.#guard = guard;
    this.#writer = writer;
    this.#ends = ends;
  }

  shareFor(command: LockCommand | GuardCommand, server: ServerConnection): Share {
    const terms = termsOf(command);
    const purpose = purposeOf(command);
    for (const share of this.#shares) {
      const { ballot } = share;
      if (ballot.server === server && haveSameTerms(ballot.terms, terms) && ballot.purpose === purpose)
        return share;
    }
    if (terms !== undefined && purpose !== "trust") this.#guard.prepareWrite(server, terms);
    const share = new Share(this.#guard.gate.open({ server, terms, purpose }), server, this.#ends);
    this.#shares = [...this.#shares, share];
    // Nothing is judged for a free ballot, so it serves for the whole connection.
    if (share.ballot.clearance.kind === "free") return share;
    if (share.isWritten) this.#writer.writeLast(() => this.#judge(share));
    else queueRealMicrotask(() => this.#judge(share));
    return share;
  }

  /** Call when the gate may clear commands differently from now on. */
  startAnew(): void {
    this.#shares = [];
  }

  /** A later command must not join, because it would follow the gate's questions. */
  #judge(share: Share): void {
    this.#shares = this.#shares.filter((other) => other !== share);
    if (share.ballot.voters.length > 0) this.#guard.gate.judge(share.ballot, share.answered);
  }
}
