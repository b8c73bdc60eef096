/** Decides which candidates qualify for a case, and which of them is best. The HTML report bundles this file. */
import { extraServersOf } from "../candidates.ts";
import { type Cell, cellOf, riskyFaults } from "./cell.ts";
import { estimate, isPriced, totalCost, unpricedFaults } from "./costs.ts";
import type { Parameters } from "../evaluation.ts";
import type { FaultName } from "../fault-list.ts";
import type { CandidateResult } from "./results.ts";
import { teamStopMs } from "./team-lease.ts";

export const CASES = ["transactional", "fenceable", "neither", "efficiency"] as const;
export type Case = (typeof CASES)[number];

export interface Assessment {
  readonly candidate: string;
  readonly status: "meets" | "fails" | "undecided";
  /** The faults that it fails under or, otherwise, that lack evidence. A lock with a bug fails without any. */
  readonly faults: readonly FaultName[];
}

/** A candidate in one case. Its `perYear` is that of the case. */
export interface Assessed extends CandidateResult, Assessment {
  /** The number of faults that can break it, without those that the team rates as never happening. */
  readonly risks: number;
  /** The number of those that have no rate, and so cannot have a price. */
  readonly unratedRisks: number;
  /** The servers that the team does not run yet. */
  readonly extraServers: number;
}

/** What one case chooses from. */
export interface Field {
  readonly forCase: Case;
  readonly parameters: Parameters;
  /** The measured separate locks, and the measured candidates that this case can choose. */
  readonly locks: readonly Assessed[];
  readonly pool: readonly Assessed[];
}

/** Lower is better. Scores within the tolerance of the best are equal, so that noise does not decide. */
type Criterion = readonly [score: (result: Assessed) => number, tolerance?: number];

const WASTE_MAX = 0.1;
const COST_TOLERANCE = 0.01;
const UNKNOWN = Number.MAX_SAFE_INTEGER;

export function fieldOf(all: readonly CandidateResult[], forCase: Case, parameters: Parameters): Field {
  const pricing = { ...parameters, isFenced: forCase === "fenceable" };
  const measured = all
    .filter(({ notMeasured }) => notMeasured === undefined)
    .map((own) => ({
      ...own,
      ...assess(own, forCase, parameters),
      perYear: estimate(own, pricing),
      risks: riskCount(own, parameters),
      unratedRisks: unpricedFaults(own, parameters).length,
      extraServers: extraServersOf(own, parameters.alreadyRuns),
    }));
  const takesAll = forCase === "efficiency" && parameters.resource === "transactional";
  const isUnchecked =
    forCase === "neither" || (forCase === "efficiency" && parameters.resource === "neither");
  const pool = measured
    .filter(({ design }) => takesAll || (design === "database") === (forCase === "transactional"))
    .filter(({ failsOpen }) => failsOpen !== true || !isUnchecked);
  return { forCase, parameters, pool, locks: measured.filter(({ design }) => design !== "database") };
}

/** The same field at other prices. Rates and times must stay as they are, because `perYear` rests on them. */
export function pricedAt(
  field: Field,
  prices: Pick<Partial<Parameters>, "costPerMinuteDown" | "costPerIncident">,
): Field {
  return { ...field, parameters: { ...field.parameters, ...prices } };
}

export function meets({ status }: Assessment): boolean {
  return status === "meets";
}

/** Failing open trades downtime for duplicates, so it competes only if both have a price. */
export function bestOf(field: Field, test: (result: Assessed) => boolean = meets): readonly Assessed[] {
  const { pool, parameters } = field;
  const rivals = pool.filter((own) => test(own) && (pricesIncidents(parameters) || own.failsOpen !== true));
  return shortlist(rivals, field);
}

/** The candidates that qualify, best first. */
export function ranked(field: Field): readonly Assessed[] {
  const [best] = bestOf(field);
  if (best === undefined) return [];
  return [best, ...ranked({ ...field, pool: field.pool.filter((own) => own !== best) })];
}

export function pricesIncidents(parameters: Parameters): boolean {
  return parameters.costPerIncident !== undefined && isPriced(parameters);
}

export function wastedShare({ contention }: CandidateResult): number | undefined {
  return contention && contention.wasted / contention.sections;
}

export function isWasteful(result: CandidateResult): boolean {
  return (wastedShare(result) ?? 0) > WASTE_MAX;
}

function riskCount(result: CandidateResult, { faultsPerYear = {} }: Parameters): number {
  return riskyFaults(result).filter((fault) => faultsPerYear[fault] !== 0).length;
}

/** Whether any role's loss needs one. Undefined if it was not measured. */
export function needsRepair(
  result: CandidateResult,
  fault: FaultName = "server-killed",
): boolean | undefined {
  const cell = cellOf(result, fault);
  return cell?.followerAvailability?.needsRepair === true || cell?.availability?.needsRepair;
}

/** A repair or a failover of unknown length exceeds any limit. */
export function missesRecoveryLimit(result: CandidateResult, parameters: Parameters): boolean {
  const { maxRecoveryMs, repairMs = Infinity } = parameters;
  const fault = "server-killed";
  const cell = cellOf(result, fault);
  return [cell?.availability, cell?.followerAvailability].some((availability, role) => {
    if (maxRecoveryMs === undefined || availability === undefined) return false;
    const stoppedMs = teamStopMs(result, { ...availability, fault, isFollower: role > 0 }, parameters);
    const waitMs = availability.needsRepair ? repairMs : 0;
    return availability.recoveryMs === null || !(waitMs + stoppedMs <= maxRecoveryMs);
  });
}

export function assess(result: CandidateResult, forCase: Case, parameters: Parameters): Assessment {
  const { name: candidate, cells } = result;
  const fails = ({ fault, safety, breaksUnfenced, availability }: Cell): boolean => {
    if (fault === "server-killed" && missesRecoveryLimit(result, parameters)) return true;
    if (fault === "none" && breaksUnfenced) return true;
    return forCase === "efficiency" ? availability?.recoveryMs === null : safety === "damage";
  };
  const failed = cells.filter(fails).map(({ fault }) => fault);
  if (failed.length > 0 || result.search?.bugs[0] !== undefined)
    return { candidate, status: "fails", faults: failed };
  const open = cells.filter(
    ({ safety, availability }) => availability === undefined || safety === "undecided",
  );
  const faults = open.map(({ fault }) => fault);
  // A fault that the lab cannot inject is judged by the design. At worst it gives a lock two holders, which rules no
  // lock out. A database would lose writes.
  const isBounded = open.every(
    ({ isUnsupported, isSafeByDesign }) => isSafeByDesign || (isUnsupported && result.design !== "database"),
  );
  // Passing without a fault says nothing about correctness.
  const hasEvidence = cells.some(
    (cell) => !open.includes(cell) && (forCase === "efficiency" || cell.fault !== "none"),
  );
  const isShown = isBounded && hasEvidence && parameters.method > 1;
  return { candidate, status: isShown ? "meets" : "undecided", faults };
}

/** The best of the pool, in the order of the candidate list. More than one means that they measured alike. */
export function shortlist(
  pool: readonly Assessed[],
  { forCase, parameters }: Pick<Field, "forCase" | "parameters">,
): readonly Assessed[] {
  const suitable = bestBy(pool, [
    [(own) => (forCase === "neither" ? unpricedRisks(own, parameters) : 0)],
    [(own) => Number(own.contention === undefined || isWasteful(own))],
    [({ workloads }) => -workloads.length],
    // A separate lock needs the database too, so it can only add servers and downtime.
    [({ design }) => Number(design !== "database")],
  ]);
  return bestBy(withoutNearEquals(suitable, parameters), [
    [({ perYear }) => totalCost(perYear, parameters) ?? UNKNOWN],
    [(own) => pricedIncidents(own, parameters)],
    [({ extraServers }) => extraServers],
    [(own) => Number(isNew(own, parameters))],
    [(own) => Number(needsRepair(own) ?? true)],
    [(own) => cellOf(own, "server-killed")?.availability?.stoppedMs ?? UNKNOWN, 1000],
  ]);
}

/** A risk that the team has priced is part of the cost, so it does not count a second time. */
export function unpricedRisks({ risks, unratedRisks }: Assessed, parameters: Parameters): number {
  return pricesIncidents(parameters) ? unratedRisks : risks;
}

function bestBy(pool: readonly Assessed[], criteria: readonly Criterion[]): readonly Assessed[] {
  return criteria.reduce((left, [score, tolerance = 0]) => {
    if (left.length < 2) return left;
    const best = Math.min(...left.map(score));
    return left.filter((own) => score(own) <= best + tolerance);
  }, pool);
}

function isNew({ name }: Assessed, { alreadyRuns = [] }: Parameters): boolean {
  return !alreadyRuns.includes(name);
}

function pricedIncidents({ perYear }: Assessed, parameters: Parameters): number {
  return pricesIncidents(parameters) ? (perYear.incidents?.high ?? UNKNOWN) : 0;
}

/**
 * Two set-ups with equally many servers often differ by a stop of some milliseconds, which is noise. If their servers
 * and downtime cost the same within 1%, only one competes: the safer one, or else the one that the team runs, or else the
 * one that is listed first. The 1% includes the servers that the team runs, or noise would decide again.
 *
 * The price of a second holder has no part in this. Otherwise a higher price could let in a riskier candidate.
 */
function withoutNearEquals(pool: readonly Assessed[], parameters: Parameters): readonly Assessed[] {
  if (!isPriced(parameters)) return pool;
  const withoutIncidents = { ...parameters, costPerIncident: undefined };
  const isIncidentPriced = pricesIncidents(parameters);
  const entries = pool.map((result) => ({
    result,
    cost: totalCost(result.perYear, withoutIncidents) ?? NaN,
    paid: (result.servers - result.extraServers) * (parameters.costPerServerPerYear ?? 0),
    incidents: pricedIncidents(result, parameters),
    isNew: Number(isNew(result, parameters)),
    risks: isIncidentPriced ? result.risks : 0,
  }));
  const kept: typeof entries = [];
  for (const own of entries.toSorted(
    (left, right) => left.incidents - right.incidents || left.risks - right.risks || left.isNew - right.isNew,
  )) {
    const hasEqual = kept.some(
      ({ result, cost }) =>
        result.servers === own.result.servers &&
        result.extraServers === own.result.extraServers &&
        cost <= own.cost + COST_TOLERANCE * (own.cost + own.paid - (own.result.perYear.newSystemCost ?? 0)),
    );
    if (!hasEqual) kept.push(own);
  }
  return pool.filter((own) => kept.some(({ result }) => result === own));
}
