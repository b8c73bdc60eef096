/**
 * Tells an adapter on the wrong Redis server from an adapter on another store. The lab does not see an adapter's
 * traffic, so it sends a PING to each server that the adapter uses.
 */
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { peersUsedFor } from "../../infra/tcp-peers.ts";
import { addressesOf } from "../module/other-store.ts";
import type { WorkerInit } from "../worker-protocol.ts";

const REPLY_LIMIT_MS = 3_000;

/**
 * @param useLock takes and releases a few locks.
 * @returns the address of a Redis server that the adapter uses, and that is not one of the nodes.
 */
export async function findOtherRedis(
  nodes: WorkerInit["nodes"],
  useLock: (round: number) => Promise<void>,
): Promise<string | undefined> {
  const examined = [...(await addressesOf(nodes))];
  for await (const peer of peersUsedFor(useLock)) {
    const address = peer.replace(/[[\]]/g, "");
    if (examined.includes(address)) continue;
    if (await isRedis(peer)) return peer;
    examined.push(address);
  }
  return undefined;
}

async function isRedis(peer: string): Promise<boolean> {
  const { hostname, port } = new URL(`tcp://${peer}`);
  const address = { host: hostname.replace(/[[\]]/g, ""), port: Number(port) };
  // The certificate need not be verified, because a PING holds no secret.
  return (
    (await answersPing(connect(address))) ||
    answersPing(connectTls({ ...address, rejectUnauthorized: false }))
  );
}

/** An error such as NOAUTH is also an answer of Redis. */
function answersPing(socket: Socket): Promise<boolean> {
  return new Promise<boolean>((resolve) => {
    socket.once("data", (bytes) => resolve(/^[+-][A-Z]+[ \r]/.test(String(bytes))));
    for (const event of ["error", "close", "timeout"]) socket.on(event, () => resolve(false));
    socket.setTimeout(REPLY_LIMIT_MS).write("*1\r\n$4\r\nPING\r\n");
  }).finally(() => socket.destroy());
}
