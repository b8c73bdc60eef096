/**
 * Best-effort release notifications: the released value is published after its delete, on the resource's channel.
 * An undo publishes nothing, or contenders would keep waking each other. That rules out keyspace notifications, which
 * are also usually off. Publishing inside the script would fail if scripts are denied.
 */
import type { Redis } from "ioredis";
import { type DeleteCommand, resourcesOf } from "../ports/command.ts";
import { unref } from "../runtime/global-timers.ts";
import type { CommandWriter } from "./commands/writer.ts";
import { endClient } from "./connection/client.ts";
import { failureText, isServerError, isTransientError } from "./server-errors.ts";

/** The delay before a subscription is retried after a transient error. */
const PAUSE_MS = 100;
const CHANNEL_PREFIX = "redlock:released:";

interface ReleaseChannelOptions {
  /** Creates a dedicated client, because a subscriber cannot send other commands. */
  readonly openClient: () => Redis;
  /** Called at most once. */
  readonly warn: (message: string) => void;
}

interface Listener {
  readonly onRelease: (value: string) => void;
  readonly onSubscribed: (() => void) | undefined;
}

/** The channels of one node. */
export class ReleaseChannel {
  readonly #options: ReleaseChannelOptions;
  readonly #listeners = new Map<string, Set<Listener>>();
  #client: Redis | undefined;
  #pause: NodeJS.Timeout | undefined;
  #server: string | undefined;
  #hasWarned = false;
  #isClosed = false;

  constructor(options: ReleaseChannelOptions) {
    this.#options = options;
  }

  /** Call after writing the delete, so that the server publishes after running it. */
  emit(command: DeleteCommand, writer: CommandWriter): void {
    for (const resource of resourcesOf(command)) {
      const args = [CHANNEL_PREFIX + resource, command.value];
      writer.write({ name: "PUBLISH", args }, { onAnswer: ignore, onFailure: this.#noteFailure });
    }
  }

  /** The connection is made for the first listener, and stays. */
  listen(resource: string, onRelease: (value: string) => void, onSubscribed?: () => void): () => void {
    if (this.#isClosed) return ignore;
    const client = (this.#client ??= this.#connect());
    const channel = (client.options.keyPrefix ?? "") + CHANNEL_PREFIX + resource;
    const listeners = this.#listeners.get(channel) ?? new Set();
    const listener = { onRelease, onSubscribed };
    this.#listeners.set(channel, listeners.add(listener));
    // A second SUBSCRIBE to a channel changes nothing, but gives this listener its confirmation.
    this.#subscribe(client, channel, listener);
    return () => {
      if (!listeners.delete(listener) || listeners.size > 0) return;
      this.#listeners.delete(channel);
      if (client.status === "ready") client.unsubscribe(channel).catch(ignore);
    };
  }

  /** Reconnects if the node's own connection has reached another server. A subscriber never sees READONLY itself. */
  follow(server: string): void {
    const hasMoved = this.#server !== undefined && this.#server !== server;
    this.#server = server;
    if (hasMoved && this.#client?.status === "ready") this.#client.disconnect(true);
  }

  /** Resolves when its connection has ended, as `endClient` does. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#pause);
    if (this.#client !== undefined) await endClient(this.#client);
  }

  #connect(): Redis {
    const client = this.#options.openClient();
    // The node's main connection reports outages.
    client.on("error", ignore);
    client.on("ready", () => {
      this.#subscribeAll(client);
    });
    client.on("message", (channel: string, value: string) => {
      for (const listener of this.#listeners.get(channel) ?? []) listener.onRelease(value);
    });
    return client;
  }

  #subscribe(client: Redis, channel: string, listener: Listener): void {
    if (client.status !== "ready") return;
    const confirm = (): void => {
      if (this.#listeners.get(channel)?.has(listener) === true) listener.onSubscribed?.();
    };
    client.subscribe(channel).then(confirm, (failure: unknown) => {
      this.#noteFailure(failure);
      if (!isTransient(failure) || this.#isClosed) return;
      clearTimeout(this.#pause);
      this.#pause = unref(setTimeout(() => this.#subscribeAll(client), PAUSE_MS));
    });
  }

  #subscribeAll(client: Redis): void {
    for (const [channel, listeners] of this.#listeners) {
      for (const listener of listeners) this.#subscribe(client, channel, listener);
    }
  }

  readonly #noteFailure = (failure: unknown): void => {
    if (this.#hasWarned || !isServerError(failure) || isTransient(failure)) return;
    this.#hasWarned = true;
    this.#options.warn(
      `refuses release notifications (${failureText(failure.message)}): waiters in other processes fall back to polling`,
    );
  };
}

function isTransient(failure: unknown): boolean {
  return isServerError(failure) && isTransientError(failure.message);
}

function ignore(): void {}
