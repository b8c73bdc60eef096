/**
 * A ZooKeeper session that adds what `node-zookeeper-client` lacks and the Java client with Curator has: it leaves a
 * silent server for the next one, and it starts a new session after expiry.
 */
import { once } from "node:events";
import { Socket } from "node:net";
import zookeeper, { type Client, type Exception } from "node-zookeeper-client";
import { z } from "zod";

/** The library has no public way to change servers within a session. */
const INTERNALS = z.object({ connectionManager: z.object({ socket: z.instanceof(Socket).optional() }) });

interface SessionOptions {
  readonly servers: readonly string[];
  readonly timeoutMs: number;
  readonly requestLimitMs: number;
  readonly onConnected: () => void;
}

type Request<Value> = (client: Client, done: (error: Error | Exception | null, value: Value) => void) => void;

export class ZooKeeperSession {
  readonly #options: SessionOptions;
  #client: Client;

  constructor(options: SessionOptions) {
    this.#options = options;
    this.#client = this.#open();
  }

  /** The timeout that the server granted. */
  get timeoutMs(): number {
    return this.#client.getSessionTimeout();
  }

  /** Resolves to undefined if the node does not exist. After a rejection, the request may have been applied. */
  async call<Value>(request: Request<Value>): Promise<Value | undefined> {
    const client = this.#client;
    const late = new AbortController();
    const timer = setTimeout(() => {
      late.abort();
      INTERNALS.parse(client).connectionManager.socket?.destroy();
    }, this.#options.requestLimitMs);
    client.once("expired", onExpired);
    function onExpired(): void {
      late.abort();
    }
    try {
      // The library would queue the request and send it after the caller has given up.
      if (!this.#isConnected) await once(client, "connected", { signal: late.signal });
      timer.refresh();
      return await new Promise((resolve, reject) => {
        late.signal.addEventListener("abort", () => reject(new Error("ZooKeeper did not answer")));
        request(client, (error, value) => {
          if (!error) resolve(value);
          else if ("code" in error && error.code === zookeeper.Exception.NO_NODE) resolve(undefined);
          else reject(new Error(`ZooKeeper failed with ${error.name}`, { cause: error }));
        });
      });
    } finally {
      clearTimeout(timer);
      client.off("expired", onExpired);
    }
  }

  /** The library can throw if it is closed during a handshake. An unconnected session expires instead. */
  close(): void {
    if (this.#isConnected) this.#client.close();
    // Stops the reconnection loop, which would keep the process alive.
    else Object.assign(Reflect.get(this.#client, "connectionManager"), { connect: () => undefined });
  }

  get #isConnected(): boolean {
    return this.#client.getState() === zookeeper.State.SYNC_CONNECTED;
  }

  #open(): Client {
    const { servers, timeoutMs, onConnected } = this.#options;
    const client = zookeeper.createClient(servers.join(","), {
      sessionTimeout: timeoutMs,
      spinDelay: 200,
      retries: 0,
    });
    client.on("connected", onConnected);
    client.once("expired", () => {
      this.#client = this.#open();
    });
    client.connect();
    return client;
  }
}
