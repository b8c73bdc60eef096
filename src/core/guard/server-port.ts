/**
 * What the gate asks of a driver. `src/redis/guard` answers from a real server.
 *
 * A question is written behind all commands so far, except where that is said not to matter. It fails if its server's
 * connection has ended, or if the server cannot answer yet.
 */
import type { AcquireCommand, GuardTerms, GuardVerdict, NodeReply } from "../../ports/command.ts";
import type { CountRequest } from "../fencing/count-request.ts";
import type { Future } from "../future.ts";
import type { GuardChange } from "./guard-admission.ts";
import type { ClockReading } from "./server-clock.ts";
import type { Server } from "./server.ts";
import type { Replication } from "../setups/replicas/replication.ts";

/** The cause of a missing vote. */
export const CLOSED = "the connection was closed";

/** One reading of `INFO`. A value that the server does not report is `undefined`. */
export interface EvictionCounts {
  readonly count: number | undefined;
  /** `total_commands_processed`. It falls only when the statistics are reset. */
  readonly commandCount?: number | undefined;
  /** Absent if the policy was not asked for. */
  readonly memory?: { readonly policy: string | undefined } | undefined;
}

/** The key `EVICTIONS_KEY`. Its expiry is read after its value, so a write between the two makes it look younger. */
export interface EvictionRecord {
  /** `<run_id> <evicted_keys> <total_commands_processed>` */
  readonly text: string;
  readonly leftMs: number;
}

/** The questions for an independent master. */
export interface ServerPort {
  /** The client's monotonic clock. */
  nowMs(): number;
  /** Ends after this many real milliseconds, or fails when the node is closed. Resolve it to cancel its timer. */
  pause(forMs: number): Future<void>;
  isOpenOn(server: Server): boolean;
  /** `undefined` if the server hides its clock. */
  readClock(): Future<ClockReading | undefined>;
  /** The text of `CLOCK_KEY`; `undefined` if the server denies that read. */
  readGainRecord(): Future<string | null | undefined>;
  recordGain(text: string, ttlMs: number): void;
  /** The values of the guard key and the quarantine key; `undefined` if the server denies that read. */
  readGuardKeys(server: Server): Future<readonly unknown[] | undefined>;
  /** Runs the script's check of the guard for this command, and nothing else. It never grants. */
  checkGuard(server: Server, command: AcquireCommand): Future<NodeReply>;
  /** The counter afterwards, or why there is no count. */
  count(request: CountRequest): Future<number | NodeReply>;
  readEvictions(server: Server, withPolicy: boolean): Future<EvictionCounts>;
  /** In any order with the other questions. */
  readEvictionRecord(): Future<EvictionRecord | undefined>;
  recordEviction(text: string): void;
  /** The guard is empty if the server has none. */
  readGuard(terms: GuardTerms): Future<{ readonly guard: string; readonly replication: Replication }>;
  /** Asks the client's other nodes for their guards. */
  survey(terms: GuardTerms): Future<GuardVerdict | undefined>;
  /** The rest of the quarantine afterwards; `undefined` if another client has written another guard. */
  writeGuard(server: Server, change: GuardChange): Future<number | undefined>;
  /** Tells the user why the guard withholds a vote. */
  report(reply: NodeReply): void;
  /** Explains a failed question. */
  replyTo(failure: unknown): Extract<NodeReply, { kind: "unknown" }>;
}
