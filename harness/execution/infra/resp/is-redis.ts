/** Asks an unknown server whether it is Redis, with a PING. */
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";

const REPLY_LIMIT_MS = 3_000;

/** @param peer `host:port`, as in a URL. */
export async function isRedisServer(peer: string): Promise<boolean> {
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
