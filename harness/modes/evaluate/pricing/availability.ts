/** Sums up how long work stopped in the random trials of one cell. */
import type { SpanMs } from "../../../evidence/moment.ts";
import { quantile } from "../../../model/quantile.ts";
import { outageText } from "../answer/phrases.ts";
import type { Measurement, Unlocked } from "../evaluation.ts";
import type { Availability, Losses, UnlockedRates } from "./cell.ts";
import { mean, sum } from "./statistics.ts";

/** A stop that begins later than this before the repair is not a wait for it. */
const REPAIR_LEAD_MS = 1000;
/** Less work than this between two stops is no recovery. */
const RECOVERY_MIN_MS = 500;
/** Stops differ by up to one lease by chance, so only a larger gap is a disagreement. */
const DISAGREEMENT = { factor: 3, marginMs: 3000 };

/** Undefined if no trial measured it. */
export function availabilityOf(measurements: readonly Measurement[]): Availability | undefined {
  const all = summaryOf(measurements);
  const each = measurements.flatMap((measurement) => summaryOf([measurement]) ?? []);
  const trials = each.map(({ needsRepair, stoppedMs, downtimeMs, unlocked }) => ({
    needsRepair,
    stoppedMs,
    downtimeMs,
    ...(unlocked && { unlocked }),
  }));
  return all && { ...all, disagreement: differingStops(each), trials };
}

function summaryOf(measurements: readonly Measurement[]): Availability | undefined {
  const trials = measurements
    .flatMap(({ availability }) => availability ?? [])
    .map(({ windowMs, outages, repairAtMs = Infinity }) => {
      const downMs = sum(outages.map(({ fromMs, toMs }) => toMs - fromMs));
      const backMs = outages.at(-1)?.toMs ?? 0;
      return {
        downMs,
        waitedMs: waitForRepairMs(outages, repairAtMs),
        share: 1 - downMs / windowMs,
        backMs: backMs < windowMs ? backMs : Infinity,
      };
    });
  if (trials.length === 0) return undefined;
  const shares = trials.map(({ share }) => share);
  // The upper median: of two trials, the slower one counts.
  const recoveryMs =
    0 -
    quantile(
      trials.map(({ backMs }) => -backMs),
      0.5,
    );
  const needsRepair = trials.filter(({ waitedMs }) => waitedMs > 0).length > trials.length / 2;
  const stops = trials.map(({ downMs, waitedMs }) => downMs - (needsRepair ? waitedMs : 0));
  return {
    needsRepair,
    stoppedMs: quantile(stops, 0.5),
    mean: mean(shares),
    min: Math.min(...shares),
    max: Math.max(...shares),
    downtimeMs: mean(trials.map(({ downMs }) => downMs)),
    recoveryMs: Number.isFinite(recoveryMs) ? recoveryMs : null,
    trials: [],
    unlocked: unlockedRates(measurements.flatMap(({ availability }) => availability?.unlocked ?? [])),
  };
}

/** A lock that stalls before every job until the repair waits for it too: the sum of its stops grows with the repair time. */
function waitForRepairMs(outages: readonly SpanMs[], repairAtMs: number): number {
  let [startMs, endMs, waitedMs] = [Infinity, -Infinity, 0];
  for (const { fromMs, toMs } of outages) {
    if (fromMs - endMs >= RECOVERY_MIN_MS) [startMs, waitedMs] = [fromMs, 0];
    waitedMs += Math.max(0, Math.min(toMs, repairAtMs) - fromMs);
    if (toMs >= repairAtMs) return startMs < repairAtMs - REPAIR_LEAD_MS ? waitedMs : 0;
    endMs = toMs;
  }
  return 0;
}

function differingStops(each: readonly Availability[]): readonly string[] | undefined {
  const kinds = new Set(
    each.map(({ recoveryMs, needsRepair }) => (recoveryMs === null ? null : needsRepair)),
  );
  const stops = each.map(({ stoppedMs }) => stoppedMs);
  const isClose = Math.max(...stops) <= DISAGREEMENT.factor * Math.min(...stops) + DISAGREEMENT.marginMs;
  return kinds.size === 1 && isClose ? undefined : each.map((availability) => outageText({ availability }));
}

function unlockedRates(trials: readonly Unlocked[]): UnlockedRates | undefined {
  const total = (field: keyof Unlocked): number => sum(trials.map((own) => own[field]));
  const seconds = total("forMs") / 1000;
  if (seconds === 0) return undefined;
  const losses = (commits: number): Losses => ({
    lostShare: Math.max(0, 1 - commits / seconds / (total("lockedCommitsPerSecond") / trials.length)) || 0,
    duplicatesPerSecond: (total("sections") - commits) / seconds,
  });
  return {
    forMs: total("forMs") / trials.length,
    unfenced: losses(total("commits")),
    fenced: losses(total("fencedCommits")),
  };
}
