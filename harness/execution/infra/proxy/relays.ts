/**
 * One relay per link, which starts each connection with the mark of its worker. For a service it can also end TLS, and
 * keep the client on its own links by replacing the addresses in replies. Relays run in a thread of their own, so that
 * a busy lab or a blocked test delays no command.
 */
import { once } from "node:events";
import { MessageChannel, type MessagePort, Worker } from "node:worker_threads";
import { InfrastructureError } from "../../../model/errors.ts";
import type { WorkerId } from "../../../model/history/event.ts";
import type { Closers } from "../async.ts";
import { compiledFile } from "../paths.ts";
import type { PortMap } from "../resp/address-rewriter.ts";
import { respCommand } from "../resp/resp-reader.ts";
import { senderMark } from "../resp/sender-mark.ts";
import { loginCommand, type ServerAddress } from "../resp/server-address.ts";
import type { Certificate } from "./certificate.ts";
import type { Mismatch } from "./mismatch.ts";

export interface Relay {
  /** Undefined for a relay that marks no connection. */
  readonly worker: WorkerId | undefined;
  /** The port on 127.0.0.1 on which it listens. */
  readonly port: number;
  /** Where it leads. It cannot mark a TLS connection. */
  readonly to: ServerAddress;
  /** Present if its clients must speak TLS. */
  readonly tls?: Pick<Certificate, "cert" | "key"> | undefined;
  /** The ports to replace in replies. */
  readonly ports?: PortMap | undefined;
  /**
   * Leaves each connection logged in, so that a client may send the password but need not. Sentinels are common both
   * with and without a password.
   */
  readonly lendsLogin?: boolean;
  /** Called once for each kind of mismatch that a connection shows. */
  readonly onMismatch?: ((mismatch: Mismatch) => void) | undefined;
}

/** A relay as its thread needs it. */
export interface RelayOrder extends Pick<Relay, "port" | "tls" | "ports"> {
  readonly to: Pick<ServerAddress, "host" | "port">;
  /** Commands whose replies the worker must not see. */
  readonly opening: readonly string[];
  readonly isWatched: boolean;
}

export interface MismatchReport extends Pick<Relay, "port"> {
  readonly mismatch: Mismatch;
}

export interface ListenOrder extends Pick<Relay, "port"> {
  readonly isListening: boolean;
  /** The thread closes it when it is done. */
  readonly reply: MessagePort;
}

/** Makes a relay refuse new connections, or accept them again. */
type SetListening = (port: number, isListening: boolean) => Promise<void>;

/** Resolves when all of them listen. */
export async function openRelays(relays: readonly Relay[], closers: Closers): Promise<SetListening> {
  if (relays.length === 0) return () => Promise.resolve();
  const workerData = relays.map(orderOf);
  const thread = new Worker(compiledFile("harness/execution/infra/proxy/relay-main.ts"), {
    workerData,
    execArgv: [],
  });
  closers.add(async () => {
    await thread.terminate();
  });
  const failure = new Promise<never>((_resolve, reject) => {
    thread.on("error", (cause) =>
      reject(new InfrastructureError(`A link's relay failed: ${String(cause)}.`, { cause })),
    );
  });
  // The first message is empty, and says that the relays listen.
  thread.on("message", (report: MismatchReport | undefined) => {
    if (report !== undefined) relays.find(({ port }) => port === report.port)?.onMismatch?.(report.mismatch);
  });
  await Promise.race([failure, once(thread, "message")]);
  return async (port, isListening) => {
    const { port1: done, port2: reply } = new MessageChannel();
    thread.postMessage({ port, isListening, reply } satisfies ListenOrder, [reply]);
    await Promise.race([
      failure,
      once(
        done.on("message", () => undefined),
        "close",
      ),
    ]);
  };
}

/** A server runs the mark only after a login. RESET ends that login, so the worker still needs its own. */
function orderOf({ worker, port, to, tls, ports, lendsLogin, onMismatch }: Relay): RelayOrder {
  const login = loginCommand(to);
  const mark = worker === undefined ? [] : [senderMark(worker)];
  const opening = login === undefined ? mark : [login, ...mark, ...(lendsLogin === true ? [] : [["RESET"]])];
  return {
    port,
    tls,
    ports,
    to: { host: to.host, port: to.port },
    opening: opening.map(respCommand),
    isWatched: onMismatch !== undefined,
  };
}
