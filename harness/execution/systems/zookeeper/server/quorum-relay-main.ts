/** The thread of the relays that quorum-relay.ts describes. */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { parentPort, workerData } from "node:worker_threads";
import { z } from "zod";
import { LOCALHOST } from "../../../../model/network.ts";
import { pollUntil } from "../../../infra/poll.ts";
import type { QuorumRelay } from "./quorum-relay.ts";

/** A follower makes five attempts, 100 ms apart. */
const RETRY_LIMIT_MS = 500;

const relays = z.array(z.object({ port: z.int(), leaderPort: z.int() })).parse(workerData);
await Promise.all(relays.map(listen));
parentPort?.postMessage(undefined);

async function listen({ port, leaderPort }: QuorumRelay): Promise<void> {
  const relay = createServer({ noDelay: true }, (follower) => {
    follower.on("error", () => follower.destroy());
    forward(follower, leaderPort).catch(() => follower.destroy());
  });
  await once(relay.listen(port, LOCALHOST), "listening");
}

async function forward(follower: Socket, port: number): Promise<void> {
  const leader = await pollUntil(
    async () => {
      const socket = connect({ host: LOCALHOST, port, noDelay: true });
      await once(socket, "connect");
      return socket;
    },
    { limitMs: RETRY_LIMIT_MS, failure: "The leader did not listen" },
  );
  try {
    await Promise.all([pipeline(leader, follower), pipeline(follower, leader)]);
  } finally {
    leader.destroy();
  }
}
