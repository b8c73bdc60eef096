/**
 * The steps of an admission, and what its outcome means for the vote that waits for it. `admissionOf` decides about the
 * guard, and `src/redis/guard/admission.ts` answers the requests.
 */
import { GRANTED, type GuardTerms, type GuardVerdict, type NodeReply } from "../../ports/command.ts";
import type { GuardReset } from "../../ports/node.ts";
import { type Admission, admissionOf, type Candidate } from "../guard/guard-admission.ts";
import { describeGuard, mismatchReply } from "../guard/guard-record.ts";
import { SENTINEL_MARGIN_MS } from "./sentinel-view.ts";
import type { Replication, Server } from "./server.ts";
import type { VoteGate } from "./vote-gate.ts";

/** One run of the steps, and the answers to its requests. */
export interface Application {
  readonly terms: GuardTerms;
  readonly server: Server;
  readonly startedAtMs: number;
  /** No lock command waits for it. */
  readonly isIdle: boolean;
  /** Set from the start if a script has just refused this guard. Empty if the server has none. */
  guard?: string | undefined;
  replication?: Replication;
  verdict?: GuardVerdict | undefined;
  /** Why the guard cannot be written: Sentinel may have replaced the server, or the connection has ended. */
  objection?: NodeReply | undefined;
  /** The rest of the quarantine after the write; `undefined` if another client has written another guard. */
  leftMs?: number | undefined;
}

/** The caller puts the answer into the application, and continues. */
export type AdmissionRequest =
  | { readonly kind: "read-guard" | "survey" | "prove-master" }
  | {
      readonly kind: "write-guard";
      readonly admission: Extract<Admission, { kind: "adopt" | "quarantine" }>;
      readonly candidate: Candidate;
    };

/** How the steps ended. `granted` stands for no objection, and is not a vote. */
export interface Admitted {
  readonly reply: NodeReply;
  /** The reply must pass the gate like a vote, which records the promotion. */
  readonly isPromoted: boolean;
}

const UNDECIDED = "it needs a new guard, and too few nodes answered to confirm this client's configuration";
const CHANGED = "its guard changed while this client was replacing it";

const unknownFor = (cause: string): NodeReply => ({ kind: "unknown", cause, mayHaveRun: false });

/** Whether to run the steps without a command. A client that has never locked does so only for a loss that it has seen. */
export function isAdmissionDue(gate: VoteGate, { terms, server, startedAtMs }: Application): boolean {
  return terms.isInUse?.() === true || gate.hasLostKeys(server, terms, startedAtMs);
}

/** The vote of a command that waited for the steps. It is never a grant: the command was refused, or not written. */
export function voteAfter(reply: NodeReply): NodeReply {
  return reply.kind === "granted" ? unknownFor(CHANGED) : reply;
}

/**
 * Behind Sentinel, a quarantine of `reconfigure()` needs the same proof and the same margin as that of an admission.
 * @returns the step to run after that proof; `undefined` if the step needs none, and runs unchanged.
 */
export function resetAfterProof(gate: VoteGate, reset: GuardReset): GuardReset | undefined {
  if (!gate.isBehindSentinel || reset.isWaitOnly === true || reset.endsDurability === true) return undefined;
  return Object.assign({}, reset, { quarantineMs: reset.quarantineMs + SENTINEL_MARGIN_MS });
}

/** Makes each request at most once. */
export function* admissionSteps(
  gate: VoteGate,
  facts: Application,
): Generator<AdmissionRequest, Admitted, void> {
  const { terms, server, isIdle } = facts;
  const hasLostKeys = gate.hasLostKeys(server, terms, facts.startedAtMs);
  if (facts.guard === undefined) yield { kind: "read-guard" };
  // A write would fail, and cause a reconnect and another admission.
  if (facts.replication?.isReplica === true && isIdle) return { reply: GRANTED, isPromoted: false };
  const { runId, durability } = server;
  const isPromoted = facts.replication?.promotedFrom !== undefined;
  const candidate = { guard: facts.guard ?? "", runId, durability, hasLostKeys, isPromoted, terms, isIdle };
  const reply = yield* settleGuard(gate, candidate, facts);
  if (reply.kind === "refused" && reply.reason === "quarantined" && hasLostKeys) gate.noteQuarantined(server);
  return { reply, isPromoted };
}

function* settleGuard(
  gate: VoteGate,
  candidate: Candidate,
  facts: Application,
): Generator<AdmissionRequest, NodeReply, void> {
  let admission = admissionOf(candidate);
  if (admission.kind === "survey") {
    yield { kind: "survey" };
    admission = admissionOf(candidate, facts.verdict ?? { kind: "unopposed", ...candidate.terms });
  }
  switch (admission.kind) {
    case "valid":
    case "promotion":
      return GRANTED;
    case "survey":
    case "undecided":
      return unknownFor(UNDECIDED);
    case "mismatched":
      return mismatchReply(admission.guard);
    case "opposed": {
      // This is no veto: only a running server's own guard is.
      const where = admission.guard === candidate.guard ? "" : " (like other nodes; it needs a new guard)";
      return { kind: "refused", reason: "mismatched", found: describeGuard(admission.guard) + where };
    }
    case "adopt":
    case "quarantine": {
      // A quarantine that began before Sentinel had settled on this server could end while the old master still counts.
      if (gate.isBehindSentinel) yield { kind: "prove-master" };
      const { objection } = facts;
      if (objection !== undefined) return objection;
      // A former master's votes may still count, even if this server shows no promotion: a restart erases that sign.
      if (gate.isBehindSentinel && admission.kind === "quarantine")
        admission = Object.assign({}, admission, {
          quarantineMs: admission.quarantineMs + SENTINEL_MARGIN_MS,
        });
      yield { kind: "write-guard", admission, candidate };
      const { leftMs } = facts;
      if (leftMs === undefined) return facts.objection ?? unknownFor(CHANGED);
      return admission.kind === "adopt" && leftMs === 0
        ? GRANTED
        : { kind: "refused", reason: "quarantined", leftMs };
    }
  }
}
