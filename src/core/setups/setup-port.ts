/** What the other set-ups ask of a driver, beyond the questions for an independent master. */
import type { NodeLook } from "../../ports/node.ts";
import type { Future } from "../future.ts";
import type { ServerPort } from "../guard/server-port.ts";
import type { Server } from "../guard/server.ts";
import type { Replication } from "./replicas/replication.ts";
import type { ReplicationAnswers } from "./replicas/promotions.ts";
import type { SentinelView } from "./sentinel/sentinel-view.ts";

/** Each question that names a server fails if that server's connection has ended. */
export interface SetupPort extends Pick<ServerPort, "nowMs" | "isOpenOn"> {
  /** `INFO replication` behind all commands so far, and then the keys that record a promotion, if they are wanted. */
  readReplication(
    server: Server,
    withKeys: boolean,
  ): Future<Pick<ReplicationAnswers, "replication" | "recordedId" | "quarantine">>;
  /** The same alone, in any order with other commands. It fails if the server denies it. */
  readRole(server: Server): Future<Replication>;
  /** `repl-backlog-ttl`, or its default if the server does not show it. */
  readBacklogTtlMs(): Future<number>;
  /** Whether the process shows that it has received no data from a master. */
  wasNeverReplica(): Future<boolean>;
  /**
   * Stores the ID in `REPLICATION_KEY`, with a quarantine unless it is stored already. 0 stores it without one.
   * It gives the rest of the server's quarantine.
   */
  recordPromotion(server: Server, replicationId: string, quarantineMs: number): Future<number | "denied">;
  /** Empty if the server has no guard. */
  readGuardText(): Future<string>;
  /** The keys of these resources; `undefined` if the server cannot answer yet, or the connection has ended. */
  readLocks(resources: readonly string[]): Future<readonly NodeLook[] | undefined>;
  /** Present if the node is behind Sentinel. */
  readonly sentinels: Sentinels | undefined;
  pollSentinels(): Future<void>;
  /** Called after each reading of the role. A server that was demoted has taken writes on this connection, and no longer does. */
  onRole(server: Server, replication: Replication, wasDemoted: boolean): void;
  /** Reports each message once. */
  warn(message: string): void;
}

/** What the client knows of a node's Sentinels. */
export interface Sentinels {
  /** What they have said for the latest connection. */
  readonly view: SentinelView | undefined;
  /** Why the client cannot rely on those that it hears, if it cannot. */
  readonly whyTooFew: string | undefined;
}
