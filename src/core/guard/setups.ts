/**
 * How the gate hears of all that is not an independent master: replicas, Sentinel, durable nodes, the client-side fallback,
 * and the options `firstUse` and `heldLocks`. ../setups has them. With five plain masters and the default options, they can
 * only withhold a vote, or free a command that names no guard from the gate's judgement.
 */
import type { GuardTerms, NodeReply } from "../../ports/command.ts";
import type { Steps } from "../future.ts";
import type { Ballot, Clearance, Motion, Voter } from "./ballot.ts";
import type { Loss } from "./loss.ts";
import type { Server } from "./server.ts";

/** No reply of the write is a vote. */
export interface Objection {
  readonly cause: "objection";
  readonly reply: Extract<NodeReply, { kind: "unknown" }>;
}

/** Judges a write once its replies have come. @param claimsVote whether any reply would count otherwise. */
export type SetupCheck = (claimsVote: boolean) => Steps<Objection | Loss | undefined>;

/** The other set-ups of one node. */
export interface Setups {
  /** What the node's quarantines add to the maximum TTL. */
  readonly marginMs: number;
  /** `undefined` if the commands may be sent as to an independent master. */
  clear(motion: Motion, nowMs: number): Clearance | undefined;
  /** Call just before the write leaves. It asks what it needs to know behind the commands. */
  prepare(ballot: Omit<Ballot, "voters">): SetupCheck;
  /** @returns the vote, which says so if the client has kept the guard by itself. */
  noteVote(ballot: Ballot, voter: Voter, vote: NodeReply): NodeReply;
  /** Whether the server may lack a valid lock, although its guard looks fine. */
  hasLostKeys(server: Server, terms: GuardTerms, nowMs: number): boolean;
  /** The server has got its quarantine for that. */
  noteQuarantined(server: Server): void;
  /** @returns why no guard may be written on this server now, if there is a reason. */
  objectToGuard(server: Server): Steps<NodeReply | undefined>;
  /** Call if an admission finds a promoted server. @returns its reply, as a vote would have got it. */
  recordPromotion(server: Server, terms: GuardTerms, reply: NodeReply): Steps<NodeReply>;
}
