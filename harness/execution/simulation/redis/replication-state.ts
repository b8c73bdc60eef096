/** The replication ID and backlog of a server process, which Redis changes without a restart. */
import { SECOND_MS } from "../../../model/time-units.ts";

const DEFAULT_BACKLOG_TTL_S = 3_600;

interface ReplicationInfo {
  readonly idChangeCount: number;
  /** `master_replid2` is set. */
  readonly hasPreviousId: boolean;
  readonly hasBacklog: boolean;
  readonly wasReplica: boolean;
  readonly replicaCount: number;
}

export class ReplicationState {
  readonly backlogTtlS: number;
  readonly #nowMs: () => number;
  #idChangeCount = 0;
  #hasPreviousId = false;
  #wasReplica = false;
  /** The end of a backlog that no replica uses. */
  #backlogEndsAtMs: number | undefined;
  /** Replicas that are always attached, and so keep the backlog. */
  readonly #replicaCount: number;

  constructor(nowMs: () => number, { backlogTtlS = DEFAULT_BACKLOG_TTL_S, replicaCount = 0 }) {
    this.#nowMs = nowMs;
    this.backlogTtlS = backlogTtlS;
    this.#replicaCount = replicaCount;
  }

  read(): ReplicationInfo {
    if (this.#nowMs() >= (this.#backlogEndsAtMs ?? Infinity)) {
      this.#backlogEndsAtMs = undefined;
      this.#changeId(false);
    }
    const replicaCount = this.#replicaCount;
    const hasBacklog = replicaCount > 0 || this.#backlogEndsAtMs !== undefined;
    return {
      idChangeCount: this.#idChangeCount,
      hasPreviousId: this.#hasPreviousId,
      hasBacklog,
      wasReplica: this.#wasReplica,
      replicaCount,
    };
  }

  /** The lines of `INFO replication`. */
  infoLines(runId: string, isReplica: boolean): readonly string[] {
    const { idChangeCount, hasPreviousId, hasBacklog, replicaCount } = this.read();
    const idOf = (count: number): string => String(count).padStart(8, "f") + runId.slice(8);
    return [
      ...(isReplica ? ["role:slave", "slave_read_only:1"] : ["role:master"]),
      `connected_slaves:${replicaCount}`,
      `master_replid:${idOf(idChangeCount)}`,
      `master_replid2:${hasPreviousId ? idOf(idChangeCount - 1) : "0".repeat(40)}`,
      `repl_backlog_active:${Number(hasBacklog)}`,
    ];
  }

  /** A replica attaches and leaves. A new backlog begins a new history. */
  attachBriefly(): void {
    if (this.#replicaCount > 0) return;
    if (!this.read().hasBacklog) this.#changeId(false);
    this.#backlogEndsAtMs = this.#nowMs() + this.backlogTtlS * SECOND_MS;
  }

  promote(): void {
    this.#wasReplica = true;
    this.#changeId(true);
  }

  /** The process has ended. */
  reset(): void {
    this.#idChangeCount = 0;
    this.#hasPreviousId = false;
    this.#wasReplica = false;
    this.#backlogEndsAtMs = undefined;
  }

  #changeId(keepsPrevious: boolean): void {
    this.#idChangeCount += 1;
    this.#hasPreviousId = keepsPrevious;
  }
}
