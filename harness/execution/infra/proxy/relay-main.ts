/** The thread of the relays. A relay never waits for a reply, and passes on the end of a connection after its data. */
import { once } from "node:events";
import { createConnection, createServer, type Server, type Socket } from "node:net";
import { Transform } from "node:stream";
import { createServer as createTlsServer } from "node:tls";
import { parentPort, workerData } from "node:worker_threads";
import { AddressRewriter, type PortMap } from "../resp/address-rewriter.ts";
import { markRelayThread } from "../stalls/process-tree.ts";
import { type Mismatch, mismatchInGreeting, mismatchInHandshake, mismatchInReplies } from "./mismatch.ts";
import type { ListenOrder, MismatchReport, RelayOrder } from "./relays.ts";

const OPTIONS = { allowHalfOpen: true, noDelay: true };
/**
 * After its client has gone, a connection waits this long for a silent server. A client that reconnects after each
 * timeout would otherwise use up the lab's file descriptors during a long stall. The kernel still delivers what was sent.
 */
const ABANDONED_MS = 1_000;
const BULK_STRING = "$".charCodeAt(0);
const LINE_FEED = "\n".charCodeAt(0);

type Report = (mismatch: Mismatch | undefined) => void;

function serverOf(order: RelayOrder): Server {
  const { port, tls } = order;
  const accept = (client: Socket): void => relay(client, order, reporter(port));
  if (tls === undefined) return createServer(OPTIONS, accept);
  return createTlsServer({ ...OPTIONS, ...tls }, accept).on("tlsClientError", (error, client) => {
    reporter(port)(mismatchInHandshake(error));
    client.destroy();
  });
}

/** For one connection. It reports each kind of mismatch once. */
function reporter(port: number): Report {
  const reported = new Set<Mismatch>();
  return (mismatch) => {
    if (mismatch === undefined || reported.has(mismatch)) return;
    reported.add(mismatch);
    parentPort?.postMessage({ port, mismatch } satisfies MismatchReport);
  };
}

function relay(client: Socket, { to, opening, ports, isWatched }: RelayOrder, report: Report): void {
  const server = createConnection({ ...to, ...OPTIONS });
  server.write(opening.join(""));
  const replies = client.pipe(server).pipe(withoutReplies(opening.length));
  (ports === undefined ? replies : replies.pipe(withPorts(ports))).pipe(client);
  if (isWatched) {
    client.once("data", (chunk: Buffer) => report(mismatchInGreeting(chunk)));
    replies.on("data", (chunk: Buffer) => report(mismatchInReplies(chunk)));
  }
  // An error is followed by "close". After an orderly end, the pipes have passed it on.
  for (const socket of [client, server]) socket.on("error", () => undefined);
  client.on("close", () => server.destroySoon());
  server.on("close", (hasFailed) => hasFailed && client.destroySoon());
  client.on("end", () => server.setTimeout(ABANDONED_MS));
  server.on("timeout", () => {
    for (const socket of [client, server]) socket.destroy();
  });
}

/** Drops the first replies of a stream. Each is one line, or a bulk string of two. */
function withoutReplies(count: number): Transform {
  let linesLeft = count;
  let isLineStart = true;
  return new Transform({
    transform(chunk: Buffer, _encoding, done) {
      let at = 0;
      for (; at < chunk.length && linesLeft > 0; at++) {
        if (isLineStart && chunk[at] === BULK_STRING) linesLeft += 1;
        isLineStart = chunk[at] === LINE_FEED;
        if (isLineStart) linesLeft -= 1;
      }
      done(null, chunk.subarray(at));
    },
  });
}

function withPorts(ports: PortMap): Transform {
  const rewriter = new AddressRewriter(ports);
  return new Transform({
    transform: (chunk: Buffer, _encoding, done) => done(null, rewriter.rewrite(chunk)),
  });
}

const isOrders = (data: unknown): data is readonly RelayOrder[] => Array.isArray(data);
if (!isOrders(workerData)) throw new Error("this module must be started by relays.ts");
markRelayThread();
const orders = workerData;
const servers = new Map(orders.map((order) => [order.port, serverOf(order)]));
await Promise.all([...servers].map(([port, server]) => once(server.listen(port, "127.0.0.1"), "listening")));
parentPort?.on("message", ({ port, isListening, reply }: ListenOrder) => {
  const server = servers.get(port);
  // Closing leaves the open connections to the proxy, which ends them.
  if (isListening) server?.listen(port, "127.0.0.1", () => reply.close());
  else {
    server?.close();
    reply.close();
  }
});
parentPort?.postMessage(undefined);
