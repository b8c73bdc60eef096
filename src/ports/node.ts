/** The interface of one node. */
import type { GuardTerms, NodeReply, SentCommand, Target } from "./command.ts";

/** One step of `redlock.reconfigure()`; times are in milliseconds. */
export interface GuardReset {
  /** The node is quarantined for at least this long. */
  readonly quarantineMs: number;
  /** Replaces the guard, if present. */
  readonly terms?: GuardTerms;
  /** Also shortens a longer quarantine. */
  readonly isExact?: boolean;
  /** The quarantine only gives the node its guard back: no earlier lock depends on it. */
  readonly isRoutine?: boolean;
  /** Only records that the caller waits for `quarantineMs`, so that a repeated call waits too. The node keeps voting. */
  readonly isWaitOnly?: boolean;
  /** Only makes a durable guard volatile. The node keeps voting. Sent if `isDeclaredDurable` was reported as false. */
  readonly endsDurability?: boolean;
  readonly limitMs: number;
}

/** The guard keys of one node. */
export interface GuardState {
  /** The text of its guard key; `null` if it has none. */
  readonly guard: string | null;
  /** The remaining quarantine in milliseconds: 0 without one, `Infinity` if it never ends. */
  readonly quarantineMs: number;
  /** `redlock.reconfigure()` started that quarantine, to outlast the locks of another configuration. */
  readonly isReconfigured?: boolean;
  /** The rest of the wait that `redlock.reconfigure()` has recorded, in milliseconds. */
  readonly waitMs?: number;
  /** The `run_id` of the server, if it is known. */
  readonly runId?: string | undefined;
  /** The node is declared durable, and its settings were verified. */
  readonly isDurable?: boolean;
  /** The client has the `durable` option for this node. */
  readonly isDeclaredDurable?: boolean;
  /** The maximum TTLs that the first deployment of a raise has recorded. */
  readonly targetsMs: readonly number[];
}

/** The result of `LockNode.readGuard`. `isDenied` means that a retry would fail too. */
export type GuardReport =
  | ({ readonly kind: "read" } & GuardState)
  | { readonly kind: "unknown"; readonly cause: string; readonly isDenied?: boolean };

/** One independent Redis master, as the coordinator sees it. */
export interface LockNode {
  /** The node's name in the membership (`A`, `B`, …); never its address. */
  readonly name: string;
  /** How the node finds its server. */
  readonly givenAs?: GivenAs;
  /** The client has the `durable` option for this node. */
  readonly isDeclaredDurable?: boolean;
  /** The client has the `neverEvicts` option for this node. */
  readonly neverEvicts?: boolean;
  /**
   * Sends a command, in order. Never throws. `settle` is called asynchronously, at most once.
   *
   * All commands are queued until the first connection. During an outage only `delete` and `end-connection` are.
   * @param untilMs monotonic time after which a queued command is dropped and settled as `unknown`.
   * @param isAwaited lets the node queue the command for a reconnect that is under way. It is sent only if this then
   *   still returns true.
   */
  send(
    command: SentCommand,
    untilMs: number,
    settle: (reply: NodeReply) => void,
    isAwaited?: () => boolean,
  ): void;
  /** The latest measured round trip, in milliseconds. */
  readonly roundTripMs?: number;
  /** Adds a listener for node events. The listener must not throw. */
  observe?(listener: (event: NodeEvent) => void): void;
  /** Probes the server within `limitMs`. Never rejects. */
  askFacts?(limitMs: number): Promise<NodeReport>;
  /** Asks the node's Sentinels within `limitMs`. Never rejects. @returns each problem, as text that follows the node's name. */
  checkSentinels?(limitMs: number): Promise<readonly string[]>;
  /** Reads a resource's key within `limitMs`. Never rejects. With `isBrief`, the caller does not need the expiry. */
  look?(resource: string, limitMs: number, isBrief?: boolean): Promise<NodeLook>;
  /** Lets the node reconnect slowly while `isIdle` returns true. Any command or query must end such a pause. */
  restWhen?(isIdle: () => boolean): void;
  /**
   * Subscribes to the released values of a resource, on a best-effort basis. Never throws.
   * @param onSubscribed called each time the server has confirmed the subscription, and never before `listen` returns.
   * @returns a function that unsubscribes.
   */
  listen?(resource: string, onRelease: (value: string) => void, onSubscribed?: () => void): () => void;
  /**
   * Called when this client has transferred a lock, whose keys another process may now change. Define it only if `send`
   * honours `mustReplace`: locks are transferred and resumed only if every node has it.
   */
  noteTransfer?(lock: Target & { readonly value: string }): void;
  /** Whether the server may have lost a single key. A key that it got without a vote then does not count for a resume. */
  isInDoubt?(): boolean;
  /**
   * Called with one map for all nodes of a list, so that no two of them use the same server. The latest map counts.
   * @param guard present if the restart guard is on. The node then watches its server's clock before the first command.
   */
  join?(claims: ServerClaims, guard?: GuardTerms): void;
  /** Reads the guard keys within `limitMs`. Never rejects, and fails at once during an outage. */
  readGuard?(limitMs: number): Promise<GuardReport>;
  /** Quarantines the node and replaces its guard, atomically. Never rejects. @returns why it failed, or `undefined`. */
  resetGuard?(reset: GuardReset): Promise<string | undefined>;
  /** Closes the connection and settles outstanding commands as `unknown`. Never rejects. */
  close(): Promise<void>;
}

/** A node's claim on a server process. */
export interface ServerClaim {
  readonly node: string;
  /** The `run_id`, the database and the key prefix. */
  readonly server: string;
  /** False once the connection has ended. */
  isOpen: boolean;
  /** Called when another node reaches the server, because this one may be the node whose address was wrong. */
  readonly onContested: () => void;
}

/** The claims of a coordinator's nodes, by server. */
export type ServerClaims = Map<string, ServerClaim>;

/** A change in a node's state. */
export type NodeEvent =
  /** The node became unreachable. Reported once per outage. */
  | { readonly kind: "node-away"; readonly node: string; readonly cause: string }
  /** The node is reachable again. */
  | { readonly kind: "node-back"; readonly node: string }
  /** The node may have lost keys, and does not vote for `leftMs`. */
  | { readonly kind: "node-quarantined"; readonly node: string; readonly leftMs: number }
  /** The node is misconfigured. */
  | {
      readonly kind: "node-warning";
      readonly node: string;
      readonly message: string;
      /** Such a warning is printed even if the coordinator has a listener. */
      readonly allowsTwoHolders?: true;
    };

/** The kind of address that the node was configured with. */
export type GivenAs = "server" | "socket" | "sentinel" | "cluster";

/** The result of probing a server. A field that it does not report is `undefined`. */
export interface NodeFacts {
  readonly givenAs: GivenAs;
  /** Identifies the server process, under any address. */
  readonly runId: string | undefined;
  readonly mode: "standalone" | "cluster" | "sentinel" | undefined;
  readonly role: "master" | "replica" | undefined;
  /** Whether a replica rejects writes, and so cannot vote. */
  readonly isReadOnly?: boolean | undefined;
  /** `redis 7.0.15`, `valkey 8.1.0`. */
  readonly version: string | undefined;
  readonly evictionPolicy: string | undefined;
  /** The persistence settings as one comparable string. */
  readonly persistence: string | undefined;
  /** Its wall clock less this process's monotonic clock, both in milliseconds. */
  readonly clock: { readonly offsetMs: number; readonly uncertaintyMs: number } | undefined;
  /** The text of its guard key; `null` if it has none. */
  readonly guard?: string | null | undefined;
  /** The probe commands that were denied. */
  readonly denied: readonly string[];
}

export type NodeReport =
  | { readonly kind: "told"; readonly node: string; readonly facts: NodeFacts }
  /** The node did not answer in time. */
  | {
      readonly kind: "unreached";
      readonly node: string;
      readonly cause: string;
      /** A connection or a reply is still pending. */
      readonly isUnderWay?: boolean;
    };

/** The state of one key on one node. */
export type NodeLook =
  | {
      readonly kind: "found";
      readonly node: string;
      readonly value: string;
      /** Milliseconds until expiry by the node's clock; `undefined` without an expiry. */
      readonly leftMs: number | undefined;
    }
  | { readonly kind: "missing"; readonly node: string }
  /** The key could not be read in time, or is not a string. */
  | { readonly kind: "unknown"; readonly node: string; readonly cause: string };
