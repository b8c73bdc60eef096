/**
 * Answers what the lock of a run claims to survive. The same harm can be a bug of one lock and a limit of another. For
 * example, an empty restart is no excuse for a lock that claims a restart guard. The claims come from the header and
 * the plan. Without a plan, the lock is held to every promise.
 */
import { keepsTokenOrder } from "../../model/faults/quorum-tokens.ts";
import { COORDINATOR, isForeignLock } from "../../model/locks/libraries.ts";
import { promisesFor } from "../../model/locks/lock-promises.ts";
import { requestOf } from "../../evidence/leases/calls.ts";
import type { Hold } from "../../evidence/leases/holds.ts";
import { beganMs } from "../../evidence/outages.ts";
import type { CallSite } from "../../model/call-site.ts";
import { keyLossOf } from "../../model/faults/fault-catalogue.ts";
import type { Fault } from "../../model/faults/fault.ts";
import type { EventOf, HistoryEvent } from "../../model/history/event.ts";
import { eventsOf, hasEvent } from "../../model/history/events-of.ts";
import type { History } from "../../model/history/history.ts";
import type { Allowance } from "../../model/plan/allowance.ts";
import { assumptionBrokenBy } from "../../model/plan/envelope.ts";
import type { LockPromise } from "../../model/plan/promises.ts";
import type { RunPlan } from "../../model/plan/run-plan.ts";

/** A history, and its plan if there is one. */
export interface KnownRun {
  readonly history: History;
  readonly plan: RunPlan | undefined;
  readonly callSites?: readonly CallSite[] | undefined;
  /** The accepted causes. With this list, even an empty one, a diagnosis names a cause for as much evidence as it can. */
  readonly accept?: readonly string[] | undefined;
}

/** The events that a cause or a piece of evidence cites, and the leases that they belong to. */
export interface Cited {
  readonly events: readonly HistoryEvent[];
  readonly holds: readonly Hold[];
}

/**
 * Whether this is a foreign lock, which is held only to the published algorithm. Such a lock may trust its wall clock,
 * and may keep its token counter on the lock's own nodes.
 */
export const isTextbook = ({ plan }: KnownRun): boolean => plan !== undefined && isForeignLock(plan.strategy);

/**
 * Whether a finding gets a fix. The fixes describe the published algorithm, which the coordinator already follows. For
 * a bug in the coordinator they would only mislead.
 */
export const takesAdvice = ({ plan }: KnownRun): boolean => plan?.strategy !== COORDINATOR.name;

export const promises = ({ plan }: KnownRun, promise: LockPromise): boolean =>
  plan === undefined || (plan.promises ?? promisesFor(plan)).includes(promise);

export const hasGuard = ({ history: { header } }: KnownRun): boolean =>
  header.longestLifetimeMs !== undefined || header.claimsRestartGuard === true;

/** Whether the resource is fully fenced. If it is read and then written, the read must check the token too. */
export const isFenced = ({ history, plan }: KnownRun): boolean =>
  history.header.fencing && (plan?.settings.fenceReads !== false || !hasEvent(history, "read-judged"));

export const hasOwnNodeList = ({ holds }: Cited, { plan }: KnownRun): boolean =>
  (plan?.workers ?? []).some(
    ({ id, membership }) => membership !== undefined && holds.some(({ worker }) => worker === id),
  );

/** Whether a holder's wall clock was stepped, or its machine suspended, and its lock does not claim to notice that. */
export const hasClockFault = ({ holds }: Cited, run: KnownRun): boolean =>
  isTextbook(run) &&
  (run.plan?.faults ?? []).some(
    ({ fault }) =>
      (fault.kind === "jump-worker-clock" ||
        (fault.kind === "suspend-worker" && run.plan?.settings.noticesSuspension === true)) &&
      holds.some(({ worker }) => worker === fault.worker),
  );

/**
 * The assumption of Redlock that a fault broke. `undefined` if it broke none, or if the lock's restart guard should
 * cover it.
 */
export function assumptionOf({ fault }: EventOf<"fault-applied">, run: KnownRun): Allowance | undefined {
  const { plan } = run;
  const planned = plan?.faults.find(({ id }) => id === fault);
  if (plan === undefined || planned === undefined) return undefined;
  // A stored run may be of a coordinator whose guard did not read the clocks yet.
  const isOnClock = planned.fault.kind === "jump-clock" || planned.fault.kind === "skew-clock";
  const restartGuard = isOnClock ? run.history.header.waitsAfterClockGain === true : hasGuard(run);
  return assumptionBrokenBy(planned, { ...plan, settings: { ...plan.settings, restartGuard } });
}

/** Whether a fault that breaks one of these assumptions hit the cited nodes or holders in time to explain them. */
export function isExcused(
  assumptions: readonly Allowance[],
  { events, holds }: Cited,
  run: KnownRun,
): boolean {
  const { history, plan } = run;
  const lostData = (event: HistoryEvent): boolean =>
    event.kind === "node-down" || (event.kind === "key-deleted" && event.cause === "flushed");
  if (plan === undefined) return !hasGuard(run) || !events.some(lostData);
  const nodes = events.flatMap((event) => ("node" in event ? event.node : []));
  const fromMs = Math.min(...events.map(({ atMs }) => atMs)) - history.header.ttlMs;
  const toMs = Math.max(...holds.map(({ believedUntil }) => believedUntil.atMs));
  return eventsOf(history, "fault-applied").some((applied) => {
    const assumption = assumptionOf(applied, run);
    if (assumption === undefined || !assumptions.includes(assumption)) return false;
    const isOnTarget =
      events.includes(applied) ||
      applied.nodes.some((node) => nodes.includes(node)) ||
      holds.some(({ worker }) => applied.workers.includes(worker));
    return isOnTarget && beganMs(applied) <= toMs && (assumption === "drift" || applied.atMs >= fromMs);
  });
}

/**
 * Whether the token source excuses tokens that repeat or fall. Tokens are reliable only if they come from one counter,
 * and that counter lost no data between the grants, or from our coordinator within its bounds.
 */
export function lacksDurableCounter(holds: readonly Hold[], run: KnownRun): boolean {
  const { plan } = run;
  if (plan === undefined) return false;
  if (plan.settings.tokenSource === "quorum") return !keepsTokenOrder(plan);
  return plan.settings.tokenSource !== "counter" || losesCounter(holds, run);
}

/** Whether a fault between the grants can have reset a counter. */
export function losesCounter(holds: readonly Hold[], run: KnownRun): boolean {
  const { history, plan } = run;
  if (plan === undefined) return false;
  const grantsMs = holds.map(({ granted }) => granted.atMs);
  // A foreign lock may wait for a reply without a time limit. It may then have drawn its token at any time since its
  // call began.
  const askedMs = isTextbook(run) ? holds.map(({ grant }) => requestOf(history, grant).atMs) : [];
  const fromMs = Math.min(...askedMs, Math.min(...grantsMs) - history.header.nodeTimeoutMs);
  return eventsOf(history, "fault-applied")
    .filter((applied) => applied.atMs >= fromMs && beganMs(applied) <= Math.max(...grantsMs))
    .flatMap((applied) => plan.faults.find(({ id }) => id === applied.fault)?.fault ?? [])
    .some((fault) => fault.kind === "rewind-counter" || (isTextbook(run) && losesData(fault, plan)));
}

const losesData = (fault: Fault, plan: RunPlan): boolean =>
  ["newest-writes", "any-key"].includes(keyLossOf(fault, plan));
