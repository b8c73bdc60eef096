/**
 * The run's time axis: milliseconds since its origin on the host's monotonic clock, which all processes of
 * the host share.
 */
import { NS_PER_MS } from "../../model/time-units.ts";

export class RunClock {
  readonly originNs: bigint;

  constructor(originNs: bigint) {
    this.originNs = originNs;
  }

  nowMs(): number {
    return this.fromNs(process.hrtime.bigint());
  }

  fromNs(atNs: bigint): number {
    return Number(atNs - this.originNs) / NS_PER_MS;
  }

  /** From milliseconds on the clock of `process.hrtime`. */
  fromMonotonicMs(atMs: number): number {
    return atMs - Number(this.originNs) / NS_PER_MS;
  }
}

const READING_MAX_MS = 1;
const READINGS_MAX = 5;

/** Converts the time left on another clock to a deadline on `clock`. It reads again if a pause split the readings. */
export function deadlineOn(clock: Pick<RunClock, "nowMs">, leftMs: () => number): number {
  for (let count = 1; ; count++) {
    const beforeMs = clock.nowMs();
    const deadlineMs = beforeMs + leftMs();
    if (clock.nowMs() - beforeMs <= READING_MAX_MS || count === READINGS_MAX) return deadlineMs;
  }
}
