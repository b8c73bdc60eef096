/**
 * Decides what a client does about a server's guard: on a new connection, and when a vote was refused for the guard.
 * admission.ts gathers the facts, and acts.
 */
import type { GuardTerms, GuardVerdict } from "../../ports/command.ts";
import {
  accepts,
  type Durability,
  isOfEarlierProcess,
  nodeCountOf,
  quarantineMsOf,
  recordFromText,
} from "./guard-record.ts";
import { raises } from "../configuration/guard-survey.ts";

/** The facts about one server, and the client that has read them. */
export interface Candidate {
  /** The text of its guard; empty if there is none. */
  readonly guard: string;
  readonly runId: string | undefined;
  /** `durable` if the client has verified the server's settings on this connection. */
  readonly durability: Durability;
  /** The client has evidence that the server lost keys, although its guard may look valid. */
  readonly hasLostKeys: boolean;
  /** The server was a replica before, and the promotion may not be recorded yet. */
  readonly isPromoted: boolean;
  readonly terms: GuardTerms;
  /** No lock command has asked for this server's vote. */
  readonly isIdle: boolean;
}

/** The decision about a candidate. Only `adopt`, `promotion` and `quarantine` write. */
export type Admission =
  /** The guard is valid. */
  | { readonly kind: "valid" }
  /** A durable server has restarted: its guard gets the new `run_id`, without a quarantine. */
  | { readonly kind: "adopt"; readonly longestLifetimeMs: number }
  /** The guard is valid, and the promotion is recorded with a quarantine, unless another client has done so. */
  | { readonly kind: "promotion" }
  /** Replaces the guard by compare-and-set. A forced quarantine starts even if another client changes the guard first. */
  | {
      readonly kind: "quarantine";
      readonly longestLifetimeMs: number;
      readonly quarantineMs: number;
      readonly isForced: boolean;
    }
  /** The other nodes decide: ask again with their verdict. */
  | { readonly kind: "survey" }
  /** Too few nodes have confirmed the client's configuration. */
  | { readonly kind: "undecided" }
  /** A running server has this guard with another configuration, which may veto the client's locks. */
  | { readonly kind: "mismatched"; readonly guard: string }
  /** The server needs a new guard, and this one, here or on another node, forbids the client to write it. */
  | { readonly kind: "opposed"; readonly guard: string };

/** An admission that writes, with what it rests on. */
export interface GuardChange {
  readonly admission: Extract<Admission, { kind: "adopt" | "quarantine" }>;
  readonly candidate: Candidate;
  readonly verdict: GuardVerdict | undefined;
  /** Added to a quarantine. Behind Sentinel, a former master's votes may still count, and a restart erases every sign of that. */
  readonly marginMs: number;
}

/** @param verdict the survey of all guards, once `survey` has been returned for this candidate. */
export function admissionOf(candidate: Candidate, verdict?: GuardVerdict): Admission {
  const { guard, runId, terms } = candidate;
  const record = recordFromText(guard);
  if (record === undefined)
    return guard === "" ? replacement(candidate, true, verdict) : { kind: "mismatched", guard };
  if (!accepts(terms, record.terms)) {
    const isOutdated = isOfEarlierProcess(record, runId) || raises(terms, record.terms);
    return isOutdated ? replacement(candidate, false, verdict) : { kind: "mismatched", guard };
  }
  const { longestLifetimeMs } = record.terms;
  const isCurrent = record.runId === runId;
  // Some client would count the vote, so the evidence cannot wait for a survey.
  if (candidate.hasLostKeys && (isCurrent || record.durability === "durable"))
    return { kind: "quarantine", longestLifetimeMs, quarantineMs: quarantineMsOf(terms), isForced: true };
  if (isCurrent && !candidate.isPromoted) return { kind: "valid" };
  const allowed = replacement(candidate, true, verdict);
  if (allowed.kind !== "quarantine") return allowed;
  if (isCurrent) return { kind: "promotion" };
  const isKept = record.durability === "durable" && candidate.durability === "durable";
  return isKept ? { kind: "adopt", longestLifetimeMs } : allowed;
}

/** @param isOwn the guard is missing, or has the client's configuration. */
function replacement({ guard, terms, isIdle }: Candidate, isOwn: boolean, verdict?: GuardVerdict): Admission {
  if (verdict === undefined) return { kind: "survey" };
  if (verdict.kind === "undecided") return verdict;
  if (verdict.kind === "opposed") return isOwn ? verdict : { kind: "opposed", guard };
  if (verdict.kind === "unopposed") {
    if (!isOwn) return { kind: "opposed", guard };
    // A forgotten process must not be the one that gives emptied servers their configuration.
    if (isIdle && nodeCountOf(terms.membership) > 1) return { kind: "undecided" };
  }
  const quarantineMs = Math.max(quarantineMsOf(terms), verdict.quarantineMs ?? 0);
  return { kind: "quarantine", longestLifetimeMs: verdict.longestLifetimeMs, quarantineMs, isForced: false };
}
