/** Tells the user of a node that is guarded for another configuration. */
import type { Refusal } from "../../ports/command.ts";
import { recordFromText } from "../guard/guard-record.ts";

/** The remedy for a node that is guarded for another configuration. */
export const MISMATCH_REMEDY =
  "correct this client's nodes, names and restartGuard; or, if they are right, stop the clients that differ and call redlock.reconfigure()";

/** The vote of a node whose guard has another configuration. */
export function mismatchReply(guard: string): Extract<Refusal, { reason: "mismatched" }> {
  const refusal = { kind: "refused", reason: "mismatched", found: describeGuard(guard) } as const;
  const membership = recordFromText(guard)?.terms.membership;
  return membership === undefined ? refusal : { membership, ...refusal };
}

/** Describes a guard. Histories store this text in votes, so rewording it changes digests. */
export function describeGuard(text: string): string {
  const terms = recordFromText(text)?.terms;
  if (terms === undefined) return `an unreadable configuration (${text})`;
  return `nodes ${terms.membership} and a longest lifetime of ${String(terms.longestLifetimeMs)} ms`;
}
