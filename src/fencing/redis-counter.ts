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
import { failureText, isCommandDenied, isDeniedInScript, isServerError } from "../redis/server-errors.ts";

const KEY_PREFIX = "redlock:fencing:";
const CLOSED = "the connection was closed";
const NEEDS = `It needs Lua scripts, and the permissions +eval +time +incr +get +set +ping ~${KEY_PREFIX}*`;

/**
 * Increments the counter, and raises it to the server's time in microseconds. If a script may not call TIME, the client's
 * time in ARGV stands in. The token is written and returned as text,
 * because Lua prints only 14 digits of a number, and rounds numbers above 2^53.
 */
const NEXT_TOKEN = `
local time = redis.pcall('TIME')
local now = time.err and ARGV[1] or time[1] .. string.format('%06d', time[2])
if redis.call('INCR', KEYS[1]) < tonumber(now) then
  redis.call('SET', KEYS[1], now)
end
return redis.call('GET', KEYS[1])`.trim();

/** Connection options for the counter's server. */
export type CounterOptions = Omit<NodeOptions, "names">;

/** A token source with a connection of its own. */
export interface RedisCounter extends TokenSource {
  /** Ends the connection. */
  close(): Promise<void>;
}

/**
 * Issues fencing tokens from a counter on one Redis server. A token is at least the server's time in microseconds, so a
 * counter that was lost goes on above its old tokens. A store needs 64 bits for a token.
 *
 * A token can still repeat if the server loses the counter while its clock is behind the last token: the clock was set
 * back, or a replica with a slower clock was promoted. If the server denies `TIME` to scripts, the clients' clocks count instead.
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
    // A late request only leaves a gap, so commands may queue. The connection has no name, because twemproxy would close it.
    this.#client = openClient(endpoint, { enableOfflineQueue: true });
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
      const nowUs = `${Date.now()}000`;
      return BigInt(String(await this.#client.eval(NEXT_TOKEN, 1, `${KEY_PREFIX}${resource}`, nowUs)));
    } catch (cause) {
      const why = isServerError(cause) ? refusalText(cause.message) : this.#disconnectReason;
      throw new Error(`the fencing counter failed: ${why}`, { cause });
    }
  }

  close(): Promise<void> {
    this.#client.disconnect();
    return Promise.resolve();
  }
}

function refusalText(message: string): string {
  const text = failureText(message, NEXT_TOKEN);
  return isCommandDenied(message) || isDeniedInScript(message) ? `${text}. ${NEEDS}` : text;
}
