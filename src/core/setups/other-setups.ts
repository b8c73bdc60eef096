/**
 * Start here to read `src/core/setups`: all that is not an independent master with the default options. Each folder
 * handles one set-up. This file asks them in order, and reports to the gate.
 *
 * For example, a failback happens while the client is paused. Its `SET` is answered `OK`, and the replication state behind
 * it shows a promotion. replicas/ records that on the server, which starts a quarantine. The gate gets its end as a loss.
 */
import type { GuardCommand, GuardTerms, LockCommand, NodeReply } from "../../ports/command.ts";
import type { GivenAs } from "../../ports/node.ts";
import { whyLocksCannotBeKept } from "../configuration/held-locks.ts";
import { type Future, start, type Steps } from "../future.ts";
import { type Ballot, type Clearance, type Motion, unknownFor, type Voter } from "../guard/ballot.ts";
import type { Loss } from "../guard/loss.ts";
import type { Server } from "../guard/server.ts";
import type { Objection, SetupCheck, Setups } from "../guard/setups.ts";
import { DurableGrants, isDurableNode } from "./durable/durable-grants.ts";
import { DurableScreen } from "./durable/durable-screen.ts";
import { ClientGuard, withheld } from "./fallback/client-guard.ts";
import type { Reading } from "./replicas/promotions.ts";
import { ReplicaCheck } from "./replicas/replica-check.ts";
import { SentinelCheck } from "./sentinel/sentinel-check.ts";
import { SENTINEL_MARGIN_MS } from "./sentinel/sentinel-view.ts";
import { ServerHistory } from "./server-history.ts";
import type { SetupPort } from "./setup-port.ts";

/** The fixed facts about a node. */
export interface SetupOptions {
  readonly port: SetupPort;
  readonly givenAs: GivenAs;
  readonly wantsScripts: boolean;
}

type Write = Omit<Ballot, "voters">;

const FREE: Clearance = { kind: "free" };
const UNGUARDED: Clearance = { kind: "unguarded" };
const ADMIT: Clearance = { kind: "admit" };
const GUARDED_BEFORE = "the node was not found unguarded on this connection";

/** The other set-ups of one node. */
export class OtherSetups implements Setups {
  readonly marginMs: number;
  readonly history = new ServerHistory();
  readonly grants = new DurableGrants();
  readonly durable: DurableScreen;
  readonly replicas: ReplicaCheck;
  readonly fallback: ClientGuard;
  readonly #sentinel: SentinelCheck | undefined;
  readonly #port: SetupPort;
  readonly #givenAs: GivenAs;
  /** On this connection, `firstUse: "trust"` has found the server without a guard. */
  #foundUnguarded: Server | undefined;

  constructor({ port, givenAs, wantsScripts }: SetupOptions) {
    this.#port = port;
    this.#givenAs = givenAs;
    this.marginMs = givenAs === "sentinel" ? SENTINEL_MARGIN_MS : 0;
    this.durable = new DurableScreen(port, this.history, this.grants);
    this.fallback = new ClientGuard(port, this.history, wantsScripts);
    this.replicas = new ReplicaCheck({
      port,
      mayBeStandalone: givenAs !== "sentinel" && givenAs !== "cluster",
      onReading: (server, replication, times): void => {
        if (server.runId !== undefined)
          this.history.noteReplication(server.runId, replication, times.askedAtMs);
        this.#sentinel?.noteRole(server, replication, times);
      },
    });
    const readRole = this.replicas.readRole.bind(this.replicas);
    const onReturn = (server: Server): void => this.history.noteMissingLock(server);
    this.#sentinel = givenAs === "sentinel" ? new SentinelCheck({ port, readRole, onReturn }) : undefined;
  }

  /** Call after each handshake. @returns why the connection cannot be used yet, if it cannot. */
  *screen(server: Server): Steps<string | undefined> {
    const locks = yield* this.durable.readLocks(server);
    if (locks === undefined) return "its locks cannot be read yet";
    const nowMs = this.#port.nowMs();
    this.history.meet(server, nowMs);
    if (server.runId !== undefined)
      this.replicas.promotions.noteSighting(server.runId, server.replication, nowMs);
    this.#sentinel?.meet(server, nowMs);
    return this.durable.screen(server, locks, nowMs);
  }

  noteClosed(): void {
    this.durable.noteClosed();
    this.replicas.promotions.noteClosed();
  }

  /** Call for each command that joins a ballot. */
  noteWrite(command: LockCommand | GuardCommand, server: Server): void {
    this.grants.forgetEnded(command);
    if (server.durability === "durable") this.grants.noteWrite(command);
  }

  clear({ server, terms, purpose }: Motion, nowMs: number): Clearance | undefined {
    if (terms === undefined) return purpose === "lock" && this.#isPlainMaster(server) ? FREE : UNGUARDED;
    // Written even without scripts, so that a later start is not mistaken for the first use.
    if (purpose === "trust")
      return this.#foundUnguarded === server ? undefined : withheld(unknownFor(GUARDED_BEFORE));
    const refusal = this.#whyTooFewSentinels() ?? (purpose === "keep" ? this.#whyNotKept(server) : undefined);
    if (refusal !== undefined) return withheld(refusal);
    if (!this.fallback.isNeededOn(server)) return this.hasLostKeys(server, terms, nowMs) ? ADMIT : undefined;
    const clearance = this.fallback.clear(server, terms, nowMs);
    // No write is judged during this wait. Without a proof from here, the wait behind Sentinel would only begin after it.
    if (clearance.kind === "withheld") this.#sentinel?.noteConfirmation(server, nowMs);
    return clearance;
  }

  prepare(write: Write): SetupCheck {
    const { server, terms, sentAtMs } = write;
    const isDue =
      terms !== undefined && server.runId !== undefined && this.replicas.promotions.isDueAtSend(sentAtMs);
    const reading = isDue ? start(this.replicas.read(server, terms)) : undefined;
    return (claimsVote) => this.#judge(write, reading, claimsVote);
  }

  noteVote(ballot: Ballot, { command }: Voter, vote: NodeReply): NodeReply {
    const { server, terms, clearance, sentAtMs } = ballot;
    // The guard now exists, written by this client or a concurrent one.
    if (command.kind === "trust" && vote.kind !== "unknown") {
      this.history.trust(server);
      this.#sentinel?.trust();
    }
    this.grants.forgetEnded(command);
    if (vote.kind !== "granted") return vote;
    if (server.durability === "durable") this.grants.noteGrant(command, sentAtMs);
    if (command.kind === "survey") this.#foundUnguarded = server;
    if (terms === undefined || clearance.kind !== "unguarded") return vote;
    this.history.noteQuarantined(server);
    return { guardedBy: "process", ...vote };
  }

  hasLostKeys(server: Server, terms: GuardTerms, nowMs: number): boolean {
    return this.history.hasLostKeys(server, terms, nowMs);
  }

  noteQuarantined(server: Server): void {
    this.history.noteQuarantined(server);
  }

  *objectToGuard(server: Server): Steps<NodeReply | undefined> {
    const tooFew = this.#whyTooFewSentinels();
    if (tooFew !== undefined || this.#sentinel === undefined) return tooFew;
    const cause = yield* this.#sentinel.objectToGuard(server);
    return cause === undefined ? undefined : unknownFor(cause);
  }

  *recordPromotion(server: Server, terms: GuardTerms, reply: NodeReply): Steps<NodeReply> {
    const isClaim = reply.kind === "granted" || "leftMs" in reply;
    if (!isClaim || !this.#port.isOpenOn(server)) return reply;
    const nowMs = this.#port.nowMs();
    const write = {
      server,
      terms,
      purpose: "lock",
      clearance: ADMIT,
      clearedAtMs: nowMs,
      sentAtMs: nowMs,
    } as const;
    const found = yield* this.#judge(write, start(this.replicas.read(server, terms)), true);
    if (found?.cause === "objection") return found.reply;
    if (found?.cause !== "failback") return reply;
    return { kind: "refused", reason: "quarantined", leftMs: found.untilMs - this.#port.nowMs() };
  }

  /** A vote must come from the present master, and that master must have lost no key. */
  *#judge(
    write: Write,
    behind: Future<Reading> | undefined,
    claimsVote: boolean,
  ): Steps<Objection | Loss | undefined> {
    const { server, terms, purpose, clearance } = write;
    const { replicas } = this;
    const stale =
      purpose === "trust" || replicas.hasTakenWrites(server)
        ? undefined
        : yield* replicas.objectToRole(server);
    if (stale !== undefined) return { cause: "objection", reply: unknownFor(stale) };
    if (terms === undefined || server.runId === undefined || !claimsVote) return undefined;
    if (behind === undefined && !replicas.promotions.isDueAtReply(this.#port.nowMs())) return undefined;
    const reading = yield* behind ?? replicas.read(server, terms);
    const guarded = { server, terms, purpose, isKeptByClient: clearance.kind === "unguarded" };
    const cause =
      (this.#sentinel && (yield* this.#sentinel.objectToVote(guarded, write, reading))) ??
      replicas.whyNoMaster;
    if (cause !== undefined) return { cause: "objection", reply: unknownFor(cause) };
    const promotion = reading.isUnsettled
      ? yield* replicas.judge(guarded, reading, this.marginMs)
      : undefined;
    const isKeptByClient = guarded.isKeptByClient || promotion?.isRecordDenied === true;
    const ownUntilMs = isKeptByClient ? this.#sentinel?.ownQuarantineEndsAtMs(terms) : undefined;
    const untilMs = Math.max(promotion?.untilMs ?? -Infinity, ownUntilMs ?? -Infinity);
    return untilMs > this.#port.nowMs() ? { cause: "failback", untilMs } : undefined;
  }

  /** Whether nothing here needs to see the replies to its unguarded commands. */
  #isPlainMaster(server: Server): boolean {
    return server.durability !== "durable" && this.replicas.hasTakenWrites(server);
  }

  #whyTooFewSentinels(): NodeReply | undefined {
    const whyTooFew = this.#port.sentinels?.whyTooFew;
    return whyTooFew === undefined ? undefined : unknownFor(`it ${whyTooFew}`);
  }

  /** The check of the options misses a node that the application has wrapped, or that only other clients call durable. */
  #whyNotKept(server: Server): NodeReply | undefined {
    const cause = whyLocksCannotBeKept([
      { givenAs: this.#givenAs, isDeclaredDurable: isDurableNode(server) },
    ]);
    return cause === undefined ? undefined : { ...unknownFor(cause), isFinal: true };
  }
}
