/** Shares one connection per application client among `/redlock-5` objects, which are often created per request. */
import type { IoredisClient } from "../../arguments.ts";
import type { LockNode, NodeEvent, ServerClaims } from "../../ports/node.ts";
import { openNode } from "../../redis/create-nodes.ts";
import { type Endpoint, identityOf } from "../../redis/address/endpoint.ts";
import { isCleanup } from "../../redis/commands/exchange.ts";
import { defaultNodeName, endpointsFrom } from "../../redis/address/node-list.ts";
import type { RedisNode } from "../../redis/redis-node.ts";
import { clearRealInterval, setRealInterval } from "../../runtime/real-timers.ts";
import { CLOSED_POLL_MS, isClientClosed } from "../quit-client.ts";

type Listeners = ((event: NodeEvent) => void)[];

const CLOSED = { kind: "unknown", cause: "the connection was closed", mayHaveRun: false } as const;

/** Keyed by client, then by node name and key location, which can change during the client's life. */
const connections = new WeakMap<IoredisClient, Map<string, SharedConnection>>();

/** Like `createNodes`, but reuses each client's connection. @throws RedlockError `misuse`. */
export function sharedNodes(
  clients: readonly IoredisClient[],
  names?: readonly string[],
): readonly LockNode[] {
  return endpointsFrom(clients, {}).flatMap((endpoint, index) => {
    const client = clients[index];
    if (client === undefined) return [];
    const name = names?.[index] ?? defaultNodeName(index);
    const key = JSON.stringify([name, identityOf(endpoint.place), endpoint.db, endpoint.keyPrefix]);
    const known = connections.get(client) ?? new Map<string, SharedConnection>();
    const connection = known.get(key) ?? new SharedConnection(client, name, endpoint);
    connections.set(client, known.set(key, connection));
    return [connection.borrow()];
  });
}

/** Opens on demand. Closes when every borrower has closed, or when the application's client has. */
class SharedConnection {
  readonly #client: IoredisClient;
  readonly #open: () => RedisNode;
  /** Weak, so that an object that is dropped without `quit()` can be collected. */
  readonly #listeners = new Set<WeakRef<Listeners>>();
  readonly #collected = new FinalizationRegistry<WeakRef<Listeners>>((ref) => this.#listeners.delete(ref));
  #borrowerCount = 0;
  #node: RedisNode | undefined;
  /** Those of the borrower that joined or sent last: borrowers may have different lists. */
  #claims: ServerClaims = new Map();
  #poll: NodeJS.Timeout | undefined;
  #wasUsedSincePoll = false;
  /** The application locks although its client is closed, so it uses the client only as an address. */
  #outlivesClient = false;

  constructor(client: IoredisClient, name: string, endpoint: Endpoint) {
    this.#client = client;
    this.#open = () => openNode(name, endpoint, {});
  }

  /** Returns a node for one coordinator. */
  borrow(): LockNode {
    const listeners: Listeners = [];
    const ref = new WeakRef(listeners);
    this.#listeners.add(ref);
    this.#collected.register(listeners, ref);
    this.#borrowerCount += 1;
    this.#outlivesClient = isClientClosed(this.#client);
    const first = this.#use();
    const isOpen = (): boolean => this.#listeners.has(ref);
    // A late query of a closed coordinator must not reopen the connection.
    const node = (): RedisNode => (isOpen() ? this.#use() : first);
    const latest = (): RedisNode => this.#node ?? first;
    let ownClaims = this.#claims;
    const join = (claims: ServerClaims): void => {
      this.#claims = ownClaims = claims;
      node().join(claims);
    };
    return {
      name: first.name,
      givenAs: first.givenAs,
      send: (...sending) => {
        const [command, , settle] = sending;
        if (!isOpen()) {
          queueMicrotask(() => settle(CLOSED));
          return;
        }
        if (!isCleanup(command)) this.#outlivesClient = isClientClosed(this.#client);
        if (this.#claims !== ownClaims) join(ownClaims);
        this.#use().send(...sending);
      },
      get roundTripMs() {
        return latest().roundTripMs;
      },
      observe: (listener) => void listeners.push(listener),
      join,
      askFacts: (limitMs) => node().askFacts(limitMs),
      look: (resource, limitMs, isBrief) => node().look(resource, limitMs, isBrief),
      readGuard: (limitMs) => node().readGuard(limitMs),
      resetGuard: (reset) => node().resetGuard(reset),
      close: async () => {
        if (!this.#listeners.delete(ref)) return;
        this.#borrowerCount -= 1;
        this.#outlivesClient = false;
        if (this.#borrowerCount === 0) await this.#close();
      },
    };
  }

  #use(): RedisNode {
    this.#wasUsedSincePoll = true;
    if (this.#node !== undefined) return this.#node;
    this.#node = this.#open();
    this.#node.join(this.#claims);
    this.#node.observe((event) => {
      for (const listener of [...this.#listeners].flatMap((ref) => ref.deref() ?? [])) listener(event);
    });
    this.#poll = setRealInterval(() => {
      if (!this.#wasUsedSincePoll && !this.#outlivesClient && isClientClosed(this.#client))
        void this.#close();
      this.#wasUsedSincePoll = false;
    }, CLOSED_POLL_MS).unref();
    return this.#node;
  }

  async #close(): Promise<void> {
    const node = this.#node;
    this.#node = undefined;
    clearRealInterval(this.#poll);
    await node?.close();
  }
}
