/** Turns replies into the votes that a caller sees. */
import { GRANTED, type NodeReply, type Vote } from "../ports/command.ts";

/** The cause of a missing vote. Histories store this text and the next, so rewording them changes digests. */
export const SILENT = "no answer yet";
export const NOT_WAITED_FOR = "not waited for, as the others had decided";

/** The reply as it would be this much later. */
export function aged(reply: NodeReply, ageMs: number): NodeReply {
  if (reply.kind !== "refused" || reply.reason !== "quarantined") return reply;
  const { leftMs, ...rest } = reply;
  return { leftMs: Math.max(0, leftMs - ageMs), ...rest };
}

/** Common cases are written out, because spreading a reply takes ten times as long. */
export function voteFrom(reply: NodeReply, node: string, roundTripMs: number): Vote {
  if (reply.kind === "unknown") {
    const { kind, cause, code } = reply;
    return code === undefined ? { node, kind, cause, roundTripMs } : { node, kind, cause, code, roundTripMs };
  }
  if (reply.kind === "granted") {
    // A count is the coordinator's own business.
    const isPlain = reply === GRANTED || reply.counted !== undefined;
    return isPlain ? { node, kind: reply.kind, roundTripMs } : { node, ...reply, roundTripMs };
  }
  if (reply.reason === "quarantined") {
    const vote = { node, kind: reply.kind, reason: reply.reason, leftMs: reply.leftMs, roundTripMs };
    if (reply.hasEvicted === true) return { hasEvicted: true, ...vote };
    if (reply.clockGainMs !== undefined) return { clockGainMs: reply.clockGainMs, ...vote };
    return reply.guardedBy === undefined ? vote : { guardedBy: reply.guardedBy, ...vote };
  }
  if (reply.reason === "mismatched") {
    return { node, kind: reply.kind, reason: reply.reason, found: reply.found, roundTripMs };
  }
  return { node, kind: reply.kind, reason: reply.reason, roundTripMs };
}

/** Whether the connection broke with the command in flight, so that it may still run. */
export function hasBroken(reply: NodeReply | undefined): boolean {
  return reply?.kind === "unknown" && reply.mayHaveRun;
}

/** The time from which a late vote counts; `Infinity` for any other reply. */
export function countsAtMs(reply: NodeReply | undefined): number {
  return reply?.kind === "refused" ? (reply.countsAtMs ?? Infinity) : Infinity;
}

/** Whether the node has set the key, and its vote counts only after a clock's gain has been waited out. */
export function isLate(reply: NodeReply | undefined): boolean {
  return countsAtMs(reply) < Infinity;
}
