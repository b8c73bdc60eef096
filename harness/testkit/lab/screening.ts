/**
 * Saves most of the cost of an added run in which a user's lock renews itself.
 *
 * Its holder keeps the lock for three TTLs. A rival that waits is refused dozens of times, and those attempts are most of
 * the run. They cannot succeed while the holder has its keys, and the `danger` checker sees the keys without a rival.
 * So the lab first *screens* the workload, with rivals that ask once in each TTL. If a holder then loses its lease, or
 * any checker is inconclusive, the full run decides.
 */
import { holdsOf } from "../../evidence/leases/holds.ts";
import { eventsOf } from "../../model/history/events-of.ts";
import type { WorkerId } from "../../model/history/event.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";
import type { WorkerPlan } from "../../model/workload/worker-plan.ts";
import type { RunResult } from "../../verdict/run-result.ts";

/** A holder counts its time from its request, so its hold is a little shorter than planned. */
const WHOLE_SHARE = 0.95;

export function screeningPlan(plan: RunPlan, first: WorkerId): RunPlan {
  const workers = plan.workers.map((worker): WorkerPlan => {
    const { keepsLease, ...brief } = worker;
    const { id, ttlMs, waitMs, idleMs, acquireCount, grantsMax } = worker;
    if (id === first || keepsLease === undefined) return worker;
    return {
      ...(keepsLease.renewedMs === undefined ? { ...brief, lingerMs: 0 } : worker),
      waitMs: 0,
      idleMs: ttlMs,
      acquireCount: Math.ceil((acquireCount * (waitMs + idleMs)) / ttlMs),
      grantsMax: grantsMax > 0 ? grantsMax : acquireCount,
    };
  });
  return { ...plan, workers };
}

/** Whether all faults came, no checker is inconclusive, and each holder kept its lease for as long as it wanted. */
export function passesScreening({ plan, header, events, checkers }: RunResult): boolean {
  if (plan === undefined || header === undefined || header.opaqueKeys === true) return false;
  if (checkers.some(({ verdict }) => verdict.kind === "invalid" || verdict.kind === "unknown")) return false;
  const history = { header, events };
  const applied = eventsOf(history, "fault-applied").map(({ fault }) => fault);
  return (
    plan.faults.every(({ id }) => applied.includes(id)) &&
    holdsOf(history).every(({ worker, ending, granted, believedUntil }) => {
      const wantedMs = plan.workers.find(({ id }) => id === worker)?.keepsLease?.renewedMs ?? 0;
      return ending === "released" && believedUntil.atMs - granted.atMs >= WHOLE_SHARE * wantedMs;
    })
  );
}
