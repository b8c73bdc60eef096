/**
 * Serves a simulated node to unmodified Redis clients: bytes in, bytes out. Bytes are Latin-1 strings. The caller
 * supplies the network and stalls.
 *
 * `#serve` takes one command, `#execute` runs it as one atomic step, and `#finish` sends its reply. Within that step,
 * `#dispatch` runs the command itself, and each command of its script or transaction. A command that blocks, such as
 * BLPOP, is executed again whenever a key has changed. Its connection's later commands wait in the `backlog`.
 */
import { ChangeLog, type ExecutedCommand } from "../../../../evidence/traffic/change-log.ts";
import {
  commandName,
  isScript,
  keysNamedBy,
  DATA_COMMANDS,
} from "../../../../evidence/commands/command-table.ts";
import { type Args, type Command, wrongArity } from "../../../../evidence/commands/command.ts";
import { Database } from "../../../../evidence/commands/database.ts";
import { placeOf, storedName } from "../../../../evidence/commands/key-space.ts";
import type { Answered, EventOf } from "../../../../model/history/event.ts";
import { RandomStream } from "../../../../model/random-stream.ts";
import { type Needs, needsOf, rejectionOf } from "../error-replies.ts";
import type { SimulatedNode } from "../simulated-node.ts";
import { type Wait, waitOf } from "./blocking.ts";
import type { Lua } from "./lua.ts";
import {
  CommandError,
  failure,
  NotSimulated,
  type Reply,
  replyKind,
  status,
  textOf,
  unsupported,
} from "../../../../evidence/commands/reply.ts";
import { CommandReader, encodeReply } from "./protocol.ts";
import { isSubscriberOnly, notify, SUBSCRIBE_COMMANDS } from "./pub-sub.ts";
import { scriptFlagsOf } from "./script-commands.ts";
import { endTransaction, SERVER_COMMANDS, SESSION_COMMANDS } from "./server-commands.ts";
import type { CommandContext, Server, RespSession } from "./session.ts";
import { SIDE_WRITES } from "./side-writes.ts";

/** When a worker sent some bytes, and for which call. */
export interface Sending {
  readonly sentAtMs: number;
  readonly heardUntilMs?: number;
  readonly calls: readonly string[];
  /** One write can carry the commands of several calls. Each of these may then have sent each command. */
  readonly openCalls: readonly string[];
}

export type ServedCommand = Omit<EventOf<"command-run">, "seq" | "atMs" | "resource">;

export interface RespServerOptions {
  /** Reports each command of a worker that may be part of its lock, before the key events that it caused. */
  readonly onCommand?: ((command: ServedCommand, keys: readonly string[], words: Args) => void) | undefined;
  /** Reports every command with its arguments, in the order of MONITOR. */
  readonly onExecuted?: (command: ExecutedCommand) => void;
  readonly lua: Lua;
  /** Reports a request that cannot be simulated. The connection goes silent, so the client cannot hide it. */
  readonly onEscape: (message: string) => void;
  /** Commands that the ACL denies, such as `eval` or `client|kill`. */
  readonly deniedCommands?: readonly string[];
  /** Called between a command and its reply, so that a fault can occur there. */
  readonly afterCommand?: () => void;
  /** The lines of `INFO replication`, for a server whose master or replicas are simulated servers too. */
  readonly replicationInfo?: () => readonly string[];
  /** Runs each command now, or later and in order if the node is stalled. */
  readonly schedule?: (run: () => void) => void;
}

/** The client's end of a connection. */
export interface RespPeer {
  readonly worker?: string;
  write(bytes: string): void;
  /** Starts a timer, for a blocking command or the notification of an expiry. */
  after(delayMs: number, run: () => void): void;
  /** The server closed the connection. It is not called when the server dies. */
  close(): void;
}

export interface RespConnection {
  receive(bytes: string, sending?: Sending): void;
  /** The client closed the connection. Commands that were received before still run. */
  close(): void;
}

/** Every command that the model knows, by its name in an ACL rule. */
export const COMMANDS = new Map<string, Command<CommandContext>>(
  Object.entries({ ...SERVER_COMMANDS, ...SESSION_COMMANDS }),
);
for (const [name, [, arity, run]] of Object.entries({ ...DATA_COMMANDS, ...SIDE_WRITES })) {
  COMMANDS.set(name, [arity, (args, { db }) => run(args, db)]);
}
// The table has it for observers and captures. Running it would pass a lock that fails on every Redis, and an error
// reply would accuse one that is right on Valkey.
COMMANDS.set("delifeq", [-1, refuseValkeyCommand]);
const WITH_SUBCOMMANDS = new Set(["client", "config", "script", "function", "pubsub"]);
const NEVER_QUEUED = new Set(["multi", "exec", "discard", "watch", "quit"]);
const FOR_SUBSCRIBERS = new Set([...Object.keys(SUBSCRIBE_COMMANDS), "ping", "quit"]);
/** The commands without a key that are reported. The others belong to a client's handshake. */
const KEYLESS = /^([PS]?(UN)?SUBSCRIBE|S?PUBLISH|SCRIPT|FUNCTION|TIME|WAIT|KEYS|SCAN)$/;
/** Bounds the record of a script that loops. */
const SCRIPT_COMMANDS_MAX = 24;
/** A lock that listens for keyspace notifications expects its server to be configured for them. */
const KEYSPACE_EVENTS = "AKE";
/** Redis looks for expired keys ten times a second. */
const SWEEP_INTERVAL_MS = 100;

interface Outcome {
  readonly hasSameValue?: boolean;
  /** Absent while the command blocks. */
  readonly reply?: Reply;
  readonly running?: ChangeLog["running"];
  readonly watchedKeys: readonly string[];
}

interface Blocked {
  readonly command: Args;
  readonly wait: Wait;
  readonly peer: RespPeer;
  /** The timeout, on the node's wall clock. */
  readonly untilWallMs: number;
}

/** One per node and run. Connections and cached scripts end with the node's process. */
export class RespServer {
  readonly #options: RespServerOptions;
  readonly #server: Server;
  readonly #log = new ChangeLog(textOf);
  /** In the order in which they blocked, which is the order in which Redis serves them. */
  readonly #blocked = new Map<RespSession, Blocked>();
  readonly #sendings = new WeakMap<Args, Omit<Sending, "openCalls">>();
  /** The reports of the running command, or of the commands in the running transaction. */
  readonly #reports: (() => void)[] = [];
  /** The commands that the running script has run so far. */
  readonly #ran: Answered[] = [];
  #hasKeyChanged = false;
  /** A full server lets the running script go on if it has flags, or once it has written. */
  #mayScriptTakeMemory = false;
  #isSweepDue = false;
  #lastClientId = 0;

  constructor(node: SimulatedNode, options: RespServerOptions) {
    this.#options = options;
    const sessions = new Map<number, RespSession>();
    const scripts = new Map<string, string>();
    const access = node.attach({
      onKeyChange: (key) => {
        this.#hasKeyChanged = true;
        for (const session of sessions.values()) session.hasWatchedKeyChanged ||= session.watched.has(key);
      },
      onScriptFlush: () => scripts.clear(),
      onDemotion: () => this.#dismissBlocked(),
      onClockMove: () => {
        for (const [session, blocked] of this.#blocked)
          this.#planTimeout(
            session,
            { ...blocked },
            access.durationMs(Math.max(0, blocked.untilWallMs - access.wallMs())),
          );
      },
      onExit: () => {
        sessions.clear();
        scripts.clear();
        if (access.persistence() === "none") this.#server.functions.clear();
        this.#server.keyspaceEvents = KEYSPACE_EVENTS;
        this.#server.hasKeyListener = false;
        this.#blocked.clear();
        this.#lastClientId = 0;
        this.#log.forgetConnections();
      },
    });
    access.keys.onRemove = (name, key) => {
      if (this.#server.hasKeyListener) this.#notify(access.isAlive(key) ? "del" : "expired", name);
    };
    const random = RandomStream.fromSeed(node.name);
    this.#server = {
      node: access,
      lua: options.lua,
      sessions,
      scripts,
      functions: new Map(),
      keyspaceEvents: KEYSPACE_EVENTS,
      hasKeyListener: false,
      random: () => random.fraction(),
      replicationInfo: options.replicationInfo,
      dispatch: (command, call) => this.#dispatch(command, call),
    };
  }

  /** Only while the node is up. */
  connect(peer: RespPeer): RespConnection {
    const session: RespSession = {
      id: ++this.#lastClientId,
      sender: peer.worker === undefined ? { sender: "unknown" } : { sender: "worker", worker: peer.worker },
      database: 0,
      protocol: 2,
      name: null,
      subscriptions: { "": new Set(), p: new Set(), s: new Set() },
      backlog: [],
      watched: new Set(),
      hasWatchedKeyChanged: false,
      transaction: undefined,
      closesAfterReply: false,
      send: (reply) => peer.write(encodeReply(reply, session.protocol)),
      kill: () => {
        this.#server.sessions.delete(session.id);
        peer.close();
      },
    };
    this.#server.sessions.set(session.id, session);
    const reader = new CommandReader();
    const enqueue = (work: () => void): void => this.#schedule(() => this.#ifOpen(session, work));
    return {
      receive: (bytes, sending) =>
        this.#ifOpen(session, () => {
          const commands = [...reader.read(bytes)];
          for (const command of commands) {
            if (sending !== undefined) {
              const { sentAtMs, heardUntilMs, calls, openCalls } = sending;
              const isMixed = commands.length > 1 && openCalls.some((call) => !calls.includes(call));
              this.#sendings.set(command, {
                sentAtMs,
                calls: isMixed && calls.length > 0 ? openCalls : calls,
                ...(heardUntilMs !== undefined && { heardUntilMs }),
              });
            }
            enqueue(() => this.#serve(command, session, peer));
          }
        }),
      close: () => enqueue(() => this.#server.sessions.delete(session.id)),
    };
  }

  readonly #notify = (event: string, name: string): void => notify(this.#server, event, name);

  #schedule(run: () => void): void {
    if (this.#options.schedule === undefined) run();
    else this.#options.schedule(run);
  }

  #ifOpen(session: RespSession, work: () => void): void {
    // Client IDs start again after a restart.
    if (this.#server.sessions.get(session.id) !== session) return;
    try {
      work();
    } catch (error) {
      if (!(error instanceof NotSimulated)) throw error;
      this.#server.sessions.delete(session.id);
      this.#options.onEscape(error.message);
    }
  }

  #serve(command: Args, session: RespSession, peer: RespPeer): void {
    if (this.#blocked.has(session)) {
      session.backlog.push(command);
      return;
    }
    const { reply, wait } = this.#execute(command, session);
    if (wait === undefined || wait.isOver(reply)) this.#finish(session, reply);
    else
      this.#block(session, { command, wait, peer, untilWallMs: this.#server.node.wallMs() + wait.timeoutMs });
    this.#serveBlocked();
    this.#planSweep(peer);
  }

  #execute(command: Args, session: RespSession): { reply: Reply; wait: Wait | undefined } {
    const server = this.#server;
    const { node } = server;
    this.#ran.length = 0;
    let wait: Wait | undefined;
    const onWait = (asked: Wait): void => void (wait = asked);
    const reply = node.atomically((wallMs) => {
      const holder = {
        node: node.name,
        keys: node.keys,
        log: this.#log,
        wallMs,
        decode: textOf,
        notify: this.#notify,
      };
      const db = new Database(holder, session.database);
      return this.#dispatch(
        command,
        { server, session, db, selection: session, isFromScript: false },
        onWait,
      );
    });
    for (const report of this.#reports.splice(0)) if (wait?.isOver(reply) !== false) report();
    for (const event of this.#log.take()) node.record(event);
    return { reply, wait };
  }

  #finish(session: RespSession, reply: Reply): void {
    this.#options.afterCommand?.();
    this.#ifOpen(session, () => {
      session.send(reply);
      if (session.closesAfterReply) session.kill();
    });
  }

  #block(session: RespSession, blocked: Blocked): void {
    this.#planTimeout(session, blocked, this.#server.node.durationMs(blocked.wait.timeoutMs));
    this.#report(blocked.command, { session, isFromScript: false }, { watchedKeys: [] });
    for (const report of this.#reports.splice(0)) report();
  }

  /** A timer acts only while its own `blocked` is the session's entry, so a copy cancels the earlier timer. */
  #planTimeout(session: RespSession, blocked: Blocked, delayMs: number): void {
    this.#blocked.set(session, blocked);
    const timeOut = (): void => {
      if (this.#blocked.get(session) === blocked) this.#unblock(session, blocked, blocked.wait.timeoutReply);
    };
    if (blocked.wait.timeoutMs > 0) blocked.peer.after(delayMs, () => this.#schedule(timeOut));
  }

  /** A master that becomes a replica answers its blocked clients with an error, and closes their connections. */
  #dismissBlocked(): void {
    for (const session of this.#blocked.keys()) {
      this.#ifOpen(session, () => {
        session.send(failure("UNBLOCKED force unblock from blocking operation, instance state changed"));
        session.kill();
      });
    }
    this.#blocked.clear();
  }

  #unblock(session: RespSession, { peer }: Blocked, reply: Reply): void {
    this.#blocked.delete(session);
    this.#finish(session, reply);
    const serveNext = (): void => {
      for (const command of session.backlog.splice(0))
        this.#ifOpen(session, () => this.#serve(command, session, peer));
    };
    if (session.backlog.length > 0) this.#schedule(serveNext);
  }

  /** Serving one client may push to the list of another. Each round but the last unblocks a client. */
  #serveBlocked(): void {
    while (this.#hasKeyChanged && this.#blocked.size > 0) {
      this.#hasKeyChanged = false;
      const served: [RespSession, Blocked, Reply][] = [];
      for (const [session, blocked] of this.#blocked) {
        this.#ifOpen(session, () => {
          const { reply } = this.#execute(blocked.command, session);
          if (blocked.wait.isOver(reply)) served.push([session, blocked, reply]);
        });
      }
      for (const [session] of served) this.#blocked.delete(session);
      for (const one of served) this.#unblock(...one);
    }
  }

  /** Keys otherwise expire when they are read, which is too late for a client that waits for the notification. */
  #planSweep(peer: RespPeer): void {
    const { node, hasKeyListener } = this.#server;
    if (!hasKeyListener || this.#isSweepDue) return;
    if (node.keys.entries().every(([, key]) => key.expiresAtMs === Infinity)) return;
    this.#isSweepDue = true;
    peer.after(SWEEP_INTERVAL_MS, () => {
      this.#isSweepDue = false;
      this.#schedule(() => {
        if (this.#server.hasKeyListener) node.atomically((wallMs) => node.keys.sweep(wallMs));
        this.#planSweep(peer);
      });
    });
  }

  /** @param onWait is absent in scripts and transactions, which never block. */
  #dispatch(command: Args, call: CommandContext, onWait?: (wait: Wait) => void): Reply {
    const name = nameOf(command);
    const known = COMMANDS.get(name);
    if (known === undefined) throw unsupported(`the command ${name.replace("|", " ").toUpperCase()}`);
    const [arity, run] = known;
    const { transaction, watched } = call.session;
    const watchedKeys = name === "exec" ? [...watched] : [];
    try {
      if (!fitsArity(command, arity)) throw wrongArity(name);
      this.#assertAllowed(name, call);
      if (call.server.node.errors.size > 0) this.#assertAccepted(command, call);
      if (transaction !== undefined && !NEVER_QUEUED.has(name)) {
        transaction.commands.push(command);
        return status("QUEUED");
      }
      // As in MONITOR, EXEC follows the commands that it runs.
      if (name !== "exec") this.#begin(executed(command, call));
      const args = command.slice(name.includes("|") ? 2 : 1);
      const wait = waitOf(name, args);
      const { server, session, selection, isFromScript } = call;
      const reply = run(args, {
        server,
        session,
        db: call.db.select(selection.database),
        selection,
        isFromScript,
      });
      if (wait !== undefined) onWait?.(wait);
      if (name === "exec") this.#begin(executed(command, call));
      const isRefusedSet = (name === "set" && reply === null) || (name === "setnx" && reply === 0);
      const hasSameValue =
        isRefusedSet &&
        server.node.keys.stored(storedName(selection.database, args[0] ?? ""))?.value === args[1];
      this.#report(command, call, { reply, running: this.#log.running, watchedKeys, hasSameValue });
      return reply;
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      if (transaction !== undefined) transaction.isAborted = true;
      this.#report(command, call, { reply: failure(error.message), watchedKeys });
      return failure(error.message);
    }
  }

  #begin(command: ExecutedCommand): void {
    this.#log.begin(command);
    this.#options.onExecuted?.(command);
  }

  /** EXEC names no key, but its reply says whether the watched keys had changed. */
  #report(
    command: Args,
    { session: { sender }, isFromScript }: Pick<CommandContext, "session" | "isFromScript">,
    { reply, running, watchedKeys, hasSameValue }: Outcome,
  ): void {
    const { onCommand } = this.#options;
    const { worker } = sender;
    if (onCommand === undefined || worker === undefined) return;
    const named = commandName(command);
    const keys = keysNamedBy(command).map(textOf);
    for (const name of watchedKeys) keys.push(placeOf(name).resource);
    const [key] = keys;
    // This runs for every command, so the fields are added in place. Spreads took a tenth of a search.
    const answered: Answered = Object.assign(
      named,
      key === undefined ? {} : { key },
      reply === undefined ? {} : replyKind(reply),
    );
    if (hasSameValue === true) Object.assign(answered, { hasSameValue });
    if (isFromScript) {
      if (this.#ran.length < SCRIPT_COMMANDS_MAX) this.#ran.push(answered);
      return;
    }
    const ran = this.#ran.splice(0);
    if (keys.length === 0 && !isScript(named.command) && !KEYLESS.test(named.command)) return;
    const place = { kind: "command-run", node: this.#server.node.name, worker } as const;
    const served = Object.assign(place, answered, running, ran.length > 0 ? { ran } : {});
    this.#reports.push(() => onCommand(Object.assign(served, this.#sendings.get(command)), keys, command));
  }

  /** Rejects the command as a server does that is full, read-only, loading, busy or locked by a password. */
  #assertAccepted(command: Args, call: CommandContext): void {
    const error = rejectionOf(call.server.node.errors, ...this.#needsOf(command, call));
    if (error === undefined) {
      this.#mayScriptTakeMemory = call.isFromScript
        ? this.#mayScriptTakeMemory || needsOf(nameOf(command)).writes
        : scriptFlagsOf(command, call.server) !== undefined;
    } else if (nameOf(command) === "exec") {
      endTransaction(call.session);
      throw new CommandError(`EXECABORT Transaction discarded because of: ${error.message}`);
    } else throw new CommandError(error.message);
  }

  #needsOf(
    command: Args,
    { server, session: { transaction }, isFromScript, wasQueued }: CommandContext,
  ): Needs[] {
    const of = (one: Args): Needs => needsOf(nameOf(one), scriptFlagsOf(one, server));
    const own = of(command);
    if (isFromScript) return [{ ...own, takesMemory: own.takesMemory && !this.#mayScriptTakeMemory }];
    // EXEC is rejected as a whole, for the needs of any of its commands.
    if (wasQueued === true) return [];
    if (transaction === undefined || own.name === "discard" || own.name === "quit") return [own];
    if (own.name === "exec") return [own, ...transaction.commands.map(of)];
    // The queue itself takes memory, so a full server does not even queue a DEL.
    return [{ ...own, takesMemory: true }];
  }

  #assertAllowed(name: string, { session, isFromScript }: CommandContext): void {
    if (isFromScript && Object.hasOwn(SESSION_COMMANDS, name)) {
      throw new CommandError("ERR This Redis command is not allowed from script");
    }
    if (
      this.#options.deniedCommands?.includes(name) === true ||
      (name === "time" && this.#server.node.deniesTime())
    ) {
      const reason = `User default has no permissions to run the '${name}' command`;
      throw new CommandError(isFromScript ? `ERR ACL failure in script: ${reason}` : `NOPERM ${reason}`);
    }
    if (isSubscriberOnly(session) && !FOR_SUBSCRIBERS.has(name)) {
      throw new CommandError(`ERR Can't execute '${name}': the connection is in subscriber mode`);
    }
  }
}

function refuseValkeyCommand(): never {
  throw unsupported(
    "the command DELIFEQ, which only Valkey has. On Redis, use DELEX with IFEQ or a Lua script. To test it on real Valkey servers, also set REDIS_SERVER to the path of valkey-server",
  );
}

/** In lower case, with a subcommand as in `client|kill`. */
function nameOf([name = "", subcommand = ""]: Args): string {
  const first = name.toLowerCase();
  return WITH_SUBCOMMANDS.has(first) ? `${first}|${subcommand.toLowerCase()}` : first;
}

/** As in Redis, a negative arity is a minimum. */
function fitsArity({ length }: Args, arity: number): boolean {
  return arity < 0 ? length >= -arity : length === arity;
}

function executed(args: Args, { session, selection, isFromScript }: CommandContext): ExecutedCommand {
  return {
    client: isFromScript ? undefined : session.id,
    sender: session.sender,
    database: selection.database,
    args,
  };
}
