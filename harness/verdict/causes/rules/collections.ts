/** Explains two holders of a lock whose key is a collection, such as a sorted set. Such a key names no single owner. */
import { EXPIRY_PRECISION_MS } from "../../../evidence/keys/natural-expiry.ts";
import { callerOf } from "../../../evidence/leases/calls.ts";
import { roundOf } from "../../../evidence/rounds.ts";
import { eventsOf } from "../../../model/history/events-of.ts";
import { formatMs } from "../../checker.ts";
import type { KnownRun } from "../claims.ts";
import type { Facts } from "../facts.ts";
import type { Observed } from "./observations.ts";
import { CALL_NOUNS } from "../purpose.ts";

/** The holder gave the whole collection less time than its own lease, and a rival got in after that time. */
export function expiredCollection(
  { code, holds, seqs }: Facts["evidence"],
  { history }: KnownRun,
): Observed | undefined {
  const [hold, rival] = holds.toSorted((left, right) => left.granted.seq - right.granted.seq);
  if (code !== "lease-overlap" || hold === undefined || rival === undefined) return undefined;
  const changes = eventsOf(history, "key-changed").filter(
    ({ resource, seq }) => resource === hold.resource && seq < rival.granted.seq,
  );
  const entry = changes.find((change) => roundOf(history, change)?.call?.id === rival.call);
  const last = changes.findLast(({ seq }) => seq < (entry?.seq ?? 0));
  const call = roundOf(history, last)?.call;
  // On several nodes, one expired key does not account for a lost quorum.
  if (history.header.nodes.length > 1 || !entry || !call || typeof last?.expiresInMs !== "number")
    return undefined;
  const request = history.events[call.invoked.seq];
  const ttlMs = request !== undefined && "ttlMs" in request ? request.ttlMs : 0;
  const isOwn = call.kind === "extend" ? call.hold === hold.id : call.id === hold.call;
  const endMs = last.atMs + last.expiresInMs;
  const isShort = last.expiresInMs + EXPIRY_PRECISION_MS < ttlMs && endMs < entry.atMs;
  if (!isOwn || !isShort || call.returned?.code !== undefined || typeof hold.grant.deadlineMs !== "number")
    return undefined;
  const noun = CALL_NOUNS[call.kind];
  return {
    cause: `${callerOf(call.id)}'s ${noun} asked for ${formatMs(ttlMs)} ms, but left the whole key with an expiry of ${formatMs(last.expiresInMs)} ms. That time ran out at ${formatMs(endMs)} ms, during the lease`,
    seqs,
    fix: `In the ${noun}, let the whole key expire no earlier than its latest entry`,
  };
}
