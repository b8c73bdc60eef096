/** Estimates how long a search still needs, once that is likely to be right. */

/** The first schedules load the lock and warm up its code. Further threads start after a hundred, and do the same. */
const WARM_UP_SCHEDULES = 300;
/** The cost of a schedule varies tenfold, so the pace needs many of them, and some time. */
const SAMPLE_SCHEDULES = 100;
const SAMPLE_MS = 3_000;

export class SearchPace {
  #start: { readonly atMs: number; readonly count: number } | undefined;

  /** @returns `undefined` while it is too early to say. A short search uses a fifth of its schedules for each stage. */
  leftMs(count: number, plannedCount: number, nowMs: number): number | undefined {
    const stage = plannedCount / 5;
    if (count < Math.min(WARM_UP_SCHEDULES, stage)) return undefined;
    this.#start ??= { atMs: nowMs, count };
    const [sampleMs, sampleCount] = [nowMs - this.#start.atMs, count - this.#start.count];
    if (sampleMs < SAMPLE_MS || sampleCount < Math.min(SAMPLE_SCHEDULES, stage)) return undefined;
    return (sampleMs / sampleCount) * (plannedCount - count);
  }
}
