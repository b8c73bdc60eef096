/**
 * Converts between the time of the run and one node's wall clock, which decides when that node's keys expire. A fault
 * can step that clock or change its rate.
 */
import { NS_PER_MS } from "../../model/time-units.ts";

/**
 * A rate is stored in whole parts per billion, to avoid floating-point error. At a rate of 1.15, 100 ms must give
 * exactly 115 ms, but `100 * 1.15` is 114.99999999999999.
 */
const RATE_ONE_PPB = 1_000_000_000;
/** A multiple of an eighth of a millisecond is exact in binary, so it needs no rounding. */
const EXACT_PER_MS = 8;

export class NodeClock {
  #sinceMs = 0;
  #wallAtSinceMs = 0;
  #rate = 1;
  #ratePpb = RATE_ONE_PPB;

  get rate(): number {
    return this.#rate;
  }

  /**
   * What the clock shows at this time of the run. It is rounded to whole nanoseconds, so that fractions that add up to
   * a whole millisecond do not end just below it.
   */
  wallMs(atMs: number): number {
    if (this.#rate === 1) {
      const exactMs = this.#wallAtSinceMs + (atMs - this.#sinceMs);
      if (Number.isInteger(exactMs * EXACT_PER_MS)) return exactMs;
    }
    const shownMs = this.#wallAtSinceMs + ((atMs - this.#sinceMs) * this.#ratePpb) / RATE_ONE_PPB;
    return Math.round(shownMs * NS_PER_MS) / NS_PER_MS;
  }

  /**
   * The time of the run at which the clock shows `wallMs`. If the clock was already past that reading at its last
   * change, as after a step forward, the result is the time of that change. It is `Infinity` if the clock does not run
   * forward.
   */
  reachesMs(wallMs: number): number {
    const aheadMs = wallMs - this.#wallAtSinceMs;
    if (aheadMs <= 0) return this.#sinceMs;
    return this.#rate > 0 ? this.#sinceMs + (aheadMs * RATE_ONE_PPB) / this.#ratePpb : Infinity;
  }

  jump(atMs: number, byMs: number): void {
    this.#wallAtSinceMs = this.wallMs(atMs) + byMs;
    this.#sinceMs = atMs;
  }

  setRate(atMs: number, rate: number): void {
    this.#wallAtSinceMs = this.wallMs(atMs);
    this.#sinceMs = atMs;
    this.#rate = rate;
    this.#ratePpb = Math.round(rate * RATE_ONE_PPB);
  }
}
