/**
 * Detects failback. A master that is demoted and promoted again keeps its `run_id`, its guard and possibly its
 * connections, but holds another server's data. Only its replication ID changes.
 *
 * On a node that replicates, a vote therefore needs a reading of `INFO replication` from after its command. The first
 * client to see a promotion quarantines the node and records the ID in `REPLICATION_KEY`. The ID has a key of its own
 * because every client, of any version, must write the same guard.
 *
 * Votes of other nodes need no reading while the latest one is recent. Its age is checked with each command, because a
 * paused client would miss a poll.
 */
import type { GuardTerms } from "../../../ports/command.ts";
import { quarantineMsOf } from "../../guard/guard-record.ts";
import type { Replication } from "./replication.ts";

/** How long commands go without a reading. Twice this is allowed at the reply, so that a slow link adds no round trip. */
const TRUSTED_MS = 100;

/** The span for which a server process keeps one replication ID. */
export interface Epoch {
  readonly runId: string;
  readonly replicationId: string | undefined;
  readonly isPromoted: boolean;
  /** It only counts as promoted, because `repl-backlog-ttl` is too short to rule that out. */
  readonly mayHidePromotion: boolean;
  replicates: boolean;
  /** Start of the client-side quarantine, for a client that cannot record the promotion. */
  seenAtMs: number;
}

/** The answers to one reading. */
export interface ReplicationAnswers {
  readonly runId: string;
  readonly replication: Replication;
  readonly askedAtMs: number;
  /** `REPLICATION_KEY` and `QUARANTINE_KEY`: `null` if missing, and `undefined` if they were not read. */
  readonly recordedId?: unknown;
  readonly quarantine?: unknown;
  /** `repl-backlog-ttl`, if `needsBacklogTtl` asked for it. */
  readonly backlogTtlMs?: number | undefined;
  /** The process has received no data from a master. A first reading asks this, if the backlog is short-lived. */
  readonly wasNeverReplica?: boolean;
}

/** What a reading means for the commands that were sent before it. */
export interface Reading {
  readonly epoch: Epoch;
  /** The server was promoted, and that is not recorded or its quarantine is not over. */
  readonly isUnsettled: boolean;
}

/** Whether the backlog may be freed while a lock from before a promotion is valid. With 0 it is never freed. */
export function isBacklogShortLived(backlogTtlMs: number, terms: GuardTerms): boolean {
  return backlogTtlMs > 0 && backlogTtlMs <= quarantineMsOf(terms);
}

/** The replication state of one node, as one client knows it. */
export class Promotions {
  readonly #mayBeStandalone: boolean;
  #epoch: Epoch | undefined;
  /** When the server on the current connection was last asked and found not to replicate. */
  #standaloneAtMs = -Infinity;
  #askedAtMs = -Infinity;
  /** The first sighting that showed the latest master with its present ID. */
  #met: (Pick<Epoch, "runId" | "replicationId"> & { readonly atMs: number }) | undefined;

  /** @param mayBeStandalone false behind Sentinel or in a Cluster, where a node counts as replicating even without a replica. */
  constructor(mayBeStandalone: boolean) {
    this.#mayBeStandalone = mayBeStandalone;
  }

  /** A promotion that a handshake or a heartbeat shows has happened by then. The first vote may follow only a quarantine later. */
  noteSighting(runId: string, { id: replicationId, isReplica }: Replication, atMs: number): void {
    if (!isReplica && this.#metAtMs(runId, replicationId) === undefined)
      this.#met = { runId, replicationId, atMs };
  }

  noteClosed(): void {
    this.#standaloneAtMs = -Infinity;
  }

  /** Whether a command that is written now needs a reading behind it. */
  isDueAtSend(nowMs: number): boolean {
    return nowMs - this.#standaloneAtMs >= TRUSTED_MS;
  }

  /** Whether a command without a reading needs one after all: the client or the command may have been delayed. */
  isDueAtReply(nowMs: number): boolean {
    return nowMs - this.#standaloneAtMs >= 2 * TRUSTED_MS;
  }

  /** Whether the next reading should include the keys that record a promotion. */
  needsKeys(runId: string): boolean {
    return this.isFirstReading(runId) || this.#epoch?.isPromoted === true;
  }

  isFirstReading(runId: string): boolean {
    return this.#epoch?.runId !== runId;
  }

  /** Whether a master has an ID that is new to this client, without any sign of a promotion. */
  needsBacklogTtl(runId: string, { id, promotedFrom, isReplica }: Replication): boolean {
    if (id === undefined || promotedFrom !== undefined) return false;
    return this.isFirstReading(runId) ? !isReplica : this.#epoch?.replicationId !== id;
  }

  note(answers: ReplicationAnswers, terms: GuardTerms, nowMs: number): Reading {
    const { runId, replication, askedAtMs, recordedId, quarantine } = answers;
    let epoch = this.#epoch?.runId === runId ? this.#epoch : undefined;
    const replicationId = replication.id ?? epoch?.replicationId;
    if (epoch === undefined || epoch.replicationId !== replicationId) {
      const mayHidePromotion = this.#mayHidePromotion(answers, terms, nowMs);
      const isPromoted = replication.promotedFrom !== undefined || mayHidePromotion;
      const seenAtMs = this.#metAtMs(runId, replicationId) ?? nowMs;
      epoch = { runId, replicationId, isPromoted, mayHidePromotion, replicates: isPromoted, seenAtMs };
    }
    epoch.replicates ||= replication.hasReplicas || replication.isReplica;
    this.#epoch = epoch;
    // Without an ID, another reading would show nothing.
    const trustedFromMs = replicationId === undefined ? Infinity : askedAtMs;
    this.#standaloneAtMs = this.#mayBeStandalone && !epoch.replicates ? trustedFromMs : -Infinity;
    this.#askedAtMs = askedAtMs;
    const isSettled = recordedId === replicationId && quarantine === null;
    return { epoch, isUnsettled: epoch.isPromoted && !isSettled };
  }

  #metAtMs(runId: string, replicationId: string | undefined): number | undefined {
    return this.#met?.runId === runId && this.#met.replicationId === replicationId
      ? this.#met.atMs
      : undefined;
  }

  /**
   * The ID also changes with the first replica and when the backlog is freed. The latter erases `master_replid2`, but
   * no sooner than `repl-backlog-ttl` after a promotion. Normally every lost lock has expired by then. If not, a client
   * that has not watched the server must take the ID for that of a promotion. The record then tells later clients.
   */
  #mayHidePromotion(answers: ReplicationAnswers, terms: GuardTerms, nowMs: number): boolean {
    const { runId, backlogTtlMs = 0, wasNeverReplica = false } = answers;
    if (!isBacklogShortLived(backlogTtlMs, terms)) return false;
    if (this.isFirstReading(runId)) return !wasNeverReplica;
    return this.#epoch?.replicates === true || nowMs - this.#askedAtMs >= backlogTtlMs;
  }
}
