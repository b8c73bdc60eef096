/**
 * A failure in a lane may depend on what an earlier schedule has left in a process, and its replay would then pass. So
 * the first failure of each cause is repeated in new processes. If it does not recur, the search is inconclusive.
 */
import type { Lane } from "../../../execution/backends/real/lane.ts";
import { RECOVERY_MS, withSurvivorProbes } from "../schedules/survivor-probes.ts";
import type { Execute, ExecutedSchedule, NumberedSchedule } from "../explore-on-servers.ts";
import { type Finding, fromEvidence } from "../../../verdict/findings.ts";
import { InterruptedError } from "../../../model/errors.ts";

/** A race on real servers does not go the same way each time. */
const REPEATS_MAX = 2;

export class Confirmations {
  /** The causes that new processes have shown. */
  readonly #confirmed = new Set<string>();
  #hasFoundStuckWorker = false;

  async run(schedule: NumberedSchedule, lane: Lane, execute: Execute): Promise<ExecutedSchedule> {
    lane.stuckWorkers.clear();
    // Once the search has failed, it does not wait for each further worker to recover.
    const waitsForRecovery = this.#confirmed.size === 0 && !this.#hasFoundStuckWorker;
    lane.recoveryMs = waitsForRecovery ? RECOVERY_MS : 0;
    const seen = await execute(schedule, lane);

    const [stuck] = lane.stuckWorkers;
    if (seen.checked.finding === undefined && stuck !== undefined && waitsForRecovery) {
      this.#hasFoundStuckWorker = true;
      await lane.close();
      const probed = await execute({ ...schedule, plan: withSurvivorProbes(schedule.plan) });
      if (probed.checked.finding !== undefined) return this.#confirm(probed);
      return undecided(seen, `after this schedule, ${stuck} could not take a free lock for a minute`);
    }
    if (seen.checked.finding === undefined) return seen;
    if (!lane.hasReused) return this.#confirm(seen);

    for (let count = 0; count < REPEATS_MAX && !this.#isConfirmed(seen); count++) {
      await lane.close();
      const repeated = await execute(schedule).catch((error: unknown) => {
        // A search that is stopped must still report what it has seen.
        if (error instanceof InterruptedError) return seen;
        throw error;
      });
      if (repeated.checked.finding !== undefined) return this.#confirm(repeated);
    }
    return { ...seen, isUnconfirmed: true };
  }

  /** Call this when all schedules have run, because a later one can confirm the cause of an earlier one. */
  settle(executed: ExecutedSchedule): ExecutedSchedule {
    if (executed.isUnconfirmed !== true || this.#isConfirmed(executed)) return executed;
    const cause = executed.checked.causes.find((one) => !this.#confirmed.has(keyOfCause(one)));
    return undecided(
      executed,
      cause === undefined ? "the schedule failed" : `${cause.cause} (${cause.code})`,
    );
  }

  #confirm(executed: ExecutedSchedule): ExecutedSchedule {
    for (const cause of executed.checked.causes) this.#confirmed.add(keyOfCause(cause));
    return executed;
  }

  #isConfirmed({ checked: { causes } }: ExecutedSchedule): boolean {
    return causes.length > 0 && causes.every((cause) => this.#confirmed.has(keyOfCause(cause)));
  }
}

const keyOfCause = ({ code, severity }: Finding): string => `${code} ${severity}`;

const NOT_REPEATED_FIX =
  "Look for state that your lock keeps after a fault, and for a rare race. On a busy machine, search again with a lower --concurrency";

function undecided(executed: ExecutedSchedule, what: string): ExecutedSchedule {
  const { checked } = executed;
  const sentence = `${what}. Its processes had run other schedules before. In new processes it did not recur, so the replay may pass`;
  const evidence = {
    code: "not-repeated",
    sentence,
    fromMs: 0,
    toMs: 0,
    seqs: checked.finding?.evidence.seqs ?? [],
  };
  const finding = { kind: "unchecked", checker: checked.finding?.checker ?? "recovery", evidence } as const;
  const causes = [{ ...fromEvidence(evidence, checked), fix: NOT_REPEATED_FIX }];
  return { ...executed, isUnconfirmed: false, checked: { ...checked, finding, causes } };
}
