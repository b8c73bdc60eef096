/**
 * The reader of traffic. It takes the commands of one server in the order in which they ran, follows scripts, MULTI and
 * WATCH, and says what each sender knew of a key when it changed it. Here are five ways to send one DEL:
 *
 *     commands                               read         may have compared
 *     DEL k                                  -            nothing
 *     GET k, DEL k                           separately   nothing
 *     WATCH k, GET k, MULTI, DEL k, EXEC     watched      nothing
 *     EVAL … k a1, which calls GET, DEL      in-script    a1
 *     EVAL … k a1, which calls EXISTS, DEL   in-script    nothing, because EXISTS does not show the owner
 *
 * change.ts turns that into a check. `explore` and `chaos` use the reader through change-log.ts, and a capture through
 * modes/capture/replay/steps.ts.
 */
import { isId } from "../keys/key-owner.ts";
import type { Sender } from "../../model/history/event.ts";
import { actOf, isReading, isScript, keysNamedBy, meaningOf } from "../commands/command-table.ts";
import type { Act, Args, Meaning } from "../commands/command.ts";
import { storedName } from "../commands/key-space.ts";
import type { PriorRead } from "./change.ts";
import { Recent } from "./recent.ts";

/** As in MONITOR, a script comes before its calls, and EXEC after the commands of its transaction. */
export interface SentCommand {
  /** Identifies the connection. Undefined for a call of the script that is running. */
  readonly client: string | number | undefined;
  /** If the sender is not given, the reader does not link a separate read, such as GET, to a later write. */
  readonly sender?: Sender;
  readonly database: number;
  /** The command's name, then its arguments. */
  readonly args: Args;
}

export interface RedisCall extends Meaning {
  /** In lower case. */
  readonly name: string;
  readonly args: Args;
  readonly database: number;
}

/** One command of a client, or one script with its calls so far. */
export interface ClientRequest {
  /** EVAL, EVALSHA or FCALL, if it is a script. */
  readonly script: RedisCall | undefined;
  /** The arguments of the script that may be the caller's owner value. */
  readonly claims: Args;
  /**
   * Set once the script has run a command that may return an owner value. Before that, it cannot have compared the
   * owner.
   */
  mayKnowOwner: boolean;
  readonly calls: RedisCall[];
  /** Connections are numbered in the order of their first commands. */
  readonly connection: string;
  readonly isInTransaction: boolean;
  /** By the `storedName` of each key. */
  readonly uses: Map<string, KeyUse>;
}

/** What one request asks of one key. */
export interface KeyUse {
  readonly database: number;
  readonly key: string;
  readonly calls: RedisCall[];
  readonly acts: Set<Act>;
  /** It runs in a transaction that watches the key. */
  readonly isWatched: boolean;
  /** How the sender had read the key before the latest call that may change it. */
  priorRead: PriorRead;
  /** The claims of the request, if its script may have compared them with the owner before that call. */
  claims: Args;
}

interface Connection {
  readonly id: string;
  isInTransaction: boolean;
  /** Each watched key, and the command that has read it since. */
  readonly watched: Map<string, string | undefined>;
}

/** MONITOR does not report closed connections, so the oldest entries are forgotten. */
const CONNECTIONS_MAX = 10_000;
const SEPARATE_READS_MAX = 50_000;
const TRANSACTION_ENDS = new Set(["exec", "discard", "unwatch", "reset"]);
/**
 * The kinds of command that may read a key. Those that reveal more come first: GET shows the owner, but EXISTS does
 * not.
 */
const READS: readonly Act[] = ["read", "unknown", "probe"];

export class TrafficReader {
  #connection: Connection = { id: "0", isInTransaction: false, watched: new Map() };
  #connectionCount = 0;
  #request = requestOn(this.#connection, undefined);
  /**
   * The worker that sent the latest command, or the connection if the worker is unknown. Reads are tracked by worker,
   * because a worker may read on one connection of its pool and write on another.
   */
  #process: string | undefined;
  readonly #decode: (key: string) => string;
  #connections = new Recent<Connection>(CONNECTIONS_MAX);
  /** The command with which a process has read a key that it has not changed since. */
  readonly #separateReads = new Recent<string>(SEPARATE_READS_MAX);

  /** @param decode turns an argument into the name of a key. */
  constructor(decode: (key: string) => string = (key) => key) {
    this.#decode = decode;
  }

  /** The request to which the latest command belongs. */
  get request(): ClientRequest {
    return this.#request;
  }

  /** Whether a command of this client belongs to the running script or transaction. */
  continues(client: SentCommand["client"]): boolean {
    if (client === undefined) return true;
    return this.#connection.isInTransaction && this.#connections.get(`${client}`) === this.#connection;
  }

  /** The server's process has ended, and its connections with it. */
  forgetConnections(): void {
    this.#connections = new Recent(CONNECTIONS_MAX);
  }

  read({ client, sender, database, args: words }: SentCommand): void {
    const [name, args] = [words[0]?.toLowerCase() ?? "", words.slice(1)];
    const call: RedisCall = { name, args, database, ...meaningOf(name, args) };
    if (client !== undefined) this.#begin(`${client}`, call);
    this.#process = sender && (sender.worker ?? this.#connection.id);
    if (call === this.#request.script) return;
    this.#request.calls.push(call);
    for (const key of keysNamedBy(words)) this.#useKey(key, call);
  }

  /**
   * The latest command has set or deleted this key, so its sender's separate read is used up. A command that changes nothing,
   * such as a refused SET NX from another caller in the same process, leaves the read in place.
   */
  forgetRead(name: string): void {
    this.#separateReads.delete(`${this.#process} ${name}`);
  }

  #begin(client: string, call: RedisCall): void {
    const open = (): Connection => ({
      id: String(++this.#connectionCount),
      isInTransaction: false,
      watched: new Map(),
    });
    this.#connection = this.#connections.get(client) ?? open();
    this.#connections.set(client, this.#connection);
    if (call.name === "multi") this.#connection.isInTransaction = true;
    if (TRANSACTION_ENDS.has(call.name)) {
      this.#connection.isInTransaction = false;
      this.#connection.watched.clear();
    }
    this.#request = requestOn(this.#connection, isScript(call.name) ? call : undefined);
  }

  #useKey(key: string, call: RedisCall): void {
    const { uses, script, claims, isInTransaction } = this.#request;
    const { database, act } = call;
    const name = storedName(database, this.#decode(key));
    const { watched } = this.#connection;
    if (call.name === "watch") {
      if (!watched.has(name)) watched.set(name, undefined);
      return this.forgetRead(name);
    }
    const isWatched = isInTransaction && watched.has(name);
    const use: KeyUse = uses.get(name) ?? {
      database,
      key,
      calls: [],
      acts: new Set(),
      isWatched,
      priorRead: {},
      claims: [],
    };
    uses.set(name, use);
    if (!isReading(act)) {
      use.priorRead = this.#priorRead(name, use);
      // HINCRBY shows an owner's count. A write after EXISTS creates a missing key, which has no owner.
      const knowsKey = use.acts.has("count") || (use.acts.has("probe") && act === "write");
      if (this.#request.mayKnowOwner || knowsKey || call.presents !== undefined) use.claims = claims;
    }
    this.#request.mayKnowOwner ||= script !== undefined && mayShowOwner(call, claims);
    if (script === undefined && READS.includes(act)) this.#noteRead(name, call);
    use.calls.push(call);
    use.acts.add(act);
  }

  #priorRead(name: string, { calls, acts, isWatched }: KeyUse): PriorRead {
    const bestAct = READS.find((act) => acts.has(act));
    const inScript = bestAct && calls.find(({ act }) => act === bestAct);
    if (inScript !== undefined) return { read: "in-script", readWith: inScript.name.toUpperCase() };
    const readWith =
      this.#connection.watched.get(name) ?? this.#separateReads.get(`${this.#process} ${name}`);
    return readWith === undefined ? {} : { read: isWatched ? "watched" : "separately", readWith };
  }

  #noteRead(name: string, call: RedisCall): void {
    const { watched } = this.#connection;
    if (watched.has(name)) watched.set(name, moreRevealingRead(watched.get(name), call));
    if (this.#process === undefined) return;
    const id = `${this.#process} ${name}`;
    this.#separateReads.set(id, moreRevealingRead(this.#separateReads.get(id), call));
  }
}

const moreRevealingRead = (earlier: string | undefined, call: RedisCall): string =>
  earlier !== undefined && READS.indexOf(actOf(earlier)) < READS.indexOf(call.act)
    ? earlier
    : call.name.toUpperCase();

/**
 * Whether this command may tell its script who owns the lock. A read of any key counts, because a lock may keep its
 * owner in a second key. So does a command on a key whose name contains the caller's value.
 */
function mayShowOwner({ act, presents, returnsValue, args: [key = ""] }: RedisCall, claims: Args): boolean {
  if (act === "read" || act === "unknown" || presents !== undefined || returnsValue === true) return true;
  return claims.some((claim) => claim.length < key.length && key.includes(claim) && isId(claim));
}

function requestOn({ id, isInTransaction }: Connection, script: RedisCall | undefined): ClientRequest {
  const [, keyCount, ...args] = script?.args ?? [];
  // Most locks pass their owner value in ARGV. Some pass it as a further key, so the keys after the first count too.
  const claims = [...args.slice(Number(keyCount)), ...args.slice(1, Number(keyCount))];
  return { script, claims, mayKnowOwner: false, connection: id, isInTransaction, calls: [], uses: new Map() };
}
