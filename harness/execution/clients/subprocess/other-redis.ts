/**
 * Tells an adapter on the wrong Redis server from an adapter on another store. The lab does not see an adapter's
 * traffic, so it sends a PING to each server that the adapter uses.
 */
import { connect, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { connectedPeers, peersDialledDuring } from "../../infra/tcp-peers.ts";
import { addressesOf } from "../module/other-store.ts";
import type { WorkerInit } from "../worker-protocol.ts";

const ROUNDS = 8;
/** A round takes and releases several locks, so an adapter that connects for each of them opens more than this. */
const EXTRA_MIN = 2;
const REPLY_LIMIT_MS = 3_000;

/**
 * @param useLock takes and releases a few locks.
 * @returns the address of a Redis server that the adapter uses, and that is not one of the nodes.
 */
export async function findOtherRedis(
  nodes: WorkerInit["nodes"],
  useLock: (round: number) => Promise<void>,
): Promise<string | undefined> {
  const dialled = await peersDialledBy(useLock);
  const ours = await addressesOf(nodes);
  const peers = [...new Set([...connectedPeers(), ...dialled])].filter(
    (peer) => !ours.includes(peer.replace(/[[\]]/g, "")),
  );
  const answers = await Promise.all(peers.map(isRedis));
  return peers[answers.indexOf(true)];
}

/**
 * A closed connection names no process, and other programs on this machine connect to servers too. So a server is the
 * adapter's only if, in every round, it gets more connections while the lock is used than during an equally long rest.
 */
async function peersDialledBy(useLock: (round: number) => Promise<void>): Promise<readonly string[]> {
  let peers: readonly string[] | undefined;
  for (let round = 0; round < ROUNDS && peers?.length !== 0; round++) {
    const startMs = performance.now();
    const inUse = await peersDialledDuring(() => useLock(round));
    const atRest = await peersDialledDuring(() => sleep(performance.now() - startMs));
    const countIn = (dialled: readonly string[], peer: string): number =>
      dialled.filter((one) => one === peer).length;
    peers = (peers ?? inUse).filter((peer) => countIn(inUse, peer) - countIn(atRest, peer) >= EXTRA_MIN);
  }
  return peers ?? [];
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
