/**
 * Frees a lock just before a waiter gives up. A lock that checks its time limit before it reads the reply then reports a
 * timeout, although it has set the key.
 *
 * The lab does not know how long a lock waits. So a first run shows the waiter's attempts, and a second one has the
 * holder release between the last two.
 */
import { acquiresOf } from "../../../evidence/leases/calls.ts";
import { holdsOf } from "../../../evidence/leases/holds.ts";
import { roundsIn, sentAtMs } from "../../../evidence/rounds.ts";
import { LAST_TRY } from "../../../model/plan/promises.ts";
import type { RunPlan } from "../../../model/plan/run-plan.ts";
import type { CheckedSchedule } from "../check-schedule.ts";

/** The plan of the second run, if this was a first run whose waiter gave up. */
export function freedBeforeLastTry({ history, plan }: CheckedSchedule): RunPlan | undefined {
  const waiting = acquiresOf(history).find(({ worker }) => worker === LAST_TRY);
  const [hold] = holdsOf(history);
  if (waiting?.returned?.code === undefined || hold === undefined) return undefined;
  const rounds = roundsIn(history, waiting);
  const attempts = rounds.filter(({ name }) => name === rounds[0]?.name);
  const [lastMs, earlierMs] = attempts.map(({ commands }) => sentAtMs(commands[0])).toReversed();
  if (lastMs === undefined || earlierMs === undefined) return undefined;
  const workMs = Math.max(0, Math.floor((earlierMs + lastMs) / 2 - hold.granted.atMs));
  return { ...plan, workers: plan.workers.map((one) => (one.id === hold.worker ? { ...one, workMs } : one)) };
}
