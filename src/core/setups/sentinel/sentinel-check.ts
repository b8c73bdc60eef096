/**
 * Judges a write on a node behind Sentinel. Only there can a former master still answer, so a vote needs one of the
 * proofs in sentinel-view.ts. Each method returns why the write is no vote, or `undefined`.
 */
import type { GuardTerms } from "../../../ports/command.ts";
import type { Steps } from "../../future.ts";
import type { Ballot } from "../../guard/ballot.ts";
import { quarantineMsOf } from "../../guard/guard-record.ts";
import { CLOSED } from "../../guard/server-port.ts";
import type { Server } from "../../guard/server.ts";
import type { Replication } from "../replicas/replication.ts";
import type { Reading } from "../replicas/promotions.ts";
import type { GuardedWrite } from "../replicas/replica-check.ts";
import type { SetupPort } from "../setup-port.ts";
import { MasterTerm } from "./master-term.ts";
import type { ReadingTimes } from "./replica-proof.ts";
import {
  NEVER_CONFIRMED,
  REPLACED,
  SENTINEL_MARGIN_MS,
  type SentinelView,
  UNCONFIRMED,
} from "./sentinel-view.ts";

/** The commands after a pause share one poll of the Sentinels, which may have begun before the pause. */
const POLLS_MAX = 2;
const RETURNED = "Sentinel has failed over to another master and back, so this one may lack locks";

interface SentinelCheckOptions {
  readonly port: SetupPort;
  readonly readRole: (server: Server) => Steps<Replication>;
  /** Sentinel has chosen this server again, so it lacks the locks of the master in between. */
  readonly onReturn: (server: Server) => void;
}

/** The Sentinels of one node. */
export class SentinelCheck {
  readonly #options: SentinelCheckOptions;
  readonly #masterTerm = new MasterTerm();
  /** What the Sentinels have said for each connection. */
  readonly #views = new WeakMap<Server, SentinelView>();

  constructor(options: SentinelCheckOptions) {
    this.#options = options;
  }

  /** Call after each handshake. */
  meet(server: Server, nowMs: number): void {
    const { runId, replication } = server;
    const view = this.#options.port.sentinels?.view;
    if (view !== undefined) this.#views.set(server, view);
    if (view === undefined || runId === undefined || replication.isReplica) return;
    const stream = {
      runId,
      replicationId: replication.id,
      isPromoted: replication.promotedFrom !== undefined,
    };
    if (this.#masterTerm.note(stream, view, nowMs)) this.#options.onReturn(server);
    this.noteRole(server, replication, { askedAtMs: nowMs, nowMs });
    this.noteConfirmation(server, nowMs);
  }

  noteRole(server: Server, replication: Replication, times: ReadingTimes): void {
    const view = this.#views.get(server);
    if (view !== undefined) this.#masterTerm.replicas.note(replication, view, times);
  }

  /** A quarantine that the client keeps by itself counts from the first confirmation. Call it where no write is judged. */
  noteConfirmation(server: Server, nowMs: number): void {
    const view = this.#views.get(server);
    if (this.#masterTerm.isOf(server) && view?.confirms(nowMs) === true && view.successor === undefined)
      this.#masterTerm.noteProof(nowMs);
  }

  /** The user vouches that no lock is live. */
  trust(): void {
    this.#masterTerm.noteProof(-Infinity);
  }

  /** The end of that quarantine. */
  ownQuarantineEndsAtMs(terms: GuardTerms): number {
    return this.#masterTerm.provenAtMs + quarantineMsOf(terms) + SENTINEL_MARGIN_MS;
  }

  /** @param reading from behind the write. */
  *objectToVote(
    write: GuardedWrite,
    times: Pick<Ballot, "clearedAtMs" | "sentAtMs">,
    reading: Reading,
  ): Steps<string | undefined> {
    const { port, onReturn } = this.#options;
    const { server, terms, purpose, isKeptByClient } = write;
    const view = this.#views.get(server);
    if (view === undefined) return undefined;
    const objection = yield* this.#proveMaster(server, view, {
      ...times,
      gapMaxMs: shortestQuarantineMs(terms),
    });
    if (objection !== undefined) return objection;
    const nowMs = port.nowMs();
    if (this.#masterTerm.note(reading.epoch, view, nowMs)) onReturn(server);
    // If Sentinel has failed over and back, no command counts that was cleared before the client knew of it.
    if (times.clearedAtMs <= this.#masterTerm.returnedAtMs) return RETURNED;
    if (view.confirms(times.sentAtMs)) this.#masterTerm.noteProof(nowMs);
    // No quarantine runs down before most of the Sentinels have confirmed the server once.
    const awaitsQuarantine = isKeptByClient || (reading.isUnsettled && purpose !== "trust");
    return this.#masterTerm.provenAtMs === Infinity && awaitsQuarantine ? neverConfirmed(view) : undefined;
  }

  /** A quarantine that began before Sentinel had settled on this server could end while the old master still counts. */
  *objectToGuard(server: Server): Steps<string | undefined> {
    const view = this.#views.get(server);
    if (view === undefined) return undefined;
    const sentAtMs = this.#options.port.nowMs();
    // A quarantine grants nothing, so the client need not have watched the replicas without a gap.
    const objection = yield* this.#proveMaster(server, view, { sentAtMs, gapMaxMs: Infinity });
    if (objection !== undefined || view.confirms(sentAtMs)) return objection;
    const wasConfirmed = this.#masterTerm.isOf(server) && this.#masterTerm.provenAtMs < Infinity;
    return wasConfirmed ? undefined : neverConfirmed(view);
  }

  /** The server must still have been the master when the command was sent. */
  *#proveMaster(
    server: Server,
    view: SentinelView,
    { sentAtMs, gapMaxMs }: { readonly sentAtMs: number; readonly gapMaxMs: number },
  ): Steps<string | undefined> {
    const { port, readRole } = this.#options;
    const isCurrent = (): boolean => port.sentinels?.view === view;
    for (let count = 0; count < POLLS_MAX && isCurrent() && !view.isPolledFor(sentAtMs); count++)
      yield* port.pollSentinels();
    const isReplaced = (): boolean => !view.isPolledFor(sentAtMs) || view.successor !== undefined;
    // Read again, after the reply. A master that was stalled may answer a command before it has noticed that a replica is
    // gone, and may just have read that replica's old acknowledgements.
    const role = isReplaced() || view.confirms(sentAtMs) ? undefined : yield* readRole(server);
    if (isReplaced()) return REPLACED;
    if (!isCurrent()) return CLOSED;
    if (view.confirms(sentAtMs)) return undefined;
    if (role !== undefined && this.#masterTerm.replicas.holds(role, view, gapMaxMs)) return undefined;
    view.noteLackOfProof();
    return UNCONFIRMED;
  }
}

/** The quarantine of a new master behind Sentinel, if that server's clock is fast. */
function shortestQuarantineMs({ longestLifetimeMs, driftFactor = 0 }: GuardTerms): number {
  return (longestLifetimeMs + SENTINEL_MARGIN_MS) * (1 - driftFactor);
}

function neverConfirmed(view: SentinelView): string {
  view.noteLackOfProof();
  return NEVER_CONFIRMED;
}
