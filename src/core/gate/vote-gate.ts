/**
 * Decides whether a node's reply is a vote. A client has one gate for each node.
 *
 * A reply of `OK` is not enough. The server may have restarted or failed back and so have lost another client's key, or
 * two nodes may be the same server. The gate is a state machine without I/O: `src/redis` tells it what it has observed,
 * through the `note…` methods, and does what it rules. The gate is asked at four points:
 *
 * | When | Method | Rulings |
 * |---|---|---|
 * | After a handshake | `screen` | use the connection, refuse it, or read this client's locks first |
 * | Before a command | `clear` | write it, refuse it, read the guard first, or start an admission |
 * | At its reply | `judge` | count it, refuse it, read the Sentinels or the replication first, or quarantine |
 * | When the guard is not valid | `admissionSteps` | adopt the guard, quarantine, veto, or survey the other nodes first |
 *
 * For example, a failback happens while the client is paused. Its `SET` is answered `OK`. `judge` asks for the
 * replication state, because the last reading is old. That shows a promotion, so `judge` asks for it to be recorded,
 * which starts a quarantine. The third time, it returns `quarantined`.
 */
import type {
  AcquireCommand,
  ExtendCommand,
  GuardCommand,
  GuardTerms,
  LockCommand,
  NodeReply,
} from "../../ports/command.ts";
import type { GivenAs, Seat } from "../../ports/node.ts";
import { mismatchReply, quarantineMsOf, recordFromText } from "../guard-record.ts";
import { type Ballot, type Clearance, type Facts, type Ruling, termsOf } from "./ballot.ts";
import { DurableGrants, type Grant, type GrantReading } from "./durable-grants.ts";
import { Promotions, type Reading } from "./promotions.ts";
import { Seating } from "./seats.ts";
import {
  NEVER_CONFIRMED,
  REPLACED,
  SENTINEL_MARGIN_MS,
  type SentinelView,
  UNCONFIRMED,
} from "./sentinel-view.ts";
import { ServerHistory } from "./server-history.ts";
import { isDurableGuard, isDurableNode, type Replication, type Server } from "./server.ts";
import { Tenure } from "./tenure.ts";

/** The fixed facts about a node. */
export interface GateOptions {
  readonly node: string;
  readonly givenAs: GivenAs;
  readonly wantsScripts: boolean;
  /** See `Seat.onContested`. The gate only stores it. */
  readonly onContested: (server: string) => void;
}

/** What to do about a connection after its handshake. */
export type Screening =
  | { readonly kind: "use" }
  /** Another node has this server. */
  | { readonly kind: "duplicate"; readonly seat: Seat }
  /** Read these keys, and ask again. */
  | { readonly kind: "read-locks"; readonly grants: readonly Grant[] }
  /** Repeat the handshake shortly. */
  | { readonly kind: "too-early" };

/** After a durable server has loaded its data, the holders' retries get this long to notice a loss before others vote. */
const WITNESS_LEAD_MS = 250;
/** The commands after a pause share one poll of the Sentinels, which may have begun before the pause. */
const POLLS_MAX = 2;
const CLOSED = "the connection was closed";
const STALE = "it is a replica, whose keys may be out of date";
const RETURNED = "Sentinel has failed over to another master and back, so this one may lack locks";

/** The gate of one node. All times are on the client's monotonic clock. */
export class VoteGate {
  readonly seating: Seating;
  readonly promotions: Promotions;
  readonly grants = new DurableGrants();
  readonly isBehindSentinel: boolean;
  readonly #history = new ServerHistory();
  readonly #tenure = new Tenure();
  /** That of the latest connection. */
  #sentinels: SentinelView | undefined;
  readonly #wantsScripts: boolean;
  #areScriptsDenied = false;
  /** When this client saw the end of loading; `undefined` while it lasts. */
  #loadedAtMs: number | undefined = -Infinity;
  /** On this connection the server was found without a guard. */
  #foundUnguarded: Server | undefined;
  /** This connection began on a read-only replica, which has been promoted since. */
  #foundPromoted: Server | undefined;
  /** The configuration last read from the guard key. Only the client-side fallback uses it. */
  #storedTerms: GuardTerms | undefined;
  /** Until then, a lock taken under another node list may be valid. */
  #conflictEndsAtMs = -Infinity;

  constructor({ node, givenAs, wantsScripts, onContested }: GateOptions) {
    this.seating = new Seating(node, onContested);
    this.promotions = new Promotions(givenAs !== "sentinel" && givenAs !== "cluster");
    this.isBehindSentinel = givenAs === "sentinel";
    this.#wantsScripts = wantsScripts;
  }

  /** The server has answered a handshake with LOADING. */
  noteLoading(): void {
    this.#loadedAtMs = undefined;
  }

  /** The connection is in use from now on, or its permissions have changed. */
  noteOpen({ guard = "" }: Server): void {
    this.#areScriptsDenied = false;
    this.#storedTerms = recordFromText(guard)?.terms;
  }

  /** Call before `screen`, with what the Sentinels have said for this connection. */
  noteSentinels(sentinels: SentinelView | undefined): void {
    if (this.#sentinels !== undefined) this.#tenure.noteFirstEpoch(this.#sentinels);
    this.#sentinels = sentinels;
  }

  /** @param atMs when a command that the server has answered was sent. */
  noteHeard(server: Server, atMs: number): void {
    this.#history.noteHeard(server, atMs);
  }

  noteRole(runId: string, replication: Replication, askedAtMs: number): void {
    this.#history.noteReplication(runId, replication, askedAtMs);
    this.#sentinels?.noteReplicas(replication, askedAtMs);
  }

  noteClosed(): void {
    this.#loadedAtMs = -Infinity;
    this.seating.leave();
    this.promotions.noteClosed();
  }

  /** A server without a `run_id` has reported one after all. */
  noteRecognized(provisional: Server): void {
    this.#history.forget(provisional);
  }

  noteScriptsDenied(): void {
    this.#areScriptsDenied = true;
  }

  /** An admission that knew of a loss has quarantined the server, so that all clients see it. */
  noteQuarantined(server: Server): void {
    this.#history.noteQuarantined(server);
  }

  /** Call with the final reply to a command. @returns the vote, which says so if the client kept the guard by itself. */
  noteVote({ command, written, connection, sentAtMs }: Ballot, reply: NodeReply): NodeReply {
    // The guard now exists, written by this client or a concurrent one.
    if (command.kind === "trust" && reply.kind !== "unknown") {
      this.#history.trust(connection);
      this.#tenure.noteProof(-Infinity);
    }
    this.grants.forgetEnded(command);
    if (reply.kind !== "granted") return reply;
    if (connection.durability === "durable") this.grants.noteGrant(command, sentAtMs);
    if (command.kind === "survey") this.#foundUnguarded = connection;
    if (command === written) return reply;
    this.#history.noteQuarantined(connection);
    return { guardedBy: "process", ...reply };
  }

  /** Whether the guard runs on the server. If not, the client keeps a quarantine by itself. */
  canGuardItself({ runId, whyNoGuardKeys }: Server): boolean {
    return (
      this.#wantsScripts && !this.#areScriptsDenied && runId !== undefined && whyNoGuardKeys === undefined
    );
  }

  /** Whether the server casts no vote until this client has quarantined it. */
  hasLostKeys(server: Server, terms: GuardTerms, nowMs: number): boolean {
    return this.#history.hasLostKeys(server, terms, nowMs);
  }

  /** @param locks the answer to `read-locks`. */
  screen(server: Server, nowMs: number, locks?: readonly GrantReading[]): Screening {
    if (locks === undefined) {
      const { runId, keySpace } = server;
      const seat = runId === undefined ? undefined : this.seating.take(`${runId} ${keySpace}`);
      if (seat !== undefined) return { kind: "duplicate", seat };
      const grants = isDurableNode(server) ? this.grants.liveAt(nowMs) : [];
      if (grants.length > 0) return { kind: "read-locks", grants };
    }
    this.#meet(server, nowMs);
    if (this.grants.isAnyLost(locks ?? [])) this.#history.noteMissingLock(server);
    this.#loadedAtMs ??= nowMs;
    const isEarly = nowMs < this.#loadedAtMs + WITNESS_LEAD_MS && isDurableGuard(server.guard ?? "");
    return { kind: isEarly && !this.#history.isSuspected(server) ? "too-early" : "use" };
  }

  /** @param nowMs is read only for a command that names a guard. */
  clear(command: LockCommand | GuardCommand, server: Server, nowMs: number): Clearance {
    this.grants.forgetEnded(command);
    // Written even without scripts, so that a later start is not mistaken for the first use.
    if (command.kind === "trust" && this.#foundUnguarded !== server)
      return {
        kind: "unknown",
        cause: "the node was not found unguarded on this connection",
        mayHaveRun: false,
      };
    if ((command.kind !== "acquire" && command.kind !== "extend") || command.guard === undefined)
      return { kind: "write", command };
    const { guard: terms } = command;
    if (this.canGuardItself(server))
      return this.hasLostKeys(server, terms, nowMs) ? { kind: "admit", terms } : { kind: "write", command };
    const found = this.#storedTerms;
    if (found !== undefined && found.membership !== terms.membership)
      return { kind: "read-guard", found, terms };
    const leftMs = Math.max(
      this.#history.quarantineLeftMs(server, terms, nowMs),
      this.#conflictEndsAtMs - nowMs,
    );
    if (leftMs <= 0) return { kind: "write", command: withoutGuard(command) };
    // No vote is judged during this wait. Without a proof from here, the wait behind Sentinel would only begin after it.
    this.#noteConfirmation(server, nowMs);
    return { kind: "refused", reason: "quarantined", leftMs, guardedBy: "process" };
  }

  /** Answers `read-guard`. The fallback does not read the quarantine key, so it waits by itself after a reconfiguration. */
  judgeConflict(
    { found, terms }: Extract<Clearance, { kind: "read-guard" }>,
    guard: string,
    nowMs: number,
  ): NodeReply {
    const leftMs = Math.max(found.longestLifetimeMs, quarantineMsOf(terms));
    this.#conflictEndsAtMs = Math.max(this.#conflictEndsAtMs, nowMs + leftMs);
    this.#storedTerms = recordFromText(guard)?.terms;
    const { membership } = this.#storedTerms ?? terms;
    return membership === terms.membership
      ? { kind: "refused", reason: "quarantined", leftMs }
      : mismatchReply(guard);
  }

  /** Whether to gather facts behind a command, which saves a round trip if `judge` asks for them. */
  expectsFacts({ command, connection, sentAtMs }: Ballot): boolean {
    return (
      termsOf(command) !== undefined &&
      connection.runId !== undefined &&
      this.promotions.isDueAtSend(sentAtMs)
    );
  }

  /** @param nowMs is read only for a command that names a guard. */
  judge(ballot: Ballot, reply: NodeReply, nowMs: number): Ruling {
    const { command, connection, facts } = ballot;
    const doubt = connection.replication.isReadOnly ? this.#judgeReplica(ballot, reply) : undefined;
    if (doubt !== undefined) return doubt;
    const terms = termsOf(command);
    if (terms === undefined || connection.runId === undefined) return reply;
    if (reply.kind === "unknown" || (reply.kind === "refused" && reply.reason === "mismatched")) return reply;
    // Only the client whose guard was written has vouched for the node.
    if (command.kind === "trust" && reply.kind !== "granted") return reply;
    if (facts === undefined)
      return this.promotions.isDueAtReply(nowMs) ? { kind: "read-replication" } : reply;
    const objection = judgeMaster(facts, ballot.sentAtMs);
    if (objection !== undefined) return objection;
    const { replication: reading, sentinels } = facts;
    if (reading === undefined) return { kind: "read-replication" };
    if (sentinels !== undefined) {
      if (sentinels !== this.#sentinels) return { kind: "unknown", cause: CLOSED, mayHaveRun: true };
      if (this.#tenure.note(reading.epoch, sentinels, nowMs)) this.#history.noteMissingLock(connection);
      if (ballot.sentAtMs <= this.#tenure.returnedAtMs)
        return { kind: "unknown", cause: RETURNED, mayHaveRun: true };
      if (this.#tenure.provenAtMs === Infinity) {
        if (sentinels.confirms(ballot.sentAtMs)) this.#tenure.noteProof(nowMs);
        else if (isAwaitingQuarantine(ballot, reading)) return neverConfirmed(sentinels);
      }
    }
    const { written } = ballot;
    const ruling = reading.isUnsettled
      ? judgePromotion({ written, facts, terms, reading }, nowMs)
      : undefined;
    return ruling ?? this.#judgeTenure(ballot, terms, nowMs) ?? reply;
  }

  /**
   * Whether a guard may be written and a quarantine may start.
   * @returns `undefined` if the server is still the master, and no earlier master's votes can count for long.
   */
  judgeQuarantine(facts: Facts, server: Server, nowMs: number): Ruling | undefined {
    const { sentinels } = facts;
    const objection = judgeMaster(facts, nowMs);
    if (objection !== undefined || sentinels === undefined || sentinels.confirms(nowMs)) return objection;
    const wasConfirmed = this.#tenure.isOf(server) && this.#tenure.provenAtMs < Infinity;
    return wasConfirmed ? undefined : neverConfirmed(sentinels);
  }

  #meet(server: Server, nowMs: number): void {
    const { runId, replication } = server;
    this.#history.meet(server, nowMs);
    if (runId === undefined) return;
    this.promotions.noteHandshake(runId, replication, nowMs);
    const sentinels = this.#sentinels;
    if (sentinels === undefined || replication.isReplica) return;
    sentinels.noteReplicas(replication, nowMs);
    const stream = {
      runId,
      replicationId: replication.id,
      isPromoted: replication.promotedFrom !== undefined,
    };
    if (this.#tenure.note(stream, sentinels, nowMs)) this.#history.noteMissingLock(server);
    this.#noteConfirmation(server, nowMs);
  }

  #noteConfirmation(server: Server, nowMs: number): void {
    const sentinels = this.#sentinels;
    if (this.#tenure.isOf(server) && sentinels?.confirms(nowMs) === true && sentinels.successor === undefined)
      this.#tenure.noteProof(nowMs);
  }

  /**
   * A replica rejects only writes. A script that finds nothing to write still answers, from keys that may lag behind the
   * master's. A release would then leave its key there, and an extension would give up a valid lock.
   */
  #judgeReplica({ command, connection, facts }: Ballot, reply: NodeReply): Ruling | undefined {
    if (!("resource" in command) || reply.kind === "unknown" || this.#foundPromoted === connection)
      return undefined;
    if (facts?.replicas === undefined) return { kind: "read-replicas" };
    if (facts.replicas.isReadOnly)
      return { kind: "unknown", cause: STALE, mayHaveRun: reply.kind === "granted" };
    this.#foundPromoted = connection;
    return undefined;
  }

  /** A client that keeps the quarantine by itself must count it from its first proof that the server is the master. */
  #judgeTenure({ command, written, facts }: Ballot, terms: GuardTerms, nowMs: number): NodeReply | undefined {
    if (!this.isBehindSentinel || (written === command && facts?.recorded !== "denied")) return undefined;
    const leftMs = this.#tenure.provenAtMs + quarantineMsOf(terms) + SENTINEL_MARGIN_MS - nowMs;
    return leftMs > 0 ? { kind: "refused", reason: "quarantined", leftMs, mayHold: true } : undefined;
  }
}

function withoutGuard(command: AcquireCommand | ExtendCommand): LockCommand {
  return Object.assign({}, command, { guard: undefined });
}

/**
 * Whether the server was still the master when a command was sent. Only behind Sentinel can a former master answer.
 * @returns `undefined` if there is proof that it was.
 */
function judgeMaster({ sentinels, pollCount, replicas }: Facts, sentAtMs: number): Ruling | undefined {
  if (sentinels === undefined) return undefined;
  const isPolled = sentinels.isPolledFor(sentAtMs);
  if (!isPolled && pollCount < POLLS_MAX) return { kind: "poll-sentinels" };
  if (!isPolled || sentinels.successor !== undefined)
    return { kind: "unknown", cause: REPLACED, mayHaveRun: true };
  if (sentinels.confirms(sentAtMs)) return undefined;
  if (replicas === undefined) return { kind: "read-replicas" };
  if (sentinels.hasAllReplicas(replicas)) return undefined;
  sentinels.noteLackOfProof();
  return { kind: "unknown", cause: UNCONFIRMED, mayHaveRun: true };
}

/** Whether the vote would start the quarantine of a promotion, or depends on one that the client keeps by itself. */
function isAwaitingQuarantine({ command, written }: Ballot, { isUnsettled }: Reading): boolean {
  return written !== command || (isUnsettled && command.kind !== "trust");
}

function neverConfirmed(sentinels: SentinelView): NodeReply {
  sentinels.noteLackOfProof();
  return { kind: "unknown", cause: NEVER_CONFIRMED, mayHaveRun: true };
}

type Promoted = Pick<Ballot, "written"> & { facts: Facts; terms: GuardTerms; reading: Reading };

/** @returns `undefined` if the promotion's quarantine is over. */
function judgePromotion(
  { written, facts, terms, reading: { epoch } }: Promoted,
  nowMs: number,
): Ruling | undefined {
  const { recorded, sentinels } = facts;
  const { replicationId = "" } = epoch;
  if (written.kind === "trust") {
    epoch.seenAtMs = -Infinity;
    return recorded === undefined ? { kind: "record-promotion", replicationId, quarantineMs: 0 } : undefined;
  }
  const quarantineMs = quarantineMsOf(terms) + (sentinels === undefined ? 0 : SENTINEL_MARGIN_MS);
  if (recorded === undefined && termsOf(written) !== undefined)
    return { kind: "record-promotion", replicationId, quarantineMs };
  // A client that cannot record the promotion keeps the quarantine by itself.
  const leftMs = typeof recorded === "number" ? recorded : epoch.seenAtMs + quarantineMs - nowMs;
  return leftMs > 0 ? { kind: "refused", reason: "quarantined", leftMs, mayHold: true } : undefined;
}
