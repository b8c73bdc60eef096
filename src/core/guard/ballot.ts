/** The commands of one write that the gate judges together. */
import type { GuardCommand, GuardTerms, LockCommand, NodeReply } from "../../ports/command.ts";
import type { Future } from "../future.ts";
import type { Server } from "./server.ts";

/** One command of a ballot. */
export interface Voter {
  readonly command: LockCommand | GuardCommand;
  /** When its round ends. */
  readonly untilMs: number;
  /** The server's reply. Absent if the command has failed, and the driver has dealt with it. */
  reply: NodeReply | undefined;
  /** Takes the reply that counts, once. */
  count(vote: NodeReply): void;
}

/** `keep` and `trust` belong to the options `heldLocks` and `firstUse`. */
export type Purpose = "lock" | "keep" | "trust";

/** How a ballot's commands are sent. */
export type Clearance =
  /** They name no guard, and need no judgement: each reply counts as it comes. */
  | { readonly kind: "free" }
  /** Each checks the guard in its script. With `plain`, an acquire of one key is a bare `SET` instead. */
  | { readonly kind: "scripted" | "plain" }
  /** Without the guard, which is off, or which this client keeps by itself. */
  | { readonly kind: "unguarded" }
  /** Not at all: the server has lost keys, so it gets its quarantine first. */
  | { readonly kind: "admit" }
  /** Not at all: each gets this reply. */
  | { readonly kind: "withheld"; readonly reply: Future<NodeReply> };

/** What the commands of a ballot have in common. */
export interface Motion {
  readonly server: Server;
  readonly terms: GuardTerms | undefined;
  readonly purpose: Purpose;
}

/** Times are on the client's monotonic clock. */
export interface Ballot extends Motion {
  readonly clearance: Clearance;
  readonly clearedAtMs: number;
  /** Set just before the write leaves. */
  sentAtMs: number;
  readonly voters: Voter[];
}

/** The guard that the command names, if any. */
export function termsOf(command: LockCommand | GuardCommand): GuardTerms | undefined {
  return command.kind === "delete" || command.kind === "survey" ? undefined : command.guard;
}

/** Commands share a ballot only if they have the same purpose. */
export function purposeOf(command: LockCommand | GuardCommand): Purpose {
  if (command.kind === "trust" || command.kind === "survey") return "trust";
  return command.kind === "extend" && command.despiteQuarantine === true ? "keep" : "lock";
}

/** Whether the command may have set its key. */
export function mayHold(reply: NodeReply): boolean {
  return reply.kind === "unknown" ? reply.mayHaveRun : reply.kind === "granted" || reply.mayHold === true;
}

/** No vote, for a command that has not run. */
export function unknownFor(cause: string): Extract<NodeReply, { kind: "unknown" }> {
  return { kind: "unknown", cause, mayHaveRun: false };
}

/** The vote of a node on which the command has already set its key. */
export function afterWrite(vote: NodeReply): NodeReply {
  if (vote.kind === "unknown") return { ...vote, mayHaveRun: true };
  return vote.kind === "refused" ? { ...vote, mayHold: true } : vote;
}
