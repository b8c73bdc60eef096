/**
 * Serves a simulated node to unmodified Redis clients: bytes in, bytes out. Bytes are Latin-1 strings. The caller
 * supplies the network and stalls.
 */
import type { NodeEvent } from "../../../../model/history/event.ts";
import { RandomStream } from "../../../../model/random-stream.ts";
import { ReadTracker } from "../../read-tracker.ts";
import { type SimulatedNode, withOwner } from "../simulated-node.ts";
import { type Args, type Command, DATA_COMMANDS, wrongArity } from "./data-commands.ts";
import { Database } from "./database.ts";
import type { Lua } from "./lua.ts";
import {
  CommandError,
  CommandReader,
  encodeReply,
  failure,
  NotSimulated,
  type Reply,
  status,
  unsupported,
} from "./protocol.ts";
import {
  type Call,
  isSubscriberOnly,
  SERVER_COMMANDS,
  SESSION_COMMANDS,
  type Server,
  type Session,
} from "./server-commands.ts";

export interface RespServerOptions {
  readonly lua: Lua;
  /** Reports a request that cannot be simulated. The connection goes silent, so the client cannot hide it. */
  readonly onEscape: (message: string) => void;
  /** Commands that the ACL denies, such as `eval` or `client|kill`. */
  readonly deniedCommands?: readonly string[];
  /** Called between a command and its reply, so that a fault can occur there. */
  readonly afterCommand?: () => void;
  /** Runs each command now, or later and in order if the node is stalled. */
  readonly schedule?: (run: () => void) => void;
}

/** The client's end of a connection. */
export interface RespPeer {
  readonly worker?: string;
  write(bytes: string): void;
  /** The server closed the connection. It is not called when the server dies. */
  close(): void;
}

export interface RespConnection {
  receive(bytes: string): void;
  /** The client closed the connection. Commands that were received before still run. */
  close(): void;
}

const COMMANDS = new Map<string, Command<Call>>(Object.entries({ ...SERVER_COMMANDS, ...SESSION_COMMANDS }));
for (const [name, [arity, run]] of Object.entries(DATA_COMMANDS)) {
  COMMANDS.set(name, [arity, (args, { db }) => run(args, db)]);
}
const WITH_SUBCOMMANDS = new Set(["client", "config", "script"]);
const NEVER_QUEUED = new Set(["multi", "exec", "discard", "watch", "quit"]);
const FOR_SUBSCRIBERS = new Set(["subscribe", "unsubscribe", "ping", "quit"]);

/** One per node and run. Connections and cached scripts end with the node's process. */
export class RespServer {
  readonly #options: RespServerOptions;
  readonly #server: Server;
  readonly #record: (event: NodeEvent) => void;
  /** The key events of the running command, script or transaction. */
  readonly #events: NodeEvent[] = [];
  #lastClientId = 0;
  #reads = new ReadTracker();
  /** Completes the key events of the running command. */
  #annotate: ReturnType<ReadTracker["command"]> = (event) => event;

  constructor(node: SimulatedNode, options: RespServerOptions) {
    this.#options = options;
    const sessions = new Map<number, Session>();
    const scripts = new Map<string, string>();
    const access = node.attach({
      onKeyChange: (key) => {
        for (const session of sessions.values()) session.hasWatchedKeyChanged ||= session.watched.has(key);
      },
      onScriptFlush: () => scripts.clear(),
      onExit: () => {
        sessions.clear();
        scripts.clear();
        this.#lastClientId = 0;
        this.#reads = new ReadTracker();
      },
    });
    this.#record = access.record;
    const random = RandomStream.fromSeed(node.name);
    this.#server = {
      node: { ...access, record: (event) => this.#noteEvent(this.#annotate(event)) },
      lua: options.lua,
      sessions,
      scripts,
      random: () => random.fraction(),
      dispatch: (command, call) => this.#dispatch(command, call),
    };
  }

  /** Only while the node is up. */
  connect(peer: RespPeer): RespConnection {
    const session: Session = {
      id: ++this.#lastClientId,
      protocol: 2,
      name: null,
      channels: new Set(),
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
    const { schedule = (run: () => void) => run() } = this.#options;
    const enqueue = (work: () => void): void => schedule(() => this.#ifOpen(session, work));
    return {
      receive: (bytes) =>
        this.#ifOpen(session, () => {
          for (const command of reader.read(bytes)) enqueue(() => this.#serve(command, session, peer));
        }),
      close: () => enqueue(() => this.#server.sessions.delete(session.id)),
    };
  }

  #ifOpen(session: Session, work: () => void): void {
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

  #serve(command: Args, session: Session, { worker }: RespPeer): void {
    const server = this.#server;
    const reply = server.node.atomically((wallMs) =>
      this.#dispatch(command, {
        server,
        session,
        db: new Database(server.node, wallMs),
        isFromScript: false,
      }),
    );
    for (const event of this.#events.splice(0)) this.#record(withOwner(event, worker));
    this.#options.afterCommand?.();
    this.#ifOpen(session, () => {
      session.send(reply);
      if (session.closesAfterReply) session.kill();
    });
  }

  /** A key that gets its expiry in the atomic step that creates it was never without one. */
  #noteEvent(event: NodeEvent): void {
    const last = this.#events.at(-1);
    const isUnexpiring = last?.kind === "key-set" && last.expiresInMs === null;
    if (isUnexpiring && event.kind === "key-raised" && event.resource === last.resource) {
      this.#events.splice(-1, 1, { ...last, expiresInMs: event.expiresInMs });
    } else this.#events.push(event);
  }

  #dispatch(command: Args, call: Call): Reply {
    const first = (command[0] ?? "").toLowerCase();
    const name = WITH_SUBCOMMANDS.has(first) ? `${first}|${(command[1] ?? "").toLowerCase()}` : first;
    const known = COMMANDS.get(name);
    if (known === undefined) throw unsupported(`the command ${name.replace("|", " ").toUpperCase()}`);
    const [arity, run] = known;
    const { transaction } = call.session;
    try {
      if (arity < 0 ? command.length < -arity : command.length !== arity) throw wrongArity(name);
      this.#assertAllowed(name, call);
      if (transaction !== undefined && !NEVER_QUEUED.has(name)) {
        transaction.commands.push(command);
        return status("QUEUED");
      }
      // As in MONITOR, EXEC follows the commands that it runs.
      if (!call.isFromScript && name !== "exec")
        this.#annotate = this.#reads.command(call.session.id, command);
      const reply = run(command.slice(name === first ? 1 : 2), call);
      if (name === "exec") this.#reads.command(call.session.id, command);
      return reply;
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      if (transaction !== undefined) transaction.isAborted = true;
      return failure(error.message);
    }
  }

  #assertAllowed(name: string, { session, isFromScript }: Call): void {
    if (isFromScript && Object.hasOwn(SESSION_COMMANDS, name)) {
      throw new CommandError("ERR This Redis command is not allowed from script");
    }
    if (this.#options.deniedCommands?.includes(name) === true) {
      const reason = `User default has no permissions to run the '${name}' command`;
      throw new CommandError(isFromScript ? `ERR ACL failure in script: ${reason}` : `NOPERM ${reason}`);
    }
    if (isSubscriberOnly(session) && !FOR_SUBSCRIBERS.has(name)) {
      throw new CommandError(`ERR Can't execute '${name}': the connection is in subscriber mode`);
    }
  }
}
