/**
 * Says where `heldLocks: "keep"` is safe. With it, a holder may extend its own key during a quarantine.
 *
 * Suppose that the only node fails over, and W1 extends its lock on the new master. W1's lease is still valid, so nobody
 * else holds the lock. The extended key keeps rivals out after the quarantine. If that key is lost too, a new quarantine
 * starts, which outlasts the extension. This argument needs one server to decide alone at any time.
 */
import type { LockNode } from "../../ports/node.ts";

/** What the rule needs to know of a node. */
export type NodeSetup = Pick<LockNode, "givenAs" | "isDeclaredDurable">;

/** @returns the reason as a sentence without a full stop; `undefined` if these nodes can keep held locks. */
export function whyLocksCannotBeKept(nodes: readonly NodeSetup[]): string | undefined {
  const option = 'restartGuard.heldLocks: "keep"';
  const { givenAs, isDeclaredDurable } = nodes[0] ?? {};
  if (nodes.length > 1)
    return `${option} is unsafe with several nodes, because a quarantined node may have forgotten its vote for another client`;
  if (givenAs === "sentinel")
    return `${option} is unsafe behind Sentinel, because the old master can still grant a lock that was extended on the new one`;
  if (givenAs === "cluster")
    return `${option} is not supported in a Cluster, because a master that is cut off can still grant locks after a failover`;
  if (isDeclaredDurable === true)
    return `${option} is not supported on a durable node, which already keeps its locks through a restart`;
  return undefined;
}
