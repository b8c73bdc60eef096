/** Asks an unknown server whether it is Redis, and for its statistics. */
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";

const REPLY_LIMIT_MS = 3_000;

/** @param peer `host:port`, as in a URL. */
export async function isRedisServer(peer: string): Promise<boolean> {
  const address = addressOf(peer);
  // The certificate need not be verified, because a PING holds no secret.
  return (
    (await answersPing(connect(address))) ||
    answersPing(connectTls({ ...address, rejectUnauthorized: false }))
  );
}

/** The reply to INFO. It has no statistics if the server needs a password or TLS. */
export function infoOf(peer: string): Promise<string> {
  const socket = connect({ ...addressOf(peer), signal: AbortSignal.timeout(REPLY_LIMIT_MS) });
  socket.write("INFO all\r\nQUIT\r\n");
  return text(socket).catch(() => "");
}

function addressOf(peer: string): { readonly host: string; readonly port: number } {
  const { hostname, port } = new URL(`tcp://${peer}`);
  return { host: hostname.replace(/[[\]]/g, ""), port: Number(port) };
}

/** An error such as NOAUTH is also an answer of Redis. */
function answersPing(socket: Socket): Promise<boolean> {
  return new Promise<boolean>((resolve) => {
    socket.once("data", (bytes) => resolve(/^[+-][A-Z]+[ \r]/.test(String(bytes))));
    for (const event of ["error", "close", "timeout"]) socket.on(event, () => resolve(false));
    socket.setTimeout(REPLY_LIMIT_MS).write("*1\r\n$4\r\nPING\r\n");
  }).finally(() => socket.destroy());
}
