/**
 * Checks that every instance locks again after the faults. An instance that gets no lock may be stuck, or may only be
 * losing to the others. To tell which, the lab stops the instances that have locked, and waits again.
 */
import { listText } from "../../../model/list-text.ts";
import { timeText } from "../../../model/time-text.ts";
import { median } from "../../../model/quantile.ts";
import type { AimParts } from "./aim.ts";
import { IncompleteRunError } from "../watching/processes.ts";
import { ttlOf } from "../watching/leases.ts";
import { RECONNECT_MS } from "./pace.ts";
import type { Progress } from "../progress.ts";
import { hasShortTtl } from "../full-ttl-advice.ts";

interface RecoveryParts extends AimParts {
  readonly ids: readonly string[];
  readonly timeoutMs: number;
  /** How long a client may wait before it reconnects after the last fault. */
  readonly backOffMs: number;
  readonly progress: Progress;
  /** Set if the faults have also hit the service's queue, which is then the likely reason for an idle instance. */
  readonly queueAdvice?: string | undefined;
  /** Called once the service locks again, while all of its instances still run. */
  readonly onLocking: () => Promise<void>;
}

const SETTLE_MS = 200;
/** How long all instances keep competing. By then, a client has also resent the commands that a fault held up. */
const CONTEST_MS = 3000;

/** May stop instances. Returns notes for the report. @throws IncompleteRunError if one has stopped trying. */
export async function awaitRecovery(parts: RecoveryParts): Promise<readonly string[]> {
  const { instances, leases, ids, timeoutMs, backOffMs, progress, nowMs } = parts;
  await instances.until(SETTLE_MS);
  await awaitQuiet(parts);
  const healedMs = nowMs();
  const waiting = new Set(ids);
  const waitingCount = (): number => {
    // A lease with an unknown sender counts for every instance. That cannot cause a false pass, because the verdict
    // reports the unknown sender as a gap.
    for (const { worker, receivers, activeMs } of leases.recent())
      for (const id of worker === undefined ? ids : [worker, ...receivers])
        if (activeMs > healedMs) waiting.delete(id);
    return waiting.size;
  };
  const waitMs = timeoutMs + backOffMs + Math.min(Math.max(0, ...leases.recent().map(ttlOf)), timeoutMs);
  const contestMs = CONTEST_MS + Math.min(backOffMs, RECONNECT_MS);
  await instances.waitFor(
    { what: "an instance to lock again after the faults", limitMs: waitMs },
    () => waitingCount() < ids.length || undefined,
  );
  await instances.waitFor(
    { what: "every instance to lock again", limitMs: contestMs },
    () => waitingCount() === 0 || undefined,
  );
  if (waiting.size === ids.length) throw stoppedTrying(ids, parts);
  await instances.until(SETTLE_MS);
  await parts.onLocking();
  if (waitingCount() === 0) return [];
  const losers = [...waiting];
  progress.say(
    `No lock yet in ${listText(losers)}. Stopping the others, and waiting up to ${timeText(waitMs)}.`,
  );
  for (let count = waiting.size; count > 0; count = waiting.size) {
    await instances.stop(ids.filter((id) => !waiting.has(id)));
    if (!(await instances.until(waitMs, () => waitingCount() < count || undefined)))
      throw stoppedTrying([...waiting], parts);
    await instances.until(SETTLE_MS);
  }
  return [
    `${listText(losers)} got no turn in the first ${timeText(contestMs)} after the faults, but kept trying.`,
  ];
}

/**
 * Checks that the instances do not also exit without a fault. A service may always exit after, say, 20 s. With frequent
 * faults, each such exit seemed to be caused by one. So after the last fault, the lab waits until every instance has
 * outlived the usual lifetime.
 *
 * The loop ends: if a process that started after the faults exits, that counts as a crash and ends the run.
 */
async function awaitQuiet({ instances, timeoutMs }: RecoveryParts): Promise<void> {
  const { exits } = instances;
  for (let count = 0; count < exits.length;) {
    count = exits.length;
    const lifeMs = Math.min(median(exits.map((exit) => exit.lifeMs)) || 0, timeoutMs / 3);
    const what = "another exit, to tell whether the instances also exit without a fault";
    const limitMs = Math.max(0, lifeMs - instances.youngestAgeMs()) + CONTEST_MS;
    await instances.waitFor({ what, limitMs }, () => exits.length > count || undefined);
  }
}

function stoppedTrying(
  ids: readonly string[],
  { instances, leases, queueAdvice }: RecoveryParts,
): IncompleteRunError {
  const open = instances.openSections().find(({ worker }) => ids.includes(worker));
  const shorterTtl = hasShortTtl(leases.recent())
    ? ""
    : " To let the lab judge that, run the service with a TTL of a few seconds.";
  if (open !== undefined)
    return new IncompleteRunError(
      `${open.worker} is still in its critical section of ${open.resource}, but has neither taken nor renewed a lock since the faults healed. If it has lost its lock, it must stop: check the result of every renewal.${shorterTtl} If the job is only long, raise --timeout.`,
    );
  return new IncompleteRunError(
    `${listText(ids)} took no lock after the faults healed, although no other instance was in the way. ${queueAdvice ?? "Check that the service reconnects, goes on after an error and still has work, or raise --timeout."}`,
  );
}
