/**
 * Adds to each key event the command that caused it: who sent the command, and whether the sender had read the key
 * first. That tells a bare DEL from a GET followed by DEL, and both from a script that compares and deletes.
 *
 * The caller passes in the commands of one node, in the order in which the node ran them. A *step* is what the node
 * runs atomically: one plain command, one script or one transaction.
 */
import type { EventOf, KeyCause, Sender } from "../../model/history/event.ts";
import { isScript, keysNamedBy, READS } from "./command-table.ts";
import type { Args } from "./command.ts";
import type { KeyEvent, KeyLog } from "./database.ts";
import { storedName } from "./key-space.ts";

/** A command that a node runs. EXEC follows the commands of its transaction, as in MONITOR. */
export interface ExecutedCommand {
  /** Identifies the connection. Undefined for a call of the script that is running. */
  readonly client: string | number | undefined;
  readonly sender: Sender;
  readonly database: number;
  /** The command's name, then its arguments. */
  readonly args: Args;
}

/** The keys that a sender has read and has not changed since. The value is true if one of the reads was a GET. */
type Reads = Map<string, boolean>;

interface Connection {
  readonly id: string;
  /** The keys that this connection watches. The value is `undefined` until it reads the key, and then as in `Reads`. */
  readonly watched: Map<string, boolean | undefined>;
  isInTransaction: boolean;
}

/** MONITOR does not report closed connections, so the oldest entries are forgotten. */
const ENTRIES_MAX = 10_000;

export class ChangeLog implements KeyLog {
  condition: string | undefined;
  claims: Args = [];
  readonly #decode: (key: string) => string;
  readonly #connections = new Map<string | number, Connection>();
  /**
   * A worker with a connection pool may read on one connection and write on another. So reads are kept per worker, and
   * per connection only if the worker is unknown.
   */
  readonly #reads = new Map<string | Connection, Reads>();
  readonly #scriptReads = new Set<string>();
  /** The events of the running step. The `resource` of each is still the key's `storedName`. */
  readonly #events: KeyEvent[] = [];
  #connectionCount = 0;
  #step = 0;
  #connection: Connection = { id: "0", watched: new Map(), isInTransaction: false };
  #command: ExecutedCommand = { client: "", sender: { sender: "unknown" }, database: 0, args: [] };
  /** What the sender had read of the running command's keys. */
  readonly #informedBy: Reads = new Map();

  constructor(decode: (key: string) => string = (key) => key) {
    this.#decode = decode;
  }

  /** Whether a command of this client belongs to the running script or transaction. */
  continues(client: ExecutedCommand["client"]): boolean {
    if (client === undefined) return true;
    return this.#connection.isInTransaction && this.#connections.get(client) === this.#connection;
  }

  /**
   * Whether the running step may still complete a key that it has created. A script may run SETNX and then PEXPIRE, or
   * fill a hash field by field. Until it has finished, the key's expiry or owner is not final.
   */
  get isOpen(): boolean {
    const isAtomic = this.#command.client === undefined || this.#connection.isInTransaction;
    const isHash = /^h/i.test(this.#events.find(({ kind }) => kind === "key-set")?.by?.command ?? "");
    return (
      isAtomic &&
      (isHash || this.#events.some((event) => event.kind === "key-set" && event.expiresInMs === null))
    );
  }

  begin(command: ExecutedCommand): void {
    const { client, args } = command;
    const name = args[0]?.toLowerCase() ?? "";
    if (!this.continues(client)) this.#step += 1;
    this.#command = command;
    this.condition = undefined;
    this.#informedBy.clear();
    if (client !== undefined) {
      this.#connection = entryOf(this.#connections, client, () => this.#open());
      this.#scriptReads.clear();
      this.claims = isScript(name) ? claimsOf(args) : [];
    }
    if (!isScript(name)) this.#track(name);
  }

  /** Adds an effect of the running command. */
  record(event: KeyEvent): void {
    // The sender has changed the key, so its earlier read is used up. A command that changes nothing, such as a refused
    // SET NX from another caller in the same process, never gets here and leaves the read in place.
    if (this.#informedBy.has(event.resource)) this.#senderReads().delete(event.resource);
    const at = this.#events.findLastIndex(({ resource }) => resource === event.resource);
    const created = this.#events[at];
    // A script may create a key and then set its expiry. No client can see the key between the two commands, so the log
    // records one `key-set` that already has the expiry.
    if (event.kind === "key-raised" && created?.kind === "key-set" && created.expiresInMs === null) {
      this.#events[at] = { ...created, expiresInMs: event.expiresInMs };
    } else this.#events.push(this.#withCause(event));
  }

  /** The facts about the latest command that its key events share. */
  get running(): Pick<EventOf<"command-run">, "step" | "within"> {
    return { step: this.#step, ...(this.#connection.isInTransaction && { within: "transaction" }) };
  }

  /** Corrects the owner of a key that the running step has set. @returns false if there is no such key. */
  amendOwner(name: string, value: string): boolean {
    const at = this.#events.findLastIndex(({ resource, kind }) => resource === name && kind !== "key-raised");
    if (this.#events[at]?.kind !== "key-set") return false;
    for (const event of this.#events.slice(at)) if (event.resource === name) Object.assign(event, { value });
    return true;
  }

  /** Removes and returns the events so far. */
  take(): readonly KeyEvent[] {
    return this.#events.splice(0);
  }

  /** The node's process has ended, and its connections with it. */
  forgetConnections(): void {
    this.#connections.clear();
  }

  #open(): Connection {
    return { id: String(++this.#connectionCount), watched: new Map(), isInTransaction: false };
  }

  #track(name: string): void {
    const { client, database, args } = this.#command;
    const connection = this.#connection;
    const { watched } = connection;
    const reads = this.#senderReads();
    const keys = name === "watch" ? args.slice(1) : keysNamedBy(args);
    for (const key of keys.map((one) => storedName(database, this.#decode(one)))) {
      if (name === "watch") {
        watched.set(key, watched.get(key));
        reads.delete(key);
      } else if (!Object.hasOwn(READS, name)) {
        const wasGet = watched.get(key) ?? reads.get(key);
        if (wasGet !== undefined) this.#informedBy.set(key, wasGet);
      } else if (client === undefined) this.#scriptReads.add(key);
      else {
        reads.set(key, entryOf(reads, key, () => false) || name === "get");
        if (watched.has(key)) watched.set(key, reads.get(key));
      }
    }
    if (name === "multi") connection.isInTransaction = true;
    if (name !== "exec" && name !== "discard" && name !== "unwatch") return;
    connection.isInTransaction = false;
    watched.clear();
  }

  #senderReads(): Reads {
    return entryOf(this.#reads, this.#command.sender.worker ?? this.#connection, (): Reads => new Map());
  }

  #withCause(event: KeyEvent): KeyEvent {
    const { client, sender, database, args } = this.#command;
    const { condition } = this;
    const read = this.#howRead(event.resource);
    const isAtomic = client === undefined || this.#connection.isInTransaction;
    const by: KeyCause = {
      ...sender,
      connection: this.#connection.id,
      database,
      command: args[0]?.toUpperCase() ?? "",
      step: this.#step,
      ...(condition !== undefined && { condition }),
      ...(isAtomic && { within: client === undefined ? "script" : "transaction" }),
      ...(read !== undefined && { read }),
    };
    const followsGet = client !== undefined && this.#informedBy.get(event.resource) === true;
    const canCompare = event.kind === "key-deleted" || event.kind === "key-raised";
    if (!followsGet || !canCompare || event.claimedValue !== undefined) return { ...event, by };
    // WATCH, GET, MULTI is atomic: the transaction runs only if the key is still as it was read.
    return read === "watched"
      ? { ...event, claimedValue: event.value, by }
      : { ...event, afterGet: true, by };
  }

  #howRead(name: string): KeyCause["read"] {
    if (this.#scriptReads.has(name)) return "in-script";
    if (!this.#informedBy.has(name)) return undefined;
    const { isInTransaction, watched } = this.#connection;
    return isInTransaction && watched.has(name) ? "watched" : "separately";
  }
}

/**
 * A script's *claims* are the arguments that may be the caller's owner value. Most locks pass that value in ARGV. Some
 * pass it as a further key, so the keys after the first count too.
 */
function claimsOf([, , keyCount, ...args]: Args): Args {
  return [...args.slice(Number(keyCount)), ...args.slice(1, Number(keyCount))];
}

function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, create: () => Value): Value {
  const known = map.get(key);
  if (known !== undefined) return known;
  const [oldest] = map.keys();
  if (oldest !== undefined && map.size >= ENTRIES_MAX) map.delete(oldest);
  const value = create();
  map.set(key, value);
  return value;
}
