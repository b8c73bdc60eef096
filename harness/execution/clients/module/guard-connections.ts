/**
 * Keeps a lock module off every Redis but the lab's, and those that the user has allowed.
 *
 * Suppose that a module has a second client, with the address of the user's own server in its source. That client may
 * connect only after a fault, so the guard lasts as long as the worker. It kills the worker before the client's first
 * command leaves. An error would not do: the client would try again, or the lock would be blamed for it.
 *
 * ../../infra/guard refuses most such connections earlier. This file reads what the module sends, so it works on any
 * system. It also finds a Redis behind a server that the module may reach for other reasons, such as the test's own.
 */
import { ServerSet } from "../../infra/server-set.ts";
import { nodeAddresses, permittedServers, stopWorker, type WorkerInit } from "../worker-protocol.ts";
import { forbidSpawning } from "./forbid-spawning.ts";
import { connectionReader, type Filter, interceptWrites, type Peer } from "./outgoing-commands.ts";
import { flushSkipper } from "./skip-flush.ts";

/** Reads what one connection sends. */
export type Observer = (peer: Peer) => ((bytes: Buffer) => void) | undefined;

export async function guardConnections(init: WorkerInit, observe: Observer): Promise<void> {
  const { externalNodes = [], strategy } = init;
  forbidSpawning(init);
  const permitted = await permittedServers(init).resolved();
  const external = await new ServerSet(
    externalNodes.length === 0 ? [] : [...externalNodes, ...nodeAddresses(init)],
  ).resolved();
  const filterFor = (peer: Peer): Filter | undefined => {
    if (peer.some((address) => external.has(address))) return flushSkipper(() => stopFlush(strategy));
    if (peer.some((address) => permitted.has(address))) return undefined;
    const read = connectionReader(() => stopConnection(peer));
    return (bytes) => {
      read(bytes);
      return bytes;
    };
  };
  interceptWrites((peer) => {
    const filter = filterFor(peer);
    const observer = observe(peer);
    if (observer === undefined) return filter;
    return (bytes) => {
      observer(bytes);
      return filter?.(bytes) ?? bytes;
    };
  });
}

function stopConnection([address]: Peer): void {
  stopWorker({ kind: "fault", because: "unnamed-server", sentence: address });
}

function stopFlush(strategy: string): void {
  const sentence = `${strategy} tried to flush one of your external nodes. The lab could not skip that flush, so it stopped the module first. Remove the flush.`;
  stopWorker({ kind: "fault", because: "stopped-code", sentence });
}
