/** The time limit of a random search, and the warning that a search without one will be long. */
import { timeText } from "../../model/time-text.ts";
import { type CliContext, liveLine } from "../context.ts";
import type { ExploreOptions } from "../../cli/commands/explore.ts";

const MS_PER_SECOND = 1000;
/** A finding that is not shrunk at all is hard to read, so shrinking may take this long after the search has stopped. */
const SHRINKING_GRACE_MS = 5_000;
/** The first schedules load the lock and are slow, so an estimate needs this much time. */
const ESTIMATE_AFTER_MS = 3_000;
const LONG_SEARCH_MS = 60_000;

export class SearchClock {
  readonly #options: ExploreOptions;
  readonly #context: CliContext;
  /** The limit counts from the start of the command, because measuring a lock takes time too. */
  #endMs: number;
  #first: { readonly atMs: number; readonly count: number } | undefined;
  #hasWarned = false;

  constructor(options: ExploreOptions, context: CliContext) {
    this.#options = options;
    this.#context = context;
    this.#endMs = context.nowMs() + (options.seconds ?? Infinity) * MS_PER_SECOND;
  }

  /** Runs the search with a signal that aborts at the limit or on Ctrl-C. `isCut`: the limit was reached first. */
  async limit<Result>(
    interruption: AbortSignal,
    search: (stop: AbortSignal) => Promise<Result>,
  ): Promise<{ readonly result: Result; readonly isCut: boolean }> {
    const { nowMs } = this.#context;
    const timeUp = new AbortController();
    const leftMs = Math.max(0, this.#endMs - nowMs());
    const timer = leftMs === Infinity ? undefined : setTimeout(() => timeUp.abort(), leftMs);
    try {
      const result = await search(AbortSignal.any([interruption, timeUp.signal]));
      this.#endMs = Math.max(interruption.aborted ? 0 : this.#endMs, nowMs() + SHRINKING_GRACE_MS);
      return { result, isCut: timeUp.signal.aborted && !interruption.aborted };
    } finally {
      clearTimeout(timer);
      liveLine(this.#output, "");
    }
  }

  /** Whether the time for shrinking is used up. */
  readonly isOverdue = (): boolean => this.#context.nowMs() >= this.#endMs;

  showProgress(count: number, plannedCount: number): void {
    const nowMs = this.#context.nowMs();
    const first = (this.#first ??= { atMs: nowMs, count });
    const leftMs = ((nowMs - first.atMs) / Math.max(1, count - first.count)) * (plannedCount - count);
    const isLong = nowMs - first.atMs >= ESTIMATE_AFTER_MS && leftMs > LONG_SEARCH_MS;
    if (isLong && !this.#hasWarned && this.#options.seconds === undefined) {
      this.#hasWarned = true;
      liveLine(this.#output, "");
      this.#output.write(
        `At this pace, the search needs about ${timeText(leftMs)} more. Ctrl-C stops it and reports what it has found; --seconds sets a limit.\n`,
      );
    }
    liveLine(this.#output, `${count} of ${plannedCount} schedules`);
  }

  get #output(): CliContext["out"] {
    return this.#options.json === true ? this.#context.err : this.#context.out;
  }
}
