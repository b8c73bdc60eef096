/** The replication ID and backlog of a server process, which Redis changes without a restart. */

const MS_PER_SECOND = 1_000;
const DEFAULT_BACKLOG_TTL_S = 3_600;

export class ReplicationState {
  readonly backlogTtlS: number;
  readonly #nowMs: () => number;
  #idChangeCount = 0;
  #hasPreviousId = false;
  /** The end of a backlog that no replica uses. */
  #backlogEndsAtMs: number | undefined;
  /** A replica is always attached, so the backlog never ends. */
  readonly #hasReplicas: boolean;

  constructor(nowMs: () => number, { backlogTtlS = DEFAULT_BACKLOG_TTL_S, replicaCount = 0 }) {
    this.#nowMs = nowMs;
    this.backlogTtlS = backlogTtlS;
    this.#hasReplicas = replicaCount > 0;
  }

  /** `hasPreviousId`: `master_replid2` is set. */
  read(): { readonly idChangeCount: number; readonly hasPreviousId: boolean; readonly hasBacklog: boolean } {
    if (this.#nowMs() >= (this.#backlogEndsAtMs ?? Infinity)) {
      this.#backlogEndsAtMs = undefined;
      this.#changeId(false);
    }
    const hasBacklog = this.#hasReplicas || this.#backlogEndsAtMs !== undefined;
    return { idChangeCount: this.#idChangeCount, hasPreviousId: this.#hasPreviousId, hasBacklog };
  }

  /** A replica attaches and leaves. A new backlog begins a new history. */
  attachBriefly(): void {
    if (this.#hasReplicas) return;
    if (!this.read().hasBacklog) this.#changeId(false);
    this.#backlogEndsAtMs = this.#nowMs() + this.backlogTtlS * MS_PER_SECOND;
  }

  promote(): void {
    this.#changeId(true);
  }

  /** The process has ended. */
  reset(): void {
    this.#idChangeCount = 0;
    this.#hasPreviousId = false;
    this.#backlogEndsAtMs = undefined;
  }

  #changeId(keepsPrevious: boolean): void {
    this.#idChangeCount += 1;
    this.#hasPreviousId = keepsPrevious;
  }
}
