import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { watchFailovers } from "../../../harness/execution/systems/sentinel/watch-failovers.ts";
import { useRig } from "./lab-rig.fixture.ts";

const rig = useRig();

const CHANNEL = "$14\r\n+switch-master\r\n";
const SUBSCRIBED = `*3\r\n$9\r\nsubscribe\r\n${CHANNEL}:1\r\n`;
const ANNOUNCED = `*3\r\n$7\r\nmessage\r\n${CHANNEL}$4\r\nlock\r\n`;

/** Announces a failover on each of two connections, and ends them. It leaves the third subscription unanswered. */
function answer(socket: Socket, subscriptions: Socket[]): void {
  socket.on("error", () => undefined);
  socket.on("data", (chunk) => {
    for (const command of String(chunk).split("*").slice(1)) {
      if (!command.includes("subscribe")) socket.write("-NOPROTO unsupported\r\n");
      else if (subscriptions.push(socket) < 3) socket.end(SUBSCRIBED + ANNOUNCED);
    }
  });
}

// Vitest fails the run if a rejection is unhandled.
test("a watcher subscribes after each reconnection, and can be closed while it does", async () => {
  const subscriptions: Socket[] = [];
  const server = createServer((socket) => answer(socket, subscriptions));
  onTestFinished(() => void server.close());
  const [port] = await rig.ports(1);
  await once(server.listen(port, "127.0.0.1"), "listening");

  let failoverCount = 0;
  const watcher = watchFailovers({ host: "127.0.0.1", port }, 250, () => (failoverCount += 1));
  await expect.poll(() => subscriptions.length).toBe(3);
  watcher.disconnect();
  await once(watcher, "end");
  expect(failoverCount).toBe(2);
});
