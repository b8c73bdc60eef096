/**
 * Finds out how much too early a server may have expired its keys. Redis expires them by its wall clock.
 *
 * Suppose that the clock jumps forward by 600 ms. W1's key then expires at most 600 ms early, so W2 may count this server's
 * vote 600 ms after it was cast. One maximum TTL after the jump, every key from before it has expired anyway.
 *
 * The client reads `TIME`, and subtracts its own monotonic clock. It knows only that the server answered between the
 * question and the reply, so each reading gives a range for that *offset*. A gain is proven if a later range lies above an
 * earlier one, by more than the holder's drift allowance covers. A slow reply or a pause only widens a range.
 */
import type { GuardTerms } from "../../ports/command.ts";
import { quarantineMsOf } from "./guard-record.ts";

/** Redis expiry has a resolution of 1 ms, and every holder allows for twice that. */
export const GRAIN_MS = 2;
/** A fast clock overtakes every reading. Gains that are this close together are kept as one. */
const MERGED_MS = 250;

/** A shorter pause between two readings does not make the client new, even if the maximum TTL is shorter still. */
const GAP_MIN_MS = 5000;

/** One answer to `TIME`. The other times are on the client's monotonic clock. */
export interface ClockReading {
  readonly serverMs: number;
  readonly askedAtMs: number;
  readonly answeredAtMs: number;
  /** How far the client's own wall clock was ahead of its monotonic clock, at the question and at the reply. */
  readonly askedWallMs: number;
  readonly answeredWallMs: number;
}

/** The range of the server's clock less the client's monotonic clock. */
export interface Offset {
  readonly leastMs: number;
  readonly mostMs: number;
}

/** A reading that later ones are compared with. */
interface Baseline extends Offset {
  readonly askedAtMs: number;
  readonly answeredAtMs: number;
  readonly wallMs: number;
}

/** A baseline that the clock has overtaken. */
interface Overtaken {
  readonly firstAtMs: number;
  /** When that was noticed. A key may have been set at the old offset until then. */
  lastAtMs: number;
  leastMs: number;
  /** The latest time that the server has shown since. */
  serverMs: number;
}

/** What a clock's gain means for a vote that was just read. */
export interface Gain {
  /** By then, every lock whose key has expired early is over. */
  readonly countsAtMs: number;
  /** From then on, the gain delays no vote. */
  readonly endsAtMs: number;
  /** How much too early a key may have expired. */
  readonly byMs: number;
}

/** The clock of one node, as one client knows it. Times are on the client's monotonic clock. */
export class ServerClock {
  /** The latest reading. `denied` if the server does not answer `TIME`. */
  latest: Baseline | "denied" | undefined;
  /** The readings since then have no long gap. The client knows nothing of a jump before it. */
  watchedFromMs = Infinity;
  /** The latest time that the server has shown since `watchedFromMs`. */
  serverMs = -Infinity;
  /** The latest gain that the client has taken for its own freeze, and the reading that it has overtaken. */
  excused: { readonly atMs: number; readonly overtaken: Baseline } | undefined;
  /** The lowest `wallMs` of all readings. */
  lowestWallMs = Infinity;
  readonly #marginMs: number;
  /** Only a reading that is lower than all later ones can be the first to be overtaken. The lowest comes first. */
  readonly #baselines: Baseline[] = [];
  #overtaken: Overtaken[] = [];

  /** @param marginMs what the node's quarantines add to the maximum TTL. They expire by the same clock. */
  constructor(marginMs: number) {
    this.#marginMs = marginMs;
  }

  /** For how long a key from before a gain can matter. */
  windowMs(terms: GuardTerms): number {
    return quarantineMsOf(terms) + this.#marginMs;
  }

  noteReading(reading: ClockReading, terms: GuardTerms): void {
    const { serverMs, askedAtMs, answeredAtMs } = reading;
    const { driftFactor = 0 } = terms;
    const windowMs = this.windowMs(terms);
    const previous = this.#baselines.at(-1);
    const gapMs = answeredAtMs - (previous?.askedAtMs ?? -Infinity);
    if (gapMs > Math.max(windowMs, GAP_MIN_MS)) this.#startAnew(answeredAtMs);
    // A baseline counts until the next one, because a key may have been set between them.
    while ((this.#baselines[1]?.answeredAtMs ?? Infinity) < answeredAtMs - windowMs) this.#baselines.shift();
    this.#findGains(reading, driftFactor);
    this.serverMs = Math.max(this.serverMs, serverMs);
    if (this.#overtaken.length > 0) this.#followGains(serverMs, answeredAtMs - windowMs);
    const baseline = {
      leastMs: serverMs - answeredAtMs,
      mostMs: serverMs - askedAtMs,
      askedAtMs,
      answeredAtMs,
      wallMs: reading.askedWallMs,
    };
    this.#addBaseline(baseline, driftFactor);
    this.latest = baseline;
    this.lowestWallMs = Math.min(this.lowestWallMs, baseline.wallMs);
  }

  /** The gain that the readings of the last maximum TTL prove, if any. */
  gainAt(nowMs: number, terms: GuardTerms): Gain | undefined {
    if (this.#overtaken.length === 0) return undefined;
    let [countsAtMs, endsAtMs] = [-Infinity, -Infinity];
    for (const { serverMs, leastMs, lastAtMs } of this.#overtaken) {
      const lastLockEndsAtMs = lastAtMs + this.windowMs(terms);
      countsAtMs = Math.max(countsAtMs, Math.min(serverMs - leastMs, lastLockEndsAtMs));
      endsAtMs = Math.max(endsAtMs, lastLockEndsAtMs);
    }
    const byMs = Math.max(...this.#overtaken.map(({ serverMs, leastMs }) => serverMs - leastMs)) - nowMs;
    return countsAtMs > nowMs ? { countsAtMs, endsAtMs, byMs } : undefined;
  }

  #startAnew(nowMs: number): void {
    this.watchedFromMs = nowMs;
    this.serverMs = -Infinity;
  }

  /**
   * A process that was frozen, or restored from a snapshot, has lost time on its monotonic clock. Its own wall clock has
   * then gained as much as the server's. Only the rest is the server's gain, and the client counts as new.
   */
  #findGains({ serverMs, answeredAtMs, answeredWallMs }: ClockReading, driftFactor: number): void {
    for (let first = this.#baselines[0]; first !== undefined; first = this.#baselines[0]) {
      const allowedMs = GRAIN_MS + driftFactor * (answeredAtMs - first.askedAtMs);
      const excessMs = serverMs - answeredAtMs - first.mostMs - allowedMs;
      if (excessMs <= 0) return;
      this.#baselines.shift();
      const wallGainMs = answeredWallMs - first.wallMs;
      const frozenMs = wallGainMs > GRAIN_MS ? wallGainMs : 0;
      if (frozenMs > 0) this.#startAnew(answeredAtMs);
      if (frozenMs > 0 && this.excused?.atMs !== answeredAtMs)
        this.excused = { atMs: answeredAtMs, overtaken: first };
      if (excessMs > frozenMs * (1 + driftFactor)) this.#addOvertaken(first.leastMs + frozenMs, answeredAtMs);
    }
  }

  /** The gain is measured from the low end of the range, because the vote must not count too early. */
  #addOvertaken(leastMs: number, atMs: number): void {
    const last = this.#overtaken.at(-1);
    if (last === undefined || atMs - last.firstAtMs >= MERGED_MS) {
      this.#overtaken.push({ firstAtMs: atMs, lastAtMs: atMs, leastMs, serverMs: -Infinity });
      return;
    }
    last.leastMs = Math.min(last.leastMs, leastMs);
    last.lastAtMs = atMs;
  }

  /** Keys that have expired stay expired, even if the clock is set back again. */
  #followGains(serverMs: number, oldestAtMs: number): void {
    this.#overtaken = this.#overtaken.filter(({ lastAtMs }) => lastAtMs > oldestAtMs);
    for (const one of this.#overtaken) one.serverMs = Math.max(one.serverMs, serverMs);
  }

  #addBaseline(baseline: Baseline, driftFactor: number): void {
    for (let last = this.#baselines.at(-1); last !== undefined; last = this.#baselines.at(-1)) {
      if (last.mostMs + driftFactor * (baseline.askedAtMs - last.askedAtMs) < baseline.mostMs) break;
      this.#baselines.pop();
    }
    this.#baselines.push(baseline);
  }
}
