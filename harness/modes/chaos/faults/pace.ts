/**
 * Learns the service's *pace*: how often it uses its locks. A job that locks once a minute would never notice a fault
 * of ten seconds, so faults and waits are lengthened by the pace.
 */
import { QUARANTINE_KEY } from "../../../evidence/keys/guard-silences.ts";
import type { KeyKind } from "../../../evidence/traffic/key-kind.ts";
import type { FaultOf } from "../../../model/faults/fault.ts";
import type { ChaosFault } from "../options.ts";
import type { TimedEvent } from "../watching/leases.ts";

/** A fault outlasts the TTL by this much. */
export const MARGIN_MS = 250;
/** The first partition lasts this long, to outlast the retries after which a service may work without the lock. */
const PARTITION_MS = 10_000;
/** A job that has lost its lease may be in a step that it cannot interrupt. The lab waits this long for its end. */
export const STEP_MS = 10_000;
/** Connections are refused for this long, so that ioredis 5 gives up on a command. */
const REFUSAL_MS = 11_250;
/** The first errors last this long, to outlast a few quick retries. */
const ERRORS_MS = 3000;
/** After an outage, most clients try to reconnect at least this often. */
export const RECONNECT_MS = 6000;
/** By default, ioredis 5 fails a command after 11 s without a connection, and ioredis 6 after up to 76 s. */
const OUTAGE_MS = 80_000;
/**
 * The first partition also lasts at least this many TTLs. In that time the lease expires, a rival takes over, and the
 * holder has another TTL to notice.
 */
const PARTITION_TTLS = 2.5;
/** If the service uses its locks more often than this, its pace is not added to the length of a fault. */
const BUSY_MS = 1000;
/** The lengths that count as near the TTL, in TTLs. */
const NEAR_TTL = { from: 0.8, to: 1.2 };

export class Pace {
  /** The end of the latest fault; infinite while one is in force. */
  healedMs = 0;
  #excusedMs = 0;
  readonly #kinds = new Map<KeyKind, { gapMs: number; readonly lastMs: Map<string | undefined, number> }>();

  /**
   * The pace: the longest time for which an instance sent no command on a lock. Silence during a
   * fault does not count.
   */
  get ms(): number {
    return [...this.#kinds.values()].reduce((ms, { gapMs }) => Math.max(ms, gapMs), 0);
  }

  noteCommand(kind: KeyKind | undefined, worker: string | undefined, atMs: number): void {
    if (kind === undefined) return;
    const own = this.#kinds.getOrInsertComputed(kind, () => ({
      gapMs: 0,
      lastMs: new Map<string | undefined, number>(),
    }));
    own.gapMs = Math.max(
      own.gapMs,
      atMs - Math.max(own.lastMs.get(worker) ?? atMs, this.healedMs, this.#excusedMs),
    );
    own.lastMs.set(worker, atMs);
  }

  /** The end of the latest quarantine or back-off that the lab knows of. */
  get excusedUntilMs(): number {
    return this.#excusedMs;
  }

  /** Silence until then does not count either, because the service is waiting to reconnect, or for a quarantine. */
  excuseUntil(untilMs: number): void {
    this.#excusedMs = Math.max(this.#excusedMs, untilMs);
  }

  noteEvent(event: TimedEvent): void {
    // The time that an instance needs to start again is not its pace.
    if (event.kind === "worker-finished")
      for (const { lastMs } of this.#kinds.values()) lastMs.delete(event.worker);
    if (event.kind === "key-set" && event.resource === QUARANTINE_KEY)
      this.excuseUntil(event.atMs + (event.expiresInMs ?? 0));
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
    return kind === "errors" ? this.#waitMs + Math.max(ERRORS_MS, ttlMs + MARGIN_MS) : ttlMs + MARGIN_MS;
  }

  /** The length of a partition in which a renewed lease runs out. The holder then has time to end a long step. */
  runOutMs(ttlMs: number): number {
    return Math.max(this.firstLengthMs("partition", ttlMs), this.#waitMs + Math.ceil(ttlMs) + STEP_MS);
  }

  /**
   * Shortens a cut that would end near the TTL. With a cut and a TTL of 10 s, a vote from the start of the cut has
   * expired at its end in some runs and not in others. A cut stays long enough for the service to try to lock in it.
   */
  clearOfTtl(
    { how, forMs }: Pick<FaultOf<"cut-link">, "how"> & { readonly forMs: number },
    ttlMs: number,
  ): number {
    // A refused client doubles its delay after each try, so it may stay away for twice as long as the cut.
    const spread = how === "refuse" ? 2 : 1;
    const shortMs = Math.floor((NEAR_TTL.from * ttlMs) / spread);
    const isNear = shortMs < forMs && forMs <= NEAR_TTL.to * ttlMs * spread;
    return isNear && shortMs > this.#waitMs ? shortMs : forMs;
  }

  /** The length of a cut of bystanders, which have no lease to outlast. */
  bystanderMs(how: FaultOf<"cut-link">["how"]): number {
    return this.#waitMs + (how === "refuse" ? REFUSAL_MS : PARTITION_MS);
  }

  /** How long a majority stays down, so that every client gives up on it. */
  get outageMs(): number {
    return this.#waitMs + OUTAGE_MS;
  }

  get #waitMs(): number {
    return this.ms < BUSY_MS ? 0 : Math.ceil(this.ms);
  }
}
