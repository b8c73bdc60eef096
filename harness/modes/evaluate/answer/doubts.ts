/** Says what the ranking could not know, and where that may have decided the choice. The HTML report bundles this file. */
import { faultName } from "../../../model/faults/fault-names.ts";
import { isSameSetUp } from "../pricing/break-evens.ts";
import { cellOf, unsafeFaults } from "../pricing/cell.ts";
import { isPriced } from "../pricing/costs.ts";
import { faultsText, grouped, namesText, sentence } from "./phrases.ts";
import { type Assessed, bestOf, type Field, fieldOf, meets, pricesIncidents } from "../pricing/ranking.ts";
import { atEnd } from "../pricing/spread.ts";
import { failsOverAfterLease } from "../pricing/team-lease.ts";

/** The gaps in the evidence and in the profile that may have decided the choice. */
export function doubtsAbout(best: Assessed, field: Field, tiedWith: string | undefined): readonly string[] {
  const pool = field.pool.filter((own) => !hasOneCopy(own));
  return [
    ...tieText(best, field, tiedWith),
    ...unknownCosts(best, field),
    ...plannedFailoverText(best, field),
    ...freeRiskText(best, field),
  ]
    .map(sentence)
    .concat(undecidedRivals({ ...field, pool }, "may be as good or better"));
}

/** What the lab judged by the design. Neither more trials nor more numbers would change it. */
export function judgementsAbout(best: Assessed, field: Field): readonly string[] {
  const pool = field.pool.filter((own) => meets(own) || hasOneCopy(own));
  return [
    ...unmeasuredText(best, field).map(sentence),
    ...undecidedRivals({ ...field, pool }, "may be as good or better"),
  ];
}

/** A database without a standby skips the empty restart. */
function hasOneCopy(own: Assessed): boolean {
  return (
    own.faults.length > 0 && own.faults.every((fault) => cellOf(own, fault)?.verdict === "not-applicable")
  );
}

/** Without a price for second holders, a lock can win by carrying on unsafely through a fault that the team expects. */
function freeRiskText(best: Assessed, { parameters }: Field): readonly string[] {
  const expected = unsafeFaults(best).filter((fault) => (parameters.faultsPerYear?.[fault] ?? 0) > 0);
  if (expected.length === 0 || !isPriced(parameters) || pricesIncidents(parameters)) return [];
  return [
    `${best.title} can have two holders after ${faultsText(expected)}. Set costPerIncident to count that`,
  ];
}

/** A replica whose crashes are harmless may have won only because its planned failovers have no rate. */
function plannedFailoverText(best: Assessed, { parameters }: Field): readonly string[] {
  const isUnrated = pricesIncidents(parameters) && parameters.faultsPerYear?.["empty-restart"] === undefined;
  return isUnrated && failsOverAfterLease(best, parameters)
    ? [
        `a crash is safe, because your failover outlasts the TTL. Maintenance is not: give its rate as ${faultName("empty-restart")} in faultsPerYear`,
      ]
    : [];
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
    (own) => own !== best && meets(own) && (forCase !== "neither" || own.risks <= best.risks),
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
