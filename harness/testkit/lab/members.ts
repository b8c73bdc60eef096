import type { KeyLife } from "../../evidence/keys/key-life.ts";
import { keysOf } from "../../evidence/keys/key-lives.ts";
import { requestOf } from "../../evidence/leases/calls.ts";
import type { EventOf, HistoryEvent } from "../../model/history/event.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";

/**
 * A lock on a set or a list has no key with an owner. The member that the acquire added last stands for that key. It lives
 * until it is removed or its collection is gone, but at most for the TTL, because its score may hold an expiry.
 */
export function membersOf(history: History, grant: EventOf<"acquire-granted">): readonly KeyLife[] {
  const { header } = history;
  const { worker, resource } = grant;
  const asked = requestOf(history, grant);
  const value = eventsOf(history, "key-changed")
    .filter((change) => change.resource === resource && change.by?.worker === worker)
    .filter(({ atMs }) => asked.atMs <= atMs && atMs <= grant.atMs + header.nodeStampUncertaintyMs)
    .flatMap(({ added = [] }) => added)
    .at(-1);
  if (value === undefined) return [];
  // Rewrite the member's changes as events of an ordinary key, so that `keysOf` can compute its life on each node.
  const holding = new Set<string>();
  const events = history.events.flatMap((event): HistoryEvent[] => {
    if (event.kind === "node-down") holding.delete(event.node);
    if (event.kind !== "key-changed" || event.to === "unknown") return [event];
    if (event.resource !== resource) return [];
    const { node, seq, atMs, added = [], removed = [], expiresInMs } = event;
    const key = { node, resource, value, seq, atMs };
    if (added.includes(value)) holding.add(node);
    else if (removed.includes(value) && holding.has(node)) {
      holding.delete(node);
      return [{ ...key, kind: "key-deleted", cause: "command" }];
    } else {
      // A rival's member can renew the collection, or create it again after its expiry. Neither protects this holder.
      const isOwnRenewal = holding.has(node) && event.by?.worker === worker && expiresInMs !== undefined;
      if (!isOwnRenewal) return [];
    }
    return [{ ...key, kind: "key-set", cause: "command", expiresInMs: expiresInMs ?? null }];
  });
  return keysOf({ header, events }, { resource, value }).map(({ node, fromMs, toMs, end, seqs }) => ({
    node,
    resource,
    value,
    fromMs,
    end,
    seqs,
    toMs: Math.min(toMs, Math.max(fromMs, asked.atMs) + asked.ttlMs),
  }));
}
