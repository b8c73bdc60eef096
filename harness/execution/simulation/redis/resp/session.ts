/** The state that a command sees: its server, its connection and the keys. */
import type { Sender } from "../../../../model/history/event.ts";
import type { NodeAccess } from "../simulated-node.ts";
import type { Args } from "../../../../evidence/commands/command.ts";
import type { Database } from "../../../../evidence/commands/database.ts";
import type { Lua } from "./lua.ts";
import type { Reply } from "../../../../evidence/commands/reply.ts";
import type { Protocol } from "./protocol.ts";

/** The state of one connection. */
export interface RespSession {
  readonly id: number;
  readonly sender: Sender;
  database: number;
  protocol: Protocol;
  name: string | null;
  /** By the prefix of their command: channels, patterns and shard channels. */
  readonly subscriptions: Readonly<Record<"" | "p" | "s", Set<string>>>;
  /** The commands that arrived while an earlier one blocks the connection. */
  readonly backlog: Args[];
  readonly watched: Set<string>;
  hasWatchedKeyChanged: boolean;
  transaction: { readonly commands: Args[]; isAborted: boolean } | undefined;
  closesAfterReply: boolean;
  readonly send: (reply: Reply) => void;
  readonly kill: () => void;
}

export interface Server {
  readonly node: NodeAccess;
  readonly lua: Lua;
  readonly sessions: Map<number, RespSession>;
  /** Script sources by SHA-1. */
  readonly scripts: Map<string, string>;
  readonly functions: Map<string, Readonly<Record<"library" | "source" | "flags", string>>>;
  /** The value of `notify-keyspace-events`. */
  keyspaceEvents: string;
  /** Whether a client may have subscribed to keyspace notifications. */
  hasKeyListener: boolean;
  readonly random: () => number;
  readonly replicationInfo?: (() => readonly string[]) | undefined;
  readonly dispatch: (command: Args, call: CommandContext) => Reply;
}

export interface CommandContext {
  readonly server: Server;
  readonly session: RespSession;
  readonly db: Database;
  /** What SELECT changes: the session, or the choice of one script. */
  readonly selection: { database: number };
  readonly isFromScript: boolean;
  /** EXEC is running it. */
  readonly wasQueued?: true;
}
