/**
 * Learns the service's *pace*: how often it uses its locks. A job that locks once a minute would never notice a fault
 * of ten seconds, so faults and waits are lengthened by the pace.
 */
import type { KeyKind } from "../../../evidence/traffic/key-kind.ts";
import type { ChaosFault } from "../options.ts";

/** A fault outlasts the TTL by this much. */
export const MARGIN_MS = 250;
/** The first partition lasts this long, to outlast the retries after which a service may work without the lock. */
const PARTITION_MS = 10_000;
/** By default, ioredis 5 fails a command after 11 s without a connection, and ioredis 6 after up to 76 s. */
const OUTAGE_MS = 80_000;
/**
 * The first partition also lasts at least this many TTLs. In that time the lease expires, a rival takes over, and the
 * holder has another TTL to notice.
 */
const PARTITION_TTLS = 2.5;
/** If the service uses its locks more often than this, its pace is not added to the length of a fault. */
const BUSY_MS = 1000;

export class Pace {
  /** The end of the latest fault; infinite while one is in force. */
  healedMs = 0;
  readonly #kinds = new Map<KeyKind, { gapMs: number; readonly lastMs: Map<string | undefined, number> }>();

  /**
   * The pace: the longest time for which an instance sent no command on the locks that faults aim at. Silence during a
   * fault does not count.
   */
  get ms(): number {
    const all = [...this.#kinds];
    const preferred = all.filter(([{ isPreferred }]) => isPreferred);
    const locks = preferred.length > 0 ? preferred : all.filter(([{ isLock }]) => isLock);
    return (locks.length > 0 ? locks : all).reduce((ms, [, { gapMs }]) => Math.max(ms, gapMs), 0);
  }

  noteCommand(kind: KeyKind | undefined, worker: string | undefined, atMs: number): void {
    if (kind === undefined) return;
    const own = this.#kinds.get(kind) ?? { gapMs: 0, lastMs: new Map<string | undefined, number>() };
    this.#kinds.set(kind, own);
    own.gapMs = Math.max(own.gapMs, atMs - Math.max(own.lastMs.get(worker) ?? atMs, this.healedMs));
    own.lastMs.set(worker, atMs);
  }

  lastCommandMs(kind: KeyKind, worker: string | undefined): number | undefined {
    return this.#kinds.get(kind)?.lastMs.get(worker);
  }

  /** Whether the instance has missed its next command by more than `slackMs`, as one does that waits for a reply. */
  isStalled(kind: KeyKind, worker: string, { atMs, slackMs }: Record<"atMs" | "slackMs", number>): boolean {
    return atMs - (this.lastCommandMs(kind, worker) ?? atMs) > this.ms + slackMs;
  }

  /**
   * The length of a fault in the first round. A partition or an `errors` fault is lengthened by the pace, so that the
   * service tries to lock at least once during it.
   */
  firstLengthMs(kind: ChaosFault, ttlMs: number): number {
    if (kind === "partition") return this.#waitMs + Math.max(PARTITION_MS, Math.ceil(PARTITION_TTLS * ttlMs));
    return (kind === "errors" ? this.#waitMs : 0) + ttlMs + MARGIN_MS;
  }

  /** How long a majority stays down, so that every client gives up on it. */
  get outageMs(): number {
    return this.#waitMs + OUTAGE_MS;
  }

  get #waitMs(): number {
    return this.ms < BUSY_MS ? 0 : Math.ceil(this.ms);
  }
}
