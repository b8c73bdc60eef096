import { once } from "node:events";
import { connect, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { reservePorts } from "../../infra/port-reservation.ts";
import type { PreparedLock } from "../worker-lock.ts";
import type { WorkerInit } from "../worker-protocol.ts";
import { explainOtherStore } from "./other-store.ts";

test.each([
  ["127.0.0.1", "accepted"],
  ["localhost", "accepted"],
  ["127.0.0.2", "another Redis server"],
])("a connection to 127.0.0.1, with a node at the same port of %s: %s", async (host, expected) => {
  const { ports, release } = await reservePorts(1);
  const port = ports[0]!;
  const server = createServer((socket) => socket.resume());
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(async () => {
    server.close();
    await release();
  });
  const init = { strategy: "lock", keyPrefix: "", nodes: [{ url: `redis://${host}:${port}` }] };
  const prepare = async () => {
    const socket = connect(port, "127.0.0.1");
    socket.write("PING\r\n");
    await once(socket.end().resume(), "close");
    return { isOffNodes: true } as PreparedLock;
  };

  const outcome = await explainOtherStore(init as unknown as WorkerInit, [], prepare).then(
    () => "accepted",
    String,
  );

  expect(outcome).toContain(expected);
});
