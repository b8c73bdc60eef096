/**
 * The second proof that Sentinel has not replaced a master: all of its replicas have stayed with it.
 *
 * It is not enough that they are with it now. Suppose that R is promoted, grants a lock, and then restarts with its old
 * `--replicaof`. The old master has all its replicas again, but lacks that lock. So after a replica has been away, only a
 * later confirmation by the Sentinels restores this proof. The same holds if the client has not looked for so long that a
 * promoted replica could have served its quarantine.
 *
 * The proof is also missing in these cases, which matters only while most Sentinels are down:
 * - The Sentinels remember a replica that is gone.
 * - The maximum TTL is below 2 s. One acknowledgement a second may be too seldom to rule out such a short quarantine.
 * - The master has no replica, but had one within `repl-backlog-ttl`. A backup with `redis-cli --rdb` looks the same.
 * - A healthy replica shows a `lag` of 2 for a moment. The next attempt succeeds.
 *
 * It trusts the master's `lag`. That is too low if the last acknowledgement was delayed, or the clock has jumped backward.
 */
import type { SentinelView } from "./sentinel-view.ts";
import type { Replica, Replication } from "../replicas/replication.ts";

/** A replica acknowledges once a second, and `lag` counts whole seconds. So this is less than the margin. */
const LAG_MAX_S = 1;
/** A healthy replica shows this lag for a moment, if its acknowledgement comes just after a full second. */
const HEALTHY_LAG_MAX_S = 2;
const MILLIS_PER_SECOND = 1000;
/** Beyond this many, one of them is surely gone, which rules out the proof as well as a longer list would. */
const REPLICAS_MAX = 100;

/** When a reading was asked for, and when its answer was read. */
export interface ReadingTimes {
  readonly askedAtMs: number;
  readonly nowMs: number;
}

/** The replicas of one server process. It outlives the connections to that server. */
export class ReplicaProof {
  /** The addresses of the replicas that the master has listed. */
  readonly #known = new Set<string>();
  /** The latest time at which the server is known to have had no successor. */
  #aloneAtMs = -Infinity;
  /** The longest time without that knowledge since the last confirmation. */
  #gapMs = 0;
  #readAtMs = -Infinity;
  /** When a replica was last missed, unless the Sentinels have confirmed the master since. */
  #missedAtMs: number | undefined;

  /** Most of the Sentinels have named this master at that time. */
  noteConfirmation(atMs: number): void {
    this.#aloneAtMs = Math.max(this.#aloneAtMs, atMs);
    // The confirmation may have been read only after a pause, so it says nothing about the time since.
    if (atMs > -Infinity) this.#gapMs = Math.min(this.#gapMs, Math.max(0, this.#readAtMs - atMs));
    if (atMs >= (this.#missedAtMs ?? Infinity)) this.#missedAtMs = undefined;
  }

  /** Call for each reading of the master's replication state. A missing replica is forgotten only if it is not missed. */
  note(reading: Replication, sentinels: SentinelView, { askedAtMs, nowMs }: ReadingTimes): void {
    const { replicas = [] } = reading;
    if (sentinels.confirms(askedAtMs) && replicas.length >= sentinels.replicaCount) this.#known.clear();
    for (const { address } of replicas) if (this.#known.size < REPLICAS_MAX) this.#known.add(address);
    if (!this.#hasAll(reading, HEALTHY_LAG_MAX_S) || replicas.length < sentinels.replicaCount) {
      this.#missedAtMs = nowMs;
      return;
    }
    if (replicas.length === 0) return;
    if (this.#aloneAtMs > -Infinity) this.#gapMs = Math.max(this.#gapMs, nowMs - this.#aloneAtMs);
    this.#readAtMs = nowMs;
    const worstLagS = Math.max(...replicas.map(({ lagS }) => lagS));
    this.#aloneAtMs = Math.max(this.#aloneAtMs, askedAtMs - (worstLagS + 1) * MILLIS_PER_SECOND);
  }

  /**
   * @param reading from after the vote's reply, and already noted.
   * @param quarantineMs the least time that a successor needs before it can grant a lock.
   */
  holds(reading: Replication, sentinels: SentinelView, quarantineMs: number): boolean {
    const isComplete = (reading.replicas?.length ?? 0) >= sentinels.replicaCount;
    const haveStayed = this.#missedAtMs === undefined && this.#gapMs < quarantineMs;
    return isComplete && haveStayed && this.#hasAll(reading, LAG_MAX_S);
  }

  #hasAll({ replicas = [], hasReplicas, isReplica }: Replication, lagMaxS: number): boolean {
    // The backlog shows a replica that came and went, perhaps while this client was paused.
    if (isReplica || (replicas.length === 0 && hasReplicas)) return false;
    const isAcknowledging = ({ isOnline, lagS }: Replica): boolean =>
      isOnline && lagS >= 0 && lagS <= lagMaxS;
    const isListed = (known: string): boolean => replicas.some(({ address }) => address === known);
    return replicas.every(isAcknowledging) && [...this.#known].every(isListed);
  }
}
