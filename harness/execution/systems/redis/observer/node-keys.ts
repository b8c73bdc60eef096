/** Reads the keys of real nodes through a worker's own links. */
import type { ReadKeys } from "../../../clients/module/key-layout.ts";
import type { WorkerInit } from "../../../clients/worker-protocol.ts";
import { addressOfNode } from "../../../infra/resp/server-address.ts";
import { PATIENCE_MS } from "../../../../model/patience.ts";
import { scanKeys } from "./key-scan.ts";

/** External servers may hold many keys, or deny KEYS, so there it lists all only if no node has the likely one. */
export async function readNodeKeys(
  { nodes, keyPrefix }: WorkerInit,
  likelyKey: string,
): ReturnType<ReadKeys> {
  const read = (keys: readonly string[]): ReturnType<ReadKeys> =>
    Promise.all(
      nodes.map(async (node) => (await scanKeys(addressOfNode(node), { keys, limitMs: PATIENCE_MS })).keys),
    );
  if (keyPrefix === "") return await read([]);
  const likely = await read([likelyKey]);
  return likely.flat().length > 0 ? likely : await read([]).catch(() => likely);
}
