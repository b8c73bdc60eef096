/** One command on its way to becoming a vote, and the rulings that the gate gives on it. */
import type { GuardCommand, GuardTerms, LockCommand, NodeReply } from "../../ports/command.ts";
import type { Reading } from "./promotions.ts";
import type { SentinelView } from "./sentinel-view.ts";
import type { Replication, Server } from "./server.ts";

/** A command that was written, and the facts that have been gathered for it. */
export interface Ballot {
  readonly command: LockCommand | GuardCommand;
  /** The same without its guard, if the client keeps the guard by itself. */
  readonly written: LockCommand | GuardCommand;
  readonly connection: Server;
  readonly sentAtMs: number;
  /** Present once the command needs more than its own reply. */
  facts: Facts | undefined;
}

/** The answers to the gate's requests for one command. */
export interface Facts {
  /** Present if the node is behind Sentinel. */
  readonly sentinels?: SentinelView | undefined;
  /** The polls that the command has waited for. */
  pollCount: number;
  replication?: Reading;
  /** The answer to `read-replicas`. */
  replicas?: Replication;
  /** The quarantine that the node has after the promotion was recorded, or that the user may not record it. */
  recorded?: number | "denied";
}

/** What to do about a command before it is written. A reply means that it is not written. */
export type Clearance =
  | NodeReply
  | { readonly kind: "write"; readonly command: LockCommand | GuardCommand }
  /** Read the guard key, and pass it to `judgeConflict`. */
  | { readonly kind: "read-guard"; readonly found: GuardTerms; readonly terms: GuardTerms }
  /** The server has lost keys: run the admission, which quarantines it. */
  | { readonly kind: "admit"; readonly terms: GuardTerms };

/** A request of the gate. The caller puts the answer into the ballot's facts, and asks again. */
export type Request =
  | { readonly kind: "poll-sentinels" | "read-replication" }
  /**
   * Read the replication state again, after the reply. A master that was stalled may answer the command before it has
   * noticed that a replica is gone, and may just have read that replica's old acknowledgements.
   * The same reading shows whether a connection that began on a replica still leads to one.
   */
  | { readonly kind: "read-replicas" }
  /** Store the ID in `REPLICATION_KEY`, with a quarantine unless it is stored already. 0 stores it without one. */
  | { readonly kind: "record-promotion"; readonly replicationId: string; readonly quarantineMs: number };

/** The reply that counts, or what the gate needs first. */
export type Ruling = NodeReply | Request;

/** Whether the gate has decided. */
export function isReply(ruling: Ruling | Clearance): ruling is NodeReply {
  return ruling.kind === "granted" || ruling.kind === "refused" || ruling.kind === "unknown";
}

/** The guard that the command names, if any. */
export function termsOf(command: LockCommand | GuardCommand): GuardTerms | undefined {
  return "guard" in command ? command.guard : undefined;
}
