// What the scripts share: a link that can delay bytes, and a way to wait for a server's state.
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

const PORT_MIN = 17_000;
const PORT_MAX = 17_999;
const POLL_MS = 20;
const POLLS_MAX = 3_000;

/** A TCP link to a Redis server, for one client. It never loses, changes or reorders a byte. */
export async function openLink(url) {
  const { hostname, port } = new URL(url);
  const towards = {};
  const listener = createServer((client) => {
    const server = connect(Number(port), hostname);
    client.pipe(server).pipe(client);
    Object.assign(towards, { client, server });
  });
  return {
    url: await listen(listener),
    delayRequests: () => towards.server.cork(),
    deliverRequests: () => towards.server.uncork(),
    /** Resolves when the first reply is waiting. */
    delayReplies: () => {
      towards.client.cork();
      return once(towards.server, "data");
    },
    deliverReplies: () => towards.client.uncork(),
  };
}

async function listen(listener) {
  for (let port = PORT_MIN; port <= PORT_MAX; port++) {
    try {
      await once(listener.listen(port, "127.0.0.1"), "listening");
      return `redis://127.0.0.1:${port}`;
    } catch (error) {
      if (error.code !== "EADDRINUSE") throw error;
    }
  }
  throw new Error(`No port from ${PORT_MIN} to ${PORT_MAX} is free.`);
}

/** Waits until the key has this value on every one of the servers. The value of a missing key is null. */
export async function untilValue(clients, key, value) {
  for (let polls = 0; polls < POLLS_MAX; polls++) {
    const values = await Promise.all(clients.map((client) => client.get(key)));
    if (values.every((found) => found === value)) return;
    await sleep(POLL_MS);
  }
  throw new Error(`${key} never had the value ${value}.`);
}
