/** A thread that serves a simulated Redis on each port in its arguments, with the real clock. */
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { parentPort } from "node:worker_threads";
import { LOCALHOST } from "../../model/network.ts";
import { loadLua } from "./redis/resp/lua.ts";
import { RespServer } from "./redis/resp/resp-server.ts";
import { SimulatedNode } from "./redis/simulated-node.ts";

/** A command that is not simulated gets an error, which ends its connection. */
async function serve(port: number): Promise<void> {
  const name = "spare";
  const nowMs = (): number => Math.floor(performance.now());
  const node = new SimulatedNode({ name, persistence: "none", nowMs, record: () => undefined });
  let sender: Socket | undefined;
  const redis = new RespServer(node, {
    lua: await loadLua(),
    onEscape: () => sender?.end("-ERR redlock-lab cannot simulate this command. Install redis-server.\r\n"),
  });
  const server = createServer((socket) => {
    const connection = redis.connect({
      write: (bytes) => socket.write(bytes, "latin1"),
      after: (delayMs, run) => setTimeout(run, delayMs).unref(),
      close: () => socket.end(),
    });
    socket.on("data", (bytes) => {
      sender = socket;
      connection.receive(bytes.toString("latin1"));
    });
    socket.on("error", () => socket.destroy()).on("close", () => connection.close());
  });
  await once(server.listen(port, LOCALHOST), "listening");
}

for (const port of process.argv.slice(2)) await serve(Number(port));
parentPort?.postMessage("listening");
