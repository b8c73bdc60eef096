/** The commands on connections, server state, and transactions. */
import type { Args, Command } from "../../../../evidence/commands/command.ts";
import {
  CommandError,
  failure,
  OK,
  parseInteger,
  type Reply,
  status,
  unsupported,
  globPattern,
} from "../../../../evidence/commands/reply.ts";
import { isSubscriberOnly, PUBLISH_COMMANDS, SUBSCRIBE_COMMANDS } from "./pub-sub.ts";
import { SCRIPT_COMMANDS } from "./script-commands.ts";
import type { CommandContext, RespSession } from "./session.ts";

/** The first version with every Redis command of the model. */
const VERSION = "8.4.0";
const DATABASE_COUNT = 16;

const LOADING = ["loading:1", "loading_eta_seconds:1"];

function info(requested: Args, { server: { node, replicationInfo } }: CommandContext): Reply {
  const { wasReplica } = node.replication().read();
  const sections = {
    Server: [
      `redis_version:${VERSION}`,
      "redis_mode:standalone",
      `run_id:${node.runId()}`,
      `uptime_in_seconds:${node.uptimeS()}`,
    ],
    Memory: ["maxmemory:0", `maxmemory_policy:${node.evictionPolicy()}`],
    Persistence: [
      ...(node.errors.has("LOADING") ? LOADING : ["loading:0"]),
      `aof_enabled:${Number(node.persistence() !== "none")}`,
    ],
    Stats: [`total_net_repl_input_bytes:${Number(wasReplica)}`, `evicted_keys:${node.evictedCount()}`],
    Replication:
      replicationInfo?.() ?? node.replication().infoLines(node.runId(), node.errors.has("READONLY")),
    Cluster: ["cluster_enabled:0"],
  };
  const names = requested.map((name) => name.toLowerCase());
  const isAll = names.length === 0 || names.some((name) => ["all", "default", "everything"].includes(name));
  const shown = Object.entries(sections).filter(([name]) => isAll || names.includes(name.toLowerCase()));
  if (shown.length === 0) throw unsupported(`INFO ${requested.join(" ")}`);
  const text = shown.map(([name, lines]) => `# ${name}\r\n${lines.join("\r\n")}\r\n`).join("\r\n");
  return { kind: "verbatim", text };
}

function configGet(patterns: Args, { server: { node, keyspaceEvents } }: CommandContext): Reply {
  const settings = {
    appendonly: node.persistence() === "none" ? "no" : "yes",
    appendfsync: node.persistence() === "aof-always" ? "always" : "everysec",
    "no-appendfsync-on-rewrite": "no",
    save: "",
    "repl-backlog-ttl": String(node.replication().backlogTtlS),
    maxmemory: "0",
    "maxmemory-policy": node.evictionPolicy(),
    "notify-keyspace-events": keyspaceEvents,
  };
  const globs = patterns.map((pattern) => globPattern(pattern.toLowerCase()));
  const found = Object.entries(settings).filter(([name]) => globs.some((glob) => glob.test(name)));
  if (found.length === 0) throw unsupported(`CONFIG GET ${patterns.join(" ")}`);
  return { kind: "map", items: found.flat() };
}

function configSet([name = "", value = "", ...more]: Args, { server }: CommandContext): Reply {
  if (name.toLowerCase() !== "notify-keyspace-events" || more.length > 0)
    throw unsupported(`CONFIG SET ${more[0] ?? name}`);
  server.keyspaceEvents = value;
  return OK;
}

function waitForReplicas(_args: Args, { server }: CommandContext): Reply {
  if (server.node.errors.has("READONLY"))
    throw new CommandError("ERR WAIT cannot be used with replica instances.");
  if (server.node.replication().read().replicaCount > 0) throw unsupported("WAIT on a node with replicas");
  return 0;
}

function hello([version, ...options]: Args, { server, session }: CommandContext): Reply {
  if (version === "2" || version === "3") session.protocol = version === "2" ? 2 : 3;
  else if (version !== undefined) return failure("NOPROTO unsupported protocol version");
  const nameAt = options.findIndex((option) => option.toUpperCase() === "SETNAME");
  if (nameAt >= 0) session.name = options[nameAt + 1] ?? null;
  const { protocol: proto, id } = session;
  const role = server.node.errors.has("READONLY") ? "replica" : "master";
  const facts = { server: "redis", version: VERSION, proto, id, mode: "standalone", role };
  return { kind: "map", items: [...Object.entries(facts).flat(), "modules", []] };
}

function killClient(args: Args, { server, session }: CommandContext): Reply {
  const [filter = "", id = ""] = args;
  if (args.length !== 2 || filter.toUpperCase() !== "ID") throw unsupported("CLIENT KILL other than by ID");
  const target = server.sessions.get(parseInteger(id));
  if (target === undefined || target === session) return 0;
  target.kill();
  return 1;
}

function multi(_args: Args, { session }: CommandContext): Reply {
  if (session.transaction !== undefined) return failure("ERR MULTI calls can not be nested");
  session.transaction = { commands: [], isAborted: false };
  return OK;
}

function watch(keys: Args, { session, db }: CommandContext): Reply {
  if (session.transaction !== undefined) return failure("ERR WATCH inside MULTI is not allowed");
  for (const key of keys) {
    // Removes an expired key now, so that its removal does not count as a change.
    db.find(key);
    session.watched.add(db.nameOf(key));
  }
  return OK;
}

export function endTransaction(session: RespSession): Reply {
  session.transaction = undefined;
  session.watched.clear();
  session.hasWatchedKeyChanged = false;
  return OK;
}

function exec(_args: Args, call: CommandContext): Reply {
  const { server, session, db } = call;
  // Expiry counts as a change.
  for (const key of session.watched) server.node.keys.find(key, db.wallMs);
  const { transaction, hasWatchedKeyChanged } = session;
  if (transaction === undefined) return failure("ERR EXEC without MULTI");
  endTransaction(session);
  if (transaction.isAborted) return failure("EXECABORT Transaction discarded because of previous errors.");
  if (hasWatchedKeyChanged) return { kind: "null-array" };
  return transaction.commands.map((command) => server.dispatch(command, { ...call, wasQueued: true }));
}

function select([index = ""]: Args, { selection }: CommandContext): Reply {
  const database = parseInteger(index);
  if (database < 0 || database >= DATABASE_COUNT) return failure("ERR DB index is out of range");
  selection.database = database;
  return OK;
}

/** A command that always replies OK. */
function action(arity: number, act: (call: CommandContext, args: Args) => unknown): Command<CommandContext> {
  const run = (args: Args, call: CommandContext): Reply => {
    act(call, args);
    return OK;
  };
  return [arity, run];
}

/** Allowed in scripts too. */
export const SERVER_COMMANDS: Readonly<Record<string, Command<CommandContext>>> = {
  ping: [
    -1,
    ([text], { session }) => (isSubscriberOnly(session) ? ["pong", text ?? ""] : (text ?? status("PONG"))),
  ],
  echo: [2, ([text = ""]) => text],
  select: [2, select],
  info: [-1, info],
  time: [1, (_args, { server }) => [...server.node.time()]],
  wait: [3, waitForReplicas],
  ...PUBLISH_COMMANDS,
};

/** Not allowed in scripts. Subcommands are named as in ACL rules. */
export const SESSION_COMMANDS: Readonly<Record<string, Command<CommandContext>>> = {
  hello: [-1, hello],
  quit: action(-1, ({ session }) => (session.closesAfterReply = true)),
  role: [
    1,
    (_args, { server }) =>
      server.node.errors.has("READONLY") ? ["slave", "127.0.0.1", 0, "connect", -1] : ["master", 0, []],
  ],
  "config|get": [-3, configGet],
  "config|set": [-4, configSet],
  "client|id": [2, (_args, { session }) => session.id],
  "client|kill": [-3, killClient],
  "client|getname": [2, (_args, { session }) => session.name],
  "client|setname": action(3, ({ session }, [name = null]) => (session.name = name)),
  "client|setinfo": [4, () => OK],
  // Clients probe for this feature of Redis Enterprise and expect other servers to refuse it.
  "client|maint_notifications": [
    -2,
    () => failure("ERR unknown subcommand 'MAINT_NOTIFICATIONS'. Try CLIENT HELP."),
  ],
  ...SUBSCRIBE_COMMANDS,
  multi: [1, multi],
  exec: [1, exec],
  discard: [
    1,
    (_args, { session }) =>
      session.transaction === undefined ? failure("ERR DISCARD without MULTI") : endTransaction(session),
  ],
  watch: [-2, watch],
  unwatch: [1, (_args, { session }) => endTransaction(session)],
  ...SCRIPT_COMMANDS,
  "script|flush": action(-2, ({ server }) => server.node.answer({ kind: "flush-scripts" })),
};
