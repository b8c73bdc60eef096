/** The time limit of a search. */
import { InterruptedError } from "../../model/errors.ts";
import { SECOND_MS } from "../../model/time-units.ts";

/** A finding that is not shrunk at all is hard to read, so shrinking may take this long after the search has stopped. */
const SHRINKING_GRACE_MS = 5_000;

export class SearchClock {
  readonly #nowMs: () => number;
  /** The limit counts from the start of the command, because measuring a lock takes time too. */
  #endMs: number;

  constructor(seconds: number | undefined, nowMs: () => number) {
    this.#nowMs = nowMs;
    this.#endMs = nowMs() + (seconds ?? Infinity) * SECOND_MS;
  }

  /** @returns `undefined` if the limit comes before the end of the measuring. */
  async measure<Result>(
    interruption: AbortSignal,
    steps: (stop: AbortSignal) => Promise<Result>,
  ): Promise<Result | undefined> {
    const leftMs = Math.max(0, Math.ceil(this.#endMs - this.#nowMs()));
    if (leftMs === Infinity) return await steps(interruption);
    const timeUp = AbortSignal.timeout(leftMs);
    try {
      return await steps(AbortSignal.any([interruption, timeUp]));
    } catch (error) {
      if (!(error instanceof InterruptedError) || interruption.aborted) throw error;
      return undefined;
    }
  }

  /** Runs the search with a signal that aborts at the limit or on Ctrl-C. `isCut`: the limit was reached first. */
  async limit<Result>(
    interruption: AbortSignal,
    search: (stop: AbortSignal) => Promise<Result>,
  ): Promise<{ readonly result: Result; readonly isCut: boolean }> {
    const nowMs = this.#nowMs;
    const timeUp = new AbortController();
    const leftMs = Math.max(0, this.#endMs - nowMs());
    const timer = leftMs === Infinity ? undefined : setTimeout(() => timeUp.abort(), leftMs);
    try {
      const result = await search(AbortSignal.any([interruption, timeUp.signal]));
      this.#endMs = Math.max(interruption.aborted ? 0 : this.#endMs, nowMs() + SHRINKING_GRACE_MS);
      interruption.addEventListener("abort", () => (this.#endMs = 0), { once: true });
      return { result, isCut: timeUp.signal.aborted && !interruption.aborted };
    } finally {
      clearTimeout(timer);
    }
  }

  /** Whether the time for shrinking is used up, or Ctrl-C came after the search. */
  readonly isOverdue = (): boolean => this.#nowMs() >= this.#endMs;
}
