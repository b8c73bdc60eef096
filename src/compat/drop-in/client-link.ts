/**
 * The route from one application client to its server, shared by every `Redlock` on that client.
 *
 * By default commands go through the client itself, so keys, Cluster routing and connection lifetime are those of
 * redlock 5. The restart guard must know which server process answers, so it uses a dedicated connection.
 */
import { isIoredisClient, propertyOf } from "../../arguments.ts";
import { misuse } from "../../errors.ts";
import {
  FOREIGN,
  GRANTED,
  HELD,
  type LockCommand,
  type NodeReply,
  type SentCommand,
} from "../../ports/command.ts";
import type { GuardReport, LockNode } from "../../ports/node.ts";
import { createNodes } from "../../redis/create-nodes.ts";
import { CLOSED_POLL_MS, isClientClosed } from "../quit-client.ts";
import { type Client, refusalError, type Scripts } from "./api.ts";

/** A reply, with the original error if there is one. */
export type ClientReply = NodeReply & { readonly error?: Error };

/** The keys of one lock in the caller's order, and the scripts to run on them. */
interface ScriptCall {
  readonly keys: readonly string[];
  readonly scripts: Scripts;
}

/** Limits the client's queue while its server is silent. Deletes get twice the room, because they roll back. */
const PENDING_MAX = 10_000;
const SCRIPT_OF = { acquire: "acquireScript", extend: "extendScript", delete: "releaseScript" } as const;

let linkCount = 0;
const links = new WeakMap<Client, ClientLink>();

/** Returns the client's link, creating it on first use. */
export function linkOf(client: Client): ClientLink {
  const link = links.get(client) ?? new ClientLink(client);
  links.set(client, link);
  return link;
}

/** Sends lock commands for one client. */
export class ClientLink {
  readonly client: Client;
  readonly id = ++linkCount;
  /** Unanswered acquires, by owner value. */
  readonly #acquires = new Map<string, Promise<ClientReply>>();
  #pendingCount = 0;
  #dedicated: LockNode | undefined;
  #closedPoll: NodeJS.Timeout | undefined;

  constructor(client: Client) {
    this.client = client;
  }

  get isClosed(): boolean {
    return isClientClosed(this.client);
  }

  /** Sends a command through the application's client. Never rejects. */
  async send(command: SentCommand, call: ScriptCall): Promise<ClientReply> {
    switch (command.kind) {
      case "acquire": {
        const reply = this.#evaluate(command, call);
        this.#acquires.set(command.value, reply);
        return await reply.finally(() => this.#acquires.delete(command.value));
      }
      case "extend":
        return await this.#evaluate(command, call);
      case "delete": {
        const reply = await this.#evaluate(command, call);
        // A Cluster redirection lets a delete overtake the acquire that it rolls back.
        const overtaken = this.#acquires.get(command.value);
        if (overtaken === undefined || reply.kind === "granted") return reply;
        return (await overtaken).kind === "refused" ? reply : await this.#evaluate(command, call);
      }
      default:
        return notSent(`${command.kind} needs a dedicated connection`);
    }
  }

  /** Sends a command on the dedicated connection. */
  sendGuarded(command: SentCommand, untilMs: number): Promise<ClientReply> {
    const node = this.#dedicated;
    if (node === undefined) return Promise.resolve(notSent("Connection is closed."));
    return new Promise((resolve) => node.send(command, untilMs, resolve));
  }

  /** Reads the guard keys on the dedicated connection. Never rejects. */
  async readGuard(limitMs: number): Promise<GuardReport> {
    return (
      (await this.#dedicated?.readGuard?.(limitMs)) ?? { kind: "unknown", cause: "Connection is closed." }
    );
  }

  /**
   * Opens the dedicated connection unless it is open. It closes when the client does.
   *
   * @throws RedlockError `misuse` for a client that cannot be guarded.
   */
  openDedicated(): void {
    if (this.#dedicated !== undefined || this.isClosed) return;
    const { client } = this;
    if (!isIoredisClient(client))
      throw misuse("restartGuard needs ioredis clients: pass those, or remove it");
    if (propertyOf(client, "isCluster") === true && !propertyOf(client.options, "keyPrefix")) {
      throw misuse(
        'restartGuard needs all keys in one Cluster slot: give the client a keyPrefix such as "{locks}:", or remove restartGuard',
      );
    }
    [this.#dedicated] = createNodes([client]);
    this.#closedPoll = setInterval(() => {
      if (this.isClosed) void this.closeDedicated();
    }, CLOSED_POLL_MS).unref();
  }

  async closeDedicated(): Promise<void> {
    const node = this.#dedicated;
    this.#dedicated = undefined;
    clearInterval(this.#closedPoll);
    await node?.close();
  }

  async #evaluate(command: LockCommand, { keys, scripts }: ScriptCall): Promise<ClientReply> {
    const { kind, value } = command;
    if (this.#pendingCount >= (kind === "delete" ? 2 : 1) * PENDING_MAX) {
      return notSent(`${this.#pendingCount} commands are already waiting for this server`);
    }
    const args = kind === "delete" ? [value] : [value, String(command.ttlMs)];
    const wasConnected = propertyOf(this.client, "status") === "ready";
    this.#pendingCount += 1;
    try {
      // Not EVALSHA: a retry after NOSCRIPT would run after commands that were sent later.
      const count = Number(
        await this.client.eval(scripts[SCRIPT_OF[kind]].value, keys.length, ...keys, ...args),
      );
      if (count === keys.length) return GRANTED;
      return { error: refusalError(count, keys.length), ...(kind === "acquire" ? HELD : FOREIGN) };
    } catch (failure) {
      const error = failure instanceof Error ? failure : new Error(String(failure));
      // The rollback is always sent. It is repeated only if the connection broke under the command.
      const mayHaveRun = wasConnected && error.name !== "ReplyError";
      return { kind: "unknown", cause: error.message, mayHaveRun, error };
    } finally {
      this.#pendingCount -= 1;
    }
  }
}

function notSent(cause: string): ClientReply {
  return { kind: "unknown", cause, mayHaveRun: false };
}
