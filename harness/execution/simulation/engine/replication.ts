/** Asynchronous, ordered replication from one master. Tracks each replica's offset for WAIT. */
import type { NodeName } from "../../../model/history/event.ts";
import type { RandomStream } from "../../../model/random-stream.ts";
import type { StoredKey } from "../../../evidence/commands/key-space.ts";
import type { EventQueue } from "./event-queue.ts";
import { Wire } from "./network/wire.ts";

interface Replica {
  readonly wire: Wire;
  readonly keys: Map<string, StoredKey>;
  /** Number of writes applied. */
  offset: number;
  isHeld: boolean;
  /** It receives writes only when a client waits for them. */
  isLagging: boolean;
  /** True once promoted. */
  isMaster: boolean;
  /** Keeps writes in order. */
  arrivesFromMs: number;
  /** Writes made while replication was held or lagging. */
  backlog: (() => void)[];
}

/** A replicated write. */
type Change = (keys: Map<string, StoredKey>) => void;

/** A pending WAIT. */
interface Waiter {
  readonly offset: number;
  readonly replicaCount: number;
  readonly settle: () => void;
}

export class Replication {
  readonly #queue: EventQueue;
  readonly #replicas: readonly Replica[];
  #offset = 0;
  #waiters: readonly Waiter[] = [];
  /** Incremented when the master changes, which discards in-flight writes. */
  #generation = 0;

  constructor(options: {
    readonly name: NodeName;
    readonly queue: EventQueue;
    readonly random: RandomStream;
    readonly replicaCount: number;
  }) {
    this.#queue = options.queue;
    const replicas: Replica[] = [];
    for (let number = 1; number <= options.replicaCount; number += 1) {
      replicas.push({
        wire: new Wire(options.random.fork(`replication ${options.name}`).fork(`replica ${number}`)),
        keys: new Map(),
        offset: 0,
        isHeld: false,
        isLagging: false,
        isMaster: false,
        arrivesFromMs: 0,
        backlog: [],
      });
    }
    this.#replicas = replicas;
  }

  /** Replicates a write or a removal. */
  noteWrite(resource: string, key: StoredKey | undefined): void {
    this.#distribute((keys) => {
      if (key === undefined) keys.delete(resource);
      else keys.set(resource, key);
    });
  }

  /** Resynchronises all replicas after the master restarts. */
  noteRestart(kept: ReadonlyMap<string, StoredKey>): void {
    this.#distribute((keys) => overwrite(keys, kept));
  }

  /** @param number counts from 1. */
  hold(number: number, isHeld: boolean): void {
    const replica = this.#replica(number);
    replica.isHeld = isHeld;
    if (!replica.isLagging) this.#catchUp(replica);
  }

  /** From now on, the replica is as far behind as asynchronous replication allows: it has only what WAIT has confirmed. */
  lag(number: number): void {
    this.#replica(number).isLagging = true;
  }

  #catchUp(replica: Replica): void {
    if (replica.isHeld) return;
    const { backlog } = replica;
    replica.backlog = [];
    for (const send of backlog) send();
  }

  /** WAIT: calls back once `replicaCount` replicas have all that was written so far. */
  whenAcknowledged(replicaCount: number, settle: () => void): void {
    this.#waiters = [...this.#waiters, { offset: this.#offset, replicaCount, settle }];
    for (const replica of this.#replicas) this.#catchUp(replica);
    this.#wakeWaiters();
  }

  /** The key as a replica has it. */
  find(number: number, resource: string): StoredKey | undefined {
    return this.#replica(number).keys.get(resource);
  }

  /**
   * Promotes a replica, by default the first remaining one. The others resynchronise from it.
   *
   * @returns its data.
   */
  promote(number?: number): Map<string, StoredKey> {
    const promoted = this.#replica(number ?? this.#replicas.findIndex(({ isMaster }) => !isMaster) + 1);
    if (promoted.isMaster) throw new Error(`replica ${number} is the master already`);
    promoted.isMaster = true;
    return this.#resyncFrom(promoted);
  }

  /** Promotes a replica and demotes it again. @returns the data that the master is left with. */
  failBack(number: number): Map<string, StoredKey> {
    return this.#resyncFrom(this.#replica(number));
  }

  #resyncFrom(source: Replica): Map<string, StoredKey> {
    const keys = new Map(source.keys);
    this.#generation += 1;
    this.#waiters = [];
    for (const replica of this.#replicas.filter(({ isMaster }) => !isMaster)) {
      replica.backlog = [];
      replica.offset = this.#offset;
      overwrite(replica.keys, keys);
    }
    return keys;
  }

  #distribute(change: Change): void {
    this.#offset += 1;
    const offset = this.#offset;
    for (const replica of this.#replicas) {
      const send = (): void => this.#send(replica, change, offset);
      if (replica.isHeld || replica.isLagging) replica.backlog.push(send);
      else send();
    }
  }

  #send(replica: Replica, change: Change, offset: number): void {
    const atMs = Math.max(this.#queue.nowMs + replica.wire.sampleBaseDelayMs(), replica.arrivesFromMs);
    replica.arrivesFromMs = atMs;
    const generation = this.#generation;
    this.#queue.at(atMs, () => {
      if (generation !== this.#generation) return;
      change(replica.keys);
      replica.offset = offset;
      // The acknowledgement has its own delay.
      this.#queue.at(this.#queue.nowMs + replica.wire.sampleBaseDelayMs(), () => this.#wakeWaiters());
    });
  }

  #wakeWaiters(): void {
    const isDone = ({ offset, replicaCount }: Waiter): boolean =>
      this.#replicas.filter((replica) => !replica.isMaster && replica.offset >= offset).length >=
      replicaCount;
    const done = this.#waiters.filter(isDone);
    this.#waiters = this.#waiters.filter((waiter) => !done.includes(waiter));
    for (const { settle } of done) settle();
  }

  #replica(number: number): Replica {
    const replica = this.#replicas[number - 1];
    if (replica === undefined) throw new Error(`there is no replica ${number}`);
    return replica;
  }
}

function overwrite(keys: Map<string, StoredKey>, by: ReadonlyMap<string, StoredKey>): void {
  keys.clear();
  for (const [resource, key] of by) keys.set(resource, key);
}
