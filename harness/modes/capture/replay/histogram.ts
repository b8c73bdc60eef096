/** Counts durations to three significant digits, so that millions of them need little memory. */
export class Histogram {
  count = 0;
  /** Exact. */
  longestMs = 0;
  readonly #counts = new Map<number, number>();

  add(ms: number, count = 1): void {
    if (ms === Infinity) return;
    const scale = 10 ** (2 - Math.floor(Math.log10(Math.max(ms, 1))));
    const rounded = Math.round((Math.round(ms * scale) / scale) * 100) / 100;
    this.#counts.set(rounded, (this.#counts.get(rounded) ?? 0) + count);
    this.count += count;
    this.longestMs = Math.max(this.longestMs, ms);
  }

  addAll(other: Histogram): void {
    const longestMs = Math.max(this.longestMs, other.longestMs);
    for (const [ms, count] of other.#counts) this.add(ms, count);
    this.longestMs = longestMs;
  }

  /** Each duration and how often it occurred, shortest first. */
  entries(): readonly (readonly [ms: number, count: number])[] {
    return [...this.#counts].sort(([left], [right]) => left - right);
  }

  get medianMs(): number | undefined {
    let below = 0;
    return this.entries().find(([, count]) => (below += count) > this.count / 2)?.[0];
  }
}
