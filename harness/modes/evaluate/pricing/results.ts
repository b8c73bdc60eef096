/**
 * Sums up the trials: one result for each candidate, with one cell for each fault.
 *
 * For example, one Redis has a worst-case trial and ten random trials of a clock jump. If any of them had two holders,
 * the cell says so. The random trials also give its rates and its downtime.
 */
import { type Candidate, candidatesOf, controlOf, missesPrimary, onlyIf, OWN_LOCK } from "../candidates.ts";
import { NO_JOINT_JUMP, STEADY_CLOCKS } from "../conditions.ts";
import type { Contention, Evaluation, Measurement, OwnSearch, Performance, Trial } from "../evaluation.ts";
import { type FaultName, needsControl } from "../fault-list.ts";
import { isDamaged } from "../trials/measure.ts";
import { availabilityOf } from "./availability.ts";
import { type Cell, cellOf, type Finding, FINDINGS, unsafeFaults } from "./cell.ts";
import { type Estimate, estimate } from "./costs.ts";
import { proportion, type Proportion } from "./statistics.ts";

export interface CandidateResult extends Candidate {
  readonly cells: readonly Cell[];
  readonly workloads: readonly ("stock" | "jobs")[];
  readonly performance: Performance | undefined;
  readonly contention: Contention | undefined;
  /** Why no trial counted, if none did. */
  readonly notMeasured: string | undefined;
  readonly perYear: Estimate;
  /** The user's lock only. */
  readonly search?: OwnSearch | undefined;
}

type Stored = Pick<Evaluation, "parameters" | "trials" | "ownSearch">;
type WithCells = Candidate & Pick<CandidateResult, "cells">;

/** The trials that one cell rests on. */
interface Evidence {
  readonly fault: FaultName;
  /** The worst-case trial and the random ones. */
  readonly trials: readonly Trial[];
  readonly followerCrashes: readonly Trial[];
  readonly control: Trial | undefined;
}

/** The simulator agrees with real servers if its availability is within this many percentage points. */
const TOLERANCE_PERCENT = 15;

const MISSED_PRIMARY = {
  safety: "undecided",
  whyUndecided: "The worst-case trial leaves no client on a primary that is cut off from its replicas.",
} as const;

export function resultsOf(stored: Stored): { readonly candidates: readonly CandidateResult[] } {
  const { parameters, trials } = stored;
  const controls = trials.filter(({ timing }) => timing === "control");
  const candidates = candidatesOf(parameters).map((candidate): WithCells => {
    const relevant = [...ownTrials(candidate, trials), ...controls];
    const cells = parameters.faults.map((fault) =>
      cellFrom(trialEvidence(candidate, fault, relevant), candidate),
    );
    return { ...candidate, cells };
  });
  return { candidates: candidates.map((own) => resultOf(own, stored)) };
}

function ownTrials({ name }: Candidate, all: readonly Trial[]): readonly Trial[] {
  return all.filter(({ candidate, timing }) => candidate === name && timing !== "control");
}

function resultOf(candidate: WithCells, { parameters, trials, ownSearch }: Stored): CandidateResult {
  const own = ownTrials(candidate, trials);
  const isMeasured = own.some(({ status }) => status === "counted");
  return {
    ...candidate,
    ...onlyIf(...measuredConditions(candidate)),
    hasTokens: hadOwnTokens(candidate, own, parameters.method),
    workloads: (["stock", "jobs"] as const).filter((name) =>
      own.some(({ measurement }) => measurement?.unfenced[name] !== undefined),
    ),
    performance: own.find(({ timing }) => timing === "latency")?.performance,
    contention: own.find(({ timing }) => timing === "contention")?.contention,
    notMeasured: isMeasured ? undefined : (own[0]?.reason ?? "No trial has run."),
    perYear: estimate(candidate, parameters),
    search: candidate.name === OWN_LOCK ? ownSearch : undefined,
  };
}

/** Whether the tokens in these trials came from its own servers. The first method fenced every lock in that way. */
function hadOwnTokens(
  { design, strategy, hasTokens }: Candidate,
  trials: readonly Trial[],
  method: number,
): boolean {
  if (method === 1) return design !== "database";
  return strategy === "coordinator" ? measurementsOf(trials).every((one) => one.hasQuorumTokens) : hasTokens;
}

/** The trials move one server's clock. A lock that held in them needs no steady clocks, but they show no more than that. */
function measuredConditions(candidate: WithCells): readonly string[] {
  const survivesJump =
    cellOf(candidate, "clock-jump")?.safety === "held" && !unsafeFaults(candidate).includes("clock-jump");
  return candidate.conditions.map((own) => (own === STEADY_CLOCKS && survivesJump ? NO_JOINT_JUMP : own));
}

function trialEvidence(candidate: Candidate, fault: FaultName, all: readonly Trial[]): Evidence {
  const find = (name: string, timing: Trial["timing"]): readonly Trial[] =>
    all.filter((own) => own.candidate === name && own.fault === fault && own.timing === timing);
  return {
    fault,
    trials: trialsOf(candidate.name, fault, all),
    followerCrashes: find(candidate.name, "follower"),
    control: find(controlOf(candidate, fault).name, "control")[0],
  };
}

/** The worst-case and random trials of one cell. */
export function trialsOf(name: string, fault: FaultName, all: readonly Trial[]): readonly Trial[] {
  return all.filter(
    (trial) =>
      trial.candidate === name && trial.fault === fault && ["worst", "random"].includes(trial.timing),
  );
}

function cellFrom(evidence: Evidence, candidate: Candidate): Cell {
  const { fault, trials, followerCrashes, control } = evidence;
  const { verdict, worstCase, folder } = severestFinding(trials);
  const random = measurementsOf(trials.filter(({ timing }) => timing === "random"));
  const share = (test: (measurement: Measurement) => boolean): Proportion =>
    proportion(random.filter(test).length, random.length);
  const isWithinAssumptions = !candidate.outsideAssumptions.includes(fault);
  const found = safetyOf(evidence, candidate);
  const isMissed = found.safety === "held" && missesPrimary(candidate, fault);
  const isUnsupported =
    isMissed || (trials.length > 0 && trials.every(({ status }) => status === "unsupported"));
  return {
    fault,
    ...(isMissed ? MISSED_PRIMARY : found),
    isWithinAssumptions,
    verdict,
    worstCase,
    isUnsupported,
    // The lab does not know the design of the user's lock.
    isSafeByDesign: isUnsupported && isWithinAssumptions && candidate.name !== OWN_LOCK,
    breaksUnfenced: measurementsOf(trials).some(breaksUnfenced),
    brokeControl: control?.measurement !== undefined && breaksUnfenced(control.measurement),
    doubleHolders: share(({ doubleHolders = 0 }) => doubleHolders > 0),
    damaged: share(({ unfenced }) => isDamaged(unfenced)),
    damagedFenced: share(({ unfenced, fenced = unfenced }) => isDamaged(fenced)),
    availability: availabilityOf(random),
    followerAvailability: availabilityOf(measurementsOf(followerCrashes)),
    folder,
    disagreements: disagreementsOf(trials),
  };
}

function measurementsOf(trials: readonly Trial[]): readonly Measurement[] {
  return trials.flatMap(({ measurement }) => measurement ?? []);
}

function severestFinding(trials: readonly Trial[]): Pick<Cell, "verdict" | "worstCase" | "folder"> {
  const counted = trials.flatMap(({ measurement, ...trial }) =>
    measurement === undefined ? [] : [{ ...trial, finding: findingOf(measurement) }],
  );
  const worstCase = counted.find(({ timing }) => timing === "worst")?.finding;
  const [severest] = counted.toSorted(
    (left, right) => FINDINGS.indexOf(left.finding) - FINDINGS.indexOf(right.finding),
  );
  const absent = trials.some(({ status }) => status === "not-applicable") ? "not-applicable" : "not-measured";
  // Random trials can miss the dangerous moment, so only the worst-case trial can show that there is no damage.
  const finding = severest?.finding === "no-damage" ? worstCase : severest?.finding;
  return { verdict: finding ?? absent, worstCase, folder: severest?.folder };
}

export function findingOf(measurement: Measurement): Finding {
  const { unfenced, fenced = unfenced, tokenRegressions = 0 } = measurement;
  if (isDamaged(fenced)) return "damage-despite-fencing";
  if (tokenRegressions > 0) return "token-regression";
  return breaksUnfenced(measurement) ? "needs-fencing" : "no-damage";
}

export function breaksUnfenced({ unfenced, doubleHolders = 0 }: Measurement): boolean {
  return isDamaged(unfenced) || doubleHolders > 0;
}

/** Any trial can break a lock. To have held, it needs its worst-case trial and the control. */
function safetyOf(
  { fault, trials, followerCrashes, control }: Evidence,
  candidate: Candidate,
): Pick<Cell, "safety" | "whyUndecided"> {
  const measurements = measurementsOf([...trials, ...followerCrashes]);
  const checked = candidate.design === "database" ? "unfenced" : "databaseFenced";
  if (measurements.some((own) => isDamaged(own[checked])))
    return { safety: "damage", whyUndecided: undefined };
  if (measurements.some(breaksUnfenced)) return { safety: "two-holders", whyUndecided: undefined };
  const worst = trials.find(({ timing }) => timing === "worst");
  if (worst?.status !== "counted")
    return { safety: "undecided", whyUndecided: worst?.reason ?? "The worst-case trial has not run." };
  if (!needsControl(fault) || control?.status === "counted")
    return { safety: "held", whyUndecided: undefined };
  const whyUndecided = `No control shows that the fault had an effect. ${control?.reason ?? "None has run."}`;
  return { safety: "undecided", whyUndecided };
}

/** Compares the trials on real servers with the same plans in the simulator. */
function disagreementsOf(trials: readonly Trial[]): readonly string[] {
  const paired = trials.filter((own) => own.measurement !== undefined && own.simulated !== undefined);
  const real = outcomeOf(paired);
  const simulated = outcomeOf(paired.map((own) => ({ ...own, measurement: own.simulated })));
  const isClose = Math.abs(real.percent - simulated.percent) <= TOLERANCE_PERCENT;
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

function outcomeOf(trials: readonly Trial[]): { worst: string; damaged: string; percent: number } {
  const worst = measurementsOf(trials.filter(({ timing }) => timing === "worst"));
  const random = measurementsOf(trials.filter(({ timing }) => timing === "random"));
  return {
    worst: worst.map(findingOf).join(),
    damaged: `${random.filter(({ unfenced }) => isDamaged(unfenced)).length} of ${random.length}`,
    percent: Math.round(100 * (availabilityOf(random)?.mean ?? 0)),
  };
}
