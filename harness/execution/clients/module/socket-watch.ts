/** Records what the sockets of this process send. */
import { Socket } from "node:net";
import { Duplex } from "node:stream";
import { commandReader, type Words } from "./sent-commands.ts";

/** The bytes of a connection that are examined: enough for a client's handshake. */
export const SENT_MAX = 500;
const COMMANDS_MAX = 10_000;

export interface Sent {
  /** The first bytes of the connection. */
  bytes: string;
  /** The IP address and the port. A Unix socket has none. */
  peer: string | undefined;
  readonly commands: Words[];
}

/** @returns the function that ends the watch. */
export function watchSockets(traffic: Sent[]): () => void {
  const recorders = new Map<Socket, (chunk: unknown) => void>();
  Reflect.set(Socket.prototype, "write", function (this: Socket, ...given: unknown[]): unknown {
    // Pipes, such as standard error, are sockets too. So one without a port counts only if it carries RESP.
    const isConnection =
      this.connecting || this.remotePort !== undefined || /^\*\d+\r\n/.test(String(given[0]));
    if (isConnection && !recorders.has(this)) recorders.set(this, recorderOf(this, traffic));
    recorders.get(this)?.(given[0]);
    // oxlint-disable-next-line typescript/unbound-method -- It gets its receiver here.
    const result: unknown = Reflect.apply(Duplex.prototype.write, this, given);
    return result;
  });
  // Sockets inherit `write`, so deleting this one restores it.
  return () => void Reflect.deleteProperty(Socket.prototype, "write");
}

function recorderOf(socket: Socket, traffic: Sent[]): (chunk: unknown) => void {
  const sent: Sent = { bytes: "", peer: peerOf(socket), commands: [] };
  traffic.push(sent);
  socket.once("connect", () => (sent.peer = peerOf(socket)));
  const read = commandReader((words) => sent.commands.push(words));
  return (chunk) => {
    if (sent.bytes.length < SENT_MAX) sent.bytes += String(chunk);
    if (sent.bytes.startsWith("*") && sent.commands.length < COMMANDS_MAX)
      read(chunk instanceof Uint8Array ? Buffer.from(chunk) : Buffer.from(String(chunk)));
  };
}

export function peerOf({ remoteAddress, remotePort }: Socket): string | undefined {
  return remoteAddress === undefined ? undefined : [remoteAddress, remotePort].join(":");
}
