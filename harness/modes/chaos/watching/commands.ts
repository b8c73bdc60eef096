/**
 * Follows a service's commands, including those that change no key: refused renewals and failed attempts.
 *
 * The observer calls `begin` for each command, and then `record` for each of its effects. A command *presents* a lease
 * if its arguments contain the lease's key and value. Suppose that a script has renewed a lease. If the same script
 * later presents a lease and changes nothing, the node has refused a renewal.
 */
import { createHash } from "node:crypto";
import { isId } from "../../../evidence/keys/key-owner.ts";
import {
  commandName,
  isScript,
  keysNamedBy,
  actOf,
  meaningOf,
} from "../../../evidence/commands/command-table.ts";
import { hasSameOwner } from "../../../evidence/keys/key-owner.ts";
import { touches } from "../../../evidence/reachability.ts";
import { firstIndex } from "../../../model/binary-search.ts";
import type { NodeName } from "../../../model/history/event.ts";
import type { ClientCommand } from "../../../execution/systems/system.ts";
import { FailedReleases } from "./failed-releases.ts";
import { type FaultPeriod, isDuring } from "./fault-period.ts";
import {
  creationOf,
  type KeyChange,
  leaseEndMs,
  type ServiceLease,
  Leases,
  serverOf,
  type TimedEvent,
} from "./leases.ts";
import { Pace } from "../faults/pace.ts";
import { isGuardKey } from "../../../evidence/keys/guard-silences.ts";
import { keyPattern } from "../../../evidence/traffic/names.ts";
import { isCoordinatorKey } from "./key-survey.ts";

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
  /** The keys that a script set after it had taken an item out of a collection, as a queue does with a job's lock. */
  readonly dequeued: ReadonlySet<string>;
  /** The keys that a holder tried to release with another value than the stored one. */
  readonly failedReleases: ReadonlySet<string>;
}

type KeySet = Extract<KeyChange, { kind: "key-set" }>;

/** For each lease, the nodes that have refused to renew it since the last refusal that was counted. */
type RefusingNodes = Map<ServiceLease, Set<NodeName>>;

/** Bounds the search among leases that share a value. */
const SHARING_MAX = 100;
const TAKES_ITEM = /^(?:[lrs]pop|rpoplpush|lmove|[lz]mpop|zpop(?:min|max)|[lsz]rem)$/i;

export class Commands {
  /**
   * The leases so far, for aiming faults only. Events from different nodes do not arrive in order of time, so these
   * leases may be slightly wrong. `finish` derives the exact ones.
   */
  readonly leases: Leases;
  readonly pace = new Pace();
  readonly keyEvents: TimedEvent[] = [];
  readonly #patterns: readonly RegExp[];
  readonly #contested = new Set<string>();
  readonly #dequeued = new Set<string>();
  /** The scripts that have taken an item out of a collection. */
  readonly #dequeuing = new WeakSet<Command>();
  readonly #failedReleases = new FailedReleases();
  /** The latest command of each server. */
  readonly #running = new Map<string, Command>();
  /**
   * The signatures of the commands that have renewed a lease. If such a command changes nothing, a renewal was refused.
   */
  readonly #renewalSignatures = new Set<string>();
  /** The commands that presented a lease's value and changed nothing. */
  readonly #withoutEffect = new Set<Command>();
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
  #pendingDelete: KeyChange | undefined;

  /** @param lockKeys the patterns of `--lock-key`. Without any, all keys are followed, and lock-choice.ts ends the run if they differ. */
  constructor(lockKeys: readonly string[] = []) {
    this.#patterns = lockKeys.map(keyPattern);
    this.leases = new Leases(lockKeys.length > 0);
  }

  begin(sent: ClientCommand): void {
    for (const key of this.#keysOf(sent, this.leases)) this.#noteRequest(key, sent);
    if (sent.client === undefined) return this.#noteScriptCall(sent);
    for (const key of keysNamedBy(sent.args)) this.leases.noteCommand(this.#nameOf(key, sent.database), sent);
    const command = { ...sent, signature: signatureOf(sent.args) };
    this.#running.set(serverOf(sent), command);
    const held = this.#keysOf(sent, this.leases).flatMap(
      (resource) => this.leases.heldAt({ ...sent, resource }) ?? [],
    );
    this.#failedReleases.noteCommand(command, held);
    if (this.#presentedBy(command, this.leases).length > 0) this.#withoutEffect.add(command);
  }

  #noteScriptCall(call: ClientCommand): void {
    const script = this.#running.get(serverOf(call));
    if (script !== undefined && TAKES_ITEM.test(call.args[0] ?? "")) this.#dequeuing.add(script);
  }

  #noteRequest(resource: string, sent: ClientCommand): void {
    const { worker, atMs } = sent;
    const holder = this.leases.heldAt({ ...sent, resource })?.worker;
    const isFromRival = worker !== undefined && holder !== undefined && worker !== holder;
    if (isFromRival) this.#contested.add(resource);
    this.pace.noteCommand(this.leases.lockKindOf(resource), worker, atMs);
  }

  /** Records an effect of the node's latest command. */
  record(observed: TimedEvent): void {
    if ("resource" in observed && !this.#isFollowed(observed.resource ?? "")) return;
    if (affectsLeases(observed)) this.#recordChange(this.#named(observed));
    else if (observed.kind === "key-changed") this.keyEvents.push(this.#named(observed));
    else this.keyEvents.push(observed);
  }

  /** The guard's keys show when a node is in quarantine. */
  #isFollowed(key: string): boolean {
    if (isCoordinatorKey(key)) return isGuardKey(key);
    return this.#patterns.length === 0 || this.#patterns.some((pattern) => pattern.test(key));
  }

  #recordChange(event: KeyChange): void {
    if (isDeleteByWrite(event)) {
      this.#pendingDelete = event;
      return;
    }
    const renewed = event.kind === "key-set" ? this.#renewedBy(event) : undefined;
    if (renewed !== undefined) this.#firstValues.set(`${renewed.key} ${event.value}`, renewed.value);
    else if (this.#pendingDelete !== undefined) this.#apply(this.#pendingDelete);
    this.#pendingDelete = undefined;
    this.#apply(event);
  }

  #apply(named: KeyChange): void {
    const command = this.#running.get(serverOf(named));
    const event = this.#withFirstValues(named);
    this.keyEvents.push(event);
    const unknown =
      this.leases.lockKindOf(event.resource) === undefined ? this.leases.heldAt(event) : undefined;
    const writtenMs = unknown?.activeMs;
    const change = this.leases.record(event);
    if (command === undefined || change === undefined) return;
    this.#withoutEffect.delete(command);
    this.#failedReleases.noteEffect(command);
    if (change === "set" && this.#dequeuing.has(command)) this.#dequeued.add(event.resource);
    if (change === "renewed") this.#renewalSignatures.add(command.signature);
    const kind = this.leases.lockKindOf(event.resource);
    // A key that was set without NX shows only now that it is a lock. Its pace counts from the write before.
    if (change !== "set" && writtenMs !== undefined) this.pace.noteCommand(kind, event.by?.worker, writtenMs);
    this.pace.noteCommand(kind, event.by?.worker, event.atMs);
  }

  /** Derives the exact leases from the events in time order, with their refused renewals and their transfers. */
  finish(faults: readonly FaultPeriod[]): KeyObservations {
    const leases = new Leases(this.#patterns.length > 0);
    const keyEvents = this.keyEvents.toSorted((left, right) => left.atMs - right.atMs);
    for (const event of keyEvents.filter(affectsLeases)) leases.record(event);
    leases.learnFrom(this.leases);
    this.#addCommandsWithoutEffect(leases, faults);
    const events = [...keyEvents, ...this.#commandsAfterErrors(leases, faults)];
    events.sort((left, right) => left.atMs - right.atMs);
    return {
      leases: leases.all(),
      contested: this.#contested,
      dequeued: this.#dequeued,
      keyEvents: events,
      failedReleases: this.#failedReleases.keys(),
    };
  }

  /**
   * The commands that changed nothing, for each renewable lease that met an `errors` fault. They show whether its holder
   * tried again afterwards, and on which connection.
   */
  #commandsAfterErrors(leases: Leases, faults: readonly FaultPeriod[]): readonly TimedEvent[] {
    const errors = faults.filter(({ kind }) => kind === "errors");
    const renewedKinds = new Set(leases.all().flatMap(({ kind, isRenewed }) => (isRenewed ? [kind] : [])));
    const metErrors = (lease: ServiceLease): boolean =>
      errors.some((fault) => touches(fault, { fromMs: lease.activeMs, toMs: leaseEndMs(lease) }));
    return [...this.#withoutEffect].flatMap((command) => {
      const { node, worker, connection, atMs, args } = command;
      const lease = this.#presentedBy(command, leases).find(
        (one) => renewedKinds.has(one.kind) && metErrors(one),
      );
      if (lease === undefined || worker === undefined || connection === undefined) return [];
      return {
        kind: "command-run",
        node,
        worker,
        resource: lease.key,
        ...commandName(args),
        connection,
        atMs,
      };
    });
  }

  #addCommandsWithoutEffect(leases: Leases, faults: readonly FaultPeriod[]): void {
    const refusing: RefusingNodes = new Map();
    for (const command of this.#withoutEffect) {
      const isRefusal = this.#renewalSignatures.has(command.signature) && !metErrorsFault(command, faults);
      for (const lease of this.#presentedBy(command, leases)) {
        notePresented(lease, command);
        if (isRefusal) noteRefusal(lease, command, refusing);
      }
    }
  }

  /** Gives the event's key a name that is unique across databases. */
  #named<Event extends { readonly resource: string; readonly database?: number }>(event: Event): Event {
    const { resource, database = 0 } = event;
    this.#databases.getOrInsert(resource, database);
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

  /** The leases whose key and value are both among the command's arguments. */
  #presentedBy(command: ClientCommand, leases: Leases): readonly ServiceLease[] {
    const presented: ServiceLease[] = [];
    for (const key of this.#keysOf(command, leases)) {
      for (const word of command.args.slice(2)) {
        const sharing = leases.withValue(key, this.#firstValue(key, word));
        const lease = leaseMeantBy(command, word, sharing);
        if (lease !== undefined) presented.push(lease);
      }
    }
    return presented;
  }

  /**
   * Some locks renew by writing a new value, for example with a later deadline or a count of renewals. If this write is
   * such a renewal by the holder, returns the lease that it renews.
   */
  #renewedBy(event: KeySet): ServiceLease | undefined {
    const held = this.leases.heldAt(event);
    return held !== undefined && this.#isRenewal(event, held) ? held : undefined;
  }

  #isRenewal(event: KeySet, held: ServiceLease): boolean {
    if (event.by?.condition === "NX" || event.by?.worker !== held.worker) return false;
    if (event.by?.within === "script" && hasSameOwner(held.value, event.value)) return true;
    if (held.worker === undefined || held.creation !== "conditional") return false;
    // A conditional write succeeds only on a missing key, unless it compared and replaced the old value. If it replaced
    // nothing, the node had lost the key, and this is a new acquire.
    const hasReplaced = creationOf(event) !== "conditional" || this.#pendingDelete !== undefined;
    const keepsTtl = held.hasTtl === (event.expiresInMs !== null);
    return hasReplaced && keepsTtl;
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

function affectsLeases(event: TimedEvent): event is KeyChange {
  return event.kind === "key-set" || event.kind === "key-deleted" || event.kind === "key-raised";
}

function isDeleteByWrite(event: KeyChange): boolean {
  return event.kind === "key-deleted" && actOf(event.by?.command) === "write";
}

/**
 * During an `errors` fault, a renewal changes nothing because the node rejects every write. That does not tell the
 * holder that it has lost the lock, so it is no refusal.
 */
function metErrorsFault({ node, atMs }: Command, faults: readonly FaultPeriod[]): boolean {
  return faults.some(
    (fault) => fault.kind === "errors" && fault.nodes.includes(node) && isDuring(fault, atMs),
  );
}

/** If another instance presents the lease, the holder has transferred the lease to that instance. */
function notePresented(lease: ServiceLease, { worker, atMs }: Command): void {
  lease.presentedMs = Math.max(lease.presentedMs, atMs);
  if (worker !== undefined && worker !== lease.worker) lease.receivers.add(worker);
}

/** A renewal counts as refused once half of the lock's nodes have refused it. */
function noteRefusal(lease: ServiceLease, { node, atMs }: Command, refusing: RefusingNodes): void {
  const nodes = refusing.getOrInsertComputed(lease, () => new Set());
  nodes.add(node);
  if (nodes.size < lease.kind.width / 2) return;
  lease.refusalsMs.push(atMs);
  nodes.clear();
}

/**
 * Another instance may name a short or shared value by chance, or try to set it with NX. Such a value counts only if
 * the lease's own instance sent the command.
 * @param sharing the leases that have this value, oldest first.
 */
function leaseMeantBy(
  { args, worker, atMs }: ClientCommand,
  value: string,
  sharing: readonly ServiceLease[],
): ServiceLease | undefined {
  const begunCount = firstIndex(sharing, ({ firstMs }) => firstMs > atMs);
  const recent = sharing.slice(Math.max(0, begunCount - SHARING_MAX), begunCount);
  const identifiesLease = isId(value) && sharing.length === 1 && !isCreation(args);
  return identifiesLease ? recent.at(-1) : recent.findLast((lease) => lease.worker === worker);
}

const isCreation = ([name = "", ...args]: readonly string[]): boolean =>
  meaningOf(name, args).act === "create";

function signatureOf([name = "", first = "", ...rest]: readonly string[]): string {
  if (name.toUpperCase() === "EVAL") return createHash("sha1").update(first).digest("hex");
  if (isScript(name)) return first.toLowerCase();
  return `${name.toUpperCase()} ${isCreation([name, first, ...rest])}`;
}
