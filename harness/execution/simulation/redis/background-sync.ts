/**
 * Models the data that survives a power loss under `appendfsync everysec`. Redis 7.0 syncs pending writes once its
 * wall clock shows a later second than at the last sync. So the first write after an idle period is durable at
 * once, later ones at the next second, and a backward clock step delays all syncs (measured on 7.0.15).
 *
 * The model is lazy: callers pass the time before each change, and overdue syncs run then.
 */
import type { StoredKey } from "../../../evidence/commands/key-space.ts";
import { SECOND_MS } from "../../../model/time-units.ts";

export class BackgroundSync {
  readonly #stored: (resource: string) => StoredKey | undefined;
  readonly #durable = new Map<string, StoredKey>();
  /** Keys written since the last sync that reached the disk. */
  readonly #undurable = new Set<string>();
  #lastSyncSecond: number;
  /** The server has writes that it has not tried to sync. */
  #isAwaited = false;
  #isHeld = false;

  /**
   * @param stored reads a key, expired or not.
   * @param wallMs the start time; the node was idle before it.
   */
  constructor(stored: (resource: string) => StoredKey | undefined, wallMs: number) {
    this.#stored = stored;
    this.#lastSyncSecond = secondOf(wallMs) - 1;
  }

  /** While held, syncs report success but persist nothing. The next working sync catches up. */
  hold(isHeld: boolean): void {
    this.#isHeld = isHeld;
  }

  /** Adds a key that is already durable. */
  keep(resource: string, key: StoredKey): void {
    this.#durable.set(resource, key);
  }

  noteWrite(resource: string): void {
    this.#undurable.add(resource);
    this.#isAwaited = true;
  }

  /** FLUSHALL is logged even if there are no keys. */
  noteFlush(): void {
    this.#isAwaited = true;
  }

  /** Runs a sync that came due before `wallMs`, at its due time. */
  elapse(wallMs: number): void {
    if (this.#isAwaited && secondOf(wallMs) > this.#lastSyncSecond) this.#sync(this.#lastSyncSecond + 1);
  }

  /** Runs a sync that a write or a clock step has just made due. */
  settle(wallMs: number): void {
    const second = secondOf(wallMs);
    if (this.#isAwaited && second > this.#lastSyncSecond) this.#sync(second);
  }

  /** The process died. Its writes remain, synced or not. */
  stop(): void {
    this.#isAwaited = false;
  }

  /** A new process assumes that its file is synced. */
  restart(wallMs: number): void {
    this.#lastSyncSecond = secondOf(wallMs);
  }

  /** Discards the disk. */
  forget(): void {
    this.#durable.clear();
    this.#undurable.clear();
  }

  /** Drops unsynced writes. @returns the remaining keys. */
  losePower(): Map<string, StoredKey> {
    this.#undurable.clear();
    return new Map(this.#durable);
  }

  #sync(second: number): void {
    this.#lastSyncSecond = second;
    this.#isAwaited = false;
    if (this.#isHeld) return;
    for (const resource of this.#undurable) {
      const key = this.#stored(resource);
      if (key === undefined) this.#durable.delete(resource);
      else this.#durable.set(resource, key);
    }
    this.#undurable.clear();
  }
}

function secondOf(wallMs: number): number {
  return Math.floor(wallMs / SECOND_MS);
}
