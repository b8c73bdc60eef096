/** Has the judge of `chaos` check what a cluster has seen so far. The service keeps running. */
import { UsageError } from "../../model/errors.ts";
import { timeText } from "../../model/time-text.ts";
import { keepCalm } from "../../modes/chaos/faults/calm.ts";
import { MARGIN_MS, STEP_MS } from "../../modes/chaos/faults/pace.ts";
import { evaluateChaos } from "../../modes/chaos/judging/verdict.ts";
import { isGranted, isOfRenewedKind } from "../../modes/chaos/watching/leases.ts";
import { type ChaosRecord, withRestartsEnded } from "../../modes/chaos/watching/record.ts";
import type { RunResult } from "../../verdict/run-result.ts";
import type { ClusterFaults } from "./cluster-faults.ts";
import { type ClusterWatch, PATIENCE_MS } from "./cluster-watch.ts";
import { inKitTerms } from "./kit-terms.ts";
import { type ServiceJudge, serviceVerdict } from "./service-verdict.ts";

/** The time in which the nodes' reports of a command arrive. */
const CATCH_UP_MS = 100;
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
  const hasWorked = (): boolean =>
    isRenewed ||
    !instances.hasLines() ||
    instances.logs.some(({ sections }) => (sections.at(-1)?.enter.afterMs ?? -1) > sinceMs);
  // Without a fault, nothing else has waited for a second instance to get its turn.
  const haveTwoWorked = (): boolean =>
    !instances.hasLines() ||
    isRenewed ||
    new Set(
      leases
        .recent()
        .filter(isGranted)
        .map(({ worker }) => worker),
    ).size > 1;
  const isLate = (): boolean => nowMs() > watch.patienceEndsMs(sinceMs);
  const isIdle = (): boolean => !watch.live.instances.some((id) => instances.isRunning(id));
  await instances.until(
    Infinity,
    () => (hasLocked() && hasWorked() && haveTwoWorked()) || isLate() || isIdle() || undefined,
  );
  if (hasLocked() || isIdle()) return [];
  return [
    `The service took no lock in ${timeText(nowMs() - sinceMs)} without a fault. Check that it uses REDIS_URL or REDIS_URLS, that it goes on after an error, and that it has work until the verdict.`,
  ];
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
