/**
 * A search keeps the machine busy, so a new adapter process can miss the short timeouts of a scenario while it connects.
 * A run whose adapter fails to start is therefore repeated once, with no other run beside it.
 *
 * A start can also fail because of a key that an earlier run has left. The repeat uses the same servers, so it does not
 * hide that bug.
 */
import pLimit from "p-limit";
import type { Backend, CompletedRun } from "../../../execution/backends/backend.ts";
import { AdapterStartError } from "../../../model/errors.ts";

type Play = () => Promise<CompletedRun>;

const REPEAT_NOTE =
  "An adapter process failed to start, perhaps because the machine was busy. The lab will try again while no other schedule runs. The error was:";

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
        note(`${REPEAT_NOTE}\n${error.message}`);
        return await turns.alone(play);
      }
    },
  };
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
