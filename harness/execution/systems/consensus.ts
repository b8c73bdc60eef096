/** The parts that etcd and ZooKeeper share. */
import { pollUntil } from "../infra/poll.ts";
import type { NodeName } from "../../model/history/event.ts";
import type { ManagedServer } from "./managed-server.ts";
import type { Cluster, SystemContext } from "./system.ts";

const REQUEST_LIMIT_MIN_MS = 500;

/** A write takes two round trips and an fsync, so it gets more time than a command to one Redis node. */
export function requestLimitMs(nodeTimeoutMs: number): number {
  return Math.max(REQUEST_LIMIT_MIN_MS, 2 * nodeTimeoutMs);
}

interface Members {
  readonly nodes: readonly ManagedServer[];
  /** The text before `host:port` in a client's address. */
  readonly scheme: string;
  readonly isLeader: (node: NodeName, limitMs: number) => Promise<boolean>;
}

export function consensusCluster(
  { ports }: SystemContext,
  { nodes, scheme, isLeader }: Members,
): Cluster & Required<Pick<Cluster, "leader">> {
  // A deposed leader claims the role until it times out, so two claims decide nothing.
  const soleLeader = async (limitMs: number): Promise<NodeName | undefined> => {
    // Twice the usual limit, because a leader that answers too late leaves the deposed leader as the only claimant.
    const claims = await Promise.all(nodes.map(({ name }) => isLeader(name, 2 * limitMs).catch(() => false)));
    const leaders = nodes.filter((_node, index) => claims[index]);
    return leaders.length === 1 ? leaders[0]?.name : undefined;
  };
  return {
    nodes,
    connectionOf: (worker) => ({
      keyPrefix: "",
      nodes: nodes.map(({ name }) => ({ name, url: `${scheme}127.0.0.1:${ports.linkPort(worker, name)}` })),
    }),
    serverPids: () => nodes.flatMap(({ pid }) => pid ?? []),
    leader: () => pollUntil(soleLeader, { failure: "No leader was elected" }),
  };
}
