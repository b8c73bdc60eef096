/** Follows a service's commands, including those that change no key: refused renewals and failed attempts. */
import { createHash } from "node:crypto";
import { isId } from "../../../evidence/keys/key-owner.ts";
import { isScript, keysNamedBy, actOf, meaningOf } from "../../../evidence/commands/command-table.ts";
import { hasSameOwner } from "../../../evidence/leases/inferred-owners.ts";
import { firstIndex } from "../../../model/binary-search.ts";
import type { NodeName } from "../../../model/history/event.ts";
import type { ClientCommand } from "../../../execution/systems/system.ts";
import { type FaultPeriod, isDuring } from "./fault-period.ts";
import {
  creationOf,
  type KeyChange,
  type ServiceLease,
  Leases,
  serverOf,
  type TimedEvent,
} from "./leases.ts";
import { Pace } from "../faults/pace.ts";

interface Command extends ClientCommand {
  /**
   * Identifies the kind of command, without its keys and values: a script's hash, or a command's name and whether it
   * has NX.
   */
  readonly signature: string;
}

/** The results of a run's commands. */
export interface KeyObservations {
  /** Oldest first, including the attempts that lacked a majority. */
  readonly leases: readonly ServiceLease[];
  /** The keys that an instance asked for while another held them. */
  readonly contested: ReadonlySet<string>;
  readonly keyEvents: readonly TimedEvent[];
}

/** Bounds the search among leases that share a value. */
const SHARING_MAX = 100;

export class Commands {
  /**
   * The leases so far, for aiming faults only. Events from different nodes do not arrive in order of time, so these
   * leases may be slightly wrong. `finish` derives the exact ones.
   */
  readonly leases: Leases;
  readonly pace = new Pace();
  readonly keyEvents: TimedEvent[] = [];
  readonly #lockKeys: readonly string[];
  readonly #contested = new Set<string>();
  /** The latest command of each server. */
  readonly #running = new Map<string, Command>();
  /**
   * The signatures of the commands that have renewed a lease. If such a command changes nothing, a renewal was refused.
   */
  readonly #renewals = new Set<string>();
  /** The commands that presented a lease's value and changed nothing. */
  readonly #idle = new Set<Command>();
  /**
   * Some locks write a new value with each renewal. This maps the key and each new value to the lease's first value.
   */
  readonly #firstValues = new Map<string, string>();
  /** The database in which each key was seen first. */
  readonly #databases = new Map<string, number>();
  /**
   * The observer reports a SET that compared the old value as two events: a delete, and then a new key. The delete
   * waits here until the new key shows whether the two were only a renewal.
   */
  #replaced: KeyChange | undefined;

  /** @param lockKeys the patterns of `--lock-key`. */
  constructor(lockKeys: readonly string[] = []) {
    this.#lockKeys = lockKeys;
    this.leases = new Leases(lockKeys);
  }

  begin(sent: ClientCommand): void {
    const { worker, args, atMs } = sent;
    for (const resource of this.#keysOf(sent, this.leases)) {
      const holder = this.leases.heldAt({ ...sent, resource })?.worker;
      if (worker !== undefined && (holder ?? worker) !== worker) this.#contested.add(resource);
      this.pace.noteCommand(this.leases.lockKindOf(resource), worker, atMs);
    }
    if (sent.client === undefined) return;
    for (const key of keysNamedBy(args)) this.leases.noteCommand(this.#nameOf(key, sent.database), sent);
    const command = { ...sent, signature: signatureOf(args) };
    this.#running.set(serverOf(sent), command);
    if (this.#presented(command, this.leases).length > 0) this.#idle.add(command);
  }

  /** Records an effect of the node's latest command. */
  record(observed: TimedEvent): void {
    if (observed.kind !== "key-set" && observed.kind !== "key-deleted" && observed.kind !== "key-raised") {
      this.keyEvents.push(observed.kind === "key-changed" ? this.#named(observed) : observed);
      return;
    }
    const event = this.#named(observed);
    if (event.kind === "key-deleted" && actOf(event.by?.command) === "write") {
      this.#replaced = event;
      return;
    }
    const held = event.kind === "key-set" ? this.#renewedBy(event) : undefined;
    if (held !== undefined) this.#firstValues.set(`${held.key} ${event.value}`, held.value);
    else if (this.#replaced !== undefined) this.#apply(this.#replaced);
    this.#replaced = undefined;
    this.#apply(event);
  }

  #apply(named: KeyChange): void {
    const command = this.#running.get(serverOf(named));
    const event = this.#withFirstValues(named);
    this.keyEvents.push(event);
    const change = this.leases.record(event);
    if (command === undefined || change === undefined) return;
    this.#idle.delete(command);
    if (change === "renewed") this.#renewals.add(command.signature);
    this.pace.noteCommand(this.leases.lockKindOf(event.resource), event.by?.worker, event.atMs);
  }

  /** Derives the exact leases from the events in time order, with their refused renewals and their transfers. */
  finish(faults: readonly FaultPeriod[]): KeyObservations {
    const leases = new Leases(this.#lockKeys);
    const keyEvents = this.keyEvents.toSorted((left, right) => left.atMs - right.atMs);
    for (const event of keyEvents)
      if (event.kind === "key-set" || event.kind === "key-deleted" || event.kind === "key-raised")
        leases.record(event);
    leases.learnFrom(this.leases);
    const refusing = new Map<ServiceLease, Set<NodeName>>();
    for (const command of this.#idle) {
      const { worker, node, atMs, signature } = command;
      // During an `errors` fault, a renewal changes nothing because the node rejects every write. That does not tell
      // the holder that it has lost the lock, so it is no refusal.
      const isError = faults.some(
        (one) => one.kind === "errors" && one.nodes.includes(node) && isDuring(one, atMs),
      );
      for (const lease of this.#presented(command, leases)) {
        lease.presentedMs = Math.max(lease.presentedMs, atMs);
        if (worker !== undefined && worker !== lease.worker) lease.receivers.add(worker);
        if (isError || !this.#renewals.has(signature)) continue;
        const nodes = refusing.get(lease) ?? new Set();
        refusing.set(lease, nodes);
        if (nodes.add(node).size < lease.kind.width / 2) continue;
        lease.refusalsMs.push(atMs);
        nodes.clear();
      }
    }
    return { leases: leases.all(), contested: this.#contested, keyEvents };
  }

  #named<Event extends { readonly resource: string; readonly database?: number }>(event: Event): Event {
    const { resource, database = 0 } = event;
    if (!this.#databases.has(resource)) this.#databases.set(resource, database);
    return { ...event, resource: this.#nameOf(resource, database) };
  }

  /**
   * The same name in two databases is two different keys. The first one seen keeps its name, and any other gets its
   * database added.
   */
  #nameOf(key: string, database: number): string {
    const isFirst = (this.#databases.get(key) ?? database) === database;
    return isFirst ? key : `${key} (database ${database})`;
  }

  #keysOf({ args, database }: ClientCommand, leases: Leases): readonly string[] {
    return args
      .map((word) => this.#nameOf(word, database))
      .filter((key) => leases.lockKindOf(key) !== undefined);
  }

  /**
   * The leases whose key and value are both among the command's arguments. Another instance may name a short or shared
   * value by chance, or try to set it with NX. Such a value counts only if the lease's own instance sent the command.
   */
  #presented(command: ClientCommand, leases: Leases): readonly ServiceLease[] {
    const { args, worker, atMs } = command;
    return this.#keysOf(command, leases).flatMap((key) =>
      args.slice(2).flatMap((word) => {
        const all = leases.withValue(key, this.#firstValue(key, word));
        const isUnique = isId(word) && all.length === 1 && !isCreation(args);
        const begun = firstIndex(all, ({ firstMs }) => firstMs > atMs);
        return (
          all
            .slice(Math.max(0, begun - SHARING_MAX), begun)
            .findLast((one) => isUnique || one.worker === worker) ?? []
        );
      }),
    );
  }

  /**
   * Some locks renew by writing a new value, for example with a later deadline or a count of renewals. If this write is
   * such a renewal by the holder, returns the lease that it renews.
   */
  #renewedBy(event: Extract<KeyChange, { kind: "key-set" }>): ServiceLease | undefined {
    const held = this.leases.heldAt(event);
    if (held === undefined || event.by?.condition === "NX" || event.by?.worker !== held.worker)
      return undefined;
    if (event.by?.within === "script" && hasSameOwner(held.value, event.value)) return held;
    // A conditional write succeeds only on a missing key, unless it compared and replaced the old value. If it replaced
    // nothing, the node had lost the key, and this is a new acquire.
    const hasReplaced = creationOf(event) !== "conditional" || this.#replaced !== undefined;
    const keepsTtl = held.hasTtl === (event.expiresInMs !== null);
    return held.worker !== undefined && held.creation === "conditional" && hasReplaced && keepsTtl
      ? held
      : undefined;
  }

  #firstValue(key: string, value: string): string {
    return this.#firstValues.get(`${key} ${value}`) ?? value;
  }

  /** Replaces rewritten values with the lease's first value. */
  #withFirstValues(event: KeyChange): KeyChange {
    const value = this.#firstValue(event.resource, event.value);
    if (!("claimedValue" in event)) return { ...event, value };
    return { ...event, value, claimedValue: this.#firstValue(event.resource, event.claimedValue) };
  }
}

const isCreation = ([name = "", ...args]: readonly string[]): boolean =>
  meaningOf(name, args).act === "create";

function signatureOf([name = "", first = "", ...rest]: readonly string[]): string {
  if (name.toUpperCase() === "EVAL") return createHash("sha1").update(first).digest("hex");
  if (isScript(name)) return first.toLowerCase();
  return `${name.toUpperCase()} ${isCreation([name, first, ...rest])}`;
}
