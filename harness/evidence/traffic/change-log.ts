/**
 * Adds to each key event the command that caused it, and what the reader of traffic knows of that command.
 *
 * The caller passes in the commands of one node, in the order in which the node ran them. A *step* is what the node
 * runs atomically: one plain command, one script or one transaction.
 */
import type { EventOf, KeyCause } from "../../model/history/event.ts";
import { actOf } from "../commands/command-table.ts";
import type { Args } from "../commands/command.ts";
import type { KeyEvent, KeyLog } from "../commands/database.ts";
import { HASH_COMMANDS } from "../commands/hash-commands.ts";
import { isId } from "../keys/key-owner.ts";
import { TrafficReader, type SentCommand } from "./reader.ts";
import { Recent } from "./recent.ts";

export type ExecutedCommand = Required<SentCommand>;

const SENT_VALUES_MAX = 10_000;

export class ChangeLog extends TrafficReader implements KeyLog {
  condition: string | undefined;
  /** The events of the running step. The `resource` of each is still the key's `storedName`. */
  readonly #events: KeyEvent[] = [];
  /** The worker that first sent each argument that may be an owner value. */
  readonly #firstSenders = new Recent<string>(SENT_VALUES_MAX);
  #step = 0;
  #command: ExecutedCommand = { client: "", sender: { sender: "unknown" }, database: 0, args: [] };

  /**
   * Whether the running step may still complete a key that it has created. A script may run SETNX and then PEXPIRE, or
   * fill a hash field by field. Until it has finished, the key's expiry or owner is not final.
   */
  get isOpen(): boolean {
    const isIncomplete = (event: KeyEvent): boolean =>
      event.kind === "key-set" &&
      (event.expiresInMs === null || Object.hasOwn(HASH_COMMANDS, event.by?.command.toLowerCase() ?? ""));
    return this.#within !== undefined && this.#events.some(isIncomplete);
  }

  begin(command: ExecutedCommand): void {
    if (!this.continues(command.client)) this.#step += 1;
    this.#command = command;
    this.condition = undefined;
    this.read(command);
    const { client, sender, args } = command;
    if (client === undefined || sender.worker === undefined) return;
    for (const value of this.request.script === undefined ? args.slice(2) : this.request.claims)
      if (isId(value) && this.#firstSenders.get(value) === undefined)
        this.#firstSenders.set(value, sender.worker);
  }

  claimsOn(name: string): Args {
    const { calls = [], claims = [] } = this.request.uses.get(name) ?? {};
    return [calls.at(-1)?.presents ?? [], claims].flat();
  }

  /** Adds an effect of the running command. */
  record(event: KeyEvent): void {
    // A new expiry leaves the owner as it was read.
    if (event.kind !== "key-raised") this.forgetRead(event.resource);
    const at = this.#events.findLastIndex(({ resource }) => resource === event.resource);
    const created = this.#events[at];
    // A script may create a key and then set its expiry. No client can see the key between the two commands, so the log
    // records one `key-set` that already has the expiry.
    if (event.kind === "key-raised" && created?.kind === "key-set" && created.expiresInMs === null) {
      this.#events[at] = { ...created, expiresInMs: event.expiresInMs };
    } else this.#events.push(this.#withCause(event));
  }

  /** The facts about the latest command that its key events share. */
  get running(): Pick<EventOf<"command-run">, "step" | "connection" | "within"> {
    const { connection, isInTransaction } = this.request;
    return { step: this.#step, connection, ...(isInTransaction && { within: "transaction" }) };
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

  get #within(): KeyCause["within"] {
    if (this.#command.client === undefined) return "script";
    return this.request.isInTransaction ? "transaction" : undefined;
  }

  /**
   * A value belongs to the worker that first sent it. A fair lock's script takes the next value from a queue, so it may
   * store that of another worker than its own sender.
   */
  #otherOwnerOf(value: string): { readonly owner: string } | undefined {
    const { script, claims } = this.request;
    if (script === undefined || claims.includes(value)) return undefined;
    const owner = this.#firstSenders.get(value);
    return owner === undefined || owner === this.#command.sender.worker ? undefined : { owner };
  }

  #withCause(event: KeyEvent): KeyEvent {
    const { sender, database, args } = this.#command;
    const [condition, within] = [this.condition, this.#within];
    const { read, readWith } = this.request.uses.get(event.resource)?.priorRead ?? {};
    const needsOwner = event.kind === "key-deleted" || event.kind === "key-raised";
    const isWeakRead = actOf(readWith) === "unknown" || (actOf(readWith) === "probe" && needsOwner);
    const by: KeyCause = {
      ...sender,
      connection: this.request.connection,
      database,
      command: args[0]?.toUpperCase() ?? "",
      step: this.#step,
      ...(condition !== undefined && { condition }),
      ...(within !== undefined && { within }),
      ...(read !== undefined && { read }),
      ...(readWith !== undefined && isWeakRead && { readWith }),
    };
    if (event.kind === "key-set") return { ...event, ...this.#otherOwnerOf(event.value), by };
    const followsGet = within !== "script" && readWith === "GET";
    if (!followsGet || !needsOwner || event.claimedValue !== undefined) return { ...event, by };
    // WATCH, GET, MULTI is atomic: the transaction runs only if the key is still as it was read.
    return read === "watched"
      ? { ...event, claimedValue: event.value, by }
      : { ...event, afterGet: true, by };
  }
}
