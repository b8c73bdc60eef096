import type { TokenSource } from "../ports/effect.ts";
import { type ManagedClient, openClient } from "../redis/connection/client.ts";
import {
  assertNodeOptions,
  type Endpoint,
  type NodeAddress,
  type NodeOptions,
} from "../redis/address/endpoint.ts";
import { withCallbacksInThisContext } from "../redis/address/callback-context.ts";
import { endpointFromEntry } from "../redis/address/parse-endpoint.ts";
import { failureText, isServerError } from "../redis/server-errors.ts";

const KEY_PREFIX = "redlock:fencing:";
const CLOSED = "the connection was closed";

/** Connection options for the counter's server. */
export type CounterOptions = Omit<NodeOptions, "names">;

/** A token source with a connection of its own. */
export interface RedisCounter extends TokenSource {
  /** Ends the connection. */
  close(): Promise<void>;
}

/**
 * Issues fencing tokens with `INCR` on one Redis server.
 *
 * Without `appendfsync always`, or after a failover, the counter can go back and repeat a token (S38). The resource
 * must then compare the holder too, or tokens must come from a consensus system.
 * @param address any address that `createNodes` accepts, but not one of the lock's nodes.
 * @throws RedlockError `misuse` for an invalid address or option.
 */
export function createRedisCounter(address: NodeAddress, options: CounterOptions = {}): RedisCounter {
  assertNodeOptions(options, "createRedisCounter");
  return new IoredisCounter(withCallbacksInThisContext(endpointFromEntry(address, options)));
}

class IoredisCounter implements RedisCounter {
  readonly #client: ManagedClient;
  /** The last connection error, which ioredis omits when it rejects a command. */
  #disconnectReason = CLOSED;

  constructor(endpoint: Endpoint) {
    // A late INCR only leaves a gap, so commands may queue. Replies are strings, because numbers lose precision above
    // 2^53.
    this.#client = openClient(endpoint, { enableOfflineQueue: true, stringNumbers: true });
    this.#client.isIdle = () => true;
    this.#client.on("error", (error: Error) => {
      endpoint.explainError?.(error);
      this.#disconnectReason = failureText(error.message);
    });
    this.#client.on("ready", () => {
      this.#disconnectReason = CLOSED;
    });
  }

  async next(resource: string): Promise<bigint> {
    try {
      if (this.#client.isBackingOff) throw new Error("waiting to retry the login");
      this.#client.hurry();
      return BigInt(await this.#client.incr(`${KEY_PREFIX}${resource}`));
    } catch (cause) {
      const why = isServerError(cause) ? failureText(cause.message) : this.#disconnectReason;
      throw new Error(`the fencing counter failed: ${why}`, { cause });
    }
  }

  close(): Promise<void> {
    this.#client.disconnect();
    return Promise.resolve();
  }
}
