/** Aggregates trials into one cell per candidate and fault, and one result per candidate. */
import { quantile } from "../../../model/quantile.ts";
import type { SpanMs } from "../../../evidence/moment.ts";
import { type Candidate, candidatesOf, controlOf, OWN_LOCK } from "../candidates.ts";
import {
  FINDINGS,
  type Availability,
  type Cell,
  type Finding,
  type Losses,
  type UnlockedRates,
} from "./cell.ts";
import { type Estimate, estimate } from "./costs.ts";
import type {
  Contention,
  Evaluation,
  Measurement,
  OwnSearch,
  Performance,
  Trial,
  Unlocked,
} from "../evaluation.ts";
import { type FaultName, needsControl } from "../fault-list.ts";
import { isDamaged } from "../trials/measure.ts";
import { outageText } from "../answer/phrases.ts";
import { mean, proportion, type Proportion, sum } from "./statistics.ts";

export interface CandidateResult extends Candidate {
  readonly cells: readonly Cell[];
  readonly workloads: readonly ("stock" | "jobs")[];
  readonly performance: Performance | undefined;
  readonly contention: Contention | undefined;
  /** Why no trial counted, if none did. */
  readonly notMeasured: string | undefined;
  /** These two cover `commonFaults`, so that candidates are compared on the same faults. */
  readonly damaged: Proportion;
  readonly available: number | undefined;
  readonly perYear: Estimate;
  /** The user's lock only. */
  readonly search?: OwnSearch | undefined;
}

export interface Results {
  /** The faults with random trials for every measured candidate. */
  readonly commonFaults: readonly FaultName[];
  readonly candidates: readonly CandidateResult[];
}

/** A stop that begins later than this before the repair is not a wait for it. */
const REPAIR_LEAD_MS = 1000;
/** Less work than this between two stops is no recovery. */
const RECOVERY_MIN_MS = 500;
const AVAILABILITY_TOLERANCE = 0.15;
/** Stops differ by up to one lease by chance, so only a larger gap is a disagreement. */
const DISAGREEMENT = { factor: 3, marginMs: 3000 };

export function resultsOf({
  parameters,
  trials,
  ownSearch,
}: Pick<Evaluation, "parameters" | "trials" | "ownSearch">): Results {
  const controls = trials.filter(({ timing }) => timing === "control");
  const rows = candidatesOf(parameters).map((candidate) => {
    const own = trials.filter((trial) => trial.candidate === candidate.name && trial.timing !== "control");
    // Each cell reads these several times, and a full run has hundreds of trials.
    const relevant = [...own, ...controls];
    const cells = parameters.faults.map((fault) => cellOf(candidate, fault, relevant));
    return { candidate, own, cells, sampled: cells.filter(({ damaged }) => damaged.of > 0) };
  });
  const commonFaults = parameters.faults.filter((fault) =>
    rows.every(({ sampled }) => sampled.length === 0 || sampled.some((cell) => cell.fault === fault)),
  );
  const candidates = rows.map(({ candidate, own, cells, sampled }): CandidateResult => {
    const common = sampled.filter(({ fault }) => commonFaults.includes(fault));
    const isMeasured = own.some(({ status }) => status === "counted");
    return {
      ...candidate,
      // The first method fenced every lock with tokens from its own servers.
      hasTokens: parameters.method === 1 ? candidate.design !== "database" : candidate.hasTokens,
      cells,
      workloads: (["stock", "jobs"] as const).filter((name) =>
        own.some(({ measurement }) => measurement?.unfenced[name] !== undefined),
      ),
      performance: own.find(({ timing }) => timing === "latency")?.performance,
      contention: own.find(({ timing }) => timing === "contention")?.contention,
      notMeasured: isMeasured ? undefined : (own[0]?.reason ?? "No trial has run."),
      damaged: proportion(
        sum(common.map(({ damaged }) => damaged.count)),
        sum(common.map(({ damaged }) => damaged.of)),
      ),
      available:
        common.length === 0 ? undefined : mean(common.flatMap((cell) => cell.availability?.mean ?? [])),
      perYear: estimate({ ...candidate, cells }, parameters),
      search: candidate.name === OWN_LOCK ? ownSearch : undefined,
    };
  });
  return { commonFaults, candidates };
}

export function breaksUnfenced({ unfenced, doubleHolders = 0 }: Measurement): boolean {
  return isDamaged(unfenced) || doubleHolders > 0;
}

export function findingOf(measurement: Measurement): Finding {
  const { unfenced, fenced = unfenced, tokenRegressions = 0 } = measurement;
  if (isDamaged(fenced)) return "damage-despite-fencing";
  if (tokenRegressions > 0) return "token-regression";
  return breaksUnfenced(measurement) ? "needs-fencing" : "no-damage";
}

/** The worst-case and random trials of one cell. */
export function trialsOf(name: string, fault: FaultName, all: readonly Trial[]): readonly Trial[] {
  return all.filter(
    (trial) =>
      trial.candidate === name && trial.fault === fault && ["worst", "random"].includes(trial.timing),
  );
}

function followerCrashes(
  { name }: Candidate,
  fault: FaultName,
  all: readonly Trial[],
): readonly Measurement[] {
  return all
    .filter((own) => own.candidate === name && own.fault === fault && own.timing === "follower")
    .flatMap(({ measurement }) => measurement ?? []);
}

function safetyOf(
  candidate: Candidate,
  fault: FaultName,
  all: readonly Trial[],
): Pick<Cell, "safety" | "whyUndecided"> {
  const trials = trialsOf(candidate.name, fault, all);
  const measurements = [
    ...trials.flatMap(({ measurement }) => measurement ?? []),
    ...followerCrashes(candidate, fault, all),
  ];
  const checked = candidate.design === "database" ? "unfenced" : "databaseFenced";
  if (measurements.some((own) => isDamaged(own[checked])))
    return { safety: "damage", whyUndecided: undefined };
  if (measurements.some(breaksUnfenced)) return { safety: "two-holders", whyUndecided: undefined };
  const worst = trials.find(({ timing }) => timing === "worst");
  if (worst?.status !== "counted")
    return { safety: "undecided", whyUndecided: worst?.reason ?? "The worst-case trial has not run." };
  const control = controlTrial(candidate, fault, all);
  if (!needsControl(fault) || control?.status === "counted")
    return { safety: "held", whyUndecided: undefined };
  const whyUndecided = `No control shows that the fault had an effect. ${control?.reason ?? "None has run."}`;
  return { safety: "undecided", whyUndecided };
}

function controlTrial(candidate: Candidate, fault: FaultName, all: readonly Trial[]): Trial | undefined {
  const { name } = controlOf(candidate, fault);
  return all.find((own) => own.timing === "control" && own.candidate === name && own.fault === fault);
}

function cellOf(candidate: Candidate, fault: FaultName, all: readonly Trial[]): Cell {
  const trials = trialsOf(candidate.name, fault, all);
  const counted = trials.flatMap(({ measurement, ...trial }) =>
    measurement === undefined ? [] : [{ ...trial, measurement, finding: findingOf(measurement) }],
  );
  const worstCase = counted.find(({ timing }) => timing === "worst")?.finding;
  const [severest] = counted.toSorted(
    (left, right) => FINDINGS.indexOf(left.finding) - FINDINGS.indexOf(right.finding),
  );
  const random = counted.flatMap(({ timing, measurement }) => (timing === "random" ? [measurement] : []));
  const share = (test: (measurement: Measurement) => boolean): Proportion =>
    proportion(random.filter(test).length, random.length);
  const absent = trials.some(({ status }) => status === "not-applicable") ? "not-applicable" : "not-measured";
  const isWithinAssumptions = !candidate.outsideAssumptions.includes(fault);
  const isUnsupported = trials.length > 0 && trials.every(({ status }) => status === "unsupported");
  const control = controlTrial(candidate, fault, all)?.measurement;
  return {
    fault,
    ...safetyOf(candidate, fault, all),
    isWithinAssumptions,
    verdict: (severest?.finding === "no-damage" ? worstCase : severest?.finding) ?? absent,
    worstCase,
    isUnsupported,
    // The lab does not know the design of the user's lock.
    isSafeByDesign: isUnsupported && isWithinAssumptions && candidate.name !== OWN_LOCK,
    breaksUnfenced: counted.some(({ measurement }) => breaksUnfenced(measurement)),
    brokeControl: control !== undefined && breaksUnfenced(control),
    doubleHolders: share(({ doubleHolders = 0 }) => doubleHolders > 0),
    damaged: share(({ unfenced }) => isDamaged(unfenced)),
    damagedFenced: share(({ unfenced, fenced = unfenced }) => isDamaged(fenced)),
    availability: availabilityOf(random),
    followerAvailability: availabilityOf(followerCrashes(candidate, fault, all)),
    folder: severest?.folder,
    disagreements: disagreementsOf(trials),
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

function availabilityOf(measurements: readonly Measurement[]): Availability | undefined {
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

function disagreementsOf(trials: readonly Trial[]): readonly string[] {
  const pairs = trials.flatMap(({ timing, measurement: real, simulated }) =>
    real === undefined || simulated === undefined ? [] : [{ timing, real, simulated }],
  );
  const [real, simulated] = (["real", "simulated"] as const).map((side) => {
    const random = pairs.flatMap((pair) => (pair.timing === "random" ? [pair[side]] : []));
    return {
      worst: pairs.flatMap((pair) => (pair.timing === "worst" ? [findingOf(pair[side])] : [])).join(),
      damaged: `${random.filter(({ unfenced }) => isDamaged(unfenced)).length} of ${random.length}`,
      percent: Math.round(100 * (availabilityOf(random)?.mean ?? 0)),
    };
  });
  if (real === undefined || simulated === undefined) return [];
  const isClose = Math.abs(real.percent - simulated.percent) <= 100 * AVAILABILITY_TOLERANCE;
  return [
    ...(real.worst === simulated.worst
      ? []
      : [`worst case: ${real.worst} real, ${simulated.worst} simulated`]),
    ...(real.damaged === simulated.damaged
      ? []
      : [`damaged random trials: ${real.damaged} real, ${simulated.damaged} simulated`]),
    ...(isClose ? [] : [`available: ${real.percent}% real, ${simulated.percent}% simulated`]),
  ];
}
