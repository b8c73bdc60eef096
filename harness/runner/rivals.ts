/** Adds rivals to a plan whose run may have left a lease unprotected. If one gets in during a lease, the callers have seen the harm. */
import type { SpanMs } from "../evidence/moment.ts";
import { holdsOf } from "../evidence/leases/holds.ts";
import type { Trigger } from "../model/faults/trigger.ts";
import { eventsOf } from "../model/history/events-of.ts";
import type { History } from "../model/history/history.ts";
import { at, granted, planWorker } from "../model/plan/builders.ts";
import { PROBE, RIVAL } from "../model/plan/promises.ts";
import type { RunPlan } from "../model/plan/run-plan.ts";
import { isOfSurvivorProbe, probeWaitMs } from "../model/workload/callers.ts";
import { type Lead, leadsOf } from "../verdict/leads.ts";

interface SuspectSpan extends SpanMs {
  readonly resource: string;
  readonly code?: Lead["code"];
}

/** A rival changes the run, which can then raise new leads. */
const RIVALS_MAX = 8;
const ATTEMPTS_PER_TTL = 10;
const ATTEMPTS_MAX = 500;

/** The plan to run next, or `undefined` if no rival can add anything to this history of it. */
export function withRivals(plan: RunPlan, history: History): RunPlan | undefined {
  const sent = plan.workers.filter(({ id }) => id.startsWith(RIVAL));
  const leads = leadsOf(history).filter(({ needsRival }) => needsRival);
  const spans = [...(sent.length === 0 ? uncheckedLeases(history) : []), ...leads];
  // Some locks take over a key that is older than the caller's own TTL. So a rival must not use a shorter TTL than a
  // holder.
  const ttlMs = Math.max(...plan.workers.map((worker) => worker.ttlMs));
  let { limitMs } = plan;
  const rivals = spans
    .slice(0, Math.max(0, RIVALS_MAX - sent.length))
    .map(({ resource, fromMs, toMs, code }: SuspectSpan, index) => {
      // This rival comes after the run's end, and a lock may need several attempts to take an old key over.
      const waitMs = code === "untested-key" ? probeWaitMs(ttlMs) : 0;
      if (waitMs > 0) limitMs = Math.max(limitMs, Math.ceil(toMs) + 2 * waitMs);
      const idleMs = Math.ceil(
        Math.max(plan.settings.ttlMs / ATTEMPTS_PER_TTL, (toMs - fromMs) / ATTEMPTS_MAX),
      );
      return planWorker(freeId(plan, index), plan.settings, {
        startWhen: triggerAt(history, fromMs),
        resource,
        ttlMs,
        ...(waitMs > 0 && { waitMs }),
        acquireCount: Math.max(1, Math.ceil((toMs - fromMs) / idleMs)),
        idleMs,
        grantsMax: 0,
        workMs: 1,
      });
    });
  return rivals.length === 0 ? undefined : { ...plan, workers: [...plan.workers, ...rivals], limitMs };
}

/** If the lab cannot read the lock's keys, a rival must test each resource from its first lease to the end of its last. */
function uncheckedLeases(history: History): readonly SuspectSpan[] {
  const spans = new Map<string, SuspectSpan>();
  const holds = history.header.opaqueKeys ? holdsOf(history) : [];
  for (const { id, resource, worker, granted: from, believedUntil } of holds) {
    const { fromMs = from.atMs, toMs = 0 } = spans.get(resource) ?? {};
    if (worker !== PROBE && !isOfSurvivorProbe(id))
      spans.set(resource, { resource, fromMs, toMs: Math.max(toMs, believedUntil.atMs) });
  }
  return [...spans.values()];
}

/** An unused worker id for a new rival. The ids in use may have gaps, because shrinking removes rivals. */
function freeId({ workers }: RunPlan, index: number): string {
  const ids = Array.from({ length: 2 * RIVALS_MAX }, (_, number) =>
    number === 0 ? RIVAL : `${RIVAL}${number + 1}`,
  );
  return ids.filter((id) => workers.every((worker) => worker.id !== id))[index] ?? RIVAL;
}

/**
 * A trigger for this time, as a delay after the last grant before it. The rival then meets that lease even in a slower
 * run.
 */
function triggerAt(history: History, atMs: number): Trigger {
  const grants = eventsOf(history, "acquire-granted").filter((grant) => grant.atMs <= atMs);
  const last = grants.at(-1);
  if (last === undefined) return at(Math.ceil(atMs));
  const nth = grants.filter(({ worker }) => worker === last.worker).length;
  return { kind: "after", event: granted(last.worker), nth, delayMs: Math.ceil(atMs - last.atMs) };
}
