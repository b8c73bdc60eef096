/** Says what the ranking could not know, and where that may have decided the choice. The HTML report bundles this file. */
import { dismantledBy } from "../candidates.ts";
import { isSameSetUp } from "../pricing/break-evens.ts";
import { cellOf } from "../pricing/cell.ts";
import { costDifference, isPriced, withAllServers } from "../pricing/costs.ts";
import { duration, faultsText, grouped, namesText, sentence } from "./phrases.ts";
import { type Assessed, bestOf, type Field, fieldOf, meets, unpricedRisks } from "../pricing/ranking.ts";
import { atEnd } from "../pricing/spread.ts";
import { hasTunedFailover } from "../pricing/team-lease.ts";
import { costText } from "./trade-offs.ts";

/** The gaps in the evidence and in the profile that may have decided the choice of a lock. */
export function doubtsAbout(best: Assessed, field: Field, tiedWith: string | undefined): readonly string[] {
  return [
    ...stayingText(best, field),
    ...tunedFailoverText(best, field),
    ...tieText(best, field, tiedWith),
    ...unknownCosts(best, field),
  ]
    .map(sentence)
    .concat(undecidedRivals(field, "may be as good or better"));
}

/** What the lab judged by the design. Neither more trials nor more numbers would change it. */
export function judgementsAbout(best: Assessed, field: Field): readonly string[] {
  return unmeasuredText(best, field).map(sentence);
}

/** A database without a standby skips the empty restart. */
function hasOneCopy(own: Assessed): boolean {
  return (
    own.faults.length > 0 && own.faults.every((fault) => cellOf(own, fault)?.verdict === "not-applicable")
  );
}

/** Dismantling a set-up is work that has no price here, so the team must see what it gains by that. */
function stayingText(best: Assessed, field: Field): readonly string[] {
  const { parameters } = field;
  const dismantles = (own: Assessed): boolean => dismantledBy(own, parameters.alreadyRuns) !== undefined;
  if (!dismantles(best)) return [];
  const pool = field.pool.map((own) =>
    dismantles(own) ? { ...withAllServers(own, parameters), extraServers: own.servers } : own,
  );
  const [other] = bestOf({ ...field, pool });
  if (other === undefined || !(costDifference(other.perYear, best.perYear) > 0)) return [];
  const where = dismantles(other) ? " on new servers" : "";
  const choice = other.name === best.name ? "new servers" : other.title + where;
  return [`if you dismantle nothing, use ${choice}, for ${costText(other, parameters)} a year`];
}

function tunedFailoverText(best: Assessed, { parameters }: Field): readonly string[] {
  const stop = cellOf(best, "server-killed")?.availability;
  const counts = isPriced(parameters) || parameters.maxRecoveryMs !== undefined;
  if (stop === undefined || !counts || !hasTunedFailover(best, parameters)) return [];
  return [`the failover time of ${best.title} is ours, tuned to ${duration(stop.stoppedMs)}`];
}

/** The faults that the lab cannot inject into the choice. */
function unmeasuredText({ title, cells }: Assessed, { parameters }: Field): readonly string[] {
  return grouped(
    cells.filter(({ isUnsupported }) => isUnsupported),
    ({ isSafeByDesign }) => (isSafeByDesign ? "safe there, by its design" : "unsafe there"),
  ).map(([rank, some]) => {
    const isUnpriced = some.some(
      (cell) => cell.isSafeByDesign && (parameters.faultsPerYear?.[cell.fault] ?? 0) > 0,
    );
    const faults = faultsText(some.map(({ fault }) => fault));
    return `${title} was not measured under ${faults}. It ranks as ${rank}${isUnpriced ? ", and its cost includes no stop for that" : ""}`;
  });
}

/** The candidate that would win if it repeated its best trials, and the choice its worst. */
export function tiedRival(best: Assessed, { pool, forCase, parameters }: Field): string | undefined {
  const moved = pool
    .filter((own) => own === best || !isSameSetUp(own, best))
    .map((own) => atEnd(own, own === best ? "high" : "low", parameters));
  const [winner] = bestOf(fieldOf(moved, forCase, parameters));
  return winner?.name === best.name ? undefined : winner?.name;
}

function tieText(best: Assessed, { pool }: Field, tiedWith: string | undefined): readonly string[] {
  const rival = pool.find(({ name }) => name === tiedWith);
  return rival === undefined ? [] : [`the trials are too few to decide between ${namesText([best, rival])}`];
}

/** The candidates that would be as good as the choice, if their missing evidence were a pass. */
export function undecidedRivals(field: Field, claim: string): readonly string[] {
  const rivals = bestOf(field, ({ status }) => status !== "fails").filter((own) => !meets(own));
  const gapOf = (own: Assessed): string =>
    hasOneCopy(own)
      ? "a lost disk would erase the only copy of the rows"
      : own.faults.length === 0
        ? ""
        : `the trials leave ${faultsText(own.faults)} undecided`;
  return grouped(rivals, gapOf).map(([gap, some]) =>
    gap === ""
      ? "Correctness cannot be judged without a fault: add some to --faults."
      : sentence(`${namesText(some)} ${claim}, but ${gap}`),
  );
}

/** The candidates that might cost less than the choice, but lack a number or a measurement. */
function unknownCosts(best: Assessed, { pool, forCase, parameters }: Field): readonly string[] {
  const { totalCost: bestCost } = best.perYear;
  const rivals = pool.filter(
    (own) =>
      own !== best &&
      meets(own) &&
      (forCase !== "neither" || unpricedRisks(own, parameters) <= unpricedRisks(best, parameters)),
  );
  const gapOf = ({ perYear, isManaged }: Assessed): string => {
    const { cost = Infinity, newSystemCost = 0, totalCost: total, assumed } = perYear;
    const assumedCost = ((assumed?.seconds ?? 0) / 60) * (parameters.costPerMinuteDown ?? 0);
    if (bestCost === undefined || (total ?? cost + newSystemCost) - assumedCost >= bestCost) return "";
    if (total !== undefined) return assumed ? `${faultsText([assumed.fault])}: not measured` : "";
    return isManaged === true && parameters.failoverMs === undefined
      ? "give failoverMs in the profile"
      : "downtime not measured";
  };
  return grouped(rivals, gapOf).flatMap(([gap, some]) =>
    gap === "" ? [] : `${namesText(some)} may cost less (${gap})`,
  );
}
