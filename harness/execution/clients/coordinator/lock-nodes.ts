/** The coordinator's nodes under the names of a run, wherever they are. */
import { createNodes, type LockNode, type NodeOptions } from "../../../../src/index.ts";
import type { Member } from "../worker-protocol.ts";
import { tlsIdentity } from "../../infra/resp/server-address.ts";

/** @param keyPrefix put before every key; empty if the servers belong to the run alone. */
export function lockNodesAt(
  members: readonly Member[],
  keyPrefix: string,
  options: NodeOptions = {},
): readonly LockNode[] {
  return members.flatMap(({ name, url, tlsHost, sentinels }) =>
    createNodes([sentinels === undefined ? url : { sentinels, name }], {
      names: [name],
      keyPrefix,
      ...options,
      ...(tlsHost === undefined ? {} : { tls: tlsIdentity(tlsHost) }),
    }),
  );
}
