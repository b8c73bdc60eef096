/** What a server reports of its replication. */

/** One reading of `INFO replication`. */
export interface Replication {
  /** Names the stream of writes that the server produces or copies. A promotion starts a new stream. */
  readonly id?: string | undefined;
  /** The bytes of that stream so far. */
  readonly offset?: number | undefined;
  /** The stream that the server copied until it was promoted, and how much of it. */
  readonly promotedFrom?: { readonly id: string; readonly offset: number } | undefined;
  /** It has replicas, or has had some recently. */
  readonly hasReplicas: boolean;
  /** The replicas that it lists now. */
  readonly replicas?: readonly Replica[];
  readonly isReplica: boolean;
  /** It is a replica that rejects writes, and so can grant nothing. */
  readonly isReadOnly: boolean;
}

/** A replica, as its master lists it. */
export interface Replica {
  readonly address: string;
  /** It has the master's data, and receives its writes. */
  readonly isOnline: boolean;
  /** The whole seconds of the master's clock since the replica last acknowledged. */
  readonly lagS: number;
}
