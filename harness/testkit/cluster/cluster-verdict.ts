/** Has the judge of `chaos` check what a cluster has seen so far. The service keeps running. */
import { UsageError } from "../../model/errors.ts";
import { timeText } from "../../model/time-text.ts";
import { keepCalm } from "../../modes/chaos/faults/calm.ts";
import { MARGIN_MS, STEP_MS } from "../../modes/chaos/faults/pace.ts";
import { evaluateChaos } from "../../modes/chaos/judging/verdict.ts";
import {
  isGranted,
  isOfRenewedKind,
  leaseEndMs,
  type ServiceLease,
} from "../../modes/chaos/watching/leases.ts";
import { type ChaosRecord, withRestartsEnded } from "../../modes/chaos/watching/record.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import type { ClusterFaults } from "./cluster-faults.ts";
import { type ClusterWatch, PATIENCE_MS } from "../../modes/chaos/watching/cluster-watch.ts";
import { inKitTerms } from "./kit-terms.ts";
import { type ServiceJudge, serviceVerdict } from "./service-verdict.ts";

/** The time in which the nodes' reports of a command arrive. */
const CATCH_UP_MS = 100;
/** A service that prints lines has printed one this long after its first grant. */
const FIRST_LINE_MS = 1000;
const NO_LINES = `No instance reported a critical section, so the lab cannot see two holders. Let the service print {"lock":"enter","resource":"NAME"} and {"lock":"leave","resource":"NAME"}. In the test's own process, pass those objects to cluster.report().`;

/** @throws UsageError if the lab cannot tell which key is the lock. */
export async function verdictOf(
  watch: ClusterWatch,
  faults: ClusterFaults,
  title: string,
): Promise<RunResult> {
  const { service, instances, nowMs } = watch;
  await faults.ended();
  const healedMs = Math.min(service.commands.pace.healedMs, nowMs());
  const isWorking = !faults.hasLasting && watch.live.instances.some((id) => instances.isRunning(id));
  const gaps = isWorking ? await awaitRecovery(watch, healedMs) : [];
  const recordSoFar = async (calmFromMs: number | undefined): Promise<ChaosRecord> => {
    const record = await recordOf(watch, faults);
    return { ...record, calmFromMs, gaps: [...watch.failures, ...record.gaps, ...gaps, ...faults.whyMissed] };
  };

  let record = await recordSoFar(undefined);
  if (isWorking && evaluateChaos({ ...record, failOn: "bug" }).stallDoubt !== undefined) {
    const judge = async (calmFromMs: number) =>
      evaluateChaos({ ...(await recordSoFar(calmFromMs)), failOn: "bug" });
    const settings = { duration: nowMs(), timeout: PATIENCE_MS };
    const calm = { instances, settings, judge, nowMs, isFull: () => false, say: () => undefined };
    record = await recordSoFar(await keepCalm(calm));
  }
  await service.notifications.look();
  const refusal = service.notifications.refusal ?? service.choice.question();
  if (refusal !== undefined) throw new UsageError(inKitTerms(refusal.message));
  const regrantedMs = record.leases.find((lease) => isGranted(lease) && lease.fromMs >= healedMs)?.fromMs;
  const hasOutage = service.injections.periods.length > 0 && !faults.hasLasting;
  const recoveryMs = hasOutage ? (regrantedMs ?? Infinity) - healedMs : undefined;
  return serviceVerdict({ judge: judgeOf(record, watch, title), recoveryMs });
}

/**
 * A fault shows its harm only afterwards: the victim wakes up and writes, and then another holder works.
 * @returns why the run cannot pass, if the service does not lock again.
 */
async function awaitRecovery(watch: ClusterWatch, healedMs: number): Promise<readonly string[]> {
  const { instances, leases, service, nowMs } = watch;
  const hasOldSection = (): boolean =>
    instances.openSections().some(({ enter }) => enter.beforeMs < healedMs);
  const isRenewed = leases.recent().some((lease) => isOfRenewedKind(lease, leases));
  const wakingMs = service.ttlMs + 2 * MARGIN_MS + (isRenewed ? STEP_MS : 0);
  await instances.until(healedMs + wakingMs - nowMs(), () => !hasOldSection() || undefined);

  const sinceMs = nowMs();
  const hasLocked = (): boolean =>
    leases.recent().some((lease) => isGranted(lease) && lease.activeMs > sinceMs);
  const isShown = (): boolean => hasLeader(watch) || printsNoLines(watch) || haveTwoWorked(watch, sinceMs);
  const isLate = (): boolean => nowMs() > watch.patienceEndsMs(sinceMs);
  const isIdle = (): boolean => !watch.live.instances.some((id) => instances.isRunning(id));
  await instances.until(Infinity, () => (hasLocked() && isShown()) || isLate() || isIdle() || undefined);
  if (hasLocked() || isIdle()) return [];
  return [
    `The service took no lock in ${timeText(nowMs() - sinceMs)} without a fault. Check that it uses REDIS_URL or REDIS_URLS, that it goes on after an error, and that it has work until the verdict.`,
  ];
}

/** A holder that keeps renewing may never give another one a turn. A fencing token's extension comes at once, and is no sign. */
function hasLeader({ leases, service, nowMs }: ClusterWatch): boolean {
  const isKept = (lease: ServiceLease): boolean => lease.activeMs - lease.firstMs > service.ttlMs / 5;
  return leases.recent().some((lease) => lease.isRenewed && isKept(lease) && leaseEndMs(lease) > nowMs());
}

function printsNoLines({ instances, leases, nowMs }: ClusterWatch): boolean {
  const firstMs = leases.all().find(isGranted)?.fromMs ?? Infinity;
  return !instances.hasLines() && nowMs() > firstMs + FIRST_LINE_MS;
}

/** Whether a section has begun since then, and two instances have had a turn if there are two. */
function haveTwoWorked({ instances }: ClusterWatch, sinceMs: number): boolean {
  const working = instances.logs.filter(
    ({ sections, openSections }) => sections.length + openSections.length > 0,
  );
  const isRecent = working.some(({ sections }) => (sections.at(-1)?.enter.afterMs ?? -1) > sinceMs);
  return isRecent && working.length >= Math.min(2, instances.logs.length);
}

async function recordOf(watch: ClusterWatch, faults: ClusterFaults): Promise<ChaosRecord> {
  const { live, service, instances } = watch;
  const endMs = watch.nowMs();
  await instances.until(CATCH_UP_MS);
  instances.poll();
  const watched = service.recordUntil(endMs, await live.stalls.soFar(live.clock, service.events));
  const gaps = instances.hasLines() ? watched.gaps : [...watched.gaps, NO_LINES];
  const record = { ...watched, gaps, verified: undefined, pauses: faults.pauses, isScripted: true };
  // The lists keep growing, and a matcher judges the record again.
  return withRestartsEnded({
    ...record,
    faults: service.injections.periods.map((period) => ({ ...period })),
  });
}

function judgeOf(record: ChaosRecord, { service }: ClusterWatch, title: string): ServiceJudge["judge"] {
  const plan = service.plan();
  return (terms) => {
    const {
      lockKeys: _keys,
      calmShare: _share,
      stallDoubt: _doubt,
      ...run
    } = evaluateChaos({ ...record, ...terms });
    const checkers = run.checkers.map((one) =>
      one.verdict.kind === "unknown"
        ? { ...one, verdict: { ...one.verdict, reason: inKitTerms(one.verdict.reason) } }
        : one,
    );
    return {
      ...run,
      version: 1,
      scenario: plan.scenario,
      variant: plan.variant,
      title,
      summary: "Defined by the test.",
      service: "the test's service",
      backend: run.header.backend,
      seed: plan.seed,
      repetition: 1,
      reason: inKitTerms(run.reason),
      checkers,
      notes: run.notes.map(inKitTerms),
      stagings: [],
      durationMs: record.endMs,
      replay: "",
      digest: undefined,
      plan,
    };
  };
}
