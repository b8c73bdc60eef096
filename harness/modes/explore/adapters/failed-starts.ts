/**
 * A search keeps the machine busy, so a new adapter process can miss the short timeouts of a scenario while it connects.
 * A run whose adapter fails to start is therefore repeated once, with no other run beside it.
 *
 * That cannot hide what a fault does to the lock, because a start comes before the faults of its run.
 */
import pLimit from "p-limit";
import type { Backend, CompletedRun } from "../../../execution/backends/backend.ts";
import { AdapterStartError } from "../../../model/errors.ts";

type Play = () => Promise<CompletedRun>;

/** @param backend its adapter has started before. */
export function repeatingFailedStarts(backend: Backend, note: (sentence: string) => void): Backend {
  const turns = new RunTurns();
  return {
    ...backend,
    play: async (plan, context) => {
      const play: Play = () => backend.play(plan, context);
      try {
        return await turns.besideOthers(play);
      } catch (error) {
        if (!(error instanceof AdapterStartError)) throw error;
        const run = await turns.alone(play);
        note(repeatText(error));
        return run;
      }
    },
  };
}

function repeatText({ message }: AdapterStartError): string {
  const [what, detail = ""] = message.split("\n");
  return `An adapter process failed to start. The lab repeated its schedule with no other beside it, and that worked. The failure was: ${what} ${detail.trim()}`;
}

class RunTurns {
  readonly #running = new Set<Promise<unknown>>();
  /** The runs that have the machine to themselves, or wait for that. */
  readonly #repeats = new Set<Promise<unknown>>();
  readonly #oneAtATime = pLimit(1);
  /** This error ends the search. A start can take a minute to fail, so no further run begins. */
  #finalError: AdapterStartError | undefined;

  async besideOthers(play: Play): Promise<CompletedRun> {
    while (this.#repeats.size > 0) await Promise.allSettled(this.#repeats);
    if (this.#finalError !== undefined) throw this.#finalError;
    return await keptIn(this.#running, play());
  }

  alone(play: Play): Promise<CompletedRun> {
    const repeat = this.#oneAtATime(() => this.#afterOthers(play));
    return keptIn(this.#repeats, repeat);
  }

  async #afterOthers(play: Play): Promise<CompletedRun> {
    if (this.#finalError !== undefined) throw this.#finalError;
    await Promise.allSettled(this.#running);
    try {
      return await play();
    } catch (error) {
      if (error instanceof AdapterStartError) this.#finalError = error;
      throw error;
    }
  }
}

/** The run is in the set until it ends. */
function keptIn(runs: Set<Promise<unknown>>, run: Promise<CompletedRun>): Promise<CompletedRun> {
  runs.add(run);
  return run.finally(() => runs.delete(run));
}
