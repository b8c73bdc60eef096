/**
 * A Redis client writes at the end of a tick, so a caller that computes for long delays its own commands. A simulated
 * turn takes no time. Its writes therefore wait here until the turn's faults are known.
 */
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import type { Callback } from "../engine/event-queue.ts";
import type { VirtualProcess } from "../engine/process/virtual-process.ts";

/** The writes of one worker's current turn. */
export class Outbox {
  readonly #process: VirtualProcess;
  /** Without a fault that needs the wait, writes leave at once. */
  readonly #isNeeded: boolean;
  readonly #sends: Callback[] = [];
  #isDelayed = false;

  constructor(process: VirtualProcess, { faults }: RunPlan) {
    this.#process = process;
    this.#isNeeded = faults.some(({ fault }) => "delaysWrites" in fault && fault.worker === process.id);
  }

  readonly write = (send: Callback): void => {
    if (this.#isNeeded) this.#sends.push(send);
    else send();
  };

  /** Call when the process has been paused. The writes leave when it resumes. */
  delay(): void {
    this.#isDelayed = true;
    this.#process.hold(() => {
      this.#isDelayed = false;
      this.flush();
    });
  }

  /** Call after each turn. */
  flush(): void {
    if (!this.#isDelayed) for (const send of this.#sends.splice(0)) send();
  }
}
