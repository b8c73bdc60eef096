/**
 * The route from one application client to its server, shared by every `Redlock` on that client.
 *
 * By default commands go through the client itself, so keys, Cluster routing and connection lifetime are those of
 * redlock 5. An acquire that the client resends at worst leaves a key until it expires. The restart guard must know which
 * server process answers, so it uses a dedicated connection.
 */
import { Writable } from "node:stream";
import type { Redis } from "ioredis";
import { isIoredisClient, propertyOf } from "../../arguments.ts";
import { misuse } from "../../errors.ts";
import {
  type DeleteCommand,
  FOREIGN,
  GRANTED,
  type GuardTerms,
  HELD,
  type LockCommand,
  MISSING,
  type NodeReply,
  type SentCommand,
} from "../../ports/command.ts";
import type { Timers } from "../../ports/effect.ts";
import type { GuardReport, LockNode, NodeReport, ServerClaims } from "../../ports/node.ts";
import { endpointsFrom } from "../../redis/address/node-list.ts";
import { isServerError } from "../../redis/server-errors.ts";
import { afterInput, unref } from "../../runtime/global-timers.ts";
import { clearRealTimeout, nextRealTick, setRealTimeout } from "../../runtime/real-timers.ts";
import { emitWarning, inThisContext } from "../../runtime/system.ts";
import { CLOSED_POLL_MS, isClientClosed } from "./quit-client.ts";
import { type Client, isDefaultScript, refusalError, ResourceLockedError, type Scripts } from "./api.ts";
import { ConnectionWatch } from "./connection-watch.ts";

/** A reply, with the original error if there is one. */
export type ClientReply = NodeReply & {
  readonly error?: Error;
  /** A delete may have run twice, so a missing key does not show that the lock was lost. */
  readonly mayBeRepeat?: boolean;
};

/** The keys of one lock in the caller's order, and the scripts to run on them. */
interface ScriptCall {
  readonly keys: readonly string[];
  readonly scripts: Scripts;
  readonly timers: Timers;
}

/** The arguments of `LockNode.send`. */
interface Sending {
  readonly command: SentCommand;
  readonly untilMs: number;
  readonly isAwaited: (() => boolean) | undefined;
}

/** Limits the client's queue while its server is silent. Deletes get twice the room, because they roll back. */
const PENDING_MAX = 10_000;
/** An extension or release that is unanswered for this long is also sent on a spare connection. */
const SPARE_AFTER_MS = 250;
/** A spare connection serves all locks for this long. The next one resolves the address again. */
const SPARE_LIFETIME_MS = 2000;
/** Up to this many keys and arguments are passed one by one, as an application's stub or wrapper of `eval` expects. */
const ARGUMENTS_MAX = 10_000;
/** The words of ioredis. */
const CLOSED = "Connection is closed.";
const NO_EVAL = /^ERR unknown command ['`]eval/i;
const SENTINEL_HINT =
  "if this address is a Redis Sentinel, name the master that it watches: new Redis({sentinels: [address], name})";
const DELETE_SCRIPT = "return redis.call('DEL', KEYS[1])";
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
  /** Settles each unanswered delete. */
  readonly #deletes = new Set<(reply: ClientReply) => void>();
  readonly #watch: ConnectionWatch;
  #pendingCount = 0;
  #answerCount = 0;
  #spare: { readonly link: ClientLink; readonly close: () => void } | undefined;
  /** Resolves when its code has been loaded: without the restart guard, an application loads only its own ioredis. */
  #dedicated: Promise<LockNode | undefined> | undefined;
  #whyNoDedicated = CLOSED;
  #facts: Promise<NodeReport> | undefined;
  #closedPoll: NodeJS.Timeout | undefined;

  constructor(client: Client) {
    this.client = client;
    this.#watch = new ConnectionWatch(client);
  }

  /** The error that best explains a vote against. */
  explain(error: Error): Error {
    const { message } = error;
    if (error instanceof ResourceLockedError || isServerError(error)) return error;
    if (isIoredisClient(this.client)) return this.#watch.error ?? error;
    return new Error(`A client that is not an ioredis client failed: ${message}`, { cause: error });
  }

  get isClosed(): boolean {
    return isClientClosed(this.client);
  }

  /** Sends a command through the application's client. Never rejects. */
  send(command: SentCommand, call: ScriptCall): Promise<ClientReply> {
    switch (command.kind) {
      case "acquire": {
        const reply = this.#evaluate(command, call);
        this.#acquires.set(command.value, reply);
        return reply.finally(() => this.#acquires.delete(command.value));
      }
      case "extend":
        return this.#evaluateWithSpare(command, call);
      case "delete":
        return new Promise((resolve) => {
          this.#deletes.add(resolve);
          void this.#delete(command, call).then((reply) => {
            this.#deletes.delete(resolve);
            resolve(reply);
          });
        });
      default:
        return Promise.resolve(notSent(`${command.kind} needs a dedicated connection`));
    }
  }

  /** Sends a command on the dedicated connection. @param claims those of the caller's list: a client may be in several. */
  async sendGuarded({ command, untilMs, isAwaited }: Sending, claims: ServerClaims): Promise<ClientReply> {
    const node = await this.#dedicated;
    if (node === undefined) return notSent(this.#whyNoDedicated);
    node.join?.(claims);
    const reply = await new Promise<NodeReply>((resolve) => node.send(command, untilMs, resolve, isAwaited));
    // A Sentinel cannot keep a guard, and so looks like a server whose quarantine the client must keep by itself.
    if (reply.kind === "refused" && "guardedBy" in reply) this.#facts ??= node.askFacts?.(SPARE_LIFETIME_MS);
    const report = reply.kind === "granted" ? undefined : await this.#facts;
    const isSentinel = report?.kind === "told" && report.facts.mode === "sentinel";
    return isSentinel ? notSent(`The server cannot run lock commands: ${SENTINEL_HINT}`) : reply;
  }

  /** Has the dedicated connection watch its server's clock from the start, as a node of the main API does. */
  watchUnder(terms: GuardTerms, claims: ServerClaims): void {
    void this.#dedicated?.then((node) => node?.join?.(claims, terms));
  }

  /** Reads the guard keys on the dedicated connection. Never rejects. */
  async readGuard(limitMs: number): Promise<GuardReport> {
    const node = await this.#dedicated;
    return (await node?.readGuard?.(limitMs)) ?? { kind: "unknown", cause: this.#whyNoDedicated };
  }

  /** Keeps the time for loading the dedicated connection out of the first round. */
  async untilLoaded(): Promise<void> {
    await this.#dedicated;
  }

  /**
   * Opens the dedicated connection unless it is open. It closes when the client does.
   *
   * @throws RedlockError `misuse` for a client that cannot be guarded.
   */
  openDedicated(name: string): void {
    if (this.#dedicated !== undefined || this.isClosed) return;
    const { client } = this;
    if (!isIoredisClient(client))
      throw misuse('restartGuard needs ioredis clients: pass those, or set restartGuard: "off"');
    if (propertyOf(client, "isCluster") === true && !propertyOf(client.options, "keyPrefix")) {
      throw misuse(
        'restartGuard needs all keys in one Cluster slot: give the client a keyPrefix such as "{locks}:", or set restartGuard: "off"',
      );
    }
    const [endpoint] = endpointsFrom([client], {});
    this.#dedicated = import("../../redis/create-nodes.ts").then(
      ({ openNode }) => {
        const node = endpoint && openNode(name, endpoint, {});
        node?.observe((event) => event.kind === "node-warning" && emitWarning(event.message, "redlock-node"));
        return node;
      },
      (failure: unknown) =>
        void (this.#whyNoDedicated = `The restart guard could not be loaded: ${String(failure)}`),
    );
    this.#closedPoll = unref(
      setInterval(() => {
        if (this.isClosed) void this.closeDedicated();
      }, CLOSED_POLL_MS),
    );
  }

  async closeDedicated(): Promise<void> {
    this.#spare?.close();
    const node = this.#dedicated;
    this.#dedicated = undefined;
    clearInterval(this.#closedPoll);
    await (await node)?.close();
  }

  /**
   * Fails the unanswered deletes of a client that has quit. If ioredis was reconnecting then, it never settles their
   * commands, and a rollback would wait for a minute.
   */
  abandonDeletes(): void {
    for (const settle of this.#deletes) settle({ kind: "unknown", cause: CLOSED, mayHaveRun: true });
    this.#deletes.clear();
  }

  async #delete(command: DeleteCommand, call: ScriptCall): Promise<ClientReply> {
    const breakCount = this.#watch.countBreaks();
    const reply = await (command.wasHeld === true
      ? this.#evaluateWithSpare(command, call)
      : this.#evaluate(command, call));
    // A Cluster redirection lets a delete overtake the acquire that it rolls back.
    const overtaken = this.#acquires.get(command.value);
    if (reply.kind === "granted") return reply;
    if (overtaken === undefined)
      return this.#watch.countBreaks() > breakCount ? { ...reply, mayBeRepeat: true } : reply;
    return (await overtaken).kind === "refused" ? reply : await this.#evaluate(command, call);
  }

  /**
   * The application's connection may be silent, waiting to reconnect, or on a former master, while a new one would work.
   * The default extension and delete never create a key, so they are safe on any connection and in any order.
   *
   * This is not an async function, because thousands of renewals may wait here and their promises dominate the cost.
   */
  #evaluateWithSpare(command: LockCommand, call: ScriptCall): Promise<ClientReply> {
    const own = this.#evaluate(command, call);
    const { client } = this;
    if (!isIoredisClient(client) || !isDefaultScript(SCRIPT_OF[command.kind], call.scripts)) return own;
    return new Promise((resolve) => {
      const useSpare = (): void => resolve(this.isClosed ? own : this.#raceSpare(own, command, call));
      const stopWatching = this.#whenSilent(useSpare, call);
      void own.then((reply) => {
        if (!stopWatching()) return;
        const isStuck = isReadOnly(reply) || (reply.kind === "unknown" && client.status !== "ready");
        if (isStuck) useSpare();
        else resolve(reply);
      });
    });
  }

  async #raceSpare(own: Promise<ClientReply>, command: LockCommand, call: ScriptCall): Promise<ClientReply> {
    const link = this.#openSpare();
    const breakCount = link.#watch.countBreaks();
    const spare = link.#evaluate(command, call);
    // The spare does not follow `select()`, so its refusal alone does not show that a lock is lost.
    const granted = spare.then((reply) => (reply.kind === "granted" ? reply : own));
    const first = await Promise.race([own, granted]);
    // Neither connection deleted the key, so it was gone before.
    if (first.kind === "refused" && (await unlessLate(spare, call))?.kind === "refused") return first;
    if (command.kind === "delete" && isReadOnly(first) && !hasSelectedAnotherDatabase(this.client)) {
      // Only the spare can end this release, even if the key is already gone. A distant master needs time to connect.
      const answer = await unlessLate(spare, call, SPARE_LIFETIME_MS);
      if (answer === undefined || answer.kind === "unknown") return first;
      return { ...answer, mayBeRepeat: link.#watch.countBreaks() > breakCount };
    }
    // A spare that never connects leaves its commands unanswered.
    const reply = first.kind === "unknown" ? ((await unlessLate(granted, call)) ?? first) : first;
    return { ...reply, mayBeRepeat: true };
  }

  /**
   * Calls back once the connection has been silent for `SPARE_AFTER_MS`. One that is only working off a backlog answers
   * in order, and a spare would double its server's load. A Cluster's answers may be of other servers.
   * @returns a function that stops watching, and returns false if the callback has already run.
   */
  #whenSilent(callback: () => void, call: ScriptCall): () => boolean {
    let isWatching = true;
    let answerCount = this.#answerCount;
    const look = (): void => {
      if (!isWatching) return;
      isWatching = answerCount !== this.#answerCount && propertyOf(this.client, "isCluster") !== true;
      answerCount = this.#answerCount;
      if (isWatching) cancel = whenLate(look, call);
      else callback();
    };
    let cancel = whenLate(look, call);
    return () => {
      const wasWatching = isWatching;
      isWatching = false;
      cancel();
      return wasWatching;
    };
  }

  #openSpare(): ClientLink {
    if (this.#spare !== undefined) return this.#spare.link;
    // The first command is sent before the spare has connected. A Cluster takes its seeds before the options.
    const queueing = { enableOfflineQueue: true };
    const overrides = propertyOf(this.client, "isCluster") === true ? [[], queueing] : [queueing];
    // oxlint-disable-next-line typescript/no-unsafe-assignment, typescript/no-unsafe-call -- It is an ioredis client.
    const client: Client & Pick<Redis, "on" | "disconnect"> = this.client["duplicate"](...overrides);
    client.on("error", () => undefined);
    const close = (): void => {
      clearRealTimeout(timer);
      this.#spare = undefined;
      client.disconnect();
    };
    const timer = setRealTimeout(close, SPARE_LIFETIME_MS);
    this.#spare = { link: new ClientLink(client), close };
    return this.#spare.link;
  }

  async #evaluate(command: LockCommand, { keys, scripts }: ScriptCall): Promise<ClientReply> {
    const { kind, value } = command;
    if (this.#pendingCount >= (kind === "delete" ? 2 : 1) * PENDING_MAX) {
      return notSent(`${this.#pendingCount} commands are already waiting for this server`);
    }
    const status = propertyOf(this.client, "status");
    // A client that was closed between two tries would queue the command for ever.
    if (status === "reconnecting" && this.isClosed) return notSent(CLOSED);
    const args = kind === "delete" ? [value] : [value, String(command.ttlMs)];
    const wasConnected = status === "ready";
    this.#pendingCount += 1;
    if (this.#pendingCount > 1) shareWrite(propertyOf(this.client, "stream"));
    try {
      // Not EVALSHA: a retry after NOSCRIPT would run after commands that were sent later.
      const answer = await this.client.eval(
        scripts[SCRIPT_OF[kind]].value,
        keys.length,
        ...spreadable([...keys, ...args]),
      );
      this.#answerCount += 1;
      if (answer === undefined) throw new TypeError("eval returned no result");
      const count = Number(answer);
      if (count === keys.length) return GRANTED;
      const endsLock = kind === "extend" || (kind === "delete" && command.wasHeld === true);
      if (endsLock) await this.#assertMaster(`${keys[0] ?? ""}:${value}`);
      return { error: refusalError(count, keys.length), ...refusalOf(kind, scripts) };
    } catch (failure) {
      const error = failure instanceof Error ? failure : new Error(String(failure));
      if (isServerError(error) && NO_EVAL.test(error.message)) error.message += `(${SENTINEL_HINT})`;
      // The rollback is always sent. It is repeated only if the connection broke under the command.
      const mayHaveRun = wasConnected && !isServerError(failure);
      return { kind: "unknown", cause: error.message, mayHaveRun, error };
    } finally {
      this.#pendingCount -= 1;
    }
  }

  /**
   * A replica rejects only writes. If it lags behind, a script finds no key there, writes nothing, and reports a loss.
   * Deleting a key that does not exist shows the role, and needs no permission beyond those of a release. In a Cluster,
   * a replica redirects the script instead.
   * @throws if the refusal that has just arrived may be a replica's.
   */
  async #assertMaster(unusedKey: string): Promise<void> {
    const { client } = this;
    if (!isIoredisClient(client) || propertyOf(client, "isCluster") === true) return;
    const stream = propertyOf(client, "stream");
    await client.eval(DELETE_SCRIPT, 1, unusedKey).catch((failure: unknown) => {
      if (!isServerError(failure) || failure.message.includes("READONLY")) throw failure;
    });
    if (propertyOf(client, "stream") !== stream)
      throw new Error("The connection was replaced during the command.");
  }
}

/** A call with some 100,000 arguments overflows the stack. ioredis also takes them as one array, as redlock 5 passes them. */
function spreadable(args: string[]): string[] {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- `Client` declares only the usual form.
  return args.length <= ARGUMENTS_MAX ? args : ([args] as unknown as string[]);
}

/** ioredis writes each command by itself. This lets the commands of one tick share a system call. */
function shareWrite(stream: unknown): void {
  if (!(stream instanceof Writable) || stream.writableCorked > 0) return;
  stream.cork();
  nextRealTick(() => stream.uncork());
}

function hasSelectedAnotherDatabase(client: Client): boolean {
  const selected = Number(propertyOf(propertyOf(client, "condition"), "select")) || 0;
  return selected !== (Number(propertyOf(propertyOf(client, "options"), "db")) || 0);
}

function isReadOnly(reply: ClientReply): boolean {
  return reply.kind === "unknown" && reply.cause.includes("READONLY");
}

/** Calls back after the limit. Replies that arrived during a process pause are read first. */
function whenLate(callback: () => void, { timers }: ScriptCall, limitMs = SPARE_AFTER_MS): () => void {
  return timers.after(
    limitMs,
    inThisContext(() => afterInput(callback)),
    { keepAlive: false },
  );
}

/** Resolves to `undefined` after the limit. */
function unlessLate(
  reply: Promise<ClientReply>,
  call: ScriptCall,
  limitMs = SPARE_AFTER_MS,
): Promise<ClientReply | undefined> {
  return new Promise((resolve) => {
    const cancel = whenLate(() => resolve(undefined), call, limitMs);
    void reply.then(resolve).finally(cancel);
  });
}

/**
 * The scripts do not say why they refused. After `missing`, a successful extension restores the keys with the acquire
 * script, which never overwrites another value.
 */
function refusalOf(kind: LockCommand["kind"], scripts: Scripts): NodeReply {
  if (kind === "acquire") return HELD;
  return kind === "extend" && isDefaultScript("acquireScript", scripts) ? MISSING : FOREIGN;
}

function notSent(cause: string): ClientReply {
  return { kind: "unknown", cause, mayHaveRun: false };
}
