/**
 * Judges a write on a server that replicates. It must have been a master, and a promoted one votes only after its
 * quarantine. promotions.ts says how a promotion shows.
 */
import type { GuardTerms } from "../../../ports/command.ts";
import type { Steps } from "../../future.ts";
import type { Purpose } from "../../guard/ballot.ts";
import { quarantineMsOf } from "../../guard/guard-record.ts";
import type { Server } from "../../guard/server.ts";
import type { Replication } from "./replication.ts";
import type { ReadingTimes } from "../sentinel/replica-proof.ts";
import type { SetupPort } from "../setup-port.ts";
import { isBacklogShortLived, Promotions, type Reading } from "./promotions.ts";

const STALE = "it is a replica, whose keys may be out of date";
const WRITABLE =
  "it is a writable replica, whose master can overwrite its keys: use the address of that master";
const MILLIS_PER_SECOND = 1000;

interface ReplicaCheckOptions {
  readonly port: SetupPort;
  /** False behind Sentinel or in a Cluster, where a node counts as replicating even without a replica. */
  readonly mayBeStandalone: boolean;
  /** Called with each reading of the replication state. */
  readonly onReading: (server: Server, replication: Replication, times: ReadingTimes) => void;
}

/** A write under the restart guard. */
export interface GuardedWrite {
  readonly server: Server;
  readonly terms: GuardTerms;
  readonly purpose: Purpose;
  /** The client keeps the guard by itself. */
  readonly isKeptByClient: boolean;
}

/** What a promotion means for a write. */
export interface Promotion {
  /** The end of its quarantine. */
  readonly untilMs: number;
  /** The client may not record it, and so keeps that quarantine by itself. */
  readonly isRecordDenied: boolean;
}

/** The role and the promotions of one node. */
export class ReplicaCheck {
  readonly promotions: Promotions;
  readonly #options: ReplicaCheckOptions;
  /** By the latest reading of the role. */
  #isWritableReplica = false;
  /** The connections on which the server was a read-only replica at first, and has taken writes since. */
  readonly #promoted = new WeakSet<Server>();

  constructor(options: ReplicaCheckOptions) {
    this.#options = options;
    this.promotions = new Promotions(options.mayBeStandalone);
  }

  hasTakenWrites(server: Server): boolean {
    return !server.replication.isReadOnly || this.#promoted.has(server);
  }

  /**
   * A replica rejects only writes. A script that finds nothing to write still answers, from keys that may lag behind the
   * master's. A release would then leave its key there, and an extension would give up a valid lock.
   * @returns why no reply counts, if the connection began on a replica and still leads to one.
   */
  *objectToRole(server: Server): Steps<string | undefined> {
    yield* this.readRole(server);
    return this.hasTakenWrites(server) ? undefined : STALE;
  }

  /** As of the latest reading. */
  get whyNoMaster(): string | undefined {
    return this.#isWritableReplica ? WRITABLE : undefined;
  }

  *readRole(server: Server): Steps<Replication> {
    const { port } = this.#options;
    const askedAtMs = port.nowMs();
    const replication = yield* port.readRole(server);
    this.#noteRole(server, replication, askedAtMs);
    return replication;
  }

  /** Reads what `judge` needs. The server must have a `run_id`. */
  *read(server: Server, terms: GuardTerms): Steps<Reading> {
    const { port } = this.#options;
    const { promotions } = this;
    const { runId = "" } = server;
    const askedAtMs = port.nowMs();
    const asking = port.readReplication(server, promotions.needsKeys(runId));
    // Asked at once, so that a client's first vote takes no further round trip.
    const firstTtl = promotions.isFirstReading(runId) ? port.readBacklogTtlMs() : undefined;
    const { replication, recordedId, quarantine } = yield* asking;
    this.#noteRole(server, replication, askedAtMs);
    const needsTtl = promotions.needsBacklogTtl(runId, replication);
    const backlogTtlMs = needsTtl ? yield* firstTtl ?? port.readBacklogTtlMs() : 0;
    const asksPast = firstTtl !== undefined && isBacklogShortLived(backlogTtlMs, terms);
    const wasNeverReplica = asksPast && (yield* port.wasNeverReplica());
    const answers = { runId, replication, askedAtMs, recordedId, quarantine, backlogTtlMs, wasNeverReplica };
    const reading = promotions.note(answers, terms, port.nowMs());
    if (backlogTtlMs > 0 && reading.epoch.mayHidePromotion && reading.isUnsettled) {
      port.warn(
        `has a new replication ID, and its repl-backlog-ttl of ${String(backlogTtlMs / MILLIS_PER_SECOND)} s is too short to rule out a failback, ` +
          "so it is quarantined: set that above the maximum TTL",
      );
    }
    return reading;
  }

  /** Records a promotion that is not settled yet. A first use records it without a quarantine. */
  *judge(write: GuardedWrite, { epoch }: Reading, marginMs: number): Steps<Promotion | undefined> {
    const { port } = this.#options;
    const { server, terms, purpose, isKeptByClient } = write;
    const { replicationId = "" } = epoch;
    if (purpose === "trust") {
      epoch.seenAtMs = -Infinity;
      yield* port.recordPromotion(server, replicationId, 0);
      return undefined;
    }
    const quarantineMs = quarantineMsOf(terms) + marginMs;
    const leftMs = isKeptByClient
      ? undefined
      : yield* port.recordPromotion(server, replicationId, quarantineMs);
    if (typeof leftMs !== "number") return { untilMs: epoch.seenAtMs + quarantineMs, isRecordDenied: true };
    // The promotion is on record, and the script of a kept lock has checked which quarantine the server had.
    return purpose === "keep" ? undefined : { untilMs: port.nowMs() + leftMs, isRecordDenied: false };
  }

  #noteRole(server: Server, replication: Replication, askedAtMs: number): void {
    const { port, onReading } = this.#options;
    const nowMs = port.nowMs();
    this.#isWritableReplica = replication.isReplica && !replication.isReadOnly;
    if (server.runId !== undefined) this.promotions.noteSighting(server.runId, replication, nowMs);
    onReading(server, replication, { askedAtMs, nowMs });
    const wasDemoted = this.hasTakenWrites(server) && replication.isReadOnly;
    if (server.replication.isReadOnly && !replication.isReadOnly) this.#promoted.add(server);
    port.onRole(server, replication, wasDemoted);
  }
}
